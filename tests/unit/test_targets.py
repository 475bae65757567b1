"""Every test belongs to a Make target, and a target does not pass by leaving tests out."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import targets

HOME = Path(targets.__file__).parents[1]
SUITE = """
import pytest
def test_fast(): pass
@pytest.mark.slow
@pytest.mark.parametrize("series", ["3.5", "3.6"])
def test_slow(series): pass
@pytest.mark.lab
def test_lab(): pass
@pytest.mark.lab
@pytest.mark.in_ci
def test_story(): pass
@pytest.mark.stores
@pytest.mark.long
def test_long(): pass
@pytest.mark.real
def test_real(): pytest.skip("needs a cluster")
@pytest.mark.vm
def test_vm(): pass
def test_lazy(): pytest.skip("needs a program")
def test_excused(): pytest.skip("something traces already")
"""


def test_pytest_finds_every_file_with_tests():
    with_tests = [path for path in HOME.rglob("*.py") if re.search("^def test_", path.read_text(), re.MULTILINE)]
    assert [
        p for p in with_tests if not p.name.startswith("test_") and not p.is_relative_to(HOME / "cluster/real")
    ] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "ci", "outcomes"),
    [
        pytest.param("test", "", {"fast": "PASSED", "lazy": "SKIPPED", "excused": "SKIPPED"}, id="test-may-skip"),
        pytest.param(
            "test", "true", {"fast": "PASSED", "lazy": "FAILED", "excused": "SKIPPED"}, id="test-may-not-skip-in-ci"
        ),
        pytest.param(
            "test-more", "", {"slow[3.5]": "PASSED", "story": "PASSED"}, id="test-more-has-slow-tests-and-stories"
        ),
        pytest.param(
            "soak", "", {"slow[3.6]": "PASSED", "lab": "PASSED", "long": "PASSED"}, id="soak-has-the-long-tests"
        ),
        pytest.param("real", "", {"real": "FAILED"}, id="real-may-not-skip"),
        pytest.param("test-vm", "", {"vm": "PASSED"}, id="test-vm-has-the-vm-tests"),
    ],
)
def test_each_test_runs_once_and_a_skip_needs_a_known_reason(tmp_path, monkeypatch, target, ci, outcomes):
    monkeypatch.setenv("CI", ci)
    (tmp_path / "test_suite.py").write_text(SUITE)
    (tmp_path / "conftest.py").write_text(
        "import tests.support.targets\ntests.support.targets.can_boot_labs = lambda: True\n"
    )
    argv = [
        sys.executable,
        "-m",
        "pytest",
        "-v",
        "-c",
        "/dev/null",
        "-p",
        "tests.support.targets",
        "-p",
        "no:cacheprovider",
    ]
    done = subprocess.run([*argv, "--target", target, tmp_path], cwd=HOME.parent, capture_output=True, text=True)
    seen = dict(re.findall(r"::test_(\S+) (PASSED|FAILED|SKIPPED)", done.stdout))
    assert seen == outcomes, done.stdout
    assert done.returncode == ("FAILED" in outcomes.values())
