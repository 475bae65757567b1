"""`make demo` as root. The demo itself fails unless every host has the restored data."""

import os

import pytest

from runbook.lab import Lab
from tests import demo

pytestmark = [pytest.mark.lab, pytest.mark.long]


def test_it_tells_its_story_in_80_lines_and_ends_with_the_report(tmp_path, capsys):
    report = tmp_path / "report.html"
    assert demo.main(report) == 0
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) <= 76, "make and the setup print some lines too"
    assert lines[-1].endswith(str(report))
    assert "</html>" in report.read_text()
    assert not Lab(f"demo-{os.getpid()}").is_up
