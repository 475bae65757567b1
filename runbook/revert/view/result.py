"""What an undelete or a revert has achieved, and what it has left to a person. The journal has all of it."""

from collections.abc import Iterator, Sequence

from runbook.base.layout import Screen
from runbook.base.text import printable
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.findings import format_groups, group_problems
from runbook.operate.view.report import attempts
from runbook.plan import check_ids, note_ids
from runbook.plan.finding import NOT_BACK, TASK, Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.run_status import RunStatus

UNDELETE_ENDED = (RunStatus.COMPLETE, RunStatus.UNVERIFIED)
_DOUBTS = (
    note_ids.OTHER_CLUSTER,
    note_ids.DELETED_TWICE,
    note_ids.MEANWHILE,
    note_ids.MISTAKE_RETURNS,
    note_ids.GITOPS,
    *note_ids.KEPT_VALUES,
)


def describe_nothing_to_do(plan: Plan, findings: Sequence[Finding]) -> str:
    """Return the result of an undelete or a revert that has needed no run."""
    checks = (check_ids.UNDELETABLE, check_ids.REVERTIBLE)
    seen = [
        printable(finding.saw) for finding in findings if finding.severity is Severity.OK and finding.check in checks
    ]
    problems = format_groups(group_problems(findings))
    return "\n".join([*seen, *problems, f"Nothing to {plan.repair[0].verb}, so no run was started."])


def format_remainder(history: RunHistory) -> list[str]:
    """Return the lines about the objects that are missing, that differ, or that may be the wrong ones."""
    lines: list[str] = []
    for label, findings in (("Source:", undelete_doubts(history)), ("Not as before:", undelete_shortfalls(history))):
        for number, finding in enumerate(findings):
            lines += Screen.current().labelled("" if number else label, printable(finding.saw))
    return lines


def undelete_shortfalls(history: RunHistory) -> list[Finding]:
    """Return the findings that name objects which are missing or differ, once the run has ended."""
    return (
        [finding for finding in history.last_findings if finding.data.get(NOT_BACK)]
        if history.status in UNDELETE_ENDED
        else []
    )


def undelete_doubts(history: RunHistory) -> list[Finding]:
    """Return the warnings that the objects may be the wrong ones. With ``--yes``, nobody has read them."""
    findings = history.last_findings if history.status in UNDELETE_ENDED else []
    return list(
        {finding.saw: finding for finding in findings if finding.do and finding.data.get("about") in _DOUBTS}.values()
    )


def list_tasks(history: RunHistory) -> list[dict[str, str]]:
    """Return the tasks that an undelete leaves to a person, if it has ended and is not closed.

    Each command is listed once, although the checks may have run twice. The last note comes first, because the objects
    must be back before Helm is told of them.
    """
    if history.status == RunStatus.ROLLED_BACK:
        return _left_alone_tasks(history)
    if history.status not in UNDELETE_ENDED or history.closed:
        return []
    tasks = {}
    for finding in history.last_findings:
        match finding.data.get(TASK):
            case [str(why), str(command)]:
                tasks[command or why] = {"why": printable(why), "on": "", "command": printable(command), "when": ""}
    return list(reversed(tasks.values()))


def _left_alone_tasks(history: RunHistory) -> list[dict[str, str]]:
    """Return the task that names the objects which the rollback of a revert has not put back."""
    commands = attempts.read_activity(history.lines).commands
    listings = [
        command for command in commands if command.action.endswith(f"/{note_ids.LEFT_ALONE_FILE}") and command.code == 0
    ]
    if not (listings and listings[-1].output):
        return []
    why = (
        "check these objects, which have changed since the revert, so the rollback has left them as they are: "
        f"{printable(listings[-1].output)}"
    )
    return [{"id": "changed-since-revert", "why": why, "on": "", "command": "", "when": ""}]


def list_objects(history: RunHistory) -> list[dict[str, str]]:
    """Return each object's ``name`` and ``outcome``. The verification comes last, so its word counts."""
    outcomes = {name: outcome for finding in history.last_findings for name, outcome in _list_outcomes(finding)}
    return [{"name": printable(name), "outcome": outcome} for name, outcome in sorted(outcomes.items())]


def _list_outcomes(finding: Finding) -> Iterator[tuple[str, str]]:
    outcome_by_key = {NOT_BACK: "not as before"}
    if finding.check == check_ids.UNDELETED:
        outcome_by_key["uids"] = "created"
    elif finding.data.get("about") in (note_ids.DELETED_PODS, note_ids.REMOVED):
        outcome_by_key["names"] = "deleted"
    elif finding.check == check_ids.REVERTED:
        outcome_by_key["names"] = "updated"
    elif finding.data.get("about") in (note_ids.NEW, note_ids.NEW_WITH_DATA):
        outcome_by_key["names"] = "new, and left alone"
    for key, outcome in outcome_by_key.items():
        if isinstance(names := finding.data.get(key), list | dict):  # an adopted journal may have any data
            yield from ((str(name), outcome) for name in names)
