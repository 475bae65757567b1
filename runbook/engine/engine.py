"""The engine: run a procedure's steps, or undo them.

This module knows nothing about etcd. The steps define the commands, the journal records the intent, the hosts have the
actual state, and the state tables decide. The engine can be killed at any point and restarted.
"""

from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import NoReturn

from runbook.base.errors import Halted, Refused, Unverified
from runbook.engine import adopted_outcome, generations, undoing
from runbook.engine.absent_nodes import CatchUp
from runbook.engine.active_run import ActiveRun
from runbook.engine.lifecycle import StepRun, is_outage_unfinished
from runbook.engine.locking import describe_unreleased_locks
from runbook.engine.operation import CannotPrepareRollback
from runbook.engine.runs.step_logs import StepLogs
from runbook.plan.check import CheckStep
from runbook.plan.events import Event
from runbook.plan.finding import Severity
from runbook.plan.generation import OLD_DATA
from runbook.plan.reason import CHECK_FAILED, HOST_LOCKED, NOT_APPROVED, PAUSED, PREPARING_FAILED, Reason
from runbook.plan.run_status import UNFINISHED_ROLLBACK, RunStatus, Trigger
from runbook.plan.states import HostAnswers, StepState, answers_other_than_yes, describe_objections, main_reason_code
from runbook.plan.step import Effect, Phase, Scope, Step


class Engine(ActiveRun):
    """One run, driven by this process, which has locked the run's local directory."""

    _has_looked_at_outage = False

    def look_at_outage(self) -> None:
        """Once for each engine, ask the hosts whether an outage still holds. Journal it if it does not.

        That line tells which data clients may have used, and opens the stops that must be made again.
        """
        if self._has_looked_at_outage:
            return
        self._has_looked_at_outage = True
        if self.operation.find_revival() is None:
            return
        # It may be the work of another run, or of a later engine of this one. An earlier one may still be acting.
        self.lock.require_no_foreign_lock()
        self.claim_hosts()
        revival = self.operation.find_revival()
        if revival is not None:
            self.journal.append(Event.REVIVED, {**revival, **self.executor.generation_field()})
            self.load_generation()

    def resume(self) -> None:
        """Continue in the direction in which the run was going.

        A rollback that restores runs its steps forward, like any restore. Only a swap back undoes steps.
        """
        self.look_at_outage()
        if self.status not in UNFINISHED_ROLLBACK or self.generation.is_rollback:
            self.run_forward()
            return
        history = self.history
        self.undo_steps(history.rollback_why or "resumed", history.rollback_reason)
        if history.rollback_reason == PREPARING_FAILED:
            raise Refused(history.rollback_why, reference="checks-failed", **self.describe_situation())

    # Forward.

    def run_forward(self) -> None:
        """Continue the run from its current state; return once it is complete.

        Raises Refused or HostLocked (preparing failed and was undone), Halted, Unverified.
        """
        if self.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK):
            self._do_leftover_work(CatchUp.run_pending_steps)
            return
        self.lock.require_no_foreign_lock()
        self.claim_hosts(is_rollback=self.generation.is_rollback)
        if is_outage_unfinished(self.steps):
            self.operation.require_manifests_unchanged(self.executor.nodes, is_rollback=False)
        if self.status in (RunStatus.HALTED, RunStatus.UNVERIFIED, RunStatus.STUCK):
            self.machine.fire(Trigger.RESUME)
        self.lock.reacquire()
        history = self.history
        if history.is_undoing_generation:
            self._require_never_served()
            generations.abandon_and_refuse(self, history.why or "resumed", "the rollback was cancelled")
        adopted_outcome.require_resumable(self)
        self._reopen_edits()
        self._run_pending_steps()

    def _reopen_edits(self) -> None:
        """Until the outage begins, the data may change. So the edits that an earlier engine has chosen are outdated."""
        if self.history.has_begun_to_replace_data:
            return
        for index, step_run in enumerate(self.steps):
            if Effect.STAGES_EDITS in step_run.step.effects:
                self.steps[index] = StepRun(step_run.step, self.executor, StepState.PENDING)

    def _stage_missing_edits(self) -> None:
        """Choose and copy the edits once more, if the last look before the outage has found further ones."""
        if self.history.has_begun_to_replace_data or not self.history.edits.select_unwritten(()):
            return
        self._reopen_edits()
        for staging in self.steps:
            if Effect.STAGES_EDITS in staging.step.effects and not staging.is_finished:
                self._prepare_for(staging.step)
                if not staging.try_to_finish():
                    self._raise_step_failure(staging)

    def _run_pending_steps(self) -> None:
        """Run each unfinished step in order, then release the locks."""
        worker_failures: list[str] = []
        for current in self.steps:
            step = current.step
            if current.is_finished:
                continue
            if step.is_custom and worker_failures:
                break  # custom steps follow only a verification that has passed
            self._look_before(current)
            if step.phase is Phase.OUTAGE:
                self._stage_missing_edits()
            self._enter_phase(step.phase)
            self._prepare_for(step)
            if step.is_custom:
                self._run_custom_step(current)
                continue
            if step.phase is Phase.VERIFY and self.generation.data_to_restore == OLD_DATA:
                undoing.undo_custom_steps(self)
            if current.try_to_finish():
                continue
            if step.on is not Scope.WORKERS:
                self._raise_step_failure(current)
            # A lost worker must not keep the control plane from being verified.
            worker_failures.append(current.failure_text)
        self._release_locks_and_end(worker_failures)

    def _look_before(self, upcoming: StepRun) -> None:
        """Under the lock, let the operation look at the hosts again. Undo the preparation if a finding blocks."""
        if self.steps.index(upcoming) <= self.steps.index(self.lock.step_run):
            return
        findings = self.operation.look_before(upcoming.step)
        obstacles = self.advice.describe_blocking_findings(findings)
        if not obstacles:
            return
        summary = "; ".join(obstacles)
        message = self.advice.format_refusal("checks failed", findings)
        if self.generation.is_rollback:
            self.lock.require_no_foreign_lock()
            generations.abandon_and_refuse(self, summary, message)
        self._undo_preparation(summary, message)

    def _enter_phase(self, phase: Phase) -> None:
        """Move the run to the state of this phase. Raises Halted at the barrier before the outage."""
        if phase is Phase.PREPARE and self.status is RunStatus.PLANNED:
            self.machine.fire(Trigger.PREPARE)
        elif phase is Phase.VERIFY and self.status in (RunStatus.OUTAGE, RunStatus.REPAIRING):
            self.machine.fire(Trigger.VERIFY)
        elif phase.changes_cluster and self.status is RunStatus.PREPARING:
            # The table halts a run that is not prepared everywhere.
            self.machine.fire(Trigger.BEGIN_OUTAGE if phase is Phase.OUTAGE else Trigger.BEGIN_REPAIR)
            self._require_prepared_everywhere(phase)
        elif phase is Phase.OUTAGE and self.generation.is_rollback:
            self._require_prepared_everywhere(phase)

    def _require_prepared_everywhere(self, phase: Phase) -> None:
        if not self.prepared_everywhere():
            raise Halted(
                f"the {phase} cannot begin, because not all hosts are prepared",
                reference="hosts-not-prepared",
                **self.describe_situation(),
            )

    def _prepare_for(self, step: Step) -> None:
        try:
            self.operation.prepare_for(step)
        except CannotPrepareRollback as obstacle:
            generations.abandon_and_refuse(self, obstacle.summary, obstacle.message, obstacle.next_steps)

    def _run_custom_step(self, current: StepRun) -> None:
        """Run a custom step. A pause or a failure halts the run, and undoes nothing."""
        record = self.history.custom_steps[current.step.id()]
        if record.is_to_skip:
            current.fire(Trigger.SKIP)
            return
        if current.try_to_finish():
            return
        is_after_verify = current.step.phase is Phase.VERIFY
        if is_after_verify:
            self.operation.wait_for_loss_count()
        reason = main_reason_code(current.answers)
        if reason == PAUSED:
            (answer,) = current.answers.values()
            message = f"paused at `{record.step.name}`: {answer.reason_text}"
            self.halt(reason, message)
            raise Halted(message, reference="paused", **self.describe_situation())
        message = f"the custom step `{record.step.name}` did not succeed: {describe_objections(current.answers)}"
        if reason == NOT_APPROVED:
            self.halt(reason, message)
            raise Halted(message, reference="local-not-approved", **self.describe_situation())
        if not any(answer.is_unknown for answer in current.answers.values()):
            self.claim_hosts()  # a colleague who has taken the run over may have ended the step
        logs = StepLogs(self.journal.path.parent, record.step)
        output_hints = logs.describe_newest(answers_other_than_yes(current.answers), "run")
        if is_after_verify and current.state is StepState.FAILED:
            still_locked = self.lock.release()
            if still_locked:
                message += f"; {describe_unreleased_locks(still_locked)}"
            self.machine.fire(Trigger.FAIL_VERIFICATION, message, reason)
            raise Unverified(
                "\n".join([f"{self.procedure.past_participle} and verified, but {message}", *output_hints]),
                reference="own-step-failed",
                **self.describe_situation(),
            )
        self.halt(reason, message)
        raise Halted("\n".join([message, *output_hints]), reference="own-step-failed", **self.describe_situation())

    def _raise_step_failure(self, current: StepRun) -> NoReturn:
        """Handle a step that did not finish, and raise the error that describes it.

        A failed preparation is undone, and a failed verification ends the run. Any other failure halts the run.
        """
        step = current.step
        if step.phase is Phase.PREPARE and any(answer.is_no for answer in current.answers.values()):
            if self.generation.is_rollback:
                generations.abandon_and_refuse(self, current.failure_text, self._explain_failure(current))
            self._undo_preparation(current.failure_text, self._explain_failure(current))
        if step.phase is Phase.VERIFY:
            self.operation.wait_for_loss_count()
            if current.state is StepState.FAILED:
                self._end_unverified(current.failure_text, self._explain_failure(current))

        objections = describe_objections(current.answers)
        output_hint = self.find_output_hint(current.answers)
        if output_hint is None:
            message = f"halted in the step `{step.short_title}`: {objections}"
        else:
            message = f"{objections}\nhalted in the step `{step.short_title}`; {output_hint}"
        self.halt(main_reason_code(current.answers), current.failure_text)
        better_error = self.operation.explain_failure(step, current.answers, message)
        raise better_error or Halted(message, reference="step-failed", **self.describe_situation(current.answers))

    def _explain_failure(self, current: StepRun) -> str:
        """Return why a step failed, for the error message; for checks, their findings and what to do."""
        output_hint = self.find_output_hint(current.answers)
        if output_hint is not None:
            return f"{describe_objections(current.answers)}\nthe step `{current.step.name()}` failed; {output_hint}"
        if isinstance(current.step, CheckStep):
            return self.advice.format_refusal("checks failed", self.operation.checks.findings)
        return current.failure_text

    def _release_locks_and_end(self, worker_failures: Sequence[str]) -> None:
        self.operation.wait_for_loss_count()
        if worker_failures:
            summary = "; ".join(worker_failures)
            self._end_unverified(summary, summary)
        still_locked = self.lock.release()
        if still_locked:
            lock_failure = describe_unreleased_locks(still_locked)
            self.halt("", lock_failure)
            achieved = f"{self.procedure.past_participle} and verified"
            if self.generation.is_rollback:
                achieved = f"the {self.generation.incoming_data} data is in place and verified"
            raise Halted(f"{achieved}, but {lock_failure}", reference="locks-not-released", **self.describe_situation())
        self.machine.fire(Trigger.END_GENERATION if self.generation.is_rollback else Trigger.COMPLETE)
        self._visit_absent_nodes(CatchUp.run_pending_steps)

    def _end_unverified(self, summary: str, message: str) -> NoReturn:
        """Release the locks, because the cluster serves. The journal gets the summary, and the error the message."""
        still_locked = self.lock.release()
        if still_locked:
            lock_failure = describe_unreleased_locks(still_locked)
            summary += f"; {lock_failure}"
            message += f"\n{lock_failure}"
        self.machine.fire(Trigger.FAIL_VERIFICATION, summary, CHECK_FAILED)
        achieved = self.procedure.past_participle
        if self.generation.is_rollback:
            achieved = f"the {self.generation.incoming_data} data is in place"
        raise Unverified(
            f"{achieved}, but not verified: {message}",
            reference="not-verified",
            **self.describe_situation(),
        )

    def _undo_preparation(self, summary: str, message: str) -> NoReturn:
        """Take a failed preparation back. Raises Refused, or HostLocked if another run is the cause."""
        foreign_locks = self._find_foreign_locks()
        self.undo_steps(f"the preparation failed: {summary}", PREPARING_FAILED, message)

        history = self.history
        sentences = self.describe_situation()
        sentences["facts"] = "no host is changed"
        if self.lock.has_begun:
            sentences["facts"] += "; the preparation was undone"
            not_undone_on = [name for name in history.absent if history.was_lock_begun_on(name)]
            if not_undone_on:
                sentences["facts"] += f", except on {', '.join(not_undone_on)} (absent)"
        if foreign_locks:  # the other run's outage explains all other findings
            raise self.advice.foreign_lock_error(
                self.hosts, self.executor.nodes, foreign_locks, facts=sentences["facts"], again=sentences["next"][0]
            )
        raise Refused(message, reference="checks-failed", **sentences)

    def _find_foreign_locks(self) -> dict[str, Reason]:
        """Return the locks of another run that the checks or a step have met, by host."""
        foreign_locks = {}
        for finding in self.operation.checks.findings:
            if finding.severity is Severity.LOCKED_BY_OTHER_RUN:
                foreign_locks[finding.host] = Reason(HOST_LOCKED, finding.saw)
        for step_run in self.steps:
            for host, answer in step_run.answers.items():
                if lock_reason := answer.find_reason(HOST_LOCKED):
                    foreign_locks[host] = lock_reason
        return foreign_locks

    # Backward.

    def roll_back(self, data_to_restore: str, why: str, source_host: str = "") -> None:
        """Go back to the old or the restored data, from any state of the run.

        If no API server was ever started on the data in place, swap the data back. Otherwise restore it, from
        ``source_host`` if one is named; ``runbook.engine.generations`` says why. Raises Refused or HostLocked (the run
        is unchanged), Halted, Unverified.
        """
        if self.status is not RunStatus.ROLLED_BACK and self.history.status_claimed_by_copy:
            # A copied journal cannot prove whether clients have seen the data.
            self.lock.require_no_foreign_lock()
            self.claim_hosts(is_rollback=True)
            adopted_outcome.reopen_unconfirmed_steps(self)
        self.look_at_outage()
        if self.generation.is_rollback and self.generation.data_to_restore == data_to_restore:
            self.run_forward()
            return
        if self.history.was_served_amid_swap:
            self._complete_swap()
        if self.history.is_data_exposed:
            generations.begin(self, data_to_restore, why, source_host)
            self._run_pending_steps()
        elif self.generation.is_rollback:
            self._cancel_rollback(why)
        else:
            self.undo_steps(why)

    def _complete_swap(self) -> None:
        """Run the remaining steps up to and including the swap of the data.

        Only a restore can replace data that clients have used, and that restore needs the data in place on all hosts.
        """
        self.lock.require_no_foreign_lock()
        self.claim_hosts(is_rollback=True)
        self.operation.require_manifests_unchanged(self.executor.nodes, is_rollback=True)
        self.operation.require_swap_completable()
        if self.status in (RunStatus.HALTED, RunStatus.STUCK):
            self.machine.fire(Trigger.RESUME)
        for current in self.built_in_steps:
            if not (current.is_finished or current.try_to_finish()):
                self._raise_step_failure(current)
            if Effect.REPLACES_DATA in current.step.effects:
                return

    def undo_steps(self, why: str, reason: str = "", message: str = "") -> None:
        """Swap back: undo all begun steps in reverse order. Raises Refused, Halted.

        ``message`` says ``why`` at length, for an error.
        """
        if self.status is RunStatus.ROLLED_BACK:
            adopted_outcome.reopen_unconfirmed_rollback(self)
        if self.status is RunStatus.ROLLED_BACK:
            visit = CatchUp.run_pending_steps if self.generation.is_rollback else CatchUp.undo_steps
            self._do_leftover_work(visit)
            self._remove_run_if_nothing_was_stopped()
            return
        self.lock.require_no_foreign_lock()
        steps = undoing.select_steps_to_undo(self)
        undoing.require_outage_undoable(self, steps)
        self.claim_hosts(is_rollback=True)
        self._require_never_served()
        if reason == PREPARING_FAILED:  # nobody has asked for this undo
            self.operation.require_snapshot_survives_undo(message or why)
        self.machine.fire(Trigger.RESUME if self.status is RunStatus.STUCK else Trigger.ROLL_BACK, why, reason)
        self.lock.reacquire()

        preparation = list(takewhile(lambda step_run: step_run.step.phase is Phase.PREPARE, steps))
        undoing.undo_in_reverse(self, steps[len(preparation) :])
        undoing.undo_custom_steps(self)  # the old cluster runs again, and the hosts still have the run's directory
        if reason != PREPARING_FAILED:
            self.operation.keep_last_snapshot()
        undoing.undo_in_reverse(self, preparation)
        self._remove_run_if_nothing_was_stopped()
        self.machine.fire(Trigger.END_SWAP_BACK)
        self._visit_absent_nodes(CatchUp.undo_steps)
        self._remove_run_if_nothing_was_stopped()

    def _cancel_rollback(self, why: str) -> None:
        """Undo the newest generation before its API servers were started; the run returns to its previous state."""
        self.lock.require_no_foreign_lock()
        undoing.require_outage_undoable(self, self.steps)
        self.claim_hosts()
        self._require_never_served()
        if self.status is RunStatus.STUCK:
            self.machine.fire(Trigger.RESUME)
        self.lock.reacquire()
        still_locked = generations.abandon(self, why)
        if self.status is RunStatus.UNVERIFIED:
            raise Unverified(
                "the rollback was cancelled; the run is unverified, as it was before",
                reference="not-verified",
                **self.describe_situation(),
            )
        if still_locked or self.status not in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK):
            message = "the rollback was cancelled; the run is in the same state as before it"
            if still_locked:
                message += f"; {describe_unreleased_locks(still_locked)}"
            raise Halted(message, reference="rollback-undone", **self.describe_situation())

    def _require_never_served(self) -> None:
        """Raise Halted if clients may have seen the data in place, because a swap back is then unsafe.

        The hosts may show this only now. A copied journal may end before an API server was started, on a host that did
        not answer until now.
        """
        if self.history.is_data_exposed or self.history.was_served_amid_swap:
            raise Halted(
                "the hosts report that an API server was started with the current data: clients may have written to "
                "it, so the rollback needs --discard-writes",
                reference="data-was-served",
                **self.describe_situation(),
            )

    def _remove_run_if_nothing_was_stopped(self) -> None:
        """Close the run at once if it has stopped no service, because such a run has no data to keep.

        The run stays open while an absent node may still have something of it, because releasing that node's lock needs
        this journal. Retrying a failed undo and removing a kept snapshot need the journal too.
        """
        history = self.history
        has_stopped_services = any(
            step_run.step.phase.changes_cluster and step_run.state is StepState.UNDONE for step_run in self.steps
        )
        is_on_absent_node = any(history.was_lock_begun_on(name) for name in history.absent)
        has_work_left = is_on_absent_node or history.can_retry_undos or history.kept_snapshot is not None
        if not (has_stopped_services or history.closed or has_work_left):
            self.operation.remove_run()

    # Absent nodes.

    def _visit_absent_nodes(self, visit: Callable[[CatchUp], None]) -> HostAnswers:
        """Bring each absent node that answers in line with the others. Return the answers of the silent ones."""
        silent_nodes = {}
        for name in self.history.absent:
            if name in self.context.excluded_nodes:
                continue
            catch_up = CatchUp(self, name)
            answer = catch_up.ping()
            if answer.is_unknown:
                silent_nodes[name] = answer
            else:
                visit(catch_up)
        return silent_nodes

    def _do_leftover_work(self, visit: Callable[[CatchUp], None]) -> None:
        """After the run's end, retry failed undos, and visit the absent nodes. A retry ends as its undos do."""
        is_retry = any(
            record.can_retry_undo and not record.is_undo_over for record in self.history.custom_steps.values()
        )
        undoing.retry_custom_undos(self)
        silent_nodes = self._visit_absent_nodes(visit)
        if not (is_retry and self.status is RunStatus.ROLLED_BACK):
            self._require_all_answered(silent_nodes)

    def _require_all_answered(self, silent_nodes: HostAnswers) -> None:
        if silent_nodes:
            causes = "; ".join(f"{name}: {answer.reason_text}" for name, answer in silent_nodes.items())
            raise Halted(
                f"absent nodes with pending steps do not answer: {causes}",
                reference="absent-node-silent",
                **self.describe_situation(),
            )
