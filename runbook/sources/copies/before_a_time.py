"""Find the backups from before a time among those that are dated after it.

A name may be in local time, and a file that was copied has the time of the copy.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime

from runbook.base.text import utc
from runbook.model.plan import ChoiceWarning
from runbook.sources.copies.copy import CLOCKS_DIFFER
from runbook.sources.copies.reading import FEW, Lead, Read, read
from runbook.sources.foreign import names
from runbook.sources.opening import held_copy
from runbook.sources.opening.stored import Backup


def misdated(newest_first: Sequence[Backup], until: datetime) -> set[Backup]:
    """Return those of these files whose content is from before the time. Raises StoreTrouble and OSError."""
    series: dict[str, list[Backup]] = {}
    for backup in reversed(newest_first):
        if names.is_likely(backup.entry) and not names.delta_end(backup.entry.name):
            series.setdefault(names.shape(backup.entry.name), []).append(backup)
    early: set[Backup] = set()
    for files in series.values():
        if _are_in_order(files):
            early.update(_by_bisection(files, until))
        else:
            early.update(file for file in files if _is_early(file, until))
    return early


def about_the_date(chosen: Read, until: datetime | None) -> Iterator[ChoiceWarning]:
    """Yield a warning if only its Leases say that the chosen file is old enough."""
    if until and chosen.backup.taken > until:
        saw = f"{chosen.backup.entry.name} is dated after {utc(until)}, but its Leases were last renewed before that"
        yield ChoiceWarning(
            "dated-later", saw, "if no API server ran then, it may have later writes: name an older file"
        )


def _are_in_order(oldest_first: Sequence[Backup]) -> bool:
    """Files that were copied together have times in any order."""
    if all(names.date_in(file.entry.name) for file in oldest_first):
        return True
    seconds = (oldest_first[-1].taken - oldest_first[0].taken).total_seconds()
    return len(oldest_first) > FEW and seconds > CLOCKS_DIFFER * len(oldest_first) / 2


def _by_bisection(oldest_first: Sequence[Backup], until: datetime) -> Iterator[Backup]:
    files = list(oldest_first)
    at = 0  # if the dates are right, the first file shows that
    while files:
        is_early = _is_early(files[at], until)
        if is_early is None:
            del files[at]
        elif is_early:
            yield files[at]
            del files[: at + 1]
        else:
            del files[at:]
        at = len(files) // 2


def _is_early(backup: Backup, until: datetime) -> bool | None:
    """Return None for a file that is unusable."""
    copy = read(Lead(backup)).copy
    held_copy.release(backup.place)
    if copy.unusable:
        return None
    _, has_time = names.date_in(backup.entry.name) or (None, False)
    if has_time and backup.taken.timestamp() - copy.last_write < CLOCKS_DIFFER:
        return False  # the content confirms the name, which is more exact than a Lease
    return 0 < copy.last_write <= until.timestamp()
