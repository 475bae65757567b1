"""What an undelete or a revert has achieved, and what it has left to a person. The journal has all of it."""

from collections.abc import Iterable, Iterator, Sequence

from runbook.base.layout import Screen
from runbook.base.text import list_briefly, printable
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.findings import format_groups, group_problems
from runbook.operate.view.report import attempts
from runbook.plan import check_ids, note_ids
from runbook.plan.finding import NOT_BACK, TASK, Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.repair import Repair
from runbook.plan.repairs import Revert
from runbook.plan.run_status import RunStatus
from runbook.revert.parcel import roles
from runbook.snapshots.comparison.count import CountedObjects
from runbook.snapshots.comparison.hazards import HAZARDS
from runbook.snapshots.etcd_files.objects import controlled

UNDELETE_ENDED = (RunStatus.COMPLETE, RunStatus.UNVERIFIED)
_LEFT_OUT = (note_ids.UNATTRIBUTED, note_ids.OLDER, controlled.FINISHED, controlled.TERMINATING, roles.EPHEMERAL)
"""The notes that name objects which do not come back, although they are no warnings."""
_ONLY_BEFORE = (
    "begins-at-backup",
    "conflicts",
    "finalizers",
    "jobs",
    "kept",
    "operators",
    "refused",
    "retain",
    "rollouts",
    "webhooks",
)
"""The warnings that concern only the decision, or on which the verification has the last word."""
_OF_THE_SOURCE = (note_ids.OTHER_CLUSTER, note_ids.DELETED_TWICE, note_ids.MISTAKE_RETURNS, "old-copy")
"""The advice of these warnings is to decline, so the result repeats them without it."""
_VERBS = {"updated": "reverted", "created": "brought back", "deleted": "deleted", "restarted": "restarted"}
_CONTAINERS = ("namespace/", "customresourcedefinition.")
"""These objects say most about a run, so they are named first."""
_MAX_NAMES = 4


def describe_nothing_to_do(plan: Plan, findings: Sequence[Finding]) -> str:
    """Return the result of an undelete or a revert that has needed no run."""
    checks = (check_ids.UNDELETABLE, check_ids.REVERTIBLE)
    seen = [
        printable(finding.saw) for finding in findings if finding.severity is Severity.OK and finding.check in checks
    ]
    problems = format_groups(group_problems(findings))
    return "\n".join([*seen, *problems, f"Nothing to {plan.repair[0].verb}, so no run was started."])


def state_result(history: RunHistory) -> str:
    """Say whether the mistake is gone, once the run has ended. Anything that is left for a person casts doubt on it."""
    if history.status not in UNDELETE_ENDED:
        return ""
    subject = _name_mistake(history.repairs[0])
    if undelete_shortfalls(history):
        return f"{subject} is not completely undone."
    if history.status == RunStatus.UNVERIFIED:
        return f"{subject} is not confirmed to be undone."
    if list_tasks(history) or undelete_doubts(history):
        return f"{subject} may not be completely undone: read what is left."
    return f"{subject} is undone."


def _name_mistake(entry: Repair) -> str:
    if not isinstance(entry, Revert):
        return "The deletion"
    if entry.restored:
        return "The loss of the selected work"
    return "The mistake" if entry.selects_everything else "The selected part of the mistake"


def format_remainder(history: RunHistory) -> list[str]:
    """Return the lines about what the run has not undone, and about what may do harm."""
    if history.status not in UNDELETE_ENDED:
        return []
    shortfalls = [finding for finding in undelete_shortfalls(history) if not finding.is_blocking]  # the error has those
    hazards = [(HAZARDS[name].task, objects) for name, objects in read_hazards(history.last_findings).items()]
    texts_by_label = {
        "Not as before:": [*map(_describe_with_remedy, shortfalls)],
        "Left:": [*map(_describe_with_remedy, undelete_doubts(history))],
        "Check:": [task.format(objects.format_names(_MAX_NAMES)) for task, objects in hazards if task],
    }
    screen = Screen.current()
    return [
        line
        for label, texts in texts_by_label.items()
        for number, text in enumerate(texts)
        for line in screen.labelled("" if number else label, printable(text))
    ]


def _describe_with_remedy(finding: Finding) -> str:
    has_remedy = finding.do and finding.data.get("about") not in _OF_THE_SOURCE
    return f"{finding.saw}; {finding.do}" if has_remedy else finding.saw


def describe_work(history: RunHistory) -> str:
    """Name the first objects that the run has reverted, brought back and deleted; "" if there are none."""
    objects = list_objects(history) if history.status in UNDELETE_ENDED else []
    parts = []
    for outcome, verb in _VERBS.items():
        names = [entry["name"] for entry in objects if entry["outcome"] == outcome]
        names.sort(key=lambda name: not name.startswith(_CONTAINERS))
        if names:
            parts.append(f"{verb} {list_briefly(names, 3)}")
    return "; ".join(parts)


def read_hazards(findings: Iterable[Finding]) -> dict[str, CountedObjects]:
    """Return the objects of each hazard that the first checks have found."""
    summary = next((finding.data for finding in findings if finding.data.get("about") == note_ids.CHANGES), {})
    return {
        name: CountedObjects.from_stored(named) for name, named in summary.get("named", {}).items() if name in HAZARDS
    }


def undelete_shortfalls(history: RunHistory) -> list[Finding]:
    """Return the findings that name objects which are missing or differ, once the run has ended."""
    findings = history.last_findings if history.status in UNDELETE_ENDED else []
    return [finding for finding in findings if finding.data.get(NOT_BACK)]


def undelete_doubts(history: RunHistory) -> list[Finding]:
    """Return what else the checks have said is left out or doubtful. With ``--yes``, nobody has read the question."""
    findings = history.last_findings if history.status in UNDELETE_ENDED else []
    return list({finding.saw: finding for finding in findings if _is_doubt(finding)}.values())


def _is_doubt(finding: Finding) -> bool:
    about = finding.data.get("about")
    if finding.data.get(TASK) or finding.data.get(NOT_BACK) or about in _ONLY_BEFORE:
        return False
    if not about and (finding.host or finding.check == check_ids.UNDELETABLE):
        return False  # it is about a host, or predicts what the verification has seen
    return about in _LEFT_OUT or finding.severity is Severity.WARNS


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
        "check these objects, which may have changed since the revert, so the rollback has left them as they are: "
        f"{printable(listings[-1].output)}"
    )
    return [{"id": "changed-since-revert", "why": why, "on": "", "command": "", "when": ""}]


def list_objects(history: RunHistory) -> list[dict[str, str]]:
    """Return each object's ``name`` and ``outcome``. The verification comes last, so its word counts."""
    outcomes: dict[str, str] = {}
    for finding in history.last_findings:
        for name, outcome in _list_outcomes(finding):
            if outcome != "restarted" or name not in outcomes:
                outcomes[name] = outcome
    return [{"name": printable(name), "outcome": outcome} for name, outcome in sorted(outcomes.items())]


def _list_outcomes(finding: Finding) -> Iterator[tuple[str, str]]:
    outcome_by_key = {NOT_BACK: "not as before"}
    if finding.check == check_ids.UNDELETED:
        outcome_by_key["uids"] = "created"
    elif finding.data.get("about") in (note_ids.DELETED_PODS, note_ids.REMOVED):
        outcome_by_key["names"] = "deleted"
    elif finding.data.get("about") == note_ids.RESTARTED:
        outcome_by_key["names"] = "restarted"
    elif finding.check == check_ids.REVERTED:
        outcome_by_key["names"] = "updated"
    elif finding.data.get("about") in (note_ids.NEW, note_ids.NEW_WITH_DATA):
        outcome_by_key["names"] = "new, and left alone"
    for key, outcome in outcome_by_key.items():
        if isinstance(names := finding.data.get(key), list | dict):  # an adopted journal may have any data
            yield from ((str(name), outcome) for name in names)
