"""``preview --check``: all read-only checks on all hosts, the verdict, and the error for blocking findings."""

import contextlib
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Any

from runbook.base import invocation
from runbook.base.clock import RealClock
from runbook.base.errors import NextStep, Refused, RunbookError, format_closing
from runbook.base.layout import Screen
from runbook.base.pasting import format_command
from runbook.base.text import listed
from runbook.hosts import throughput
from runbook.hosts.connecting import find_missing_login_files, host_connector, plan_targets
from runbook.hosts.parallel import SshHosts
from runbook.operate.advice import findings as finding_text
from runbook.operate.advice.foreign_lock import host_locked_error
from runbook.operate.advice.ignored_checks import find_needless_entries
from runbook.operate.advice.past_checks import add_ways_past_checks
from runbook.operate.consent.plan_stakes import stakes_of_plan
from runbook.operate.forks.known import with_known_forks
from runbook.operate.nodes.absent_hosts import exclude_silent_hosts
from runbook.operate.planning.webhook_ports import find_unreachable_webhooks
from runbook.operate.registry import extension_of, procedure_for_plan
from runbook.operate.snapshots import snapshot_supply
from runbook.operate.view.preview import estimate, repair, restore
from runbook.operate.view.preview.changed_objects import MAX_KINDS
from runbook.operate.view.preview.summary_rows import StakesSummary
from runbook.operate.view.progress import waiting
from runbook.operate.view.report.data_loss import predict_loss
from runbook.plan.command_lines import (
    advise_after_lost_quorum,
    advise_triage_first,
    preview_command,
    run_command,
    triage_command,
)
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan, RestorePlan
from runbook.plan.reason import HOST_LOCKED, Reason
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import READ_ONLY_CLAIM, Hosts
from runbook.restore.checks.preflight.connectivity import SILENT_CAUSES
from runbook.restore.checks.preflight.data_loss import TRIAGE_FIRST
from runbook.restore.checks.preflight.snapshot_content import begin_reading
from runbook.restore.checks.preflight.snapshot_integrity import snapshot_sha256_from
from runbook.restore.checks.runner import inspect
from runbook.snapshots.stores.copying import shared_copy


@dataclass
class PreflightResult:
    """Result of the checks. ``unasked_hosts`` lists, by check, the hosts that could not be asked.

    ``were_hosts_asked`` is False if no host was asked because this machine lacks a file that it needs to log in.
    """

    plan: Plan
    inputs: RunInputs
    findings: list[Finding]
    unasked_hosts: dict[str, list[str]] = field(default_factory=dict)
    error: RunbookError | None = None
    were_hosts_asked: bool = True
    upload_rate: float | None = None
    """Bytes per second from this machine to the slowest node, if measured."""

    @property
    def snapshot_sha256(self) -> str:
        """SHA-256 of a snapshot on a node or in a store, as just computed; "" if it is in doubt."""
        return snapshot_sha256_from(self.findings) if self.snapshot_location else ""

    @property
    def snapshot_location(self) -> str:
        """The location of a snapshot on a node or in a store; "" for a file on this machine."""
        if not isinstance(self.plan, RestorePlan):
            return ""
        source = self.plan.snapshot
        return f"on {source.node}" if source.node else f"at {source.display_name}" if source.needs_supply else ""

    @property
    def is_blocked(self) -> bool:
        """True if a finding blocks the run."""
        return self.error is not None

    @property
    def next_steps(self) -> tuple[NextStep, ...]:
        """The commands to type next."""
        return self.error.next if self.error else (run_command(self.plan),)

    def build_refusal(self) -> RunbookError | None:
        """Return the error with all findings that block, for a command that has not shown them."""
        if not isinstance(self.error, Refused):
            return self.error
        return Refused(
            finding_text.format_refusal("checks failed", finding_text.blocking_groups(self.findings)),
            reference="checks-failed",
            facts="no host is changed",
            meaning="the run did not start",
            next=add_ways_past_checks(self.error.next, self.findings, run_command(self.plan)),
        )

    def opening_lines(self, *, include_passed: bool = True) -> list[str]:
        """Return the text at the beginning of the preview, for people.

        ``include_passed`` lists also the checks that passed.
        """
        if not (include_passed or self.error):
            return []
        names = [target.name for target in _participating_targets(self.plan, self.inputs)]
        heading = "CHECKED JUST NOW, read-only" if self.were_hosts_asked else "NOT CHECKED: no host could be asked"
        if self.error:  # the error has the blocking findings
            shown_elsewhere = [finding for finding in self.findings if finding.is_blocking]
        else:
            shown_elsewhere = list(self._summarize_stakes(Screen.current(), MAX_KINDS).warnings)
        return [
            heading,
            *finding_text.format_table(
                self.findings, names, self.unasked_hosts, include_passed=include_passed, shown_elsewhere=shown_elsewhere
            ),
            "",
            *(extension_of(self.plan).format_changes(self.plan) if include_passed else ()),
        ]

    def closing_lines(self, max_kinds: int = MAX_KINDS) -> list[str]:
        """Return what is at stake, the verdict and the next command. If a finding blocks, the error takes their place.

        ``max_kinds``: the most rows for each effect in the table of objects.
        """
        if self.error:
            return []
        screen = Screen.current()
        verdict = "PASSED: `runbook run` would accept this plan now."
        lines = extension_of(self.plan).format_dry_run(self.plan, self.inputs, self.findings, verdict)
        if not lines:
            stakes = self._summarize_stakes(screen, max_kinds)
            lines = [*stakes.lines(screen), *screen.wrap(f"{verdict} {stakes.reminder(screen)}")]
        next_steps = self.next_steps
        if isinstance(self.plan, RestorePlan) and any(finding.do == TRIAGE_FIRST for finding in self.findings):
            next_steps = (advise_triage_first(self.plan), *next_steps)
        return [*lines, *format_closing("", "", next_steps, screen)]

    def _summarize_stakes(self, screen: Screen, max_kinds: int) -> StakesSummary:
        if self.plan.repair:
            return repair.summarize_stakes(self.plan, self.inputs, procedure_for_plan(self.plan), self.findings, screen)
        at_stake = stakes_of_plan(self.plan, self.inputs, self.findings)
        return restore.summarize_stakes(self.plan, self.inputs, self.findings, at_stake, screen, max_kinds)

    def document(self) -> dict[str, Any]:
        """Return the result for programs."""
        outcome = (
            self.error.document()
            if self.error
            else {"exit_code": 0, "error": None, "next": list(map(invocation.command_to_type, self.next_steps))}
        )
        groups = finding_text.group_problems(self.findings)
        blocking_count = len(finding_text.blocking_groups(self.findings))
        counts = {"blocking": blocking_count, "warnings": len(groups) - blocking_count, "not_asked": self.unasked_hosts}
        document = {"findings": finding_text.build_document(self.findings), **counts, **outcome}
        if self.plan.repair:
            return document
        now = datetime.now(UTC).isoformat(timespec="seconds")
        return {**document, "lost": predict_loss(self.findings, now).document()}


def _participating_targets(plan: Plan, inputs: RunInputs) -> list[Target]:
    """Return all hosts except the absent ones."""
    return [target for target in plan_targets(plan, inputs) if target.name not in inputs.absent]


def fetch_and_run_checks(plan: Plan, inputs: RunInputs) -> PreflightResult:
    """Run all read-only checks on all participating hosts in parallel. Download a snapshot from a store first."""
    # before connecting to the hosts: from a lab's network, no store can be reached
    plan = extension_of(plan).complete_plan(plan, is_dry_run=True)
    with snapshot_supply.local_snapshot_for_checks(with_known_forks(plan, inputs.absent), sys.stderr) as fetched_plan:
        verdict = run_first_checks(fetched_plan, exclude_silent_hosts(plan, inputs))
    if verdict.error:
        verdict.error.next = add_ways_past_checks(verdict.error.next, verdict.findings, preview_command(plan))
    verdict.findings = [*verdict.findings, *find_needless_entries(plan, inputs, verdict.findings)]
    verdict.findings += find_unreachable_webhooks(plan)
    return verdict


def run_first_checks(
    plan: Plan, inputs: RunInputs, *, measure_rate: bool = False, before_run: bool = False, is_shown: bool = True
) -> PreflightResult:
    """Run all read-only checks on all participating hosts, with the snapshot already on this machine.

    ``measure_rate``: also measure how fast the nodes receive a large snapshot. ``before_run``: keep the
    connections open for the run that follows, and note the nodes' states, so that a restore need not check again.
    Unless the result ``is_shown`` to somebody, the checks that watch the wait are left to the run, which repeats them.
    """
    if isinstance(plan, RestorePlan) and plan.snapshot.is_fetched:
        begin_reading(plan)
    connect = host_connector(plan, READ_ONLY_CLAIM)
    missing_file_findings = find_missing_login_files(plan)
    if missing_file_findings:
        return PreflightResult(
            plan,
            inputs,
            missing_file_findings,
            error=_checks_failed_error(plan, inputs, missing_file_findings),
            were_hosts_asked=False,
        )
    hosts = connect(inputs)
    participants = _participating_targets(plan, inputs)
    checks = procedure_for_plan(plan).first_checks
    if not is_shown:
        checks = checks.only(lambda check: not check.watches_wait)
    try:
        say = partial(waiting.say, sys.stderr)
        is_snapshot_on_node = isinstance(plan, RestorePlan) and plan.snapshot.node
        compares_a_disk = any(entry.adds_member for entry in plan.repair)
        caching = shared_copy.keeping(say, plan) if is_snapshot_on_node or compares_a_disk else contextlib.nullcontext()
        stages = ["checking the hosts"]
        with caching, waiting.showing_activity(sys.stderr, lambda: stages[-1]):
            findings = inspect(checks, plan, inputs, hosts, participants, RealClock(), tell=stages.append)
            upload_rate = None
            if measure_rate and isinstance(hosts, SshHosts) and _is_rate_worth_measuring(findings):
                upload_rate = hosts.measure_upload_rate(
                    [node.name for node in plan.members if node.name not in inputs.absent]
                )
        unasked_hosts = finding_text.find_unasked_hosts(plan, participants, findings)
        findings = finding_text.drop_unfounded_passes(
            finding_text.drop_follow_on_findings(findings), participants, unasked_hosts
        )
        error = _find_blocking_error(plan, inputs, hosts, participants, findings)
        if before_run and not error and isinstance(hosts, SshHosts):
            hosts.hand_over()
        return PreflightResult(plan, inputs, findings, unasked_hosts, error, upload_rate=upload_rate)
    finally:
        hosts.close()


def _is_rate_worth_measuring(findings: Sequence[Finding]) -> bool:
    """Return True if the snapshot is larger than the data of a speed test, and no finding blocks the run.

    Sending the test data must not take longer than sending the snapshot itself.
    """
    is_large = (estimate.snapshot_bytes(findings) or 0) > throughput.MAX_BYTES
    return is_large and not finding_text.blocking_groups(findings)


def _find_blocking_error(
    plan: Plan, inputs: RunInputs, hosts: Hosts, participants: Sequence[Target], findings: Sequence[Finding]
) -> RunbookError | None:
    lock_reasons = {
        finding.host: Reason(HOST_LOCKED, finding.saw) for finding in findings if finding.severity == "held"
    }
    if lock_reasons:
        return host_locked_error(
            hosts, participants, lock_reasons, facts="no host is changed", again=preview_command(plan)
        )
    return _checks_failed_error(plan, inputs, findings) if finding_text.blocking_groups(findings) else None


def _checks_failed_error(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> Refused:
    """Return the error that follows the preview, with the findings that block."""
    groups = finding_text.blocking_groups(findings)
    return Refused(
        "\n".join(
            [f"{finding_text.format_counts(groups)}:", *(f"  {line}" for line in finding_text.format_groups(groups))]
        ),
        reference="checks-failed",
        facts="no host is changed",
        meaning="`runbook run` would refuse this plan now, without changing a host",
        next=(
            preview_command(plan, "after fixing the blocking findings"),
            *advice_without_silent_nodes(plan, inputs, findings),
        ),
    )


def advice_without_silent_nodes(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> Sequence[NextStep]:
    """Return the commands that lead on without the silent nodes. Triage comes before a restore of a snapshot."""
    silent = [
        node.name
        for node in plan.nodes
        if any(finding.host == node.name and finding.code in SILENT_CAUSES for finding in findings)
    ]
    remaining_members = [node for node in plan.members if node.name not in {*silent, *inputs.absent}]
    required_nodes = plan.nodes if plan.fresh_hosts else plan.api_only_hosts
    if (
        not isinstance(plan, RestorePlan)
        or not silent
        or not remaining_members
        or any(node.name in silent for node in required_nodes)
    ):
        return ()
    if 2 * len(remaining_members) <= len(plan.members):
        return (advise_after_lost_quorum(plan),)
    silent_names = listed(silent)
    triage_advice: tuple[NextStep, ...] = ()
    condition = f"if {silent_names} will not be back soon"
    if not plan.was_compared_with_disks:
        triage_advice, condition = (
            (NextStep(triage_command(plan)),),
            f"if triage finds no better option, and {silent_names} stays away",
        )
    run_step = run_command(plan).extending({"--without": silent}, f"{condition}: `runbook resume` restores it later")
    if plan.snapshot.node not in silent:
        return (*triage_advice, run_step)
    edit_note = f"set spec.snapshot.from to a copy of the snapshot that is not on {plan.snapshot.node}"
    return (*triage_advice, NextStep(format_command(t"$EDITOR {plan.file}"), edit_note), run_step)


def require_login_files(plan: Plan, inputs: RunInputs) -> None:
    """Raise Refused, before a run starts, if this machine lacks a file that it needs to log in to a host."""
    missing_file_findings = find_missing_login_files(plan)
    if missing_file_findings:
        raise Refused(
            finding_text.format_refusal(
                "this machine cannot log in to the hosts", finding_text.group_problems(missing_file_findings)
            ),
            reference="login-files-missing",
            facts="no host was contacted or changed",
            meaning="the run did not start",
            next=(preview_command(plan, "after fixing the blocking findings"),),
        )
