"""The commands that developers type: `make help`, plain `pytest`, and the parts of `make test`."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tools.coverage_table import by_package, lines

ROOT = Path(__file__).parents[2]
MAKEFILE = (ROOT / "Makefile").read_text()


@pytest.mark.skipif(shutil.which("make") is None, reason="make is not installed")
def test_help_lists_every_target() -> None:
    rules = set(re.findall(r"^([a-z][\w.-]*):(?!=)", MAKEFILE, re.MULTILINE))
    said = subprocess.run(["make", "-s", "help-all"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert rules > {"help", "test", "test-unit", "test-more", "soak", "test-faults", "coverage", "mutation"}
    assert {line.split()[1] for line in said.splitlines()} == rules
    usual = subprocess.run(["make", "-s", "help"], cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert len(usual.splitlines()) == 10
    phony = re.findall(r"^\.PHONY: ((?:.*\\\n)*.*)", MAKEFILE, re.MULTILINE)
    assert set(phony[0].replace("\\\n", " ").split()) == rules


def test_every_make_target_in_the_documentation_exists() -> None:
    pages = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *(ROOT / "docs").rglob("*.md")]
    typed = {name for page in pages for name in re.findall(r"(?:\$ |`)make ([a-z][\w.-]*)", page.read_text())}
    assert "test" in typed
    assert {name for name in typed if not re.search(rf"^{re.escape(name)}:", MAKEFILE, re.MULTILINE)} == set()


def test_coverage_is_summed_by_package(tmp_path: Path) -> None:
    def build_summary(*, statements: int, covered: int) -> object:
        coverage = {"covered_lines": covered, "covered_branches": 1}
        return {"summary": {"num_statements": statements, "num_branches": 2, **coverage}}

    files = {
        "runbook/runs/a.py": build_summary(statements=3, covered=1),
        "runbook/runs/b/c.py": build_summary(statements=5, covered=1),
        "runbook/x.py": build_summary(statements=2, covered=2),
    }
    (tmp_path / "report").write_text(json.dumps({"files": files}))
    table = [line.split() for line in lines(by_package(tmp_path / "report"))]
    assert table[1:] == [["runs", "25.0%", "50.0%"], ["x", "100.0%", "50.0%"], ["total", "40.0%", "50.0%"]]
