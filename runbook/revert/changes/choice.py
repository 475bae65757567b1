"""Choose the changes that `runbook revert --change` names, and find those that are related to them."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from runbook.base.errors import NextStep, Refused, RepeatCommand
from runbook.revert.changes.change import Change
from runbook.revert.changes.grouping import group_changes
from runbook.revert.changes.related import SYNC_SECONDS, RelatedChange, Relations
from runbook.revert.changes.values import ReadKeys, ReadValue, open_values
from runbook.snapshots.members.recovery.change_log import (
    PAUSE_SECONDS,
    RELATED_SECONDS,
    ChangeLog,
    WindowTooShort,
    look_back_from,
)
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent
from runbook.snapshots.members.recovery.moment import rfc3339

_NOTHING_CHANGED = "nothing was changed"


class _Window:
    """The changes of a log since a time, which moves back when that is needed."""

    def __init__(self, log: ChangeLog, read_value: ReadValue, time: int) -> None:
        self.log = log
        self._read_value = read_value
        self._group(time)

    def reach_back(self, time: int) -> bool:
        """Include each change that can be related to a write at this time. Return True if the window has grown."""
        is_too_short = time - SYNC_SECONDS < self._since
        if is_too_short:
            self._group(time)
        return is_too_short

    def _group(self, time: int) -> None:
        self._since = time - RELATED_SECONDS
        if self.log.is_window and look_back_from(self._since) < self.log.whole_since:
            raise WindowTooShort
        grouping = group_changes(self.log.events(), self._read_value, self._since, self.log.reverted_writes)
        if self.log.is_window and not all(change.is_exact for change in grouping.changes):
            raise WindowTooShort
        self.changes = grouping.changes
        self.by_number = {change.number: change for change in self.changes}
        self.by_entry = {write.entry: change for change in self.changes for write in change.writes}
        self.relations = Relations(grouping, self._read_value)


@dataclass(frozen=True)
class ChosenChanges:
    """The changes that the user has named, oldest first. Its methods read the log, so they need it to be open.

    They raise WindowTooShort if the log is a window that lacks what they need.
    """

    log: ChangeLog
    changes: Sequence[Change]
    kept: Collection[int]
    _window: _Window = field(repr=False)

    def list_related(self, known: Mapping[int, str] = frozendict()) -> list[RelatedChange]:
        """Return the changes that need a decision, oldest first. What is related to one of them is listed too.

        ``known`` has the reasons for further changes, by the numbers that :meth:`find_deleter` has returned.
        """
        window = self._window
        while True:
            chosen = [window.by_number[change.number] for change in self.changes]
            reasons = {window.by_number[number]: reason for number, reason in known.items()}
            related = window.relations.find(chosen, self.kept, reasons)
            if not window.reach_back(min(change.began_at for change in [*chosen, *(one.change for one in related)])):
                return related

    def find_deleter(self, key: bytes) -> Change | None:
        """Return the change that has last deleted a key; None if the key exists again, or if the log has none."""
        if self.log.is_window:
            raise WindowTooShort
        deletion = self._deletions.get(key)
        if deletion is None:
            return None
        self._window.reach_back(deletion.time)
        return self._window.by_entry.get(deletion.entry)

    @cached_property
    def _deletions(self) -> dict[bytes, LogEvent]:
        """For each key that no longer exists, the write that has begun its last deletion."""
        deletions: dict[bytes, LogEvent] = {}
        for event in self.log.events():
            if event.end:
                continue
            if event.verb in DELETION_VERBS:
                deletions.setdefault(event.key, event)
            else:
                deletions.pop(event.key, None)
        return deletions


def choose_changes(
    logs: Sequence[ChangeLog],
    numbers: Collection[int],
    listing: NextStep,
    kept: Collection[int] = (),
    read_keys: ReadKeys = tuple,
) -> ChosenChanges:
    """Return the changes with these numbers. Raises Refused and WindowTooShort.

    ``listing`` is the command that lists the changes. ``kept`` has the numbers of changes that are not in the mistake.
    """
    first = min(numbers)
    log = next((log for log in reversed(logs) if 0 < log.first_revision <= first), logs[0])
    began_at = next((event.time for event in log.events() if event.revision >= first), None)
    if began_at is None:
        raise _not_found_error(first, numbers, [], log, listing)
    window = _Window(log, open_values(log, read_keys), began_at)
    for number in sorted(numbers):
        if number not in window.by_number:
            raise _not_found_error(number, numbers, window.changes, log, listing)
    chosen = [window.by_number[number] for number in sorted(set(numbers))]
    _require_exact(chosen)
    return ChosenChanges(log, chosen, kept, window)


def _not_found_error(
    number: int, numbers: Collection[int], changes: Sequence[Change], log: ChangeLog, listing: NextStep
) -> Refused:
    message = f"{log.name} has no change with the number {number}"
    next_step = listing
    if enclosing := next((one for one in changes if any(write.revision == number for write in one.writes)), None):
        message += f"; that revision is a later write of the change {enclosing.number}"
        corrected = sorted({*numbers, enclosing.number} - {number})
        next_step = RepeatCommand.changing({"--change": list(map(str, corrected))}, "takes all of that change")
    elif number < log.first_revision:
        message += f"; it begins only at revision {log.first_revision}"
    return Refused(
        message,
        reference="change-not-found",
        facts=_NOTHING_CHANGED,
        meaning="the number of a change is in the column CHANGE of `runbook history`",
        next=(next_step,),
    )


def _require_exact(changes: Sequence[Change]) -> None:
    change = next((change for change in changes if not change.is_exact), None)
    if change is None:
        return
    ended_at = max(change.ended_at for change in changes)
    through = rfc3339(ended_at + PAUSE_SECONDS) if ended_at else "TIME"
    moments = {"--to": rfc3339(changes[0].began_at) or "TIME", "--through": through}
    note = "selects all that anybody has changed at that time, so check its list of objects"
    raise Refused(
        f"the revisions of the change {change.number} are only estimates",
        reference="change-estimated",
        facts=_NOTHING_CHANGED,
        meaning="the log does not show whether some writes near this change have succeeded",
        next=(RepeatCommand.changing({"--change": None, "--keep": None, "--keep-new": None, **moments}, note),),
    )
