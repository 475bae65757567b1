"""Each test file runs in CI, or in the gate with some seed. The markers are read as text, to spare a collection."""

import re

import pytest

from tests.support.targets import LONG_MARKERS
from tools.long.cases import ROOT
from tools.long.draws import FOLDERS, MARKERS

TOO_DEMANDING = (
    "tests/cluster/",  # each file would cost a cluster or a virtual machine
    "tests/integration/stores/test_ceph.py",  # needs Ceph
    "tests/integration/test_arm64.py",  # needs qemu-user
    "tests/unit/operate/view/test_board_browser.py",  # needs Chromium
)


def list_markers(text: str) -> list[set[str]]:
    """Return the markers of each top-level test, with those of its file. A single case's markers do not count."""
    blocks = [f"\n{block}" for block in text.split("\n\n\n")]
    file_marks = "".join(block.partition("\npytestmark = ")[2] for block in blocks)
    shared = set(re.findall(r"\bmark\.(\w+)", file_marks))
    tests = [block for block in blocks if re.search(r"^def test_|^class Test", block, re.MULTILINE)]
    return [shared.union(re.findall(r"^@pytest\.mark\.(\w+)", test, re.MULTILINE)) for test in tests] or [shared]


def can_run(file: str, markers: set[str]) -> bool:
    in_ci = not markers & LONG_MARKERS and ("lab" not in markers or "in_ci" in markers)
    drawn_by_folder = file.startswith(FOLDERS) and "sweep" not in markers
    return in_ci or drawn_by_folder or not markers.isdisjoint(MARKERS)


def has_test_that_runs(file: str, text: str) -> bool:
    return any(can_run(file, markers) for markers in list_markers(text))


def test_every_file_runs_in_ci_or_in_the_gate():
    files = [str(path.relative_to(ROOT)) for path in (ROOT / "tests").rglob("test_*.py")]
    expected = [file for file in files if not file.startswith(TOO_DEMANDING)]
    left_out = [file for file in expected if not has_test_that_runs(file, (ROOT / file).read_text())]
    assert not left_out, "give one test of each of these files the marker `gate`: see docs/dev/testing.md"


@pytest.mark.parametrize(
    ("file", "head"),
    [
        pytest.param("tests/lab/repair/test_it.py", "@pytest.mark.sweep\n", id="only a sweep"),
        pytest.param("tests/unit/test_it.py", "import pytest\npytestmark = [pytest.mark.long]\n\n\n", id="a long file"),
        pytest.param("tests/integration/test_it.py", "@pytest.mark.lab\n", id="a lab in another folder"),
    ],
)
def test_a_file_that_runs_nowhere_is_noticed(file, head):
    assert not has_test_that_runs(file, head + "def test_it(): ...\n")
