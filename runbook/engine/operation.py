"""What an operation hands to the engine with its steps: all that depends on what runs on the hosts."""

from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from runbook.base.errors import Halted, NextStep
from runbook.engine.lifecycle import StepRunner
from runbook.plan.check import CheckList, CheckStep
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan, Snapshot
from runbook.plan.states import HostAnswers
from runbook.plan.step import Action, RunInputs, Step, Target


class Checks(Protocol):
    """The checks of one engine. ``findings`` are those of the newest step that checks."""

    findings: Sequence[Finding]

    def run_step(self, step: CheckStep) -> HostAnswers:
        """Run the step's checks, journal their findings, and return the hosts' answers."""

    def run_for_absent_node(
        self, checks: CheckList, plan: Plan, inputs: RunInputs, targets: Sequence[Target]
    ) -> list[Finding]:
        """Return the findings of those checks that concern a node which catches up."""


class CannotPrepareRollback(Exception):
    """An operation cannot get the data for a rollback that restores. The engine undoes that rollback's preparation."""

    def __init__(self, summary: str, message: str, *next_steps: NextStep) -> None:
        super().__init__(message)
        self.summary = summary
        self.message = message
        self.next_steps = next_steps


class Operation(Protocol):
    """The operation's part in one engine."""

    checks: Checks
    unjournalled_hosts: frozenset[str]
    """Hosts whose commands are recorded only on their own disks."""

    def look_before(self, step: Step) -> Sequence[Finding]:
        """Before a step under the lock, make sure that the run is still safe, and does what was accepted.

        If one of the returned findings blocks, the preparation is undone. Raises Halted.
        """

    def find_revival(self) -> Mapping[str, object] | None:
        """Return the fields of the journal's line ``revived``, if somebody else has ended the run's outage."""

    def require_swap_completable(self) -> None:
        """Before a rollback completes a swap whose data was served, raise Halted if a host cannot take part."""

    def describe_start(self, step: Step) -> Mapping[str, object]:
        """Return further fields for the line that announces this step."""

    def describe_outcome(self, step: Step) -> Mapping[str, object]:
        """Return further fields for the line that records this step as done on all hosts."""

    def prepare_for(self, step: Step) -> None:
        """Find out and journal what the step needs to know. Raises CannotPrepareRollback, Halted."""

    def runner_for(self, step: Step) -> StepRunner:
        """Return what runs the step: the executor, unless it is one of the plan's own."""

    def is_undo_owed(self, custom_step: Step) -> bool:
        """Return True if a custom step has begun, and has an undo that has not ended."""

    def end_custom_command(self, custom_step: Step) -> None:
        """End the step's ``run`` on each host on which an earlier engine may have left it running."""

    def wait_for_loss_count(self) -> None:
        """Wait for the count of lost writes, which runs beside the verification."""

    def count_loss_again(self) -> None:
        """Repeat that count, because a node that was absent has set its data aside."""

    def find_objections(self, step: Step, nodes: Sequence[Target]) -> HostAnswers:
        """Return the answers of the nodes on which the step must not begin, although its probes allow it."""

    def find_hosts_for_manual_work(self, step: Step, answers: HostAnswers) -> Collection[str]:
        """Return the hosts whose part of a step without a barrier is left to a person."""

    def require_manifests_unchanged(self, nodes: Sequence[Target], *, is_rollback: bool) -> None:
        """Before an outage continues or is undone, raise Halted if somebody has changed what the run has saved."""

    def require_snapshot_survives_undo(self, failure: str) -> None:
        """Before the engine undoes a preparation unasked, raise Halted if that might remove the approved data."""

    def keep_last_snapshot(self) -> None:
        """Before a rollback undoes the preparation, let one host keep the approved data, unless it is elsewhere."""

    def explain_failure(self, step: Step, answers: HostAnswers, message: str) -> Halted | None:
        """Return a better error than this message for a step that has halted the run, if there is one."""

    def supply_snapshot(self, pending: Sequence[Step]) -> Snapshot | None:
        """Fetch the snapshot, if a node needs it for these steps. Return another host's copy, if that is to be used."""

    def prepare_for_sending(self, actions: Mapping[str, Sequence[Action]]) -> Mapping[str, Sequence[Action]]:
        """Return the hosts' actions as they are to be sent."""

    def remove_run(self, *, accept: bool = False, discard_kept: bool = False) -> None:
        """Remove all that the run has left on the hosts, and close it. Raises Halted."""
