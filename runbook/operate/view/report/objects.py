"""The objects of an undelete or a revert, for its report."""

from collections.abc import Iterator

from runbook.base.text import printable
from runbook.engine.runs.run_history import RunHistory
from runbook.plan import check_ids, note_ids
from runbook.plan.finding import NOT_BACK, Finding


def list_objects(history: RunHistory) -> list[dict[str, str]]:
    """Return each object's ``name`` and ``outcome``. The verification comes last, so its word counts."""
    outcomes = {name: outcome for finding in history.findings for name, outcome in _list_outcomes(finding)}
    return [{"name": printable(name), "outcome": outcome} for name, outcome in sorted(outcomes.items())]


def _list_outcomes(finding: Finding) -> Iterator[tuple[str, str]]:
    outcome_by_key = {NOT_BACK: "not as before"}
    if finding.check == check_ids.UNDELETED:
        outcome_by_key["uids"] = "created"
    elif finding.data.get("about") == note_ids.DELETED_PODS:
        outcome_by_key["names"] = "deleted"
    elif finding.check == check_ids.REVERTED:
        outcome_by_key["names"] = "updated"
    elif finding.data.get("about") in (note_ids.NEW, note_ids.NEW_WITH_DATA):
        outcome_by_key["names"] = "new, and left alone"
    for key, outcome in outcome_by_key.items():
        if isinstance(names := finding.data.get(key), list | dict):  # an adopted journal may have any data
            yield from ((str(name), outcome) for name in names)
