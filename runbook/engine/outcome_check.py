"""Verify on the hosts how a run ended, if this machine knows it only from a copy of the journal.

A copy may say that a run is complete or rolled back although the hosts are in another state. So the hosts are asked,
read-only, before anyone relies on it. If they have done less, the run continues from their actual state.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from runbook.base.errors import Halted
from runbook.engine.lifecycle import StepRun
from runbook.engine.live_run import LiveRun
from runbook.engine.probing import ask_once
from runbook.model.events import Event
from runbook.model.states import FINISHED, StepState, Verdict, View, objections
from runbook.model.step import Phase, Probe
from runbook.runs.run_state import ADOPTED

WHY = "the hosts do not match the copy of the journal"


def forward(live: LiveRun) -> None:
    """For a run that a copy calls complete: mark the steps that the hosts do not confirm, to run them again.

    Raises Halted if a host does not answer, or if the first of these steps may not start.
    """
    if not (undone := settle(live)):
        return
    first = undone[0].step
    may = _asked(live, {n.name: first.ready(n) for n in live.executor.targets(first)}, first.title())
    if noes := {host: view for host, view in may.items() if view.verdict is not Verdict.YES}:
        raise Halted(
            f"a copy of the journal says that the run ended, but the hosts show otherwise: the step {first.title()!r} "
            f"is not done, and cannot start: {objections(noes)}",
            reference="outcome-not-shown",
            **live.situation(noes),
        )


def settle(live: LiveRun) -> Sequence[StepRun]:
    """For a run that a copy calls complete: ask the hosts which steps are really done, and journal the answer.

    Returns the steps that are not done. Raises Halted if a host does not answer.
    """
    if not live.past.unproven:
        return ()
    outage = [s for s in live.built_in_steps if s.step.phase is Phase.OUTAGE and s.state in FINISHED]
    undone, views = _not_shown(live, outage)
    for current in undone:
        live.executor.record_step(current.step, current.state, StepState.UNKNOWN, ADOPTED, views)
    if undone:
        live.journal.append(
            Event.STATE, {"from": live.run.state, "to": "rolling-back" if live.back.number else "outage", "why": WHY}
        )
    live.journal.append(Event.PROVEN, {"saw": {host: str(view.verdict) for host, view in views.items()}})
    if undone:
        live.take_up()
    return undone


def _not_shown(live: LiveRun, steps: Sequence[StepRun]) -> tuple[Sequence[StepRun], Mapping[str, View]]:
    """Return the steps from the first one that the hosts do not confirm, and the hosts' views.

    A step's result either lasts or is undone by a later step. So the steps with lasting results are asked about first.
    """
    views: Mapping[str, View] = {}
    for at, current in enumerate(steps):
        if "done" not in current.step.lasts:
            continue
        views = _done(live, current)
        if all(view.verdict is Verdict.YES for view in views.values()):
            continue
        before = at
        while before and "done" not in steps[before - 1].step.lasts and _noes(_done(live, steps[before - 1])):
            before -= 1
        return steps[before:], views
    return (), views


def _done(live: LiveRun, current: StepRun) -> Mapping[str, View]:
    step = current.step
    return _asked(live, {n.name: step.done(n) for n in live.executor.targets(step)}, step.title())


def _noes(views: Mapping[str, View]) -> bool:
    return any(view.verdict is not Verdict.YES for view in views.values())


def backward(live: LiveRun) -> None:
    """For a run that a copy calls rolled back: if a host still has something of the run, undo all steps again.

    The saved manifests are removed last, so while they exist, the rollback was not finished. Raises Halted if a host
    does not answer.
    """
    if not live.past.unproven:
        return
    undone = [s for s in live.built_in_steps if s.state == StepState.UNDONE]
    views: Mapping[str, View] = {}
    for current in (s for s in undone if "undone" in s.step.lasts):
        step = current.step
        views = _asked(live, {n.name: step.undone(n) for n in live.executor.targets(step)}, step.title())
        if _noes(views):
            for other in undone:
                live.executor.record_step(other.step, other.state, StepState.UNKNOWN, ADOPTED, views)
            live.journal.append(Event.STATE, {"from": live.run.state, "to": "stuck", "why": WHY})
            break
    live.journal.append(Event.PROVEN, {"saw": {host: str(view.verdict) for host, view in views.items()}})
    live.take_up()


def _asked(live: LiveRun, probes: Mapping[str, Probe], title: str) -> dict[str, View]:
    """Return each host's view. Raises Halted if one does not answer: silence proves nothing."""
    views = ask_once(live.hosts, probes)
    silent = {host: view for host, view in views.items() if view.verdict is Verdict.UNKNOWN}
    if silent:
        raise Halted(
            f"only a copy of the journal says that the run ended, and not every host answers to confirm the step "
            f"{title!r}: {objections(silent)}",
            reference="outcome-unknown",
            **live.situation(silent),
        )
    return views
