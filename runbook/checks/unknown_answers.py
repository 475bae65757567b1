"""What a guard reports if one of its own commands on a host has given no answer.

A guard that does not know blocks. The advice is always a way out: a longer timeout, or the failure to fix. Only a
result that runbook does not recognise can also be ignored, because it may be one more way to say that a server is down.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from runbook.model.check import UNVERIFIED_RESULT, Check
from runbook.model.durations import MAX_WAIT_SECONDS, format_duration
from runbook.model.finding import UNKNOWN_ANSWER, Finding, TriageAdvice
from runbook.model.plan import Plan
from runbook.model.step import RunInputs
from runbook.model.time_limit import (
    COMMAND_TIMEOUT_KEY,
    COMMAND_TIMEOUT_OPTION,
    COMMAND_TIMEOUT_OPTION_OR_KEY,
    DEFAULT_COMMAND_TIMEOUT,
    setting_of,
)
from runbook.model.unknown_answer import UnknownAnswer, describe_failure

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
            findings.append(report_unknown(check, plan, inputs, unknown))
        elif unknown.has_timed_out and not any(finding.has_mark(UNKNOWN_ANSWER) for finding in refusals):
            first = refusals[0]
            advice = f"{first.do}; if the host is only slow, {_advise_more_time(plan)}"
            findings[findings.index(first)] = replace(first, do=advice)
    return findings


def _refuses_host(finding: Finding, host: str) -> bool:
    return finding.host == host and finding.is_blocking and not finding.is_ignorable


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
