"""Find the backups from before a time among those that are dated after it.

A name may be in local time, and a file that was copied has the time of the copy.
"""

import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from runbook.base.text import list_first_few, utc
from runbook.plan.plan import ChoiceWarning
from runbook.snapshots.sources.copies.copy import CLOCK_TOLERANCE
from runbook.snapshots.sources.copies.reading import FEW_FILES, BackupLead, ReadBackup, read_backup
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import StoreTrouble


@dataclass
class LaterFiles:
    """One search among the files that are dated after ``until``."""

    until: datetime
    unfetched: list[str] = field(default_factory=list)

    def find_misdated(self, newest_first: Sequence[Backup]) -> set[Backup]:
        """Return those of these files whose content is from before the time. Raises OSError."""
        series: dict[str, list[Backup]] = {}
        for backup in reversed(newest_first):
            if names.is_likely(backup.entry) and not names.delta_end(backup.entry.name):
                series.setdefault(names.name_pattern(backup.entry.name), []).append(backup)
        early: set[Backup] = set()
        for files in series.values():
            unordered = _find_unordered(files)
            early.update(file for file in files if file in unordered and self._is_early(file))
            early.update(self._bisect_early([file for file in files if file not in unordered]))
        return early

    def _bisect_early(self, oldest_first: Sequence[Backup]) -> Iterator[Backup]:
        files = list(oldest_first)
        index = 0  # if the dates are right, the first file shows that
        while files:
            is_early = self._is_early(files[index])
            if is_early is None:
                del files[index]
            elif is_early:
                yield files[index]
                del files[: index + 1]
            else:
                del files[index:]
            index = len(files) // 2

    def _is_early(self, backup: Backup) -> bool | None:
        """Return None for a file that is unusable. The date stands for one that the store does not deliver."""
        try:
            copy = read_backup(BackupLead(backup)).copy
        except StoreTrouble as error:
            self.unfetched.append(f"{backup.entry.name} ({error.what})")
            return False
        held_copy.release(backup.place)
        if copy.unusable:
            return None
        _, has_time = names.parse_date(backup.entry.name) or (None, False)
        if has_time and backup.taken.timestamp() - copy.last_write < CLOCK_TOLERANCE:
            return False  # the content confirms the name, which is more exact than a Lease
        return 0 < copy.last_write <= self.until.timestamp()


def warnings_about_unfetched(files: Sequence[str]) -> Iterator[ChoiceWarning]:
    """Yield a warning if files were left out by their dates alone."""
    if files:
        saw = (
            "these backups cannot be fetched, so only their dates show that they are from after the time that you "
            f"asked for: {list_first_few(files, 2)}"
        )
        yield ChoiceWarning("backups-unread", saw, "if the dates are not in UTC, name the file that you mean")


def warnings_about_later_date(chosen: ReadBackup, until: datetime | None) -> Iterator[ChoiceWarning]:
    """Yield a warning if only its Leases say that the chosen file is old enough."""
    if until and chosen.backup.taken > until:
        saw = f"{chosen.backup.entry.name} is dated after {utc(until)}, but its Leases were last renewed before that"
        yield ChoiceWarning(
            "dated-later",
            saw,
            "if no API server was running at that time, the file may contain later writes: name an older file",
        )


def _find_unordered(oldest_first: Sequence[Backup]) -> set[Backup]:
    """Return the files whose times may be those of a copy. Files that were copied together have them in any order."""
    if all(names.parse_date(file.entry.name) for file in oldest_first):
        return set()
    copied = set()
    for earlier, later in itertools.pairwise(oldest_first):
        if (later.taken - earlier.taken).total_seconds() < CLOCK_TOLERANCE / 2:
            copied |= {earlier, later}
    return copied if len(oldest_first) - len(copied) > FEW_FILES else set(oldest_first)
