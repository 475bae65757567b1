"""What ``--ignore-check`` and ``spec.ignoreChecks`` do to findings."""

from collections.abc import Iterable
from dataclasses import replace

from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import IgnoredCheck, Plan
from runbook.plan.step import RunInputs


def list_ignored_checks(plan: Plan, inputs: RunInputs) -> list[IgnoredCheck]:
    """Return the plan's entries, then those of the command line, which have no reason."""
    return [*plan.ignore_checks, *map(IgnoredCheck, inputs.ignored_checks)]


def ignores_any(plan: Plan, inputs: RunInputs, *references: str) -> bool:
    """Return True if the run ignores one of these checks."""
    return any(entry.check in references for entry in list_ignored_checks(plan, inputs))


def apply_ignored_checks(findings: Iterable[Finding], plan: Plan, inputs: RunInputs) -> list[Finding]:
    """Turn the blocking findings of ignored checks into warnings. A guard's finding blocks, whatever is named."""
    entries = list_ignored_checks(plan, inputs)
    return [_ignore_if_named(finding, entries) for finding in findings]


def _ignore_if_named(finding: Finding, entries: Iterable[IgnoredCheck]) -> Finding:
    for entry in entries:
        if finding.is_ignorable and finding.answers_to(entry.check):
            return mark_ignored(finding, entry.reason)
        if finding.severity is Severity.BLOCKS and not finding.silent and finding.answers_to(entry.check):
            return replace(finding, saw=f"{finding.saw} (this finding is a guard, and cannot be ignored)")
    return finding


def mark_ignored(finding: Finding, reason: str = "") -> Finding:
    """Return the warning that takes the place of a blocking finding."""
    because = f" (reason: {reason})" if reason else ""
    saw = f"ignored [{finding.reference}]: {finding.saw}{because}"
    do = f"if the check is right, {finding.if_ignored}; to prevent that, {finding.do}"
    rank = max(finding.rank, Rank.IGNORED, key=lambda rank: rank.gravity)
    return replace(finding, severity=Severity.WARNS, saw=saw, do=do, ignored=True, rank=rank)
