"""What a restore or a repair hands to the engine; see :class:`runbook.engine.operation.Operation`."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from runbook.base.errors import Halted
from runbook.engine.lifecycle import StepRunner
from runbook.engine.operation import Operation
from runbook.engine.probing import ask_once
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.grown_bump import with_grown_bump
from runbook.hosts.local_command import run_locally
from runbook.operate.consent import newer_writes, revival
from runbook.operate.consent.checking import RunChecks, record_findings
from runbook.operate.consent.guard import Guard
from runbook.operate.consent.prompt import Consent
from runbook.operate.custom_steps.step_runner import CustomStepRunner
from runbook.operate.edits import RunEdits, choose_from_hosts
from runbook.operate.forks.recording import ForkRecorder
from runbook.operate.late_rollback.rollback_data import RollbackData
from runbook.operate.nodes import changed_manifests, workers
from runbook.operate.planning.digest import digest_of
from runbook.operate.snapshots import approved_data, last_copy
from runbook.operate.snapshots.node_copy import relay_uploads
from runbook.operate.snapshots.run_supply import SnapshotSupply
from runbook.operate.wrap_up import removal
from runbook.operate.wrap_up.loss_count import LossCounter
from runbook.plan.check import CheckStep
from runbook.plan.edits import NO_EDITS
from runbook.plan.events import Event
from runbook.plan.finding import Finding
from runbook.plan.generation import GenerationOptions
from runbook.plan.plan import Snapshot
from runbook.plan.states import NOT_BEGUN, HostAnswers, answers_other_than_yes
from runbook.plan.step import Action, Command, Effect, Phase, Result, Step, Target
from runbook.plan.workers import workers_beyond_limit
from runbook.restore.checks.preflight.snapshot_integrity import snapshot_sha256_from
from runbook.restore.custom_steps import PlanStep
from runbook.snapshots.comparison.protection.transactions import PackedEdits


@dataclass(frozen=True)
class ResponderChoices:
    """What the responder has decided for one command."""

    consent: Consent = field(default_factory=Consent)
    without: Sequence[str] = ()
    """Nodes that are absent from now on."""
    accepted_manifests: Sequence[str] = ()
    """Nodes whose changed manifests are accepted."""
    generation_options: GenerationOptions = field(default_factory=GenerationOptions)
    early_findings: Sequence[Finding] | None = None
    """Those of the first checks, if they ran before the run was created."""


@dataclass
class EtcdOperation(Operation):
    """All that one engine needs to know about etcd and Kubernetes."""

    active_run: RunHandle
    choices: ResponderChoices = field(default_factory=ResponderChoices)
    supply: SnapshotSupply | None = None
    directory: Path | None = None
    """The run's directory on this machine, if hosts can be reached over further connections to copy files."""

    def __post_init__(self) -> None:
        self.checks = checks = RunChecks(self.active_run, self.choices.early_findings, self.choices.consent)
        self._guard = Guard(self.active_run, checks, self.choices.consent)
        self.unjournalled_hosts = workers_beyond_limit(self.active_run.approved_plan)
        self._loss_counter = LossCounter(self.active_run, self.directory)
        self._fork_recorder = ForkRecorder(self.active_run, has_real_hosts=bool(self.directory))
        self._edits = RunEdits(self.active_run, self.choose_edits)

    def choose_edits(self) -> PackedEdits:
        """Return the edits that protect the restored objects. The snapshot may have to be fetched for that."""
        return choose_from_hosts(self.active_run) if self.directory else PackedEdits(NO_EDITS)

    def look_before(self, step: Step) -> Sequence[Finding]:
        answers_before = self.choices.consent.answer_count
        findings = self._guard.reconsider(step)
        if self.choices.consent.answer_count > answers_before:
            self._edits.look_again()
        self._edits.record_late_promises()
        return findings

    def find_revival(self) -> Mapping[str, object] | None:
        return revival.find_revival(self.active_run)

    def require_swap_completable(self) -> None:
        revival.require_swap_completable(self.active_run)

    def describe_start(self, step: Step) -> Mapping[str, object]:
        if Effect.BEGINS_OUTAGE not in step.effects or not revival.was_accepted_as_down(self.active_run.history):
            return {}
        return {"log_positions": revival.read_log_positions(self.active_run, revival.POSITION_BEFORE_STOP_SECONDS)}

    def describe_outcome(self, step: Step) -> Mapping[str, object]:
        if Effect.BEGINS_OUTAGE not in step.effects:
            return {}
        return {"log_positions": revival.read_log_positions(self.active_run)}

    def prepare_for(self, step: Step) -> None:
        run = self.active_run
        if step.phase is Phase.VERIFY:
            self._loss_counter.start()
            self._fork_recorder.start()
        if run.generation.is_rollback:
            RollbackData(run, self.choices.generation_options).prepare_for(step)
        else:
            self._prepare_restore_for(step)
        self._edits.prepare_for(step)
        if step is run.procedure.lock_step:
            self._guard.before_locking(step)

    def _prepare_restore_for(self, step: Step) -> None:
        run = self.active_run
        if not run.inputs.is_sha256_known and not isinstance(step, CheckStep):
            fields = self.late_inputs()
            run.journal.append(Event.INPUTS_KNOWN, fields)
            run.rebind(sha256=fields["snapshot_sha256"])
        if Effect.STAGES_SNAPSHOT in step.effects:
            run.rebind(approved_plan=with_grown_bump(run.approved_plan, run.history, final=True))
            # The step is repeated as a whole on a host that has the snapshot, but lacks another of its files.
            plan = run.plan.as_restore
            if approved_data.is_staged_everywhere(plan, run.inputs, run.history, run.hosts):
                run.rebind(staged_snapshot=approved_data.with_staged_copy(plan, run.inputs, run.history).snapshot)

    def late_inputs(self) -> Mapping[str, str]:
        """Return the fields of the journal line ``bound``: the SHA-256 of the checked snapshot, and the run's digest.

        The file is not read again: if it was replaced since, the new file is unchecked.
        """
        run = self.active_run
        inputs = replace(run.inputs, sha256=snapshot_sha256_from(self.checks.findings))
        return {"snapshot_sha256": inputs.sha256, "preview_digest": digest_of(run.plan, inputs, run.procedure)}

    def runner_for(self, step: Step) -> StepRunner:
        if isinstance(step, PlanStep):
            return CustomStepRunner(self.active_run, step, self.run_local_command)
        return self.active_run.executor

    def is_undo_owed(self, custom_step: Step) -> bool:
        runner = self.runner_for(custom_step)
        return isinstance(runner, CustomStepRunner) and runner.is_undo_owed

    def end_custom_command(self, custom_step: Step) -> None:
        runner = self.runner_for(custom_step)
        if isinstance(runner, CustomStepRunner):
            runner.end_command()

    def run_local_command(self, command: Command, directory: Path) -> Result:
        """Run a custom step's command on this machine."""
        return run_locally(command, directory)

    def wait_for_loss_count(self) -> None:
        self._loss_counter.wait_and_record()
        self._fork_recorder.wait()

    def count_loss_again(self) -> None:
        """Count the lost data again and journal it, because a node that was absent has set its data aside.

        That node's old data may have writes that no other member had.
        """
        self._loss_counter.start(recount=True)
        self._fork_recorder.start(again=True)
        self._loss_counter.wait_and_record()
        self._fork_recorder.wait()

    def find_objections(self, step: Step, nodes: Sequence[Target]) -> HostAnswers:
        return newer_writes.find_objections(self.active_run, step, nodes)

    def find_hosts_for_manual_work(self, step: Step, answers: HostAnswers) -> Collection[str]:
        """Return the hosts whose part of the step is left to a person, and journal findings about them.

        These hosts are the workers that fail now, and that were not seen to work before the run.
        """
        run = self.active_run
        not_seen_working = self.unjournalled_hosts.union(workers.workers_before_outage(run.history).unfit)
        failures = {
            host: answer.reason_text
            for host, answer in answers_other_than_yes(answers).items()
            if host in not_seen_working
        }
        beyond_limit = {host: cause for host, cause in failures.items() if host in self.unjournalled_hosts}
        findings = [
            workers.manual_restart_finding(run.plan, host, cause)
            for host, cause in failures.items()
            if host not in beyond_limit
        ]
        if beyond_limit:
            findings.append(workers.bulk_manual_restart_finding(run.plan, beyond_limit))
        record_findings(run, step, findings)
        return failures

    def require_manifests_unchanged(self, nodes: Sequence[Target], *, is_rollback: bool) -> None:
        accepted = self.choices.accepted_manifests
        changed_manifests.require_unchanged_or_accept(self.active_run, nodes, accepted, is_rollback=is_rollback)

    def require_snapshot_survives_undo(self, failure: str) -> None:
        last_copy.require_snapshot_survives_undo(self.active_run, failure)

    def keep_last_snapshot(self) -> None:
        last_copy.keep_if_last(self.active_run)

    def explain_failure(self, step: Step, answers: HostAnswers, message: str) -> Halted | None:
        if step.phase is not Phase.OUTAGE:
            return None
        run = self.active_run
        return newer_writes.explain_halt(run, answers) or changed_manifests.find_manifest_error(run, answers, message)

    def supply_snapshot(self, pending: Sequence[Step]) -> Snapshot | None:
        """Take a file's snapshot from any node that has it staged: the file may have changed, or be gone."""
        run = self.active_run
        staging_step = next((step for step in pending if Effect.STAGES_SNAPSHOT in step.effects), None)
        if staging_step is None:
            return None
        if self.supply and not run.generation.is_rollback:
            run.rebind(approved_plan=self.supply.fetch(run.approved_plan))
        source = run.plan.as_restore.snapshot
        if source.needs_supply:
            return None
        source_first = sorted(run.executor.members, key=lambda target: target.name != source.node)
        for target in source_first:
            if ask_once(run.hosts, {target.name: staging_step.done(target)})[target.name].is_yes:
                return replace(source, node=target.name, path=run.generation.snapshot_path(target.run_dir))
        return None

    def prepare_for_sending(self, actions: Mapping[str, Sequence[Action]]) -> Mapping[str, Sequence[Action]]:
        actions = self._edits.add_content(actions)
        return relay_uploads(self.active_run.approved_plan, actions) if self.directory else actions

    def remove_run(self, *, accept: bool = False, discard_kept: bool = False) -> None:
        verification = (current for current in self.active_run.steps if current.step.phase is Phase.VERIFY)
        was_never_tried = all(current.state in NOT_BEGUN for current in verification)
        has_failed = any(line["event"] == Event.UNRECORDED for line in self.active_run.history.lines)
        if (was_never_tried or has_failed) and not self.active_run.history.closed:
            self._fork_recorder.start()
            self._fork_recorder.wait()
        removal.remove_run_files(self.active_run, accept=accept, discard_kept=discard_kept)
