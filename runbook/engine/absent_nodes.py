"""Absent nodes: let them catch up when they are back.

Absent nodes are a minority, so their data can never form a cluster. An absent node has to catch up on every step that
the others have had. After a restore, it joins the restored cluster with the copy that was restored for it. After a
rollback, it gets its old data and manifests back and joins the old cluster.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NoReturn

from runbook.base.errors import Halted, NextStep
from runbook.engine import undoing
from runbook.engine.active_run import ActiveRun
from runbook.engine.executor import Executor
from runbook.engine.lifecycle import StepRun, is_outage_unfinished
from runbook.engine.locking import RunLock, describe_unreleased_locks
from runbook.engine.probing import ask_once
from runbook.plan.check import CheckList, CheckStep
from runbook.plan.events import Event
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan, Snapshot
from runbook.plan.reason import HOST_LOCKED, PLACE_LOST, Reason
from runbook.plan.states import HostAnswer, HostAnswers, ProbeVerdict, StepState, answers_other_than_yes
from runbook.plan.step import Phase, RunInputs, Scope, Target


class CatchUp:
    """The pending steps of one absent node. Its plan and inputs are derived from the run's."""

    def __init__(self, run: ActiveRun, name: str) -> None:
        self.run = run
        self.name = name
        history = run.history
        self._other_absent_nodes = tuple(other for other in history.non_participants if other != name)
        self._staged_snapshot: Snapshot | None = None
        run.copies.host_names = tuple({*run.copies.host_names, name})
        self.executor = Executor(run.context, run.operation, self)

        self.steps: list[StepRun] = []
        for step in run.procedure.steps_of(run.generation):
            is_for_nodes = step.on in (Scope.ALL, Scope.NAMED) and not isinstance(step, CheckStep)
            if is_for_nodes and self.executor.targets_of(step):
                # A step that failed or got no answer may have been started on this node. A blocked one was not.
                state = history.absent[name].get(step.id(), StepState.PENDING)
                state = StepState.PENDING if state == StepState.BLOCKED else state
                self.steps.append(StepRun(step, self.executor, state))
        self.lock = RunLock(self.steps, self.executor)

    @property
    def plan_for_steps(self) -> Plan:
        """The run's plan, with the snapshot that this node can get."""
        return self.run.plan.with_snapshot(self._staged_snapshot) if self._staged_snapshot else self.run.plan

    @property
    def inputs(self) -> RunInputs:
        """The run's inputs, with this node as the one that joins."""
        return replace(self.run.inputs, absent=self._other_absent_nodes, returning_node=self.name, was_revived=False)

    def ping(self) -> HostAnswer:
        """Ask the node a harmless question. The answer is unknown if it is still away."""
        (target,) = self.executor.nodes
        return ask_once(self.run.hosts, {self.name: self.lock.step.undone(target)})[self.name]

    def run_pending_steps(self) -> None:
        """Run the node's pending steps, then release its lock. Raises HostLocked, Halted."""
        self._require_cluster_to_join()
        self._require_place_is_kept()
        pending = [step_run for step_run in self.steps if not step_run.is_finished]
        self._staged_snapshot = self.run.operation.supply_snapshot([step_run.step for step_run in pending])
        self._require_first_checks_pass()
        self._claim_node()
        if is_outage_unfinished(self.steps):
            self.run.operation.require_manifests_unchanged(self.executor.nodes, is_rollback=False)
        self.lock.reacquire()
        for current in pending:
            if not current.try_to_finish():
                message = f"{self.name} is back, but could not finish its pending step {current.step.title()!r}"
                self._raise_not_caught_up(message, current.answers)
        still_locked = self.lock.release()
        if still_locked:
            self._raise_not_caught_up(describe_unreleased_locks(still_locked), {})
        self._require_last_checks_pass()
        self._record_present()
        self.run.operation.count_loss_again()
        self.run.copies.replicate()

    def undo_steps(self) -> None:
        """Undo the steps that were started on the node. Raises Refused, HostLocked, Halted."""
        history = self.run.history
        steps = [
            step_run
            for step_run in self.steps
            if step_run.has_begun and not history.is_too_late_to_undo(step_run.step.undoable_until)
        ]
        guards = undoing.list_guards(steps, self.executor.nodes)
        if history.is_given_up:
            steps = undoing.drop_guarded_steps(steps, guards)
        elif objection := undoing.find_objection(self.run, guards):
            self._raise_not_caught_up(f"{self.name} is back, but cannot be rolled back now", objection)
        if any(step_run.step.phase is Phase.OUTAGE and step_run.state is not StepState.UNDONE for step_run in steps):
            undoing.require_safe_to_swap_back(self.run, self.executor.nodes)
        self._claim_node()
        self.lock.reacquire()
        for current in reversed(steps):
            if not current.try_to_undo():
                message = f"the step {current.step.title()!r} was not undone on {self.name}"
                self._raise_not_caught_up(message, current.answers)
        self._record_present()

    def _require_cluster_to_join(self) -> None:
        """Raise Halted if a later run has replaced the data of the other members."""
        others = [target for target in self.run.executor.members if target.name != self.name]
        probes = {target.name: self.run.procedure.probe_data_is_from_this_run(target) for target in others}
        answers = ask_once(self.run.hosts, probes)
        verdicts = {answer.verdict for answer in answers.values()}
        if ProbeVerdict.NO in verdicts and ProbeVerdict.YES not in verdicts:
            message = f"{self.name} cannot run its pending steps: no other host has this run's data any more"
            self._raise_not_caught_up(message, answers)

    def _require_place_is_kept(self) -> None:
        """Raise Halted if the node's member was removed or replaced. etcd would refuse the data that the run has."""
        members = [target for target in self._list_present_nodes() if target.node.is_member]
        probes = {target.name: self.run.procedure.probe_place_is_kept(target) for target in members}
        reasons = (answer.find_reason(PLACE_LOST) for answer in ask_once(self.run.hosts, probes).values())
        reason = next(filter(None, reasons), None)
        if reason is None:
            return
        self.run.journal.append(Event.REPLACED, {}, host=self.name)
        self.run.copies.replicate()
        raise Halted(
            f"this run can no longer restore {self.name}: {reason}",
            reference="absent-node-replaced",
            facts=f"{self.name} was not changed just now",
            meaning=f"the pending steps would stop etcd on {self.name}, and give it data with which it cannot join",
            next=(
                NextStep(
                    f"runbook finish {self.run.inputs.run} --accept",
                    f"leaves {self.name} as it is, and closes the run, which makes a rollback impossible",
                ),
            ),
        )

    def _require_first_checks_pass(self) -> None:
        """Before the node's first change, run the preflight checks that concern a host. Raises HostLocked, Halted.

        The other hosts are also asked, read-only, for comparison. A node that was present when the run began was
        checked then. It may be half-way through the steps now, so the same checks would give other results.
        """
        if self.run.history.was_lock_begun_on(self.name) or self.run.plan.repair:
            return
        findings = self._run_checks(self.run.procedure.first_checks, self._list_present_nodes())
        foreign_locks = {
            finding.host: Reason(HOST_LOCKED, finding.saw)
            for finding in findings
            if finding.severity is Severity.LOCKED_BY_OTHER_RUN
        }
        if foreign_locks:
            raise self.lock.foreign_lock_error(foreign_locks)
        headline = f"{self.name} was not changed, because checks failed before its pending steps"
        self._require_nothing_blocks(findings, headline)

    def _require_last_checks_pass(self) -> None:
        """Run the last checks, and raise Halted if one blocks. The node counts as absent until they pass."""
        if self.run.plan.repair:  # it has only released its lock
            return
        targets = list(self.executor.nodes)
        if not self.run.plan.node(self.name).is_api_host:
            targets += [target for target in self._list_present_nodes() if target.node.is_api_host]
        findings = self._run_checks(self.run.procedure.last_checks, targets)
        headline = f"{self.name} ran its pending steps and joined the cluster, but checks failed"
        self._require_nothing_blocks(findings, headline)

    def _require_nothing_blocks(self, findings: Sequence[Finding], headline: str) -> None:
        """Journal findings about this node or the whole cluster; halt if one blocks. Ignore those about other nodes."""
        problems = [
            finding for finding in findings if finding.host in ("", self.name) and finding.severity is not Severity.OK
        ]
        for problem in problems:
            fields = problem.journal_fields()
            fields["joining"] = self.name
            self.run.journal.append(Event.FINDING, fields, step=self.lock.step.id(), host=problem.host)
        if self.run.advice.describe_blocking_findings(problems):
            self._raise_not_caught_up(self.run.advice.format_refusal(headline, problems), {})

    def _run_checks(self, checks: CheckList, targets: Sequence[Target]) -> list[Finding]:
        return self.run.operation.checks.run_for_absent_node(checks, self.plan_for_steps, self.inputs, targets)

    def _list_present_nodes(self) -> list[Target]:
        """Return the nodes that are not absent, and the node that is catching up."""
        nodes = [node for node in self.run.plan.nodes if node.name not in self._other_absent_nodes]
        return [Target(self.run.plan, self.inputs, node) for node in nodes]

    def _claim_node(self) -> None:
        self.lock.require_no_foreign_lock()
        self.lock.claim()
        if self.lock.nodes_without_run_dir:
            cause = "the run's directory is missing there; find out whether the host was reinstalled or cleaned"
            self._raise_not_caught_up(f"{self.name} cannot continue: {cause}", {})

    def _record_present(self) -> None:
        self.run.journal.append(Event.PRESENT, {}, host=self.name)
        self.run.copies.replicate()

    def _raise_not_caught_up(self, message: str, answers: HostAnswers) -> NoReturn:
        self.run.copies.replicate()
        objections = answers_other_than_yes(answers)
        if objections:
            causes = "; ".join(f"{host}: {answer.reason_text or answer.verdict}" for host, answer in objections.items())
            message += f": {causes}"
        raise Halted(message, reference="absent-node-not-caught-up", **self.run.describe_situation(answers))
