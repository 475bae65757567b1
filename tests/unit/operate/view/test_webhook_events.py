"""The events for webhooks: each once for an outage, however often the engine is killed, and no text from a host."""

import functools
import json
from collections.abc import Sequence

import pytest

from runbook.engine.runs.journal import Line
from runbook.operate.view.notify.webhook_events import FORMAT, EventDetector, Notification
from runbook.plan.step import Effect
from tests.support.fake.sessions import PROCEDURE, Simulation, plan
from tests.support.fake.sweep import no_checks

AT = "2026-04-09T14:00:{:02}.000000Z"


def notifications(lines: Sequence[Line], earlier_lines: Sequence[Line] = ()) -> list[Notification]:
    events = EventDetector("prod", "prod-1", PROCEDURE.effects, earlier_lines)
    return [found for line in lines if (found := events.take(line))]


def names(lines: Sequence[Line], earlier_lines: Sequence[Line] = ()) -> list[str]:
    return [found.event for found in notifications(lines, earlier_lines)]


@functools.cache
def there_and_back() -> tuple[Line, ...]:
    """The journal of a restore, of a rollback that restores, and of the return to the restored data."""
    no_checks()
    simulation = Simulation(plan())
    assert simulation.session("forward") == "complete"
    assert simulation.session("backward") == "rolled-back"
    assert simulation.session("restored") == "complete"
    return tuple(simulation.lines)


ALL = ["outage", "complete", "outage", "rolled-back", "outage", "complete"]


@pytest.mark.slow
def test_each_outage_has_its_events() -> None:
    assert names(there_and_back()) == ALL


@pytest.mark.slow
def test_a_kill_at_any_journal_line_neither_repeats_nor_loses_an_event() -> None:
    lines = there_and_back()
    for cut in range(len(lines) + 1):
        assert names(lines[:cut]) + names(lines[cut:], lines[:cut]) == ALL, lines[cut - 1 : cut + 1]


def test_a_rollback_during_the_outage_sends_outage_and_rolled_back() -> None:
    no_checks()
    simulation = Simulation(plan())
    simulation.until("SwapData")
    assert simulation.session("backward") == "rolled-back"
    assert names(simulation.lines) == ["outage", "rolled-back"]


def state(source: str, to: str, second: int = 0, **more: str) -> Line:
    return {"at": AT.format(second), "epoch": 1, "event": "state", "from": source, "to": to, **more}


def begin(second: int) -> Line:
    key = "1.do.0"
    return {
        "at": AT.format(second),
        "epoch": 1,
        "event": "begin",
        "step": PROCEDURE.effects[Effect.BEGINS_OUTAGE],
        "key": key,
    }


DOWN = [state("planned", "preparing"), state("preparing", "outage"), begin(1)]


def test_every_halt_in_an_outage_is_told() -> None:
    halts = [state("outage", "halted", 9), state("halted", "outage", 10), state("outage", "halted", 20)]
    assert names([*DOWN, *halts]) == ["outage", "halted", "halted"]
    assert names([state("halted", "rolling-back", 21), state("rolling-back", "stuck", 22)], [*DOWN, *halts]) == [
        "halted"
    ]


def test_a_run_that_halts_before_and_in_the_outage_says_so_twice() -> None:
    before = [state("planned", "preparing"), state("preparing", "halted"), state("halted", "preparing")]
    assert names([*before, *DOWN[1:], state("outage", "halted", 9)]) == ["halted", "outage", "halted"]


def test_a_rollback_that_is_stuck_needs_a_decision_too() -> None:
    assert names([*DOWN, state("outage", "rolling-back"), state("rolling-back", "stuck")]) == ["outage", "halted"]


@pytest.mark.parametrize(("reason", "events"), [("preparing-failed", []), ("", ["rolled-back"])])
def test_a_run_that_a_check_refused_has_no_event(reason: str, events: list[str]) -> None:
    back = state("preparing", "rolling-back", reason=reason)
    assert names([state("planned", "preparing"), back, state("rolling-back", "rolled-back")]) == events


def test_a_notification_has_the_figures_and_no_text_of_a_host() -> None:
    _, halted = notifications([*DOWN, state("outage", "halted", 9, why="m1: password is hunter2")])
    document = halted.document("generic")
    assert {key: document[key] for key in ("format", "event", "plan", "run", "at", "outage_seconds")} == {
        "format": FORMAT,
        "event": "halted",
        "plan": "prod",
        "run": "prod-1",
        "at": AT.format(9),
        "outage_seconds": 8.0,
    }
    assert "hunter2" not in json.dumps(document)
    assert halted.document("slack") == {"text": document["message"]}
    assert all(name in document["message"] for name in ("prod", "prod-1", "8 s"))
