"""``runbook snapshot list`` for other tools' backups.

Only reading such a file shows its revision and its cluster. runbook writes nothing beside it, so this machine's state
directory remembers the result until the file changes.
"""

import contextlib
import hashlib
import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from runbook.base import untrusted
from runbook.base.errors import RunbookError
from runbook.base.files import replace_file
from runbook.base.state_directory import state_path
from runbook.base.text import printable, rfc3339, rough_age, size
from runbook.engine.runs.directory import state_dir
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.format.encryption_tools import has_encrypted_suffix
from runbook.snapshots.etcd_files.format.file_kind import ENCRYPTED
from runbook.snapshots.sources.copies.copy import CopyState, SetupEvidence, copy_from_content
from runbook.snapshots.sources.copies.ranking import EMPTY
from runbook.snapshots.sources.copies.reading import BackupLead, ReadBackup, read_backup
from runbook.snapshots.sources.foreign import encrypted, names
from runbook.snapshots.sources.opening import flaws, held_copy
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import StoreTrouble

READ_BUDGET = 16 << 20
"""Stored bytes of this machine's newest files that a listing reads by itself."""
_MAX_ZONE_OFFSET = timedelta(hours=14)


@dataclass(frozen=True)
class BackupSummary:
    """What a backup has shown. ``cluster`` is the UID of kube-system, and ``why`` its fault; either may be ""."""

    revision: int | None = None
    cluster: str = ""
    members: str = ""
    why: str = ""
    last_write: int = 0
    """By its Leases, in seconds since 1970; 0 if unknown."""
    encrypted: bool = False
    """It cannot be decrypted, but has the name and the size of a snapshot. So it counts, and stays unchecked."""
    unreadable: bool = False
    """The store or this machine has failed, as ``why`` says. So it does not count, although it may be good."""

    @staticmethod
    def from_content(content: Content) -> BackupSummary:
        """Describe an intact snapshot."""
        members = printable(",".join(member.name for member in content.members[:7]))
        copy = copy_from_content("", content)
        why = EMPTY if copy.evidence is SetupEvidence.NONE else ""
        return BackupSummary(content.revision, printable(content.identity.uid), members, why, copy.last_write)

    @staticmethod
    def from_file(file: ReadBackup) -> BackupSummary:
        """Describe a file by itself, whatever has spoken against it in one choice."""
        is_encrypted = file.unopened and file.unopened.id == ENCRYPTED
        if is_encrypted and encrypted.has_name_and_size_of_snapshot(file.backup.entry):
            return BackupSummary(encrypted=True)
        if not file.opened:
            has_failed = file.copy.state is CopyState.UNREAD and not file.unopened
            return BackupSummary(why=file.copy.unusable, unreadable=has_failed)
        flaw = file.opened.find_obstacle(flaws.Use.TRUST)
        return BackupSummary(why=flaw.saw) if flaw else BackupSummary.from_content(file.opened.content)


def remember(backup: Backup, summary: BackupSummary) -> None:
    """Keep a result, if the state directory allows it."""
    with contextlib.suppress(OSError, RunbookError):
        file = state_dir() / _cache_file(backup)
        file.parent.mkdir(mode=0o700, exist_ok=True)
        replace_file(file, json.dumps(asdict(summary)).encode())


def summarize(backups: Sequence[Backup]) -> dict[Backup, BackupSummary | None]:
    """Return what is known of each backup, without the files that turn out to be none."""
    summaries = {}
    budget = READ_BUDGET
    for backup in backups:
        # `snapshot verify` remembers an encrypted file as faulty, because it cannot read it.
        summary = None if has_encrypted_suffix(backup.entry.name) else _recall(backup)
        if end := names.delta_end(backup.entry.name):
            summary = BackupSummary(end, why="it is a delta file of etcd-backup-restore, which runbook does not apply")
        if summary is None and backup.store.url.startswith("file://") and backup.entry.size <= budget:
            budget -= backup.entry.size
            with contextlib.suppress(OSError, StoreTrouble):  # the row then says that it was not read
                file = _read_and_release(backup)
                if file.unrelated:
                    continue
                summary = BackupSummary.from_file(file)
        summaries[backup] = summary
    return summaries


def _read_and_release(backup: Backup) -> ReadBackup:
    try:
        return read_backup(BackupLead(backup))
    finally:
        held_copy.release(backup.place)


def date_data(backup: Backup, summary: BackupSummary | None) -> datetime:
    """Return the date of a file, or of its Leases if those are older: a copy has a new date, and so has frozen data."""
    taken = _date_file(backup)
    return min(taken, datetime.fromtimestamp(summary.last_write, UTC)) if summary and summary.last_write else taken


def _date_file(backup: Backup) -> datetime:
    """Return when the backup was taken, by its name if that is plausible.

    A name in local time may be some hours later than the file was written. Then the file's own time is used.
    """
    named, written = names.time_taken(backup.entry), backup.entry.modified_at
    return written if written < named <= written + _MAX_ZONE_OFFSET else named


def document(backup: Backup, summary: BackupSummary | None, now: datetime) -> dict[str, Any]:
    """Return one backup for programs."""
    taken = names.time_taken(backup.entry)
    return {
        "name": backup.entry.name,
        "stored_size": backup.entry.size,
        "at": rfc3339(taken),
        "age_seconds": round((now - taken).total_seconds()),
        "read": _mark_of(summary) != "?",
        "good": _mark_of(summary) == "+",
        **asdict(summary or BackupSummary()),
    }


def build_table(
    summaries: dict[Backup, BackupSummary | None], now: datetime, verify_command: str
) -> tuple[list[tuple[str, ...]], list[str]]:
    """Return the rows and the notes for people. ``verify_command`` is the command that reads one backup."""
    rows: list[tuple[str, ...]] = [("", "AGE", "REVISION", "STORED", "CLUSTER", "NAME")]
    notes = []
    for backup, summary in summaries.items():
        known = summary or BackupSummary()
        entry = backup.entry
        mark = _mark_of(summary)
        age = rough_age(_date_file(backup), now)
        cluster = f"{known.cluster[:8]} {known.members}".strip() or "?"
        rows.append((mark, age, str(known.revision or "?"), size(entry.size), cluster, entry.name))
        if known.why:
            notes.append(f"{entry.name}: {known.why}")
    notes.append("Another tool wrote these files, and runbook never changes them.")
    if any(summary and summary.encrypted for summary in summaries.values()):
        notes.append("Encrypted files are unchecked. Decrypt such a file yourself before you restore from it.")
    if None in summaries.values():
        notes.append(f"Files marked with ? are unchecked. To read one: {verify_command}")
    return rows, notes


def _mark_of(summary: BackupSummary | None) -> str:
    if summary is None or summary.encrypted or summary.unreadable:
        return "?"
    return "-" if summary.why else "+"


def _cache_file(backup: Backup) -> Path:
    """Return the relative path of the cache file for this backup.

    The folder's name has the format's version, so that another release can use another format.
    """
    key = json.dumps([backup.store.endpoint, backup.place, backup.entry.size, backup.entry.modified_at.timestamp()])
    return Path("backups-read-v2", hashlib.sha256(key.encode()).hexdigest())


def _recall(backup: Backup) -> BackupSummary | None:
    try:
        return BackupSummary(**untrusted.load((state_path() / _cache_file(backup)).read_bytes()))
    except OSError, ValueError, TypeError:
        return None
