"""What other tools' files add to the moments that a store can restore.

A plain listing goes by the names of the files that it has not read, and says so. ``--max-age`` takes none on trust.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from runbook.backup import other_backups
from runbook.backup.other_backups import BackupSummary, date_data
from runbook.backup.recovery_window import Period, RecoveryWindow
from runbook.base.text import list_first_few, printable
from runbook.etcd_files.format.encryption_tools import has_encrypted_suffix
from runbook.model.snapshot_url import UNREADABLE_SUFFIX
from runbook.sources.copies.in_store import StoreFiles
from runbook.sources.foreign import encrypted, names
from runbook.sources.opening.stored import Backup
from runbook.stores.base import StoreEntry, StoreTrouble
from runbook.stores.catalogue import CLOCK_TOLERANCE

Summaries = Mapping[Backup, BackupSummary | None]
"""What is known of each file; None if it was not read."""
_UNFINISHED_SUFFIXES = (".part", ".partial", ".tmp")
"""etcdctl and most scripts rename such a file once it is complete."""
_MAX_NAMED = 1


def read_newest_files(
    own: RecoveryWindow, files: StoreFiles, known: Summaries, max_age: float, now: datetime
) -> dict[Backup, BackupSummary | None]:
    """Read the newest files until one proves to be a snapshot, and return what is known then. Raises StoreTrouble.

    If the data in that snapshot is older than ``max_age`` seconds, go on with the files whose dates are recent enough.
    """
    summaries = dict(known)
    if not own.admits_other_tools:
        return summaries
    for group in _group_by_preference(own, files, list(known)):
        proven = _date_usable_files(own, {backup: known[backup] for backup in group if known[backup]}, now)
        newest_proven = max(proven.values(), default=None)
        unread = {backup: date_data(backup, None) for backup in group if not known[backup]}
        for backup, date in sorted(unread.items(), key=lambda item: item[1], reverse=True):
            if own.period and date <= own.period.end:
                break
            if newest_proven and (date <= newest_proven or (now - date).total_seconds() > max_age):
                break
            if date > now + CLOCK_TOLERANCE or _is_unfinished(backup.entry):
                continue
            summaries[backup] = _read(backup)
            if date_of_data := _date_usable_files(own, {backup: summaries[backup]}, now).get(backup):
                newest_proven = max(newest_proven or date_of_data, date_of_data)
        if newest_proven:
            break
    return summaries


def _read(backup: Backup) -> BackupSummary:
    try:
        return other_backups.read_now(backup)
    except StoreTrouble as error:
        if error.is_transient:
            raise
        return BackupSummary(why=f"it could not be read: {error}", unreadable=True)
    except OSError as error:
        return BackupSummary(why=f"it could not be read on this machine: {error}", unreadable=True)


def add_other_tools(
    own: RecoveryWindow, files: StoreFiles, summaries: Summaries, now: datetime, *, trusts_names: bool
) -> RecoveryWindow:
    """Return the window with the files that ``?latest`` may take. Unread ones count only with ``trusts_names``."""
    if not own.admits_other_tools:
        return own
    counted = {backup: summary for backup, summary in summaries.items() if summary or trusts_names}
    dates: dict[Backup, datetime] = {}
    for group in _group_by_preference(own, files, list(counted)):
        dates = dates or _date_usable_files(own, {backup: counted[backup] for backup in group}, now)
    window = _extend_window(own, files, summaries, dates) if dates else own
    if not window.period and any(summary is None or summary.unreadable for summary in summaries.values()):
        window = replace(window, is_unchecked=True)
    return _name_faulty_files(window, summaries)


def _extend_window(
    window: RecoveryWindow, files: StoreFiles, summaries: Summaries, dates: Mapping[Backup, datetime]
) -> RecoveryWindow:
    newest = max(dates, key=dates.__getitem__)
    start = min(dates.values())
    if window.period:
        start = min(start, window.period.start)
    if window.period and dates[newest] <= window.period.end:
        return replace(window, period=Period(start, window.period.end))
    if window.period and window.unchanged_since:
        freeze = window.period.end - window.unchanged_since
        if dates[newest] - window.period.end > freeze:  # a file from soon after a long freeze is as frozen
            window = replace(window, unchanged_since=None)
    summary = summaries[newest]
    return replace(
        window,
        period=Period(start, dates[newest]),
        obstacle="",
        source=newest.entry.name,
        doubts=list(_list_doubts(newest, files, summaries)),
        is_unchecked=summary is None or summary.encrypted,
    )


def _name_faulty_files(window: RecoveryWindow, summaries: Summaries) -> RecoveryWindow:
    """Name the files that look newer than the newest data. Whoever sees them in the store must learn why they fail."""
    faults = [
        printable(f"{backup.entry.name} ({summary.why})")
        for backup, summary in summaries.items()
        if summary and summary.why and not (window.period and date_data(backup, None) <= window.period.end)
    ]
    if not faults:
        return window
    if not window.period:
        return replace(window, obstacle=f"{window.obstacle}: {list_first_few(faults, _MAX_NAMED)}")
    return replace(
        window, doubts=[*window.doubts, f"these newer files do not count: {list_first_few(faults, _MAX_NAMED)}"]
    )


def _list_doubts(newest: Backup, files: StoreFiles, summaries: Summaries) -> Iterator[str]:
    summary = summaries[newest]
    if summary is None:
        yield "that file is unchecked: it was not read, and may not be a snapshot; add --max-age to read it"
    elif summary.encrypted:
        yield "that file is unchecked: runbook cannot decrypt it, so it is judged only by its name, size and date"
    if not (summary and summary.last_write) and not names.parse_date(newest.entry.name):
        yield (
            "its name has no date, so this age comes from the file's modification time. Copying a file resets that "
            "time, so the data may be older"
        )
    if newest not in files.top_level_backups and summaries.keys() - files.backups_near(newest.entry.name):
        yield "several folders have backups; if they are from different clusters, list only this cluster's folder"


def _group_by_preference(own: RecoveryWindow, files: StoreFiles, backups: Sequence[Backup]) -> list[list[Backup]]:
    """Return the groups of backups to consider: first those in the store itself, then those in its folders.

    A folder may be of another cluster, so its files count only if nothing in the store itself counts.
    """
    top_level = set(files.top_level_backups)
    in_store_itself = [backup for backup in backups if backup in top_level]
    in_folders = [backup for backup in backups if backup not in top_level]
    return [in_store_itself] if own.snapshot else [in_store_itself, in_folders]


def _date_usable_files(own: RecoveryWindow, summaries: Summaries, now: datetime) -> dict[Backup, datetime]:
    """Return the date of each file against which nothing is known."""
    dates = {}
    for backup, summary in summaries.items():
        if summary is None:
            is_usable = _looks_usable(backup.entry)
        else:
            is_usable = summary.encrypted or (not summary.why and own.cluster_uid in ("", summary.cluster))
        if is_usable and (date := date_data(backup, summary)) <= now + CLOCK_TOLERANCE:
            dates[backup] = date
    return dates


def _is_unfinished(entry: StoreEntry) -> bool:
    return not entry.size or entry.name.endswith(_UNFINISHED_SUFFIXES)


def _looks_usable(entry: StoreEntry) -> bool:
    if has_encrypted_suffix(entry.name):
        return encrypted.has_name_and_size_of_snapshot(entry)
    return names.is_likely(entry) and not (_is_unfinished(entry) or UNREADABLE_SUFFIX.search(entry.name))
