"""The manual's tasks work as printed. With RUNBOOK_RECORD=1, these tests write the pages' output."""

from contextlib import closing

import pytest

from tests.tutorial.reader import OUTDATED, Reader
from tools.docs import FOLDER

pytestmark = pytest.mark.lab
LABS = {
    "install": {"nodes": 3},
    "incident": {"nodes": 3},
    "incident:gone": {"nodes": 3},
    "incident:split": {"nodes": 3},
    "restore": {"nodes": 3},
    "resume": {"nodes": 3},
    "repairs": {"nodes": 3},
    "repairs:renew": {"nodes": 1},
    "repairs:revert": {"nodes": 1},
    "repairs:readdress": {"nodes": 1},
    "backups": {"nodes": 1},
    "other-clusters": {"nodes": 1, "api_hosts": 1},
    "other-clusters:fresh": {"nodes": 1},
    "other-clusters:salvage": {"nodes": 1},
}
"""The lab of each page, or of ``PAGE:STORY``."""


@pytest.mark.timeout(1200)
@pytest.mark.parametrize("name", LABS)
def test_a_page_works_as_printed(name):
    page, _, story = name.partition(":")
    with closing(Reader("/home/oncall")) as reader:
        reader.log_in_beside_a_cluster(**LABS[name])
        assert not reader.follow(FOLDER / f"{page}.md", story), OUTDATED
