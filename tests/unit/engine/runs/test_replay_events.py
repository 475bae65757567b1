"""Each event of a journal changes exactly these fields of the replayed state. Line N is written in second N."""

from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

import pytest

from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.replay import replay
from runbook.plan.generation import FIRST_GENERATION, Generation
from tests.support.replayed_journals import START, begin, make_journal, state, step

STOP, SERVE = "StopApiServers", "StartApiServers"


def event(name: str, **fields: Any) -> Line:
    return {"event": name, **fields}


def at(second: int) -> datetime:
    return START + timedelta(seconds=second)


def after(*lines: Line) -> RunHistory:
    return replay(make_journal(*enumerate(lines)))


def changed(*lines: Line) -> dict[str, Any]:
    """Return the fields that the last line changes."""
    before, now = vars(after(*lines[:-1])), vars(after(*lines))
    return {name: value for name, value in now.items() if name != "lines" and value != before[name]}


def generation(was: str) -> Line:
    fields = {"generation": 2, "back_to": "old", "base": 1, "token": "t", "shared": ["LockHosts"], "reason": "new"}
    return state(was, "rolling-back", "second") | fields


BACK, SECOND = generation("complete"), Generation(2, "old", 1, "complete", "t", protects=False)
ABANDONED = state("rolling-back", "halted") | {"abandoned": 2}
AWAY, LOCKED = event("absent", hosts=["m3"]), step("LockHosts", "DONE")
DOWN = state("preparing", "outage"), begin(STOP)
TAKEN = event("superseded", adopt="a")
FIGURES: dict[str, Any] = {"sha256": "s", "revision": 7, "bump": 9, "token": "u"}
LATE_INPUTS = {"snapshot_sha256": "s", "preview_digest": "d"}
EDIT = {"at": "2026-04-09T14:00:00Z", "host": "m1", "file": "etcd.yaml", "was": "a", "is": "b"}
ONE_SERVES = {"m1": "yes", "m2": "no"}
CASES: dict[str, tuple[list[Line], dict[str, Any]]] = {
    "step of a node that joins": ([step(SERVE, "DONE") | {"joining": "m3"}], {"absent": {"m3": {SERVE: "DONE"}}}),
    "engine": ([event("engine", owner="a"), event("engine", owner="b")], {"owners": ("a", "b")}),
    "engine without owner": ([event("engine")], {}),
    "adopted": (
        [TAKEN, event("adopted", owner="b")],
        {"take_back_command": "", "superseded_at": None, "owners": ("b",)},
    ),
    "adopted while starting": ([step(SERVE, "ACTING"), event("adopted")], {"may_have_served": True}),
    "adopted with doubts": (
        [event("closed"), event("adopted", withheld="d", unproven="complete")],
        {"unapproved_digest": "d", "status_claimed_by_copy": "complete"},
    ),
    "adopted while finishing": (
        [event("finishing"), event("closed"), event("adopted", unproven="finishing")],
        {"status_claimed_by_copy": "finishing", "finishing": False, "closed": False},
    ),
    "proven": ([event("adopted", unproven="complete"), event("proven")], {"status_claimed_by_copy": ""}),
    "absent": (
        [AWAY, LOCKED, event("absent", hosts=["m2", "m3"])],
        {"absent": {"m2": {"LockHosts": "DONE"}, "m3": {}}},
    ),
    "present": ([AWAY, event("present", host="m3")], {"absent": {}}),
    "present twice": ([event("present", host="m3")], {}),
    "source": (
        [BACK, event("source", source="m1", cut={"a": 1})],
        {"generation": replace(SECOND, source_host="m1", wal_cut={"a": 1})},
    ),
    "generation": ([BACK, event("generation", **FIGURES)], {"generation": replace(SECOND, **FIGURES)}),
    "finishing": ([event("finishing")], {"finishing": True}),
    "settings": ([event("settings", base="/b", sha256="s")], {"settings_base": "/b", "settings_sha256": "s"}),
    "settings with local checks": ([event("settings", base="", sha256="", withheld="d")], {"unapproved_digest": "d"}),
    "local checks approved": ([event("adopted", withheld="d"), event("local", digest="d")], {"unapproved_digest": ""}),
    "other local checks approved": ([event("adopted", withheld="d"), event("local", digest="e")], {}),
    "evidence of a start": ([event("evidence", step=SERVE)], {"may_have_served": True}),
    "other evidence": ([event("evidence", step=STOP)], {}),
    "closed without a host": (
        [event("closed", without={"m3": "off"})],
        {"closed": True, "closed_without": {"m3": "off"}},
    ),
    "closed elsewhere": (
        [event("closed", elsewhere=["m1"])],
        {"closed": True, "ended_elsewhere": True, "superseded_at": at(0)},
    ),
    "all serve": ([event("accepted"), event("serving", saw={"m1": "yes"})], {"served_at": "2026-04-09T14:00:01Z"}),
    "one does not serve": ([event("serving", saw=ONE_SERVES)], {}),
    "that is accepted": (
        [event("serving", saw=ONE_SERVES, accepted=True)],
        {"not_serving": {"m2": "no"}, "failures_accepted": True},
    ),
    "manifest": ([event("manifest", **EDIT)] * 2, {"manifest_changes": (EDIT, EDIT)}),
    "consent": ([event("consent")], {"consented": True}),
    "manual steps": ([event("card", lines=["ls"])], {"manual_instructions": ("ls",)}),
    "superseded": ([TAKEN], {"take_back_command": "a", "superseded_at": at(0)}),
    "superseded again": ([TAKEN, TAKEN], {}),
    "start command": ([begin(SERVE) | {"key": f"{SERVE}.do.1"}], {"may_have_served": True}),
    "its undo": ([begin(SERVE) | {"key": f"{SERVE}.undo.1"}], {}),
    "other command": ([begin("SwapData") | {"key": "SwapData.do.1"}], {}),
    "command without a key": ([BACK, event("begun", step=SERVE)], {}),
    "stop in a generation": (
        [BACK, begin(STOP) | {"epoch": 2}],
        {"outages": [(at(1), None)], "controller_stops": [(at(1), None)]},
    ),
    "undo of that stop": ([BACK, begin(STOP) | {"key": f"{STOP}.undo.1"}], {}),
    "rolled back in the outage": (
        [*DOWN, event("state", to="rolled-back")],
        {"status": "rolled-back", "outages": [(at(1), at(2))], "controller_stops": [(at(1), at(2))]},
    ),
    "rollback resumed": ([state("stuck", "rolling-back", "again")], {"status": "rolling-back", "why": "again"}),
}


@pytest.mark.parametrize("name", CASES)
def test_an_event_changes_only_its_fields(name: str) -> None:
    lines, fields = CASES[name]
    assert changed(*lines) == fields


def test_the_header_gets_the_checksums_later() -> None:
    history = after(event("run", run="r", snapshot_sha256=""), event("bound", **LATE_INPUTS))
    assert (history.run_id, history.header) == ("r", history.lines[0] | LATE_INPUTS)


@pytest.mark.parametrize("to", ["PENDING", "BLOCKED", "ACTING", "DONE", "SKIPPED", "FAILED", "UNKNOWN"])
def test_a_start_that_may_have_served_is_never_forgotten(to: str) -> None:
    later = LOCKED, begin("LockHosts"), event("evidence", step=STOP), step(SERVE, "UNDONE"), event("adopted")
    history = after(*DOWN, step(SERVE, to), *later)
    assert history.may_have_served == (to not in ("PENDING", "BLOCKED", "ACTING"))
    assert history.in_outage == (to not in ("DONE", "SKIPPED"))


def test_a_generation_keeps_only_the_shared_steps() -> None:
    history = after(LOCKED, step(SERVE, "DONE"), AWAY, BACK)
    assert (history.steps, history.absent) == ({"LockHosts": "DONE"}, {"m3": {"LockHosts": "DONE"}})
    assert (history.generation, history.generation_count, history.may_have_served) == (SECOND, 2, False)
    assert (history.rollback_why, history.rollback_reason) == ("second", "new")


@pytest.mark.parametrize("was", ["preparing", "outage", "verifying", "halted"])
def test_an_undone_generation_leaves_the_run_as_it_was(was: str) -> None:
    first = state("planned", "halted"), state("halted", "rolling-back", "first") | {"reason": "old"}
    history = after(
        *first, LOCKED, AWAY, step(SERVE, "DONE"), generation(was), event("absent", hosts=["m2"]), ABANDONED
    )
    assert (history.generation, history.may_have_served, history.earlier_generations) == (FIRST_GENERATION, True, [])
    assert history.steps == {"LockHosts": "DONE", SERVE: "DONE"}
    assert history.absent == {"m3": {"LockHosts": "DONE"}, "m2": history.steps}
    assert (history.rollback_why, history.rollback_reason) == ("first", "old")
    assert history.halted_from == ("planned" if was == "halted" else was)


def test_an_undone_generation_ends_its_own_outage_but_no_earlier_one() -> None:
    assert after(BACK, begin(STOP), ABANDONED).outages == [(at(1), at(2))]
    history = after(*DOWN, step(SERVE, "DONE"), begin(STOP), BACK, step(STOP, "UNDONE"), ABANDONED)
    assert history.outages == [(at(1), at(2)), (at(3), None)]
