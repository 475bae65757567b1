"""Choose the changes that `runbook revert --change` names, and the one for which `history` prints it."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.plan.deployment_tools import find_tool
from runbook.plan.revision_list import RevisionList
from runbook.revert.changes.change import CREATED, DELETED, Change
from runbook.revert.changes.grouping import group_changes
from runbook.revert.merge.marks import RUNBOOK_MANAGER
from runbook.revert.mistakes.reversal import is_kept_by_cluster
from runbook.snapshots.etcd_files.objects.index import label
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS, ChangeLog
from runbook.snapshots.members.recovery.moment import rfc3339

_NOTHING_CHANGED = "nothing was changed"


@dataclass(frozen=True)
class ChosenChanges:
    """``unattributed`` are the changes of unknown writers at the same time that have written other objects."""

    log: ChangeLog
    changes: Sequence[Change]
    revisions: RevisionList
    unattributed: Sequence[Change]


def choose_changes(logs: Sequence[ChangeLog], numbers: Collection[int], listing: NextStep) -> ChosenChanges:
    """Return the changes with these numbers. ``listing`` is the command that lists the changes. Raises Refused."""
    first = min(numbers)
    log = next((log for log in reversed(logs) if 0 < log.first_revision <= first), logs[0])
    began_at = next((event.time for event in log.events() if event.revision >= first), None)
    if began_at is None:
        raise _not_found_error(first, [], log, listing)
    changes = group_changes(log.events(), log.writes.read_value, began_at - PAUSE_SECONDS).changes
    by_number = {change.number: change for change in changes}
    for number in sorted(numbers):
        if number not in by_number:
            raise _not_found_error(number, changes, log, listing)
        _require_exact(by_number[number])
    chosen = [by_number[number] for number in sorted(numbers)]
    keys = _require_separate_objects(chosen)

    began_at = min(change.began_at for change in chosen) - PAUSE_SECONDS
    ended_at = max(change.ended_at for change in chosen) + PAUSE_SECONDS
    unattributed = [
        change
        for change in changes
        if not change.manager and change.began_at <= ended_at and began_at <= change.ended_at
        if keys.isdisjoint(write.key for write in change.writes)
    ]
    revisions = RevisionList.of(write.revision for change in chosen for write in change.writes)
    return ChosenChanges(log, chosen, revisions, unattributed)


def _not_found_error(number: int, changes: Sequence[Change], log: ChangeLog, listing: NextStep) -> Refused:
    message = f"{log.name} has no change with the number {number}"
    next_step = listing
    if enclosing := next((one for one in changes if any(write.revision == number for write in one.writes)), None):
        message += f"; that revision is a later write of the change {enclosing.number}"
        next_step = RepeatCommand.changing({"--change": str(enclosing.number)}, "undoes all of that change")
    elif number < log.first_revision:
        message += f"; it begins only at revision {log.first_revision}"
    return Refused(
        message,
        reference="change-not-found",
        facts=_NOTHING_CHANGED,
        meaning="the number of a change is in the column CHANGE of `runbook history`",
        next=(next_step,),
    )


def _require_exact(change: Change) -> None:
    if change.is_exact:
        return
    through = rfc3339(change.ended_at + PAUSE_SECONDS) if change.ended_at else "TIME"
    moments = {"--to": rfc3339(change.began_at) or "TIME", "--through": through}
    note = "selects all that anybody has changed at that time, so check its list of objects"
    raise Refused(
        f"the revisions of the change {change.number} are only estimates",
        reference="change-estimated",
        facts=_NOTHING_CHANGED,
        meaning="the log does not show whether some writes near this change have succeeded",
        next=(RepeatCommand.changing({"--change": None, **moments}, note),),
    )


def _require_separate_objects(changes: Sequence[Change]) -> set[bytes]:
    """Return the changes' keys. A revert takes one step back for each object, with all that lies between two writes."""
    writers: dict[bytes, Change] = {}
    for change in changes:
        if shared := next((write.key for write in change.writes if write.key in writers), None):
            newest = str(changes[-1].number)
            raise Refused(
                f"the changes {writers[shared].number} and {change.number} have both written {label(shared)}",
                reference="changes-overlap",
                facts=_NOTHING_CHANGED,
                meaning="such changes must be reverted one after the other, the newest first",
                next=(RepeatCommand.changing({"--change": newest}, "undoes the newest of the changes"),),
            )
        writers |= {write.key: change for write in change.writes}
    return set(writers)


def suggest_change(changes: Sequence[Change]) -> Change | None:
    """Return the newest change of a deployment tool that a revert can undo, or else that of the next best writer."""
    revertible = [change for change in changes if change.is_exact and _has_work_for_revert(change)]

    def rank(change: Change) -> tuple[bool, bool, bool]:
        only_deletes = set(change.list_effects().values()) == {DELETED}  # that may well be a revocation
        return bool(find_tool(change.manager)), bool(change.manager), not only_deletes

    return max(reversed(revertible), key=rank, default=None)


def _has_work_for_revert(change: Change) -> bool:
    """A revert deletes nothing, and runbook's own changes are undone by a rollback."""
    effects = change.list_effects().items()
    has_objects = any(effect != CREATED and not is_kept_by_cluster(key) for key, effect in effects)
    return has_objects and change.manager != RUNBOOK_MANAGER
