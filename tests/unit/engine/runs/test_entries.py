"""Typed entries read whatever an earlier release, a later one, or a host has written."""

from runbook.engine.runs.entries import Entry, StepChange, entries_of, entry_of
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.finding import Finding, Severity
from runbook.plan.states import StepState


def step(to: str, **more: object) -> dict[str, object]:
    return {"event": "step", "step": "Look", "from": "PENDING", "to": to, **more}


def finding(check: str, saw: str) -> dict[str, object]:
    return {"event": "finding", "step": "Look", "check": check, "saw": saw}


def test_unknown_events_and_keys_are_read() -> None:
    lines = [{"event": "weather", "host": 7, "line": {}}, step("DONE", saw=None, colour="red")]
    assert entry_of(lines[0]) == Entry(lines[0], "weather")
    (change,) = entries_of(lines, StepChange)
    assert (change.from_, change.saw, change.line["colour"]) == ("PENDING", {}, "red")
    assert change.to is StepState.DONE


def test_a_finding_with_values_of_other_types_blocks() -> None:
    history = RunHistory({}, lines=[{"event": "finding", "check": "A", "severity": [], "saw": 1, "data": "text"}])
    assert history.findings == [Finding("A", "", Severity.BLOCKS, "")]


def test_a_check_or_a_step_that_runs_again_replaces_its_findings() -> None:
    lines = [step("ACTING"), finding("A", "first"), finding("B", "only"), step("DONE"), finding("A", "second")]
    lines += [{"event": "engine"}, finding("A", "third")]
    assert [found.saw for found in RunHistory({}, lines=lines).findings] == ["third", "only"]
    assert RunHistory({}, lines=[*lines, step("ACTING")]).findings == []
