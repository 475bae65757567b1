"""The checks of a run; see :class:`runbook.engine.operation.Checks`.

All first checks run once. If that was before the run was created, their step repeats only those that make it safe to
lock. Under the lock, a new run then asks each node whether anything has changed. Only after a change or a wait does it
repeat the checks (``Check.is_repeated``).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from runbook.base.clock import Clock
from runbook.base.errors import Halted
from runbook.checks.preflight.connectivity import SILENT
from runbook.checks.preflight.data_disk import DataDisk, DisksWork
from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.checks.preflight.disk_space import DiskSpace
from runbook.checks.preflight.host_locks import OtherJobs
from runbook.checks.preflight.revision_bump import Bump
from runbook.checks.preflight.snapshot_integrity import SnapshotWhole
from runbook.checks.runner import inspect
from runbook.checks.static_pods.listeners import Listeners
from runbook.engine.run_handle import RunHandle
from runbook.guidance import before_the_run
from runbook.guidance.findings import (
    always_recorded_check_ids,
    blocking_groups,
    drop_follow_on_findings,
    format_refusal,
)
from runbook.model.check import Check, CheckList, CheckStep
from runbook.model.events import Event
from runbook.model.finding import Finding, Severity, reference_of_check
from runbook.model.plan import Plan
from runbook.model.reason import CHECK_FAILED, NO_ANSWER, Reason
from runbook.model.states import NOT_BEGUN, YES, HostAnswer, HostAnswers, ProbeVerdict, StepState
from runbook.model.step import Phase, RunInputs, Step, Target
from runbook.model.transport import Hosts
from runbook.model.workers import workers_beyond_limit
from runbook.operate.consent.host_state import HostStates, split_off_states, with_host_state
from runbook.operate.consent.prompt import Consent
from runbook.operate.nodes import workers
from runbook.procedures.registry import procedure_of_run
from runbook.runs.run_history import RunHistory

ALWAYS_REPEATED = (SnapshotWhole, Bump, OtherJobs, DisksWork, DataDisk, DiskSpace, Listeners)
"""The source, the bump, other jobs, the room and who holds the ports can change without a trace in a node's state."""


@dataclass(frozen=True)
class EarlyChecks:
    """The first checks, if they ran before a new run was created. Without ``host_states``, they are repeated."""

    findings: Sequence[Finding]
    host_states: HostStates = field(default_factory=dict)


class RunChecks:
    """The checks of one engine."""

    def __init__(self, active_run: RunHandle, early_checks: EarlyChecks | None, consent: Consent) -> None:
        self.active_run = active_run
        self.findings: Sequence[Finding] = early_checks.findings if early_checks else ()
        self.began_before_run = early_checks is not None
        self._host_states = early_checks.host_states if early_checks else {}
        self._consent = consent
        self.has_run_all = False
        """This engine has run all checks of a step."""
        self.is_current = False
        """It has run or renewed them, and nobody has waited since."""

    def run_step(self, step: CheckStep) -> HostAnswers:
        active_run = self.active_run
        if self.began_before_run and step.checks is active_run.procedure.first_checks:
            if not blocking_groups(self.findings):  # a refusal may have ended the checks early, so it must stand
                self._renew(step, lambda check: check.guards_lock, active_run.executor.nodes)
        else:
            self.findings = drop_follow_on_findings(self._inspect(step, step.checks, self._hosts_to_ask(step)))
            self.has_run_all = self.is_current = True
        record_findings(active_run, step, _select_notable(self.findings), self._consent.shown)
        answers = {target.name: YES for target in self._hosts_to_ask(step)}
        # Once hosts are prepared, a silent host only halts the run (UNKNOWN). The responder waits for it or excludes
        # it; the preparation is not undone.
        waits = (
            step.phase is Phase.PREPARE
            and active_run.inputs.is_sha256_known
            and not (active_run.generation.is_rollback or active_run.plan.repair)
        )
        for f in self.findings:
            if f.is_blocking:
                before = answers.get(f.host, YES).reasons
                verdict = ProbeVerdict.UNKNOWN if f.silent and waits else ProbeVerdict.NO
                answers[f.host] = HostAnswer(verdict, (*before, Reason(CHECK_FAILED, f.saw, {"check": f.check})))
        return answers

    def repeat_stale(self, step: CheckStep) -> None:
        """Repeat the checks that can block, or whose answer ages, unless nothing has changed."""
        if self.has_run_all:
            return
        before = self.findings = self.findings or first_findings(self.active_run.history)
        if not self._renew_if_unchanged(step):
            self._renew(step, Check.is_repeated, self._hosts_to_ask(step))
        self.is_current = True
        self._record_changes(step, before)

    def _renew_if_unchanged(self, step: CheckStep) -> bool:
        """Take the short way. Return False if the long one is needed."""
        nodes = self.active_run.executor.nodes
        if self._consent.has_waited or set(self._host_states) != {target.name for target in nodes}:
            return False
        checks = step.checks.only(lambda check: isinstance(check, ALWAYS_REPEATED))
        renewed, host_states = split_off_states(self._inspect(step, with_host_state(checks), nodes))
        if host_states != self._host_states or blocking_groups(renewed):
            return False
        self._take_renewed(checks, nodes, renewed)
        return True

    def repeat_after_answer(self) -> None:
        """Repeat the checks that can block, after a further question. The guard's assessment has those that age.

        Once the preparation has begun, most of them would find the run's own files.
        """
        step = _first_step(self.active_run.history)
        before = self.findings = self.findings or first_findings(self.active_run.history)
        if self._has_begun_preparing():
            self._renew(step, lambda check: isinstance(check, OtherJobs), self.active_run.executor.nodes)
        else:
            self._renew(step, lambda check: check.is_repeated() and not check.goes_stale, self._hosts_to_ask(step))
        self._record_changes(step, before)

    def _has_begun_preparing(self) -> bool:
        procedure = self.active_run.procedure
        states = self.active_run.history.steps
        steps_under_lock = procedure.steps[procedure.steps.index(procedure.lock_step) + 1 :]
        return any(states.get(step.id(), StepState.PENDING) not in NOT_BEGUN for step in steps_under_lock)

    def replace_findings(self, renewed: Sequence[Finding]) -> None:
        """Take the first checks' findings from a look after a wait. Raises Halted if a host did not answer."""
        self.findings = renewed
        self._record_changes(_first_step(self.active_run.history), first_findings(self.active_run.history))

    def _record_changes(self, step: Step, before: Sequence[Finding]) -> None:
        """Only a check with another result is journalled again, also if it passes now."""
        active_run = self.active_run
        silent = blocking_groups(f for f in self.findings if f.silent or f.code in SILENT)
        if silent and not self.began_before_run:
            active_run.halt(NO_ANSWER, "; ".join(group.text for group in silent))
            raise Halted(
                format_refusal("the checks cannot be repeated", silent),
                reference="step-failed",
                **active_run.describe_situation(),
            )
        old, new = _select_notable(before), _select_notable(self.findings)
        for check in dict.fromkeys(f.check for f in (*new, *old)):
            if _outcome(old, check) != _outcome(new, check):
                passed = Finding(
                    check, "", Severity.OK, f"the finding of {reference_of_check(check)} no longer applies"
                )
                passes = [] if blocking_groups(new) else [passed]  # a refusal may have ended the checks early
                record_findings(active_run, step, [f for f in new if f.check == check] or passes, self._consent.shown)

    def run_for_absent_node(
        self, checks: CheckList, plan: Plan, inputs: RunInputs, on: Sequence[Target]
    ) -> list[Finding]:
        """The joining node is asked and counted like any other."""
        asked = checks.only(lambda check: not check.skip_on_catch_up)
        inputs = replace(inputs, joining="", workers=workers.workers_before_outage(self.active_run.history))
        return drop_follow_on_findings(inspect(asked, plan, inputs, self.active_run.hosts, on, self.active_run.clock))

    def _renew(self, step: CheckStep, wanted: Callable[[Check], bool], on: Sequence[Target]) -> None:
        checks = step.checks.only(wanted)
        self._take_renewed(checks, on, self._inspect(step, checks, on))

    def _take_renewed(self, checks: CheckList, on: Sequence[Target], renewed: Sequence[Finding]) -> None:
        """The findings of the other checks stay, and so do those of workers that were not asked."""
        repeated = {check.id() for check in checks}
        unasked = {worker.name for worker in self.active_run.plan.workers} - {target.name for target in on}
        kept = [f for f in self.findings if f.check not in repeated or f.host in unasked]
        self.findings = drop_follow_on_findings([*renewed, *kept])

    def _inspect(self, step: Step, checks: CheckList, on: Sequence[Target]) -> list[Finding]:
        active_run, history = self.active_run, self.active_run.history
        before = replace(workers.workers_before_outage(history), required=step.phase is Phase.VERIFY)
        alarms = before_the_run.alarms_before_repair(history)
        skipped_steps = tuple(record.step.name for record in history.own_steps.values() if record.is_to_skip)
        inputs = replace(active_run.inputs, workers=before, alarms=alarms, skipped_steps=skipped_steps)
        return inspect(checks, active_run.plan, inputs, active_run.hosts, on, active_run.clock)

    def _hosts_to_ask(self, step: Step) -> list[Target]:
        """Return the hosts that the step's checks ask: not the workers that an earlier check has found unfit."""
        spared = workers_beyond_limit(self.active_run.plan).union(
            workers.workers_before_outage(self.active_run.history).unfit
        )
        return [target for target in self.active_run.executor.targets_of(step) if target.name not in spared]


def repeat_ageing_checks(checks: CheckList, plan: Plan, inputs: RunInputs, hosts: Hosts, clock: Clock) -> list[Finding]:
    """Repeat those of the checks whose answer ages, on the nodes that take part."""
    nodes = [Target(plan, inputs, node) for node in plan.nodes if node.name not in inputs.absent]
    return inspect(checks.only(lambda check: check.goes_stale), plan, inputs, hosts, nodes, clock)


def first_findings(history: RunHistory) -> list[Finding]:
    """Return the journalled findings of the first checks."""
    step = _first_step(history).id()
    return [result.finding for result in history.check_results if result.step == step]


def _first_step(history: RunHistory) -> CheckStep:
    return next(step for step in procedure_of_run(history.header).steps if isinstance(step, CheckStep))


def _select_notable(findings: Sequence[Finding]) -> list[Finding]:
    """Return the problems, and the findings that a view or the result shows."""
    worth = always_recorded_check_ids()
    return [f for f in findings if f.severity is not Severity.OK or f.check in worth]


def _outcome(findings: Sequence[Finding], check: str) -> list[object]:
    return [(f.host, f.severity, f.ignored, f.data) for f in sorted(findings, key=lambda f: f.host) if f.check == check]


def record_findings(
    active_run: RunHandle, step: Step, findings: Sequence[Finding], shown: Sequence[Finding] = ()
) -> None:
    """Journal findings of the step. A warning that a prompt has ``shown`` is marked, so that no view repeats it."""
    shown_warnings = {_identify_warning(finding) for finding in shown if finding.severity is Severity.WARNS}
    for finding in findings:
        fields = finding.journal_fields()
        if finding.data:
            fields["data"] = finding.data
        if finding.severity is Severity.WARNS and _identify_warning(finding) in shown_warnings:
            fields["shown"] = True
        active_run.journal.append(Event.FINDING, fields, step=step.id(), host=finding.host)


def _identify_warning(finding: Finding) -> tuple[str, ...]:
    """The loss stays the same warning while its age and its counts grow."""
    is_loss = finding.check == WhatIsLost.id() and "taken" in finding.data
    return finding.check, finding.host, "" if is_loss else finding.saw
