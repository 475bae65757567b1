"""A rollback by restore: begin a generation of steps, and undo it.

Once a restored API server was started, clients have seen its revisions, and the cluster must never go below them: a
watch from a future revision stays silent. So the data that was set aside is restored by the same steps as any snapshot,
above every revision that clients have seen (``runbook.model.generation``). Everything is prepared while the cluster
still serves. If preparing fails, the run is unchanged.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from typing import NoReturn

from runbook.base.errors import Halted, HostLocked, NextStep, Refused
from runbook.engine.live_run import LiveRun
from runbook.engine.probing import ask_once
from runbook.engine.undoing import undo
from runbook.model.states import FINISHED, NOT_BEGUN, StepState, Verdict, objections
from runbook.model.step import Effect, Step

LEFT_ALONE = "the run is in the same state as before the rollback; the rollback's preparation was undone"


class Generations:
    """Begins and undoes the generations of one run."""

    def __init__(self, live: LiveRun) -> None:
        self.live = live

    def begin(self, to: str, why: str, carry_on: Callable[[], None]) -> None:
        """Begin a generation that restores the data ``to`` (old or restored); ``carry_on`` then runs its steps.

        Raises HostLocked, Halted, Refused (the run is unchanged), Unverified.
        """
        live = self.live
        live.lock.not_anothers()
        live.operation.require_unchanged(live.executor.nodes, back=True)
        self._may_begin()
        live.not_over(live.lock.claim())
        past = live.past
        number = past.generations + 1
        live.beside = {
            "generation": number,
            "back_to": to,
            "base": past.back.number,
            "shared": [step.id() for step in self.shared()],
            # The run ID keeps the token unique among runs of the same plan: equal tokens would give equal cluster IDs.
            "token": f"{live.bound.run}-back-{number}",
        } | ({"named": live.options.source} if live.options.source else {})
        live.run.go("return", why)
        live.take_up()
        try:
            live.lock.hold()  # after journalling: these locks then always belong to a journalled rollback
        except HostLocked:
            self._leave("another run has locked a host")
            raise
        carry_on()

    def abandon(self, why: str) -> str:
        """Undo this generation; the run is as before. Returns an error text if locks could not be released, else ""."""
        live = self.live
        shared = {step.id() for step in self.shared()}
        undo(live, [s for s in live.steps if s.state not in NOT_BEGUN and s.step.id() not in shared])
        self._refresh()
        served = live.back.was in ("complete", "unverified", "rolled-back")
        left = live.lock.release() if served else ""
        self._leave(why)
        return left

    def _leave(self, why: str) -> None:
        """Set the run back to its state before this generation."""
        self.live.beside = {"abandoned": self.live.back.number}
        self.live.run.go("leave", why)
        self.live.take_up()

    def refused(self, why: str, message: str, *more: NextStep) -> NoReturn:
        """Undo the preparation. Raises Refused with the reason."""
        left = self.abandon(why)
        after = self.live.situation()
        after["true"] = "\n".join([LEFT_ALONE, *([left] if left else []), after["true"]])
        refused = self.live.advice.rollback_command(self.live.past, self.live.bound.run).command if more else ""
        # The responder wants the data that `finish` would remove.
        harmless = self.live.advice.without_finish(after["next"])
        after["next"] = (*more, *(step for step in harmless if step.command != refused))
        raise Refused(message, reference="rollback-refused", **after)

    def shared(self) -> Sequence[Step]:
        """The steps that are done once per run, not once per generation."""
        once = set(self.live.procedure.steps)
        return list(itertools.takewhile(lambda step: step in once, self.live.procedure.rollback_steps))

    def _may_begin(self) -> None:
        """Raises Refused if data or manifests in place are not this run's, Halted if a host does not answer."""
        live = self.live
        views = ask_once(live.hosts, {n.name: live.procedure.may_return(n) for n in live.executor.nodes})
        for verdict, kind in ((Verdict.NO, Refused), (Verdict.UNKNOWN, Halted)):
            seen = {host: view for host, view in views.items() if view.verdict is verdict}
            if seen:
                raise kind(
                    f"{live.bound.run} cannot be rolled back now: {objections(seen)}",
                    reference="cannot-roll-back",
                    **live.advice.not_back(live.past, live.bound.run, seen),
                )

    def _refresh(self) -> None:
        """After a swap back, repeat what an earlier generation had done: restart the kubelets.

        Undoing the first step of the outage starts everything. So stop again what the earlier generation had not
        started yet.
        """
        live = self.live
        before = live.past.earlier[-1].steps
        if not any(s.step.phase == "outage" and s.state == StepState.UNDONE for s in live.steps):
            return
        for step in (
            s.step
            for s in live.steps
            if Effect.REFRESHES in s.step.effects and before.get(s.step.id(), StepState.PENDING) == StepState.DONE
        ):
            live.executor.carry_out(step, {n.name: list(step.do(n)) for n in live.executor.targets(step)}, "again")
        step = live.procedure.step(live.procedure.effects[Effect.STARTS_CONTROLLERS])
        if before.get(live.procedure.effects[Effect.ENDS_OUTAGE]) in FINISHED and before.get(step.id()) not in FINISHED:
            live.executor.carry_out(step, {n.name: step.undo(n) for n in live.executor.targets(step)}, "again")

    def typed(self) -> NextStep:
        """The command that begins a rollback by restore."""
        return NextStep(self.live.advice.rollback_command(self.live.past.before, self.live.bound.run).command)
