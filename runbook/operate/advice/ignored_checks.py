"""Which checks a responder may ignore, the command that ignores them, and the entries that are not needed."""

from collections.abc import Iterable, Iterator, Sequence

from runbook.base.errors import NextStep, UsageError
from runbook.base.suggestions import closest_word
from runbook.operate.registry import known_checks, procedure_for_plan
from runbook.plan import check_ids
from runbook.plan.check import UNVERIFIED_RESULT, Check
from runbook.plan.file.problems import quote_value
from runbook.plan.finding import Finding, Severity, reference_of_check
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs

OPTION = "--ignore-check"
PLAN_KEY = "spec.ignoreChecks"


def _checks_by_reference() -> dict[str, Check]:
    """Return all known checks by their references. The more exact reference of a finding leads to its check too."""
    checks = {check.reference(): check for check in known_checks().values()}
    for check in known_checks().values():
        for code in check.codes:
            checks.setdefault(code, check)
    return checks


def why_not_ignorable(reference: str) -> str | None:
    """Return why this cannot be ignored, with the way out; None if it can be.

    A check that only warns may be named, so that a plan stays valid when a release makes a check milder.
    """
    if reference == reference_of_check(check_ids.LOCAL_FILES):
        return f"{reference} cannot be ignored: no login works without these files. Correct their paths in the plan."
    checks = _checks_by_reference()
    check = checks.get(reference)
    if check is None:
        if reference == "all":
            hint = "name each check separately"
        elif suggestion := closest_word(reference, checks):
            hint = f"did you mean {suggestion}?"
        else:
            hint = "`runbook preview --check` shows each check's ID in brackets"
        return f"no check has the ID {quote_value(reference)}; {hint}"
    can_be_ignored = check.if_ignored and reference in (check.reference(), *check.predicting_codes)
    if can_be_ignored or not check.guards:
        return None
    if reference == check.reference() and check.may_ignore_unrecognised_results():
        return None
    refusal = f"{reference} cannot be ignored. Without it, {check.guards}. {check.advice}"
    if check.guards == UNVERIFIED_RESULT:
        refusal += " If the check is wrong, `runbook finish --accept` closes the run."
    return refusal


def require_ignorable(references: Iterable[str], named_in: str, next_step: NextStep) -> None:
    """Raise UsageError for each guard and each unknown ID. ``named_in`` is the option, or the plan's key."""
    refusals = [f"{named_in}: {why}" for why in map(why_not_ignorable, references) if why]
    if refusals:
        raise UsageError(
            "\n".join(refusals), reference="ignore-check", facts="this command changed nothing", next=(next_step,)
        )


def advice_to_ignore(findings: Iterable[Finding], command: NextStep) -> tuple[NextStep, ...]:
    """Return the command with the options that pass all blocking findings; nothing if a guard would still refuse it."""
    blocking = [finding for finding in findings if finding.is_blocking]
    if not blocking or not all(finding.is_ignorable for finding in blocking):
        return ()
    risks = {finding.reference: finding.if_ignored for finding in blocking}
    sentences = ["only if the check is wrong" if len(risks) == 1 else "only if the checks are wrong"]
    sentences += [f"If the check {reference} is right, {risk}" for reference, risk in risks.items()]
    return (command.extending({"--ignore-check": list(risks)}, ". ".join(sentences)),)


def find_needless_entries(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield a warning for each ignored check that the dry run passes anyway.

    A blocking finding may have kept a check from looking, and the dry run knows nothing of later checks.
    """
    places = dict.fromkeys(inputs.ignored_checks, "the command line")
    places |= {entry.check: PLAN_KEY for entry in plan.ignore_checks}
    if not places or any(finding.is_blocking and not finding.is_ignorable for finding in findings):
        return
    procedure = procedure_for_plan(plan)
    later_ids = {check.id() for checks in procedure.check_lists for check in checks if check.applies(plan)}
    later_ids -= {check.id() for check in procedure.first_checks}
    for reference, place in places.items():
        check_id = _checks_by_reference()[reference].id()
        is_used = any(finding.ignored and finding.answers_to(reference) for finding in findings)
        if not is_used and check_id not in later_ids:
            saw = f"{reference} does not block this plan, so ignoring it is no longer needed"
            yield Finding(
                check_id, "", Severity.WARNS, saw, f"remove it from {place}, because it could hide a real fault later"
            )
