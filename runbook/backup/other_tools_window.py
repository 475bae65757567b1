"""What other tools' files add to the moments that a store can restore.

A plain listing goes by the names of the files that it has not read, and says so. ``--max-age`` asks the selection
of a restore, which reads them.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from runbook.backup.arguments import StoreArgument
from runbook.backup.other_backups import BackupSummary, date_data
from runbook.backup.recovery_window import Period, RecoveryWindow
from runbook.base.errors import Refused
from runbook.base.text import list_first_few, printable
from runbook.plan.fork import Forks
from runbook.plan.snapshot_url import UNREADABLE_SUFFIX
from runbook.snapshots.etcd_files.format.encryption_tools import has_encrypted_suffix
from runbook.snapshots.members.followed import restoring
from runbook.snapshots.sources.copies.copy import Copy
from runbook.snapshots.sources.copies.in_store import StoreFiles
from runbook.snapshots.sources.copies.newer_unread import NewerBackupUnread
from runbook.snapshots.sources.copies.reading import BackupReader
from runbook.snapshots.sources.foreign import encrypted, names
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import StoreEntry, StoreTrouble
from runbook.snapshots.stores.catalogue import CLOCK_TOLERANCE, Catalogue
from runbook.snapshots.stores.sealing import Unsealable

Summaries = Mapping[Backup, BackupSummary | None]
"""What is known of each file; None if it was not read."""
_UNFINISHED_SUFFIXES = (".part", ".partial", ".tmp")
"""etcdctl and most scripts rename such a file once it is complete."""
_MAX_NAMED = 1


@dataclass(frozen=True)
class _ObservedFiles(StoreFiles):
    """A store's files that remember what a selection has read of them, also if the selection fails."""

    readers: list[BackupReader] = field(default_factory=list)

    def read(self, reading: BackupReader, known: Sequence[Copy] = (), withheld: str = "") -> None:
        self.readers.append(reading)
        reading.spare_files = 0  # such a file could only show that the data is newer than this answer says
        super().read(reading, known, withheld)


def add_chosen_file(
    own: RecoveryWindow,
    argument: StoreArgument,
    contents: Catalogue,
    files: StoreFiles,
    forks: Forks,
    known: Summaries,
    now: datetime,
) -> tuple[RecoveryWindow, dict[Backup, BackupSummary | None]]:
    """Let a restore's selection read and choose. Return the window, and what is known then. Raises StoreTrouble."""
    summaries = dict(known)
    if not files.backups:
        return own, summaries
    observed = _ObservedFiles(**vars(files))
    try:
        chosen = _choose(argument, contents, observed, forks)
    except (StoreTrouble, Refused, Unsealable) as error:
        if isinstance(error, StoreTrouble) and error.is_transient:
            raise
        is_unread = isinstance(error, NewerBackupUnread) or isinstance(error.__cause__, OSError)
        has_own_fault = own.log_fault or (own.obstacle and not own.admits_other_tools)
        blocked = RecoveryWindow(obstacle=str(error), is_unchecked=is_unread, forks=own.forks)
        return own if has_own_fault else blocked, summaries | _summarize_and_release(observed)
    summaries |= _summarize_and_release(observed)
    dates = _date_usable_files(own, {backup: summary for backup, summary in summaries.items() if summary}, now)
    end = next((date for backup, date in dates.items() if backup.entry.name == chosen), own.period and own.period.end)
    dates = {backup: date for backup, date in dates.items() if end and (date < end or backup.entry.name == chosen)}
    return _name_faulty_files(_extend_window(own, files, summaries, dates) if dates else own, summaries), summaries


def _choose(argument: StoreArgument, contents: Catalogue, files: StoreFiles, forks: Forks) -> str:
    """Return the name of the file that ``?latest`` takes, or of an encrypted one that a person would decrypt for it."""
    try:
        bases = restoring.choose_bases(
            files, contents, argument.cluster, needs_bundle=argument.needs_bundle, known=forks
        )
        return next(bases).sidecar.name
    except NewerBackupUnread as error:
        if BackupSummary.from_file(error.file).encrypted:
            return error.file.backup.entry.name
        raise
    except OSError as error:
        raise StoreTrouble(f"cannot read the backups in {files.store.url}: {error}", "") from error


def _summarize_and_release(files: _ObservedFiles) -> dict[Backup, BackupSummary | None]:
    summaries: dict[Backup, BackupSummary | None] = {}
    for file in (file for reader in files.readers for file in reader.read):
        if not file.unrelated:
            summaries[file.backup] = BackupSummary.from_file(file)
        held_copy.release(file.backup.place)
    return summaries


def add_files_by_name(own: RecoveryWindow, files: StoreFiles, summaries: Summaries, now: datetime) -> RecoveryWindow:
    """Return the window with the files that ``?latest`` may take, whether they were read or not."""
    if not own.admits_other_tools:
        return own
    dates: dict[Backup, datetime] = {}
    for group in _group_by_preference(own, files, list(summaries)):
        dates = dates or _date_usable_files(own, {backup: summaries[backup] for backup in group}, now)
    window = _extend_window(own, files, summaries, dates) if dates else own
    if not window.period and None in summaries.values():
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
