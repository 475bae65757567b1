"""Every test belongs to a Make target, and a target does not pass by leaving tests out."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support import costs, targets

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
BUSY_CHILD = """
import subprocess, sys
class TestChild:
    def test_works(self):
        subprocess.run([sys.executable, "-c", "import time\\nwhile time.process_time() < 0.2: pass"], check=True)
"""


def run_pytest(directory, *words):
    """Run the tests in the directory, with the plugins for targets and costs, as if labs could boot."""
    (directory / "conftest.py").write_text(
        "import tests.support.targets\ntests.support.targets.can_boot_labs = lambda: True\n"
    )
    plugins = ("-p", "tests.support.targets", "-p", "tests.support.costs", "-p", "no:cacheprovider")
    argv = [sys.executable, "-m", "pytest", "-v", "-c", "/dev/null", f"--rootdir={directory}", *plugins]
    return subprocess.run([*argv, *words, directory], cwd=HOME.parent, capture_output=True, text=True)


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
    done = run_pytest(tmp_path, "--target", target)
    seen = dict(re.findall(r"::test_(\S+) (PASSED|FAILED|SKIPPED)", done.stdout))
    assert seen == outcomes, done.stdout
    assert done.returncode == ("FAILED" in outcomes.values())


@pytest.mark.slow
def test_a_list_of_files_keeps_every_selected_test_and_spares_the_other_files(tmp_path):
    (tmp_path / "test_suite.py").write_text(SUITE)
    (tmp_path / "test_only_fast.py").write_text("def test_fast(): pass")
    listing = tmp_path / "files"
    run_pytest(tmp_path, "--target=test-more", "--collect-only", f"--write-files={listing}")

    (tmp_path / "test_only_fast.py").write_text("raise AssertionError('this file was collected')")
    done = run_pytest(tmp_path, "--target=test-more", f"--only-files={listing}")
    assert done.returncode == 0, done.stdout
    assert re.findall(r"::test_(\S+) PASSED", done.stdout) == ["slow[3.5]", "story"]


@pytest.mark.slow
def test_the_cost_of_a_file_includes_its_child_processes(tmp_path):
    (tmp_path / "test_busy.py").write_text(BUSY_CHILD)
    (tmp_path / "test_idle.py").write_text("def test_one(): pass\ndef test_two(): pass")
    run_pytest(tmp_path, f"--junitxml={tmp_path}/results.xml")

    found = costs.read_costs(tmp_path)
    assert found["test_busy.py"].cpu_seconds >= 0.18
    assert found["test_idle.py"].tests == 2
    _heading, first = costs.list_most_expensive({"a.py": costs.Cost(1), "b.py": costs.Cost(2)}, count=1)
    assert first.endswith("b.py")


@pytest.mark.slow
def test_make_test_does_not_import_a_file_that_is_slow_as_a_whole(tmp_path):
    (tmp_path / "test_fast.py").write_text("def test_fast(): pass")
    (tmp_path / "test_slow.py").write_text("import pytest\npytestmark = pytest.mark.slow\nraise SystemError")
    done = run_pytest(tmp_path, "--target=test")
    assert done.returncode == 0, done.stdout
    assert "test_fast PASSED" in done.stdout
