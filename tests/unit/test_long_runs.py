"""The gate and the soak repeat with a seed, and count only what has passed."""

import json
from types import SimpleNamespace

import pytest

from tests.lab.moments import SEEDED, Moments
from tools.long import gate, parts, soak
from tools.long.cases import NEWEST, ROOT, Case, cases_of, collect
from tools.long.sitting import Sitting

SUITE = """
import os, pytest
spoilt = []
@pytest.fixture
def untidy():
    yield
    spoilt.append(True)
    raise OSError
def test_first(): assert (os.environ["RUNBOOK_LAB_ETCD"], os.environ["RUNBOOK_SEED"]) == ("3.7", "42")
def test_untidy(untidy): pass
def test_after_a_failure(): assert not spoilt
def test_lazy(): pytest.skip("needs a program")
def test_dies(): os._exit(0)
"""


def test_other_releases_of_etcd_and_kubernetes_are_cases_of_their_own():
    story = {"id": "tests/lab/test_a.py::test_b", "target": "test", "marks": ["lab"]}
    scenario = {"id": "tests/cluster/real/repairs.py::test_expired", "target": "real", "marks": ["real"]}
    assert [case.etcd for case in cases_of({**story, "every_series": True})] == ["3.6", "3.7"]
    assert [case.kubernetes for case in cases_of({**scenario, "every_series": False})] == [NEWEST, "1.31.4"]


def test_a_draw_finds_the_tests_of_a_class_and_refuses_a_name_that_is_gone(monkeypatch):
    cases = [Case("tests/a/test_b.py::TestIt::test_c[1-2]"), Case("tests/a/test_b.py::test_c[2-1]")]
    monkeypatch.setitem(parts.DRAWS, "labs", (parts.Draw("a/test_b", ("c[1",)),))
    assert parts.chosen("labs", cases, 1) == cases[:1]
    with pytest.raises(LookupError):
        parts.chosen("labs", cases[1:], 1)


def test_a_draw_by_marker_leaves_out_the_other_tests_of_its_file(monkeypatch):
    cases = [Case("tests/a/test_b.py::test_c", marks=("costly",)), Case("tests/a/test_b.py::test_d", marks=("sweep",))]
    monkeypatch.setitem(parts.DRAWS, "samples", (parts.Draw("a/test_b", marker="costly"),))
    assert parts.chosen("samples", cases, 1) == cases[:1]


def test_the_soak_draws_each_test_once_and_gives_each_file_a_turn():
    cases = [Case(f"{size}.py::test_{n}", at_once=size % 3 + 1) for size in (60, 9, 2, 1) for n in range(size)]
    pieces = soak.drawn(cases, 1)
    assert pieces == soak.drawn(cases, 1) != soak.drawn(cases, 2)
    assert sorted(case.test for piece in pieces for case in piece) == sorted(case.test for case in cases)
    assert len({piece[0].file for piece in pieces[:4]}) == 4


def test_the_gate_reports_only_the_last_results_of_its_commit(tmp_path):
    passed = {"part": "sweep", "commit": "new", "seed": 7, "result": "passed", "seconds": 60, "failed": []}
    rows = [passed, {**passed, "result": "failed", "failed": ["one"]}, {**passed, "part": "real", "commit": "old"}]
    rows.append({**passed, "seed": 8})
    (tmp_path / "results").write_text("\n".join(map(json.dumps, rows)))
    lines = dict(line.split(maxsplit=1) for line in gate.summary(tmp_path / "results", "new"))
    assert lines["sweep"].endswith("make release-gate PARTS=sweep SEED=7")
    assert lines["real"] == "has not run on this commit"


def test_a_repeat_has_the_last_failures_of_its_seed_and_forgets_none(tmp_path):
    file, cases = tmp_path / "results", [Case("one"), Case("two", etcd="3.7")]
    runs = [(7, ["one", "two@etcd-3.7"]), (7, ["two@etcd-3.7"]), (8, []), (9, ["one", "renamed"])]
    file.write_text("\n".join(json.dumps({"part": "labs", "seed": seed, "failed": failed}) for seed, failed in runs))
    assert [gate.still_open(file, "labs", seed, cases) for seed in (7, 8, 10)] == [cases[1:], None, cases]
    with pytest.raises(LookupError):
        gate.still_open(file, "labs", 9, cases)


@pytest.mark.parametrize(("skips_the_last", "kills"), [(False, 3), (True, 1)])
def test_each_drawn_kill_hits_a_command_that_the_run_executes(skips_the_last, kills, tmp_path):
    for number in range(50):  # the steps' IDs decide the draw, as the seed does
        sizes = {f"First-{number}": 3, "Last-1": 6}
        steps = [
            {"id": step, "hosts": {"m1": {"commands": [":"] * size, "uploads": []}}} for step, size in sizes.items()
        ]
        preview = SimpleNamespace(stdout=json.dumps({"plan": {"repair": True}, "steps": steps}))
        seen = Moments(SEEDED)
        seen.draw(SimpleNamespace(runbook=lambda *_, preview=preview: preview), tmp_path)
        run = [(step, str(command)) for step, size in sizes.items() for command in range(size)]
        while not seen.is_over:
            seen.tried.add(next(filter(seen.is_new, run[:3] if skips_the_last else run), ()))
        assert len(seen.tried - {()}) == kills


@pytest.mark.slow
def test_a_marker_repeats_only_its_parameter_on_other_series():
    repeated = {case.name for case in collect(["tests/lab/test_layouts.py"]) if case.etcd}
    assert repeated == {"a_followed_backup_has_every_write[etcd-unit]"}


@pytest.mark.slow
def test_each_part_of_the_gate_has_its_tests():
    cases = collect(parts.files(parts.NAMES))
    for name in parts.DRAWS:
        assert parts.chosen(name, cases, 1) == parts.chosen(name, cases, 1) != []
        with pytest.raises(LookupError):
            parts.chosen(name, [], 1)
    assert {(case.etcd, case.ssh) for case in parts.chosen("kills", cases, 1)} == set(parts.MIXES)
    assert {case.kubernetes for case in parts.chosen("real", cases, 1)} == {NEWEST}
    drawn_files = set()
    for seed in range(30):
        drawn_files |= {case.file for case in parts.chosen("real", cases, seed)}
    assert sorted(drawn_files) == parts.files(["real"])


@pytest.mark.slow
def test_a_part_fails_with_each_test_that_has_not_passed(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p tools.long.plugin\n")
    (tmp_path / "test_it.py").write_text(SUITE)
    names = ("first", "after_a_failure", "untidy", "lazy", "dies", "missing")
    cases = [Case(f"test_it.py::test_{name}", etcd="3.7") for name in names]
    assert gate.run_part("labs", cases, Sitting(tmp_path, tmp_path, 42)) == [str(case) for case in cases[2:]]
    without_time = Sitting(tmp_path, tmp_path, 42, until=0)
    assert gate.run_part("labs", cases, without_time) == [str(case) for case in cases[1:]]
    assert without_time.failed == []
