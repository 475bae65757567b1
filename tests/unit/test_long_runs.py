"""The gate and the soak repeat with a seed, and count only what has passed."""

import json
import re
from dataclasses import asdict
from types import SimpleNamespace

import pytest

from tests.lab.moments import SEEDED, Moments
from tools.long import gate, parts, soak
from tools.long.cases import NEWEST, ROOT, Case, cases_of, collect
from tools.long.draws import BY_FOLDER, Draw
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
MARKED_SUITE = """
import pytest
@pytest.mark.long
@pytest.mark.gate("labs", only={"colour": "green"})
@pytest.mark.parametrize("colour", ["red", "green"])
def test_colours(colour): pass
@pytest.mark.long
@pytest.mark.gate("labs")
class TestClass:
    def test_method(self): pass
@pytest.mark.costly
def test_costly(): pass
@pytest.mark.long
def test_unmarked(): pass
"""
UNMARKED_SUITE = """
import pytest
pytestmark = pytest.mark.lab
@pytest.mark.parametrize("number", [1, 2])
def test_plain(number): pass
@pytest.mark.in_ci
def test_story(): pass
@pytest.mark.sweep
def test_sweep(): pass
@pytest.mark.gate("labs")
def test_marked(): pass
"""
MISTAKES = """
@pytest.mark.gate("labs")
def test_not_long(): pass
@pytest.mark.long
@pytest.mark.gate("labs", only={"colour": "green"})
@pytest.mark.parametrize("color", ["green"])
def test_other_parameter(color): pass
@pytest.mark.long
@pytest.mark.gate
def test_no_part(): pass
@pytest.mark.long
@pytest.mark.gate("labs", max=2)
def test_unknown_option(): pass
@pytest.mark.long
@pytest.mark.gate("labs", most=0)
def test_no_case(): pass
"""


@pytest.fixture
def suite_file(tmp_path, monkeypatch):
    """The test file of a project that has only the gate's plugin."""
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    (tmp_path / "pytest.ini").write_text("[pytest]\naddopts = -p tools.long.plugin\n")
    return tmp_path / "test_it.py"


def build_cases(draw, count):
    return [Case(f"{draw.file}::test_{number}", draws=(draw,)) for number in range(count)]


def test_other_releases_of_etcd_and_kubernetes_are_cases_of_their_own():
    story = {"id": "tests/lab/test_a.py::test_b", "target": "test", "marks": ["lab"], "draws": []}
    scenario = {"id": "tests/cluster/real/repairs.py::test_expired", "target": "real", "marks": ["real"], "draws": []}
    assert [case.etcd for case in cases_of({**story, "every_series": True})] == ["3.6", "3.7"]
    assert [case.kubernetes for case in cases_of({**scenario, "every_series": False})] == [NEWEST, "1.31.4"]


def test_the_gate_runs_a_scenario_only_on_the_newest_kubernetes():
    file = "tests/cluster/real/repairs.py"
    scenario = {"id": f"{file}::test_expired", "target": "real", "draws": [asdict(Draw(file, "real"))]}
    cases = list(cases_of({**scenario, "every_series": False}))
    assert [case.kubernetes for case in parts.chosen("real", cases, 1)] == [NEWEST]


def test_the_seed_draws_a_limited_number_of_the_tests_with_equal_markers():
    cases = build_cases(Draw("a.py", "labs", most=2), 20)
    assert len(parts.chosen("labs", cases, 1)) == 2
    assert parts.chosen("labs", cases, 1) == parts.chosen("labs", cases, 1)
    assert parts.chosen("labs", cases, 1) != parts.chosen("labs", cases, 2)


def test_the_seed_takes_whole_draws_from_a_group():
    first = build_cases(Draw("a.py", "real", group="rebuilds"), 2)
    second = build_cases(Draw("b.py", "real", group="rebuilds"), 3)
    outcomes = {tuple(parts.chosen("real", first + second, seed)) for seed in range(20)}
    assert outcomes == {tuple(first), tuple(second)}


@pytest.mark.parametrize(
    "draw",
    [
        pytest.param(Draw("a.py", "misspelt"), id="part"),
        pytest.param(Draw("a.py", "labs", group="misspelt"), id="group"),
    ],
)
def test_a_marker_with_an_unknown_name_is_refused(draw):
    with pytest.raises(LookupError, match="misspelt"):
        parts.chosen("real", build_cases(draw, 1), 1)


@pytest.mark.slow
def test_the_markers_decide_which_tests_a_part_has(suite_file):
    suite_file.write_text(MARKED_SUITE)
    cases = collect([str(suite_file)])
    assert [case.name for case in parts.chosen("labs", cases, 1)] == ["colours[green]", "TestClass::test_method"]
    assert [case.name for case in parts.chosen("samples", cases, 1)] == ["costly"]


@pytest.mark.slow
def test_a_seed_draws_one_test_from_each_folder_and_no_sweep(suite_file):
    files = ["tests/lab/hosts/test_a.py", "tests/lab/hosts/test_b.py", "tests/lab/repair/test_c.py"]
    for file in [*files, "tests/unit/test_d.py"]:
        path = suite_file.parent / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(UNMARKED_SUITE)
    cases = collect([str(suite_file.parent)])

    outcomes = [parts.chosen(BY_FOLDER, cases, seed) for seed in range(50)]
    for outcome in outcomes:
        assert [case.file.split("/")[2] for case in outcome] == ["hosts", "repair"]
    drawn = {case.test for outcome in outcomes for case in outcome}
    assert drawn == {f"{file}::test_plain[{number}]" for file in files for number in (1, 2)}


@pytest.mark.slow
def test_each_test_with_a_wrong_marker_is_named_even_beside_correct_ones(suite_file):
    suite_file.write_text(MARKED_SUITE + MISTAKES)
    with pytest.raises(SystemExit) as refusal:
        collect([str(suite_file)])
    named = re.findall(r"::test_(\w+):", str(refusal.value))
    assert named == ["not_long", "other_parameter", "no_part", "unknown_option", "no_case"]


def test_the_soak_draws_each_test_once_and_gives_each_file_a_turn():
    cases = [Case(f"{size}.py::test_{n}", at_once=size % 3 + 1) for size in (60, 9, 2, 1) for n in range(size)]
    pieces = soak.drawn(cases, 1)
    assert pieces == soak.drawn(cases, 1)
    assert pieces != soak.drawn(cases, 2)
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
    assert gate.still_open(file, "labs", 7, cases) == cases[1:]
    assert gate.still_open(file, "labs", 8, cases) is None
    assert gate.still_open(file, "labs", 10, cases) == cases
    with pytest.raises(LookupError):
        gate.still_open(file, "labs", 9, cases)


@pytest.mark.parametrize(
    ("skips_the_last", "kills"),
    [pytest.param(False, 3, id="all-steps-run"), pytest.param(True, 1, id="the-last-step-is-skipped")],
)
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
    repeated = {case.name for case in collect(["tests/lab/control_plane/test_layouts.py"]) if case.etcd}
    assert repeated == {"a_followed_backup_has_every_write[etcd-unit]"}


@pytest.mark.slow
def test_each_part_of_the_gate_has_its_tests():
    cases = collect(parts.files())
    for name in parts.DRAWN:
        assert parts.chosen(name, cases, 1)
    assert {(case.etcd, case.ssh) for case in parts.chosen("kills", cases, 1)} == set(parts.MIXES)
    assert parts.chosen("real", cases, 1)[0].name == "survivor"  # It wants a cluster that was never restored.
    files_with_draws = {case.file for case in cases if case.draws}
    drawn_files = {case.file for name in parts.DRAWN for seed in range(30) for case in parts.chosen(name, cases, seed)}
    drawn_files |= {case.file for seed in range(30, 200) for case in parts.chosen(BY_FOLDER, cases, seed)}
    assert drawn_files == files_with_draws


@pytest.mark.slow
def test_a_part_fails_with_each_test_that_has_not_passed(suite_file, tmp_path):
    suite_file.write_text(SUITE)
    names = ("first", "after_a_failure", "untidy", "lazy", "dies", "missing")
    cases = [Case(f"test_it.py::test_{name}", etcd="3.7") for name in names]
    assert gate.run_part("labs", cases, Sitting(tmp_path, tmp_path, 42)) == [str(case) for case in cases[2:]]
    without_time = Sitting(tmp_path, tmp_path, 42, until=0)
    assert gate.run_part("labs", cases, without_time) == [str(case) for case in cases[1:]]
    assert without_time.failed == []
