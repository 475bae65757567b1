"""docs/tutorial.md works as printed. With RUNBOOK_RECORD=1, this test writes its output and the README's picture."""

import os
from contextlib import closing

import pytest

from tests.integration.tutorial import picture, wording
from tests.integration.tutorial.reader import OUTDATED, DemoReader
from tools.docs import FOLDER

pytestmark = pytest.mark.demo
PICTURE = FOLDER / "live-view.svg"


@pytest.mark.timeout(1200)
def test_the_tutorial_works_as_printed():
    with closing(DemoReader()) as reader:
        old = reader.follow(FOLDER / "tutorial.md")
        assert not reader.home.exists()
    if os.environ.get("RUNBOOK_RECORD"):
        PICTURE.write_text(picture.svg(reader.frame), encoding="utf-8")
    old += wording.outdated(picture.text(PICTURE.read_text("utf-8")), "\n".join(reader.frame.lines), same_screen=False)
    assert not old, OUTDATED
