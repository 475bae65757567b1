"""Undo steps: check that this is allowed, and give manual commands if a step cannot be undone."""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import NamedTuple, NoReturn

from runbook.base.errors import Halted, Refused
from runbook.base.pasting import as_root_on
from runbook.engine.lifecycle import StepRun
from runbook.engine.live_run import LiveRun
from runbook.engine.probing import ask_once
from runbook.model.events import Event
from runbook.model.states import NOT_BEGUN, StepState, Verdict, Views, objections
from runbook.model.step import Phase, Probe, Scope, Target


class _Guard(NamedTuple):
    of: StepRun
    host: str
    probe: Probe


def safe_to_undo(live: LiveRun, steps: Sequence[StepRun]) -> list[StepRun]:
    """Return the steps to undo. Raises Refused if one's own guard objects; ``--give-up`` leaves that step.

    An absent host that answers is asked too, if the undo on the other hosts takes a part of its change back.
    """
    past, run = live.past, live.bound.run
    absent = [Target(live.plan, live.bound, live.plan.node(name)) for name in past.absent]
    guards = _guards(steps, live.executor.nodes, live.executor.workers)
    guards += _guards([s for s in steps if s.step.goes_with_guarded], absent)
    if past.given_up:
        return _unguarded(steps, guards)
    if views := _objection(live, guards, may_be_silent=past.absent):
        for host in views:
            if past.absent.get(host) == past.steps:  # it has missed nothing, and a resume needs it
                live.journal.append(Event.PRESENT, {}, host=host)
        raise Refused(
            f"{run} cannot be rolled back now: {objections(views)}",
            reference="undo-unsafe",
            true="this command changed nothing",
            means="a rollback now could stop what works, or destroy what is not from this run",
            next=live.advice.instead_of_undo(live.past, run),
        )
    return list(steps)


def safe_to_undo_late(live: LiveRun, steps: Sequence[StepRun], nodes: Sequence[Target]) -> tuple[list[StepRun], Views]:
    """Return the steps to undo on a node that is back, and what their guards object."""
    guards = _guards(steps, nodes)
    if live.past.given_up:
        return _unguarded(steps, guards), {}
    return list(steps), _objection(live, guards)


def _guards(steps: Sequence[StepRun], nodes: Sequence[Target], workers: Sequence[Target] = ()) -> list[_Guard]:
    found = (_Guard(s, n.name, s.step.may_undo(n)) for s in steps for n in s.step.hosts(nodes, workers))
    return [guard for guard in found if guard.probe.questions and guard.of.state != StepState.UNDONE]


def _unguarded(steps: Sequence[StepRun], guards: Sequence[_Guard]) -> list[StepRun]:
    others = [s for s in steps if all(s is not guard.of for guard in guards)]
    return [s for s in others if not (guards and s.step.goes_with_guarded)]


def _objection(live: LiveRun, guards: Sequence[_Guard], may_be_silent: Container[str] = ()) -> Views:
    for guard in {(one.host, one.probe.says): one for one in guards}.values():
        views = ask_once(live.hosts, {guard.host: guard.probe})
        verdict = views[guard.host].verdict
        if verdict is not Verdict.YES and not (verdict is Verdict.UNKNOWN and guard.host in may_be_silent):
            return views
    return {}


def may_undo(live: LiveRun, steps: Sequence[StepRun]) -> None:
    """Raises Refused or Halted if these steps must not be undone; only steps of the outage need the check."""
    if any(s.step.phase is Phase.OUTAGE and s.state not in (*NOT_BEGUN, StepState.UNDONE) for s in steps):
        live.operation.require_unchanged(live.executor.nodes, back=True)
        may_roll_back(live, live.executor.nodes)


def may_roll_back(live: LiveRun, nodes: Sequence[Target]) -> None:
    """Check before every undo. Raises Refused if a host says no, Halted if one does not answer.

    A silent host may have a later run's data, so nothing is undone on a guess. If the only problem is old data that was
    moved, a person can fix that: raises Halted, with the commands to type.
    """
    views = ask_once(live.hosts, {n.name: live.procedure.may_roll_back(n) for n in nodes})
    noes = [n for n in nodes if views[n.name].verdict is Verdict.NO]
    kept = ask_once(live.hosts, {n.name: live.procedure.old_data_present(n) for n in noes})
    gone = [n for n in noes if kept[n.name] == views[n.name]]  # their first objection is the missing old data
    card = [line for n in gone for line in (as_root_on(n.name), *live.procedure.data_repair_commands(n))]
    repairable = len(gone) == len(noes)
    for verdict, kind in ((Verdict.NO, Halted if repairable else Refused), (Verdict.UNKNOWN, Halted)):
        seen = {host: view for host, view in views.items() if view.verdict is verdict}
        if seen:
            past, lost = live.past, [n.name for n in gone] if repairable else []
            raise kind(
                f"{live.bound.run} cannot be rolled back now: {objections(seen)}",
                reference="cannot-roll-back",
                **live.advice.not_back(past, live.bound.run, seen, lost),
                by_hand=card if lost else (),
            )


def undo(live: LiveRun, begun: Sequence[StepRun]) -> None:
    """Undo these steps in reverse order. Raises Halted if one cannot be undone now."""
    for current in reversed(begun):
        # Without a quorum, etcd's member list cannot change. The restore that is then needed must find no lock.
        spare = current.step.on is Scope.WITNESS and live.past.given_up
        # A lost worker must not keep the keys of the CAs on new machines, nor a repair's locks.
        spare |= current.step.on is Scope.WORKERS and bool(live.past.fresh_hosts or live.past.repairs)
        if not current.take_back() and not spare:
            stuck(live, f"cannot undo {current.step.title()!r}: {objections(current.views)}", current)


def stuck(live: LiveRun, why: str, current: StepRun) -> NoReturn:
    """Mark the run as stuck. Raises Halted, with the commands to type on hosts that say no."""
    live.run.go("stick", why)
    card = _by_hand(live, current) if current.state == StepState.STUCK else []
    if card:
        live.journal.append(Event.CARD, {"lines": card})
    message = "\n".join(filter(None, (f"the rollback is stuck: {why}", live.log_note(current.views))))
    raise Halted(message, reference="rollback-stuck", **live.situation(current.views), by_hand=card)


def _by_hand(live: LiveRun, current: StepRun) -> list[str]:
    """Manual commands for each host that does not say yes. Only a rollback can undo prepare steps."""
    nodes = [n for n in live.executor.nodes if n.name in current.views and current.step.phase is Phase.OUTAGE]
    open_ = [n for n in nodes if current.views[n.name].verdict is not Verdict.YES]
    return [line for n in open_ for line in (as_root_on(n.name), *live.procedure.by_hand(n))]
