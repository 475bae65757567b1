"""The one owner of a run's state in this process: its plan, its inputs, its status and its steps."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from runbook.base import debug_log
from runbook.base.errors import ClosingSentences, Halted, HostLocked
from runbook.engine.context import RunContext
from runbook.engine.executor import Executor
from runbook.engine.lifecycle import RunMachine, StepRun
from runbook.engine.locking import RunLock
from runbook.engine.operation import Operation
from runbook.engine.probing import ask_once
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.events import Event
from runbook.plan.generation import Generation
from runbook.plan.plan import Plan, Snapshot
from runbook.plan.reason import COMMAND_FAILED
from runbook.plan.run_status import RunStatus, Trigger
from runbook.plan.states import HostAnswers, StepState, answers_other_than_yes, describe_objections
from runbook.plan.step import Phase, RunInputs, Target

RESTING_STATUSES = (RunStatus.COMPLETE, RunStatus.HALTED, RunStatus.UNVERIFIED, RunStatus.ROLLED_BACK, RunStatus.STUCK)
"""The states in which an engine ends."""


class ActiveRun:
    """A run that this process drives. Only :meth:`rebind` changes its plan and its inputs."""

    def __init__(
        self, context: RunContext, plan: Plan, inputs: RunInputs, make_operation: Callable[[RunHandle], Operation]
    ) -> None:
        self.context = context
        self.procedure = context.procedure
        self.hosts = context.hosts
        self.journal = context.journal
        self.copies = context.copies
        self.clock = context.clock
        self.advice = context.advice
        self._approved_plan = plan
        self._approved_inputs = inputs
        self._staged_snapshot: Snapshot | None = None
        self.operation = make_operation(self)
        self.load_generation()

    @property
    def approved_plan(self) -> Plan:
        """The plan of the restore or repair that the responder has agreed to."""
        return self._approved_plan

    @property
    def plan(self) -> Plan:
        """The plan of the newest generation. A rollback that restores has its own snapshot, token and bump."""
        return self._plan

    @property
    def plan_for_steps(self) -> Plan:
        """The same plan. If the hosts have the snapshot already, it names their copy instead of the source."""
        return self._plan.with_snapshot(self._staged_snapshot) if self._staged_snapshot else self._plan

    @property
    def inputs(self) -> RunInputs:
        """What the steps of the newest generation need beyond its plan."""
        return self._inputs

    @property
    def generation(self) -> Generation:
        """Which data the steps put in place."""
        return self._inputs.generation

    @property
    def status(self) -> RunStatus:
        """The run's state."""
        return self.machine.status

    @property
    def history(self) -> RunHistory:
        """All that the journal says of the run."""
        return self.context.history

    @property
    def has_begun_locking(self) -> bool:
        """True if the run may have left something on a host."""
        return self.lock.has_begun

    @property
    def built_in_steps(self) -> list[StepRun]:
        """The steps without the plan's own, which are never repeated, and not undone in their turn."""
        return [step_run for step_run in self.steps if not step_run.step.is_custom]

    def rebind(
        self, *, approved_plan: Plan | None = None, sha256: str | None = None, staged_snapshot: Snapshot | None = None
    ) -> None:
        """Take what the run has learned, and derive the plan and the inputs anew from that and the journal.

        ``approved_plan`` only completes the present one, with a bump or a fetched snapshot. ``sha256`` is the approved
        snapshot's. ``staged_snapshot`` is a host's copy of it.
        """
        if approved_plan is not None:
            self._approved_plan = approved_plan
        if sha256 is not None:
            self._approved_inputs = replace(self._approved_inputs, sha256=sha256)
        if staged_snapshot is not None:
            self._staged_snapshot = staged_snapshot

        history = self.history
        generation = history.generation
        self._plan: Plan = generation.adapt_plan(self._approved_plan, self.context.run_id)
        inputs = replace(
            self._approved_inputs,
            absent=history.non_participants,
            generation=generation,
            was_revived=history.was_revived,
            edits=history.edits,
            unwritten_transactions=history.unwritten_transactions,
        )
        if generation.is_rollback:
            inputs = replace(inputs, sha256=generation.sha256 or RunInputs.sha256)
        if history.kept_snapshot:
            inputs = replace(inputs, snapshot_keeper=history.kept_snapshot.host)
        self._inputs: RunInputs = inputs

    def load_generation(self) -> None:
        """Load the steps of the newest generation, and their states, from the journal."""
        self._staged_snapshot = None  # each generation has its own snapshot
        self.rebind()
        history = self.history
        steps = self.procedure.steps_of(self.generation)
        self.executor = Executor(self.context, self.operation, self, steps)
        self.machine = RunMachine(self, history.status, history.halted_from)
        # Until the snapshot is known, a run has only made checks, perhaps of another file. So it checks again.
        states = history.steps if self._approved_inputs.is_sha256_known else {}
        self.steps = [
            StepRun(step, self.operation.runner_for(step), states.get(step.id(), StepState.PENDING)) for step in steps
        ]
        self.lock = RunLock(self.steps, self.executor)

    def halt(self, reason: str, message: str) -> None:
        """Journal that the run cannot go on: it is halted, or stuck if it rolls back. The caller raises the error."""
        trigger = Trigger.FAIL_ROLLBACK if self.status is RunStatus.ROLLING_BACK else Trigger.HALT
        self.machine.fire(trigger, message, reason)

    def claim_hosts(self, *, is_rollback: bool = False) -> None:
        """Lock earlier engines of this run out, and wait for their commands. Raises HostLocked, Halted.

        The command of a custom step is ended instead, if the step is skipped or the run goes back.
        """
        for step_id, record in self.history.custom_steps.items():
            if record.has_begun and (is_rollback or record.is_to_skip):
                self.operation.end_custom_command(self.procedure.step(step_id))
        self.lock.claim()
        self._require_run_open(self.lock.nodes_without_run_dir)

    def _require_run_open(self, nodes_without_run_dir: Sequence[Target]) -> None:
        """Raise HostLocked if the run was ended without this journal, or Halted if only its directory is gone.

        `finish` on another machine removes everything that would show that to this engine. On hosts without the run's
        directory, steps that this journal has as done are not done.
        """
        if not nodes_without_run_dir:
            return
        run_id = self.context.run_id
        probes = {target.name: self.procedure.probe_swept(target) for target in nodes_without_run_dir}
        answers = ask_once(self.hosts, probes)
        names = ", ".join(answers)
        with_leftovers = answers_other_than_yes(answers)
        if len(nodes_without_run_dir) == len(self.executor.nodes) and not with_leftovers:
            self.journal.append(Event.CLOSED, {"elsewhere": list(answers)})
            raise HostLocked(
                f"{run_id} was ended on another machine: its files are gone from {names}",
                reference="run-ended-elsewhere",
                **self.describe_situation(),
            )
        leftovers = describe_objections(with_leftovers) or "none"
        raise Halted(
            f"the directory of {run_id} is missing on {names}; other files of the run there: {leftovers}",
            reference="run-directory-gone",
            **self.advice.describe_missing_directory(self.history, run_id, list(answers)),
        )

    def record_run(self, source: RunStatus, dest: RunStatus, fields: Mapping[str, object]) -> None:
        """Journal one transition of the run. If the engine ends here, update the hosts' copies too."""
        self.journal.append(Event.STATE, {"from": source, "to": dest, **fields})
        if dest in RESTING_STATUSES and self.lock.has_begun:
            self.copies.replicate()

    def prepared_everywhere(self) -> bool:
        """Return True if every prepare step is done on every host: the barrier before the outage."""
        return all(step_run.is_finished for step_run in self.steps if step_run.step.phase is Phase.PREPARE)

    def find_output_hint(self, answers: HostAnswers) -> str | None:
        """Say where the output is, if a command has failed on one of these hosts."""
        if not any(answer.find_reason(COMMAND_FAILED) for answer in answers.values()):
            return None
        return f"the output is in {self.journal.path.with_name(debug_log.NAME)}"

    def describe_situation(self, answers: HostAnswers | None = None) -> ClosingSentences:
        """Return the closing sentences of an error: what is true, what that means, and what to type."""
        return self.context.describe_situation(answers)
