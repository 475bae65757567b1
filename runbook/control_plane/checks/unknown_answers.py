"""What a check reports if it lacks an answer, for each of the reasons in ``Lack``.

A guard that does not know blocks. The advice is always a way out: a longer timeout, or the failure to fix. Only a
result that runbook does not recognise can also be ignored, because it may be one more way to say that a server is down.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from runbook.base.text import duration, listed
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.plan.check import UNVERIFIED_RESULT, Check
from runbook.plan.durations import MAX_WAIT_SECONDS, format_duration
from runbook.plan.finding import UNKNOWN_ANSWER, Finding, Severity, TriageAdvice
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.plan.time_limit import (
    COMMAND_TIMEOUT_KEY,
    COMMAND_TIMEOUT_OPTION,
    COMMAND_TIMEOUT_OPTION_OR_KEY,
    DEFAULT_COMMAND_TIMEOUT,
    setting_of,
)
from runbook.plan.unknown_answer import Lack, UnknownAnswer, describe_failure, describe_loss, select_unknown

LATE = (Lack.FAILED_COMMAND, Lack.SLOW_SERVER)
"""The reasons for which another attempt may bring the answer."""
SUGGESTED_FACTOR = 5
"""The advice suggests a command timeout that is so many times the present one."""


def blocks_if_unknown(check: Check, inputs: RunInputs) -> bool:
    """Return True if the check blocks without an answer. Only verification does so in a rollback or an outage."""
    if check.guards == UNVERIFIED_RESULT:
        return True
    return bool(check.guards) and not (inputs.generation.is_rollback or inputs.was_revived)


def report_unknown(check: Check, plan: Plan, inputs: RunInputs, unknown: UnknownAnswer, claim: str = "") -> Finding:
    """Return the finding that it is unknown whether ``claim`` is true. The default claim is the check's title."""
    title = check.title()
    claim = claim or title[0].lower() + title[1:]
    saw = f"it is unknown whether {claim}: {describe_failure(unknown.result)}"
    report = check.blocks if blocks_if_unknown(check, inputs) else check.warns
    finding = replace(report(unknown.host, saw, advise_on_unknown(plan, unknown)), data=UNKNOWN_ANSWER)
    if unknown.result.is_unrecognised and check.may_ignore_unrecognised_results():
        return replace(finding, if_ignored=check.guards)
    return finding


def with_unknown_answers(
    check: Check, plan: Plan, inputs: RunInputs, findings: Sequence[Finding], needed: Sequence[UnknownAnswer]
) -> list[Finding]:
    """Return a guard's findings, so that each host blocks which has not given one of the ``needed`` answers."""
    findings = list(findings)
    if not blocks_if_unknown(check, inputs):
        return findings
    gravest_last = sorted(needed, key=lambda unknown: not unknown.result.is_unrecognised)
    for unknown in {unknown.host: unknown for unknown in gravest_last}.values():
        refusals = [finding for finding in findings if _refuses_host(finding, unknown.host)]
        if not refusals:
            findings = [finding for finding in findings if not finding.is_bare_pass([unknown.host])]
            report = report_unknown(check, plan, inputs, unknown)
            if report not in findings:  # the check may have reported it already
                findings.append(report)
        elif unknown.has_timed_out and not any(finding.has_mark(UNKNOWN_ANSWER) for finding in refusals):
            first = refusals[0]
            advice = f"{first.do}; if the host is only slow, {_advise_more_time(plan)}"
            findings[findings.index(first)] = replace(first, do=advice)
    return findings


def _refuses_host(finding: Finding, host: str) -> bool:
    return finding.host == host and finding.is_blocking and not finding.is_ignorable


def with_missing_facts(
    check: Check, targets: Sequence[Target], findings: Sequence[Finding], unknowns: Sequence[UnknownAnswer]
) -> list[Finding]:
    """Return the findings, with the check's report in place of a pass for each host that does not show a fact."""
    findings = list(findings)
    for unknown in select_unknown(unknowns, Lack.MISSING_FACT):
        target = next(target for target in targets if target.name == unknown.host)
        host = target.host
        if isinstance(check, Surveyed) and (gap := check.report_gap(target.plan, host, unknown.why)):
            kept = (finding for finding in findings if finding.host != host.name or finding.severity is not Severity.OK)
            findings = [*kept, replace(gap, gap=unknown.why)]
    return findings


def report_lost_hosts(
    check: Check, unknowns: Sequence[UnknownAnswer], known: Sequence[Finding], reported_hosts: Collection[str]
) -> list[Finding]:
    """Return a finding for each host that left this check unanswered, unless a finding already reports the host.

    One that can be ignored does not count: the guards have not seen that host either.
    """
    hosts_with_finding = {finding.host for finding in known if not finding.is_ignorable}
    findings = []
    for lost in select_unknown(unknowns, Lack.LOST_HOST):
        if lost.host not in reported_hosts and lost.host not in hosts_with_finding:
            do = "check the host and the network, then try again"
            findings.append(replace(check.blocks(lost.host, describe_loss(lost.result), do), silent=True))
    return findings


def report_check_failure(check: Check, failure: UnknownAnswer) -> Finding:
    """Return the finding that a check has raised an exception."""
    saw = f"the check itself failed: {failure.why}"
    do = "this is a bug in runbook; fix any other findings and try again"
    if check.guards or not check.if_ignored:
        do += "; if it still blocks, `runbook preview --scripts PLAN` prints the commands for a restore by hand"
    return check.warns("", saw, do) if check.severity is Severity.WARNS else check.blocks("", saw, do)


def find_unnoticed_hosts(unknowns: Sequence[UnknownAnswer], findings: Sequence[Finding]) -> list[str]:
    """Return the hosts whose answer is late, and about which the check neither warns nor blocks."""
    if any(finding.is_blocking for finding in findings):
        return []
    noticed = {finding.host for finding in findings if finding.severity is not Severity.OK}
    late_hosts = dict.fromkeys(unknown.host for unknown in select_unknown(unknowns, *LATE))
    return [host for host in late_hosts if host not in noticed]


def warn_of_unanswered_checks(
    unknowns: Mapping[Check, Sequence[UnknownAnswer]], findings: Mapping[Check, Sequence[Finding]]
) -> dict[Check, list[Finding]]:
    """Return other findings for the checks that lack an answer and do not block. One warning names them all."""
    slow_hosts: list[str] = []
    corrected: dict[Check, list[Finding]] = {}
    for check, found in findings.items():
        if hosts := find_unnoticed_hosts(unknowns[check], found):
            slow_hosts += hosts
            corrected[check] = [finding for finding in found if not finding.is_bare_pass(hosts)]
    if corrected:
        references = listed(check.reference() for check in corrected)
        why = _explain_delay([unknown for check in corrected for unknown in unknowns[check]])
        hosts_text = listed(dict.fromkeys(slow_hosts))
        saw = f"these checks got no answer on {hosts_text}, and have not passed: {references}; {why}"
        first = next(iter(corrected))
        do = "find out why the host is slow or failing, and check again"
        corrected[first].append(first.warns("", saw, do, {"late": True}))
    return corrected


def _explain_delay(unknowns: Sequence[UnknownAnswer]) -> str:
    """Say why these answers are late. Of several reasons, the one that took the longest is given."""
    if failed := select_unknown(unknowns, Lack.FAILED_COMMAND):
        return describe_failure(max((unknown.result for unknown in failed), key=lambda result: result.seconds))
    seconds = max(unknown.result.seconds for unknown in select_unknown(unknowns, Lack.SLOW_SERVER))
    return f"etcd or the API server did not answer within {duration(seconds)}; this timeout is not configurable"


def advise_on_unknown(plan: Plan, unknown: UnknownAnswer) -> str:
    """Return the advice to fix the command's failure, or to give it more time."""
    if unknown.result.is_unrecognised:
        return f"runbook does not recognise that error; fix its cause on {unknown.host}, then try again"
    if not unknown.has_timed_out:
        return f"fix that failure on {unknown.host} (look for a lack of memory, or a broken program), then try again"
    return TriageAdvice(_advise_more_time(plan), _advise_option(plan))


def _advise_option(plan: Plan) -> str:
    return f"type this command again with {COMMAND_TIMEOUT_OPTION} {_suggest_timeout(plan)}"


def _advise_more_time(plan: Plan) -> str:
    setting = setting_of(plan.timeouts.command)
    if setting == COMMAND_TIMEOUT_OPTION:
        return _advise_option(plan)
    if setting == COMMAND_TIMEOUT_OPTION_OR_KEY:
        return (
            f"{_advise_option(plan)} (for a run that has halted or is unverified: raise {COMMAND_TIMEOUT_KEY} in its "
            "plan, and type `runbook resume --plan FILE`)"
        )
    return (
        f"set {COMMAND_TIMEOUT_KEY}: {_suggest_timeout(plan)} in the plan, and try again (for a run that has halted or "
        "is unverified: `runbook resume --plan FILE`)"
    )


def _suggest_timeout(plan: Plan) -> str:
    longer = SUGGESTED_FACTOR * max(DEFAULT_COMMAND_TIMEOUT, plan.timeouts.command)
    return format_duration(min(longer, MAX_WAIT_SECONDS))
