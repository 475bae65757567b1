"""The question and the result of a revert: they fit on a terminal, and hide nothing that matters."""

import io

import pytest

from runbook.base.layout import Screen
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.registry import procedure_for_plan
from runbook.operate.view.progress.tracker import Tracker
from runbook.plan import check_ids, note_ids
from runbook.plan.finding import NOT_BACK, TASK, Finding, Severity
from runbook.plan.repairs import Revert, repairs_for_journal
from runbook.plan.step import RunInputs
from runbook.revert.checks.beforehand import Undeletable
from runbook.revert.checks.reverts import Revertible
from runbook.revert.parcel import parcel
from runbook.revert.preparation import deleted_objects
from runbook.revert.view import result
from runbook.revert.view.field_diff import fit_fields
from runbook.revert.view.question import format_question
from tests.support.deleted_shop import SHOP, make_object
from tests.support.journal_lines import HEADER, step
from tests.unit.revert.test_revert import build_plan, change, make_config, mark_revision

TERMINAL = Screen(80, 24)
ROWS_AROUND_THE_QUESTION = 5
"""The typed command, two rows about the saved copy, an empty line, and the prompt."""


@pytest.fixture(autouse=True)
def _terminal(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")


def plan_revert(world, good, bad):
    world.put(SHOP, *good)
    before = mark_revision(world)
    world.put(*bad)
    plan = build_plan("namespace/shop", f"member://freshest?until={before}")
    return deleted_objects.capture_deleted_objects(plan, io.StringIO())


@pytest.mark.parametrize("kind", ["ConfigMap", "Secret"])
@pytest.mark.parametrize("object_count", [1, 2, 3])
@pytest.mark.parametrize(("field_count", "length"), [(1, 4), (1, 4000), (3, 100), (40, 4)])
def test_the_question_for_three_objects_fits_into_24_rows(world, kind, object_count, field_count, length):
    def make_data(letter):
        return {f"key{number}": letter * length for number in range(field_count)}

    good = [make_object(kind, f"config-{number}", data=make_data("a")) for number in range(object_count)]
    plan = plan_revert(world, good, [change(body, data=make_data("b")) for body in good])
    summary = Revertible().ok("", "", {"about": note_ids.CHANGES, **parcel.read_summary(plan.deleted_objects)})

    lines = format_question(plan, RunInputs(), [*world.judged(Undeletable(), plan), summary]).split("\n")

    assert TERMINAL.count_rows(lines) + ROWS_AROUND_THE_QUESTION <= 24
    assert sum(line.startswith("  ~ ") for line in lines) == object_count
    is_whole = sum("data.key" in line and "not shown" not in line for line in lines) == object_count * field_count
    assert is_whole or any("runbook preview --check --explain" in line for line in lines)


@pytest.mark.parametrize(
    ("path", "template"),
    [
        pytest.param("spec.template.spec.containers[name=api].envFrom[0].configMapRef.name", "api-{}", id="long path"),
        pytest.param("data.url", "x" * 500 + "{}", id="at the end"),
        pytest.param("data.url", "x" * 500 + "{}" + "y" * 500, id="in the middle"),
        pytest.param("data.url", "{}" + "y" * 500, id="at the beginning"),
        pytest.param("data.file", "first\n" + "x" * 500 + "{}\nlast", id="in a long line of a file"),
    ],
)
def test_a_diff_shows_the_part_in_which_the_values_differ(path, template):
    field = {"path": path, "before": template.format("STAGING"), "after": template.format("production")}
    lines, is_whole = fit_fields([field], 3, TERMINAL)
    assert is_whole
    assert TERMINAL.count_rows(lines) <= 3
    assert "STAGING" in "".join(lines)
    assert "production" in "".join(lines)


def test_a_difference_without_room_is_named_and_not_cut():
    lines, is_whole = fit_fields([{"path": "data.blob", "before": "a" * 900, "after": "b" * 900}], 3, TERMINAL)
    assert not is_whole
    assert [line.strip() for line in lines] == ["not shown: data.blob"]


def test_only_a_slow_step_leaves_a_line_on_a_terminal(world):
    prices = make_config("prices")
    plan = plan_revert(world, [prices], [change(prices, data={"value": "bad"})])
    tracker = Tracker(plan, procedure_for_plan(plan), brief=True, quiet=True)
    assert tracker.take(step(0, "StageObjects-1", "ACTING")) == []
    assert tracker.take(step(1.9, "StageObjects-1", "DONE", {"m1": "yes"})) == []
    assert tracker.take(step(2, "UpdateObjects-1", "ACTING")) == []
    assert len(tracker.take(step(4, "UpdateObjects-1", "DONE", {"m1": "yes"}))) == 1


def end_revert(status, *findings, target="/registry/"):
    entry = Revert(target, source="member://freshest?until=4", through="5")
    reverted = Finding(check_ids.REVERTED, "", Severity.OK, "", data={"names": ["configmap/shop/prices"]})
    lines = [{"event": "finding", **vars(finding)} for finding in (reverted, *findings)]
    return RunHistory({}, header=HEADER | {"repair": repairs_for_journal([entry])}, lines=lines, status=status)


def test_a_result_without_a_remainder_says_that_the_mistake_is_undone():
    history = end_revert("complete")
    assert result.state_result(history) == "The mistake is undone."
    assert result.describe_work(history) == "reverted configmap/shop/prices"
    assert result.format_remainder(history) == []


def test_a_narrowed_revert_does_not_speak_for_the_whole_mistake():
    assert result.state_result(end_revert("complete", target="namespace/shop")).startswith("The selected part")


@pytest.mark.parametrize(
    ("status", "severity", "data"),
    [
        pytest.param("complete", Severity.WARNS, {TASK: ["delete LEFT", "kubectl delete"]}, id="a task"),
        pytest.param("complete", Severity.OK, {"about": note_ids.UNATTRIBUTED}, id="left out"),
        pytest.param("complete", Severity.WARNS, {"about": note_ids.SIZE_KEPT}, id="a kept value"),
        pytest.param("complete", Severity.WARNS, {"about": "of-a-later-release"}, id="an unknown warning"),
        pytest.param("complete", Severity.WARNS, {NOT_BACK: ["LEFT"]}, id="refused with --partial"),
        pytest.param("unverified", Severity.BLOCKS, {NOT_BACK: ["LEFT"]}, id="a conflict"),
        pytest.param("unverified", Severity.BLOCKS, {}, id="an unavailable workload"),
    ],
)
def test_a_result_with_a_remainder_names_it_and_claims_no_success(status, severity, data):
    history = end_revert(status, Finding(check_ids.UNDELETABLE, "", severity, "LEFT", data=data))
    assert " not " in result.state_result(history)
    shown = [*result.format_remainder(history), *(task["why"] for task in result.list_tasks(history))]
    assert severity is Severity.BLOCKS or "LEFT" in "".join(shown)  # the error names what blocks
