"""Get the snapshot of an existing run again.

The journal records the chosen snapshot at the start of a run, so that a later engine, on this machine or another, uses
the same one.
"""

import contextlib
from collections.abc import Sequence
from dataclasses import replace
from typing import TextIO

from runbook.base.errors import Halted, NextStep, RepeatCommand
from runbook.engine.runs.run_history import STORE_SNAPSHOT_URL_FIELD, RunHistory
from runbook.hosts.connecting import find_missing_login_files, host_connector
from runbook.operate.advice import next_steps
from runbook.operate.snapshots import approved_data, changed_source, point_in_time_copy, recovered_snapshot
from runbook.operate.snapshots.snapshot_supply import fetch_snapshot
from runbook.operate.snapshots.unavailable import (
    SnapshotUnavailable,
    translating_recovery_errors,
)
from runbook.operate.view.progress import waiting
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.run_status import ROLLBACK_STATUSES
from runbook.plan.states import FINISHED
from runbook.plan.step import Effect, RunInputs, Step
from runbook.plan.transport import READ_ONLY_CLAIM
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from runbook.snapshots.stores.copying import shared_copy


class SnapshotSupply:
    """The snapshot of a resumed run: downloaded on demand, and kept until the block ends."""

    def __init__(self, history: RunHistory, sha256: str) -> None:
        """Set up the supply of one run's snapshot.

        ``sha256`` identifies the snapshot that the run is bound to.
        """
        self.history = history
        self.sha256 = sha256
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> SnapshotSupply:
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def fetch_if_needed(self, plan: Plan, steps: Sequence[Step], stream: TextIO) -> Plan:
        """Return the plan for the engine's start, with its snapshot if a participating host still needs it.

        From the outage on, no host needs it, so that a problem with the store cannot prolong the outage. An absent host
        gets the snapshot when it is back. Raises Halted.
        """
        finished_ids = [step.id() for step in steps if self.history.steps.get(step.id()) in FINISHED]
        is_going_back = self.history.status in ROLLBACK_STATUSES
        is_needed = not is_going_back and any(
            Effect.STAGES_SNAPSHOT in step.effects and step.id() not in finished_ids for step in steps
        )
        if not (is_needed or is_going_back):
            self._warn_if_source_changed(plan, stream)
        return self.fetch(plan, stream) if is_needed and not find_missing_login_files(plan) else plan

    def _warn_if_source_changed(self, plan: Plan, stream: TextIO) -> None:
        """Say if the store no longer has what all hosts have. From the outage on, the store is not asked."""
        history = self.history
        has_outage_begun = history.generation.is_rollback or history.has_effect_begun(Effect.BEGINS_OUTAGE)
        if has_outage_begun or not isinstance(plan, RestorePlan):
            return
        if change := changed_source.describe_change(_pin_to_run(plan, history), history, self.sha256):
            waiting.say(stream, f"warning: {change}; {approved_data.CONTINUES_WITH_STAGED_COPY}")

    def fetch(self, plan: Plan, stream: TextIO | None = None) -> Plan:
        """Return the plan with the run's own snapshot on this machine. Raises Halted if it is not available."""
        if not isinstance(plan, RestorePlan) or not plan.snapshot.needs_supply or plan.snapshot.is_fetched:
            return plan
        try:
            with shared_copy.keeping_briefly(plan):
                if plan.snapshot.recovery:
                    return self._recover_same_snapshot(plan, stream)
                return self._from_store_or_host(_pin_to_run(plan, self.history), stream)
        except SnapshotUnavailable as error:
            error_fields = next_steps.describe_from_journal(self.history, self.history.run_id)
            error_fields["next"] = (
                *error.next_steps,
                RepeatCommand.unchanged("after fixing the problem"),
                *error_fields["next"][1:],
            )
            raise Halted(
                f"the snapshot is not available: {error}", reference="snapshot-unavailable", **error_fields
            ) from error

    def _from_store_or_host(self, plan: RestorePlan, stream: TextIO | None) -> RestorePlan:
        """Return the plan with its snapshot fetched from the store, or else from a host that has it staged.

        The run goes on without the store only if all hosts have the snapshot. Raises SnapshotUnavailable.
        """
        try:
            return fetch_snapshot(plan, self._stack, stream, self.sha256)
        except SnapshotUnavailable as error:
            history = self.history
            if not history.has_effect_begun(Effect.STAGES_SNAPSHOT):
                raise
            inputs = RunInputs(history.run_id, self.sha256, absent=history.non_participants)
            with contextlib.closing(host_connector(plan, READ_ONLY_CLAIM)(inputs)) as hosts:
                is_staged = approved_data.is_staged_everywhere(plan, inputs, history, hosts)
                holders = [] if is_staged else approved_data.find_holders(plan, inputs, history, hosts)
            if holders:
                copy_note, save_step = approved_data.describe_copy(holders[0])
                raise SnapshotUnavailable(
                    f"{error.problem}; {copy_note}", error.remedy, (save_step, *error.next_steps)
                ) from error
            with translating_recovery_errors():
                staged_plan = recovered_snapshot.fetch_staged_snapshot(plan, inputs, self._stack) if is_staged else None
            if not staged_plan:
                raise
            if stream:
                waiting.say(stream, f"warning: {error.problem}; {approved_data.CONTINUES_WITH_STAGED_COPY}")
            return staged_plan

    def _recover_same_snapshot(self, plan: RestorePlan, stream: TextIO | None) -> RestorePlan:
        """Return the plan with the snapshot that the run has built. Raises SnapshotUnavailable."""
        source = plan.snapshot
        report = self.history.recovery or RecoveryReport()
        with translating_recovery_errors():
            rebuilt = point_in_time_copy.reopen_snapshot(plan, self._stack, self.history.run_id)
            if not rebuilt or open_snapshot(rebuilt.snapshot, Use.IDENTIFY).facts.sha256 != self.sha256:
                rebuilt = recovered_snapshot.fetch_staged_snapshot(
                    plan, RunInputs(self.history.run_id, self.sha256), self._stack
                )
        if not rebuilt:
            rebuilt = fetch_snapshot(_pin_to_run(plan, self.history), self._stack, stream)
        if open_snapshot(rebuilt.snapshot, Use.IDENTIFY).facts.sha256 != self.sha256:
            rollback_step = NextStep(f"runbook rollback {self.history.run_id}", "then start a new run")
            raise SnapshotUnavailable(
                "the members' data has changed since the run began", "start a new run", (rollback_step,)
            )
        run_snapshot = replace(
            source, path=rebuilt.snapshot.path, recovery_report=report, bundle=rebuilt.snapshot.bundle
        )
        return replace(plan, snapshot=replace(run_snapshot, by_date=rebuilt.snapshot.by_date))


def can_fetch_again(plan: RestorePlan, history: RunHistory, sha256: str) -> bool:
    """Return True if the store or the members still give the run's snapshot. It is fetched or built to find out."""
    unfetched = _pin_to_run(replace(plan, snapshot=plan.snapshot.as_written()), history)
    try:
        with contextlib.ExitStack() as stack, shared_copy.keeping_briefly(plan), translating_recovery_errors():
            fetched_plan = fetch_snapshot(unfetched, stack, None, sha256)
            return open_snapshot(fetched_plan.snapshot, Use.IDENTIFY).facts.sha256 == sha256
    except SnapshotUnavailable:
        return False


def is_shown_by_store(plan: RestorePlan, history: RunHistory, sha256: str) -> bool:
    """Return True if a brief look proves that the store still has the run's snapshot."""
    return not plan.snapshot.recovery and changed_source.is_unchanged(_pin_to_run(plan, history), history, sha256)


def _pin_to_run(plan: RestorePlan, history: RunHistory) -> RestorePlan:
    """Return the plan with the snapshot that its selector meant when the run began."""
    source = plan.snapshot
    if source.recovery:
        return replace(plan, snapshot=recovered_snapshot.pin_source(source, history.recovery or RecoveryReport()))
    name = str(history.header.get(STORE_SNAPSHOT_URL_FIELD, ""))
    store = f"{source.store.url}/" if source.store else ""
    name = name.removeprefix(store) if store and name.startswith(store) else name.rpartition("/")[2]
    return replace(plan, snapshot=replace(source, name=name))
