"""The hosts' locks: one run at a time, even if an earlier engine never released its locks."""

from collections.abc import Mapping, Sequence

from runbook.base.errors import HostLocked, NextStep
from runbook.engine.executor import Executor
from runbook.engine.lifecycle import StepRun
from runbook.engine.probing import ask_once
from runbook.plan.reason import HOST_LOCKED, Reason
from runbook.plan.states import HostAnswers, StepState, answers_other_than_yes
from runbook.plan.step import Target


class RunLock:
    """The run's lock step, for use outside its turn."""

    def __init__(self, steps: Sequence[StepRun], executor: Executor) -> None:
        self.executor = executor
        self.step = executor.context.procedure.lock_step
        self.step_run = next(step_run for step_run in steps if step_run.step is self.step)

    @property
    def has_begun(self) -> bool:
        """True if this run ever tried to lock a host, and so may have left something there."""
        return self.step_run.state is not StepState.PENDING

    @property
    def nodes_without_run_dir(self) -> list[Target]:
        """The nodes that this run had locked, and that had lost its directory when they were claimed."""
        if not self.step_run.is_finished:
            return []
        return [target for target in self.executor.nodes if target.name in self.executor.hosts_without_run_dir]

    def claim(self) -> None:
        """Claim the hosts for this engine, before its journal says that the run continues or rolls back.

        From then on, earlier engines can change nothing, and none of their commands still runs. Raises HostLocked if a
        newer engine has the run; nothing contradicting it has been journalled then.
        """
        if self.has_begun:
            self.executor.claim([target.name for target in self.executor.nodes], self.executor.plan.timeouts.restore)

    def reacquire(self) -> None:
        """Lock the hosts again if the lock step was already done. Raises HostLocked if another run has locked one."""
        if not self.step_run.is_finished:
            return
        answers = self._ask_if_locked(self.executor.nodes)
        unlocked = [target for target in self.executor.nodes if answers[target.name].is_no]
        if not unlocked:
            return
        self.executor.run_actions(self.step, {target.name: self.step.do(target) for target in unlocked}, "hold")
        answers = self._ask_if_locked(unlocked)
        foreign_locks = {host: answer.reasons[0] for host, answer in answers.items() if answer.is_no}
        if foreign_locks:
            self.executor.run_actions(self.step, {target.name: self.step.undo(target) for target in unlocked}, "let-go")
            raise self.foreign_lock_error(foreign_locks)

    def require_no_foreign_lock(self) -> None:
        """Raise HostLocked if another run has locked a host. Call this before the run's state changes."""
        was_ever_locked = self.step_run.is_finished or self.step_run.state is StepState.UNDONE
        if not was_ever_locked:
            return
        foreign_locks = {}
        for host, answer in self._ask_if_locked(self.executor.nodes).items():
            if lock_reason := answer.find_reason(HOST_LOCKED):
                foreign_locks[host] = lock_reason
        if foreign_locks:
            raise self.foreign_lock_error(foreign_locks)

    def foreign_lock_error(self, foreign_locks: Mapping[str, Reason]) -> HostLocked:
        """Return the error for hosts that another run has locked; nothing was changed."""
        context = self.executor.context
        show_status = NextStep(
            f"runbook status {context.run_id}", "shows this run, which can continue once the other run has ended"
        )
        return context.advice.foreign_lock_error(
            context.hosts, self.executor.nodes, foreign_locks, facts="nothing was changed just now", again=show_status
        )

    def release(self) -> HostAnswers:
        """Release the locks. Return the answers of the hosts on which that has failed."""
        nodes = self.executor.nodes
        self.executor.run_actions(self.step, {target.name: self.step.undo(target) for target in nodes}, "release")
        answers = ask_once(self.executor.hosts, {target.name: self.step.undone(target) for target in nodes})
        return answers_other_than_yes(answers)

    def _ask_if_locked(self, nodes: Sequence[Target]) -> HostAnswers:
        return ask_once(self.executor.hosts, {target.name: self.step.done(target) for target in nodes})


def describe_unreleased_locks(still_locked: HostAnswers) -> str:
    """Say on which hosts the lock stays, and why."""
    causes = "; ".join(f"{host}: {answer.reason_text}" for host, answer in still_locked.items())
    return f"the lock could not be released on {causes}"
