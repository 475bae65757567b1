"""`make test-long` goes on where it has stopped, and counts only what has passed."""

import math

import pytest

from tests import product
from tests.long import record
from tests.long.cases import NEWEST, Case, cases_of
from tests.long.sitting import Sitting, shared_out
from tests.long.standing import Standing, State

SUITE = """
import os, pytest
spoilt = []
@pytest.fixture
def untidy():
    yield
    spoilt.append(True)
    raise OSError
def test_first(): assert os.environ["RUNBOOK_LAB_ETCD"] == "3.7"
def test_untidy(untidy): pass
def test_after_a_failure(): assert not spoilt
def test_lazy(): pytest.skip("needs a program")
def test_dies(): os._exit(0)
"""


def test_the_stalest_run_first_and_a_change_of_the_code_outdates_a_pass(tmp_path):
    file = tmp_path / "results"
    (tmp_path / "runbook").mkdir()
    cases = [Case(f"{name}.py::test_{name}") for name in ("current", "fails", "newer", "older", "never", "mended")]
    code = Standing(cases, file, tmp_path).code["current.py"]
    for at, (name, passed, its) in enumerate(
        [
            *(("older", True, "other"), ("newer", True, "other"), ("mended", False, "other")),
            *(("fails", True, code), ("fails", False, code), ("current", True, code), ("current", False, "other")),
        ]
    ):
        record.add(file, record.Result(f"{name}.py::test_{name}", "", passed, its, "c0ffee", at, 1))
        file.write_text(file.read_text() + '\n{"torn')

    def order():
        return [case.name for (case,) in Standing(cases, file, tmp_path).pieces(State.PASSED_ON_THIS_CODE)]

    assert order() == ["mended", "never", "older", "newer", "fails"]
    for name in ("runbook/new.sh", "current.py"):
        (tmp_path / name).touch()
        assert "current" in order()
        (tmp_path / name).unlink()


def test_a_digest_ignores_the_place_and_compiled_files(tmp_path):
    for name in ("a/runbook/x.py", "b/runbook/x.py", "b/runbook/__pycache__/x.pyc", "c/runbook/y.py"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    a, b, c = (product.digest("runbook", root=tmp_path / name) for name in "abc")
    assert a == b != c


def test_other_releases_of_etcd_and_kubernetes_are_cases_of_their_own():
    story = {"id": "tests/lab/test_restore.py::test_a_whole_run_and_its_finish", "target": "test", "marks": ["lab"]}
    scenario = {"id": "tests/real/repairs.py::test_expired", "target": "real", "marks": ["real"]}
    assert [case.etcd for case in cases_of(story)] == ["3.6", "3.7"]
    assert [case.kubernetes for case in cases_of(scenario)] == [NEWEST, "1.31.4"]


@pytest.mark.parametrize(
    ("sizes", "sessions", "shares"),
    [([60, 2, 1], 3, [21, 21, 18, 2, 1]), ([4, 4, 4, 4], 3, [4, 4, 4, 4]), ([60, 2], 1, [60, 2]), ([1], 3, [1])],
)
def test_a_large_file_is_shared_out_among_the_sessions(sizes, sessions, shares):
    pieces = [[Case(f"{file}.py::test_{n}") for n in range(size)] for file, size in enumerate(sizes)]
    found = shared_out(pieces, sessions)
    assert [len(piece) for piece in found] == shares
    assert [case for piece in found for case in piece] == [case for piece in pieces for case in piece]


@pytest.mark.slow
def test_any_budget_makes_progress_and_the_next_sitting_has_the_rest(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(product.ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p tests.long.plugin\n")
    (tmp_path / "test_it.py").write_text(SUITE)
    names, file = ("first", "untidy", "after_a_failure", "lazy", "dies"), tmp_path / "results"
    cases = [Case(f"test_it.py::test_{name}", etcd="3.7") for name in names]

    def sit(until):
        sitting = Sitting(tmp_path, file, until, 1)
        sitting.run(Standing(cases, file, tmp_path).pieces(State.PASSED_ON_THIS_CODE))
        passed = Standing(cases, file, tmp_path).having(State.PASSED_ON_THIS_CODE)
        return [case.name for case in passed], [case.name for case in sitting.failed]

    assert sit(until=0) == (["first"], [])
    assert sit(until=math.inf) == (["first", "after_a_failure"], ["untidy", "lazy", "dies"])
    assert file.read_text().count("test_first") == 1
