"""Carry out and undo a plan's own steps, behind the same state machine as every other step."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

from runbook.base.errors import Halted, HostLocked, Refused
from runbook.base.text import duration
from runbook.engine.lifecycle import StepRun
from runbook.engine.live_run import LiveRun
from runbook.guidance import own_steps as guidance
from runbook.model.events import Event
from runbook.model.own_step import LOCAL, OwnStep
from runbook.model.reason import COMMAND_FAILED, NO_ANSWER, NOT_APPROVED, NOT_DONE, PAUSED, Reason
from runbook.model.states import READY, YES, StepState, Verdict, View, Views, objections
from runbook.model.step import Action, Command, Result, Step, Target
from runbook.model.timeouts import TIMED_OUT
from runbook.model.transport import Witness
from runbook.procedures.own_steps import PlanStep
from runbook.runs.journal import Line
from runbook.runs.local_checks import step_directory
from runbook.runs.own_steps import OwnRecord

RunLocally = Callable[[Command, Path], Result]
_UNAPPROVED = View(Verdict.NO, (Reason(NOT_APPROVED, "the command came from a host, and was not approved here"),))
_ABSENT = View(Verdict.NO, (Reason(NOT_DONE, "the node is absent"),))
_UNRECORDED = View(Verdict.UNKNOWN, (Reason(NO_ANSWER, "not started, because no host took a copy of the journal"),))


class OwnCrew:
    """The work behind one own step; implements :class:`runbook.engine.lifecycle.Crew`.

    A host shows by a marker file that its command has succeeded. For this machine, only the journal does. So the hosts
    get their copies before and after a local command, and another machine neither repeats it nor misses its undo.
    """

    def __init__(self, live: LiveRun, step: PlanStep, run_locally: RunLocally) -> None:
        self.live = live
        self.step = step
        self.run_locally = run_locally
        self._failures: dict[str, str] = {}
        """By host, what has gone wrong without halting the run; for the next line of the journal."""

    @property
    def entry(self) -> OwnStep:
        """The step as the plan has it now."""
        return self.step.entry(self.live.approved)

    @property
    def record(self) -> OwnRecord:
        """What the journal says of the step."""
        return self.live.past.own[self.step.id()]

    def observe(self, step: Step, state: StepState) -> Views:
        """Return the views. With ``onFailure: warn``, they leave out the hosts on which the command has failed."""
        if self.entry.pause:
            paused = View(Verdict.NO, (Reason(PAUSED, self.entry.pause),))
            return {LOCAL: YES if state == StepState.ACTING else READY if self.record.has_paused else paused}
        views = {LOCAL: self._view_here(state)} if self.entry.on == LOCAL else self._views_of_hosts(state)
        refusing = {host: view for host, view in views.items() if view.verdict is Verdict.NO}
        if state == StepState.UNDOING:
            self._failures = {host: view.saw for host, view in refusing.items()}
        elif self.entry.on_failure == "warn":
            self._failures = {host: view.saw for host, view in refusing.items() if view.reason(COMMAND_FAILED)}
            return {host: view for host, view in views.items() if host not in self._failures}
        return views

    def _view_here(self, state: StepState) -> View:
        end = self._ends(state).get(LOCAL)
        if end and end.get("code") == 0:
            return YES
        if self.live.past.withheld:
            return _UNAPPROVED
        if state == StepState.PENDING:
            return READY
        return self._failure(end) if end and self.live.copies.has else _UNRECORDED

    def _views_of_hosts(self, state: StepState) -> dict[str, View]:
        views = dict(self.live.executor.observe(self.step, state))
        for host, end in self._ends(state).items():
            if host in views and views[host].verdict is Verdict.NO and end.get("code"):
                views[host] = self._failure(end)
        if state == StepState.UNDOING:
            for host in self._absent():
                if host not in self.record.never_on and self._ends(state).get(host, {}).get("code") != 0:
                    views[host] = _ABSENT
        return views

    def _ends(self, state: StepState) -> Mapping[str, Line]:
        return self.record.undo_ends if state == StepState.UNDOING else self.record.run_ends

    def _failure(self, end: Line) -> View:
        why = f"exit code {end.get('code')}"
        if end.get("code") == TIMED_OUT:
            why = f"the command did not end within the step's timeout of {duration(self.entry.timeout)}"
        return View(Verdict.NO, (Reason(COMMAND_FAILED, f"{why}: {end.get('said') or 'no output'}"),))

    def _absent(self) -> list[str]:
        live = self.live
        everyone = [Target(live.plan, live.bound, node) for node in live.plan.nodes]
        return [n.name for n in self.step.hosts(everyone, ()) if n.name in live.bound.absent]

    def record_step(self, step: Step, source: str, dest: str, trigger: str, views: Views) -> None:
        """Journal the transition, with what it leaves to a person."""
        absent = self._absent()
        saw = {host: str(view) for host, view in views.items() if host not in absent}
        fields: dict[str, object] = {"from": source, "to": dest, "trigger": trigger, "saw": saw}
        optional = {"absent_on": absent, "failed_on": self._failures, "generation": self.live.back.number}
        fields |= {key: value for key, value in optional.items() if value}
        self._failures = {}
        self.live.journal.append(Event.STEP, fields, step=step.id())
        if dest in (StepState.DONE, StepState.SKIPPED, StepState.UNDONE, StepState.STUCK):
            self.live.copies.share()

    def act(self, step: Step) -> None:
        """Run the command wherever it has not succeeded."""
        if self.entry.on != LOCAL:
            self.live.executor.act(step)
        elif self.entry.run and not self.record.succeeded_on(LOCAL):
            self._carry_out_here(step.do, "do")

    def undo(self, step: Step) -> None:
        """Run the undo wherever the step began, unless the undo has ended there before."""
        if self.entry.on != LOCAL:
            self.live.executor.undo(step)
        elif LOCAL not in self.record.undo_ends:
            self._carry_out_here(step.undo, "undo")

    def _carry_out_here(self, actions: Callable[[Target], Sequence[Action]], what: str) -> None:
        if self.live.past.withheld:
            return
        (here,) = self.live.executor.targets(self.step)
        self.live.executor.carry_out(self.step, {LOCAL: actions(here)}, what, act=self._act_here)
        self.live.copies.share()

    def _act_here(self, actions: Mapping[str, Sequence[Action]], key: str, witness: Witness) -> dict[str, Result]:
        """Without an answer from any host, another machine may have the run. The result goes only to the journal."""
        (command,) = actions[LOCAL]
        if isinstance(command, Command) and self.live.copies.has:
            witness.begins(LOCAL, f"{key}.0", command)
            result = self.run_locally(command, step_directory(self.live.past))
            witness.ended(LOCAL, f"{key}.0", command, result)
        return {}


def undo_all(live: LiveRun, run_locally: RunLocally) -> None:
    """Run the undo of each step that began, in reverse order. One that fails is left to a person.

    Raises Halted if the end of an undo is unknown: the next one may depend on it.
    """
    for step in reversed(live.procedure.steps):
        if not isinstance(step, PlanStep):
            continue
        crew = OwnCrew(live, step, run_locally)
        if not (crew.record.began and crew.entry.undo) or crew.record.is_undo_over:
            continue
        current = StepRun(step, crew, crew.record.state)
        current.take_back()
        if not crew.record.is_undo_over:
            why = f"the result of the undo of your step `{step.title()}` is unknown: {objections(current.views)}"
            live.run.go("stick", why)
            raise Halted(f"the rollback is stuck: {why}", reference="rollback-stuck", **live.situation())


@contextlib.contextmanager
def telling_of_undos(live: LiveRun) -> Iterator[None]:
    """If a rollback ends in here, also an automatic one, let the command say what remains of the own steps."""
    if live.run.state == "rolled-back":
        yield
        return
    try:
        yield
    except (Refused, HostLocked) as error:
        if live.run.state == "rolled-back":
            guidance.require_undone(live.past, live.situation(), cause=error.message)
            error.true = guidance.what_stays(live.past) or error.true
        raise
    if live.run.state == "rolled-back":
        guidance.require_undone(live.past, live.situation())
