"""The checks of a run; see :class:`runbook.engine.operation.Checks`.

All first checks run once. If that was before the run was created, their step repeats only those that make it safe to
lock, and those that watch the wait. ``last_look.py`` has the rule by which they are repeated before the
outage.
"""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base.clock import Clock
from runbook.base.errors import Halted
from runbook.engine.run_handle import RunHandle
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.grown_bump import journalled_numbers
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import before_the_run
from runbook.operate.advice.findings import (
    blocking_groups,
    drop_follow_on_findings,
    format_refusal,
    is_always_recorded,
)
from runbook.operate.consent.prompt import Consent
from runbook.operate.nodes import workers
from runbook.operate.registry import procedure_of_run
from runbook.plan.check import CheckList, CheckStep
from runbook.plan.earlier_look import HAD_QUORUM, EarlierLook
from runbook.plan.events import Event
from runbook.plan.finding import Finding, Rank, Severity, reference_of_check
from runbook.plan.observations import LossFigures, NamedMembers
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.reason import CHECK_FAILED, NO_ANSWER, Reason
from runbook.plan.states import YES, HostAnswer, HostAnswers, ProbeVerdict
from runbook.plan.step import Effect, Phase, RunInputs, Step, Target
from runbook.plan.transport import Hosts
from runbook.plan.workers import workers_beyond_limit
from runbook.restore.checks.preflight.connectivity import SILENT_CAUSES
from runbook.restore.checks.preflight.earlier_restores import SNAPSHOT_REVISION
from runbook.restore.checks.runner import inspect


class RunChecks:
    """The checks of one engine."""

    def __init__(self, active_run: RunHandle, early_findings: Sequence[Finding] | None, consent: Consent) -> None:
        """Set up the checks of a run.

        ``early_findings`` are the findings of the first checks, if those checks ran before a new run was created.
        """
        self.active_run = active_run
        self.findings: Sequence[Finding] = early_findings or ()
        self.began_before_run = early_findings is not None
        self._consent = consent
        self.has_run_all = False
        """This engine has run all of the first checks."""

    def run_step(self, step: CheckStep) -> HostAnswers:
        active_run = self.active_run
        if self.began_before_run and step.checks is active_run.procedure.first_checks:
            if not blocking_groups(self.findings):  # a refusal may have ended the checks early, so it must stand
                self._repeat_lock_guards(step)
        else:
            self.findings = drop_follow_on_findings(self._inspect(step, step.checks, self._hosts_to_ask(step)))
            self.has_run_all |= step is first_check_step(active_run.history)
        record_findings(active_run, step, _select_notable(self.findings, active_run.procedure), self._consent.shown)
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

    def _repeat_lock_guards(self, step: CheckStep) -> None:
        """Run the checks that guard the lock or watch the wait again on the nodes, and replace their findings.

        The findings of the other checks are kept. So are the findings about the workers, which are not asked again.
        """
        checks = step.checks.only(lambda check: check.guards_lock or check.watches_wait)
        renewed = self._inspect(step, checks, self.active_run.executor.nodes)
        repeated = {check.id() for check in checks}
        unasked = {worker.name for worker in self.active_run.plan.workers}
        kept = [finding for finding in self.findings if finding.check not in repeated or finding.host in unasked]
        self.findings = drop_follow_on_findings([*renewed, *kept])

    def replace_findings(self, renewed: Sequence[Finding]) -> None:
        """Take the first checks' findings from a later look. Raises Halted if a host did not answer.

        Only a check with another result is journalled again, also if it passes now.
        """
        active_run = self.active_run
        history = active_run.history
        self.findings = drop_follow_on_findings(renewed)
        silent = blocking_groups(
            finding for finding in self.findings if finding.silent or finding.code in SILENT_CAUSES
        )
        if silent:
            active_run.halt(NO_ANSWER, "; ".join(group.text for group in silent))
            raise Halted(
                format_refusal("the checks cannot be repeated", silent),
                reference="step-failed",
                **active_run.describe_situation(),
            )
        old = _select_notable(first_findings(history), active_run.procedure)
        new = _select_notable(self.findings, active_run.procedure)
        for check in dict.fromkeys(finding.check for finding in (*new, *old)):
            if _outcome(old, check) == _outcome(new, check):
                continue
            changed = [finding for finding in new if finding.check == check]
            if not (changed or blocking_groups(new)):  # a refusal may have ended the checks early
                saw = f"the finding of {reference_of_check(check)} no longer applies"
                changed = [Finding(check, "", Severity.OK, saw)]
            record_findings(active_run, first_check_step(history), changed, self._consent.shown)

    def run_for_absent_node(
        self, checks: CheckList, plan: Plan, inputs: RunInputs, on: Sequence[Target]
    ) -> list[Finding]:
        """Run the checks for a node that was absent and now catches up, and return their findings.

        The joining node is asked and counted like any other node.
        """
        asked = checks.only(lambda check: not check.skip_on_catch_up)
        inputs = replace(inputs, returning_node="", workers=workers.workers_before_outage(self.active_run.history))
        return drop_follow_on_findings(inspect(asked, plan, inputs, self.active_run.hosts, on, self.active_run.clock))

    def _inspect(self, step: Step, checks: CheckList, on: Sequence[Target]) -> list[Finding]:
        active_run = self.active_run
        history = active_run.history
        inputs = add_journalled_inputs(active_run.inputs, history)
        if step.phase is Phase.VERIFY:
            # The run has put this data in place itself.
            earlier_look = replace(recall_earlier_look(history), is_data_unchanged=True)
            inputs = replace(inputs, workers=replace(inputs.workers, required=True), earlier_look=earlier_look)
        elif step is not active_run.procedure.steps[0]:
            inputs = replace(inputs, earlier_look=recall_earlier_look(history))
        targets = [replace(target, inputs=inputs) for target in on]
        return inspect(checks, active_run.plan, inputs, active_run.hosts, targets, active_run.clock)

    def _hosts_to_ask(self, step: Step) -> list[Target]:
        """Return the hosts that the step's checks ask: not the workers that an earlier check has found unfit."""
        spared = workers_beyond_limit(self.active_run.plan).union(
            workers.workers_before_outage(self.active_run.history).unfit
        )
        return [target for target in self.active_run.executor.targets_of(step) if target.name not in spared]


def inspect_nodes(checks: CheckList, plan: Plan, inputs: RunInputs, hosts: Hosts, clock: Clock) -> list[Finding]:
    """Run the checks on the nodes that take part, but on no worker."""
    nodes = [Target(plan, inputs, node) for node in plan.nodes if node.name not in inputs.absent]
    return inspect(checks, plan, inputs, hosts, nodes, clock)


def add_journalled_inputs(inputs: RunInputs, history: RunHistory) -> RunInputs:
    """Return the inputs with what only the checks need from the journal."""
    return replace(
        inputs,
        workers=workers.workers_before_outage(history),
        alarms=before_the_run.alarms_before_repair(history),
        skipped_steps=tuple(record.step.name for record in history.custom_steps.values() if record.is_to_skip),
    )


def recall_earlier_look(history: RunHistory) -> EarlierLook:
    """Return what the journal has of the run's checks so far."""
    named_members: dict[str, object] = {}
    findings = [result.finding for result in history.entries(CheckResult)]
    for named in NamedMembers.among(findings):
        named_members |= named.by_host
    revisions = journalled_numbers(history, SNAPSHOT_REVISION)
    voters = before_the_run.voters_before_repair(history)
    return EarlierLook(
        snapshot_revision=revisions[-1] if revisions else None,
        named_members=named_members,
        did_etcd_serve=bool(voters and voters.serving),
        had_quorum=any(finding.has_mark(HAD_QUORUM) for finding in findings),
        has_own_files=has_own_files(history),
    )


def has_own_files(history: RunHistory) -> bool:
    """Return True if the run may have put more on the hosts than its lock."""
    return history.has_effect_begun(Effect.SAVES_CONFIG)


def first_findings(history: RunHistory) -> list[Finding]:
    """Return the journalled findings of the newest generation's first checks."""
    step = first_check_step(history).id()
    return [result.finding for result in history.check_results if result.step == step]


def first_check_step(history: RunHistory) -> CheckStep:
    """Return the step with the newest generation's first checks."""
    steps = procedure_of_run(history.header).steps_of(history.generation)
    return next(step for step in steps if isinstance(step, CheckStep))


def _select_notable(findings: Sequence[Finding], procedure: Procedure) -> list[Finding]:
    """Return the problems, and the findings that a view, the result or a later check needs."""
    recorded = {check for check in {finding.check for finding in findings} if is_always_recorded(check, procedure)}
    return [
        finding
        for finding in findings
        if finding.severity is not Severity.OK or finding.check in recorded or NamedMembers.of(finding)
    ]


def _outcome(findings: Sequence[Finding], check: str) -> list[object]:
    return [(f.host, f.severity, f.ignored, f.data) for f in sorted(findings, key=lambda f: f.host) if f.check == check]


def record_findings(
    active_run: RunHandle, step: Step, findings: Sequence[Finding], shown: Sequence[Finding] = ()
) -> None:
    """Journal findings of the step. A warning that a prompt has ``shown`` is marked, so that no view repeats it.

    A minor one was only counted there.
    """
    shown_warnings = {
        _identify_warning(finding)
        for finding in shown
        if finding.severity is Severity.WARNS and finding.rank is not Rank.MINOR
    }
    for finding in findings:
        fields = finding.journal_fields()
        if finding.data:
            fields["data"] = dict(finding.data)
        if finding.severity is Severity.WARNS and _identify_warning(finding) in shown_warnings:
            fields["shown"] = True
        active_run.journal.append(Event.FINDING, fields, step=step.id(), host=finding.host)


def _identify_warning(finding: Finding) -> tuple[str, ...]:
    """Return a key that is equal for findings that give the same warning.

    The warning about lost data stays the same warning while its age and its counts grow.
    """
    return finding.check, finding.host, "" if LossFigures.of(finding) else finding.saw
