"""Go back before a deletion that the members have forgotten, with what runs keep until `runbook finish`.

A repair lets etcd compact, but has saved a database, which the members' log continues. A restore begins a new log, but
has kept the old one with its database.
"""

import contextlib
import posixpath
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.object_name import ObjectName
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import parse_deleted_object
from runbook.plan.step import Target
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.object_names import matches
from runbook.snapshots.etcd_files.format.position import position_of
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, in_parallel
from runbook.snapshots.members.recovery.early_copy import COMPACTION_REFUSALS
from runbook.snapshots.members.recovery.history import DELETION_VERBS, read_events
from runbook.snapshots.members.recovery.rebuild import LogToApply, rebuild
from runbook.snapshots.members.recovery.sources import build_from_snapshot
from runbook.snapshots.members.remote_database import open_remote_database
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.copies import search

_FORGOTTEN = (*COMPACTION_REFUSALS, "wal-of-other-cluster", "wal-gap")
Build = Callable[[Sequence[HostDisk]], RecoveryReport]
"""Writes the snapshot from these disks. Raises Refused."""


@dataclass(frozen=True)
class _KeptData:
    disk: HostDisk
    path: str
    time: int

    @property
    def is_database(self) -> bool:
        return self.path.endswith(".db")

    def __str__(self) -> str:
        return f"{self.path} on {self.disk.name}"


def find_first_revision(nodes: Sequence[Target], disks: Sequence[HostDisk], logged: int) -> int | None:
    """Return the oldest revision in the saved databases that a log from revision ``logged`` continues, if any."""
    revisions = []
    for kept in (kept for kept in _find_kept_data(nodes, disks) if kept.is_database):
        with contextlib.suppress(NotBolt, Unreadable):
            position = position_of(open_remote_database(kept.disk.ask, kept.path))
            if position.revision + 1 >= logged:
                revisions.append(position.compacted)
    return min(revisions, default=None)


def build_with_kept_history(
    build: Build, nodes: Sequence[Target], disks: Sequence[HostDisk], recovery: Recovery, out: IO[bytes]
) -> RecoveryReport:
    """Return ``build(disks)``. If those disks have forgotten the deletion, try what was kept, the newest first.

    Raises the first refusal if nothing has it; also SourceError and OSError.
    """
    try:
        return build(disks)
    except Refused as refusal:
        name = parse_deleted_object(recovery.until)
        if not name or recovery.member_dir or refusal.reference not in _FORGOTTEN:
            raise
        kept = _find_kept_data(nodes, disks)
        if kept and (report := _build_from_kept(build, kept, nodes, disks, name, recovery, out)):
            return report
        raise


def _build_from_kept(
    build: Build,
    kept: Sequence[_KeptData],
    nodes: Sequence[Target],
    disks: Sequence[Disk],
    name: ObjectName,
    recovery: Recovery,
    out: IO[bytes],
) -> RecoveryReport | None:
    """Stop at the first log that shows the deletion: older data could only have an earlier one of the same name."""
    databases = [data for data in kept if data.is_database and not recovery.base]
    if (report := _build_from_database(databases, disks, recovery, out)) or shows_deletion(disks, name):
        return report
    for directory in dict.fromkeys(posixpath.basename(data.path) for data in kept if not data.is_database):
        with _open_old_disks(nodes, directory, kept) as old:
            try:
                report = build(old)
            except Refused:
                report = _build_from_database(databases, old, recovery, out)
            if report:
                return _note_later_changes_lost(report, f"the old data in {directory}")
            if shows_deletion(old, name):
                return None
    return _build_from_database(databases, (), recovery, out)


def _build_from_database(
    databases: Sequence[_KeptData], logs: Sequence[Disk], recovery: Recovery, out: IO[bytes]
) -> RecoveryReport | None:
    """Build from the first database that has the moment: with one of these logs, or alone if there is none."""
    for kept in databases:
        with contextlib.suppress(Refused, NotBolt), scratch.create_file(0) as file:
            kept.disk.download(kept.path, file)
            if logs:
                report = build_from_snapshot(file, logs, recovery, out)
                report.add_note("saved", f"etcd has compacted; the old revisions are from {kept}", path=kept.path)
                return report
            report = RecoveryReport(kept.disk.name)
            out.seek(0)
            out.truncate(0)
            with contextlib.closing(Entries()) as no_entries:
                rebuild(file, LogToApply(no_entries, 0), recovery, out, report)
            return _note_later_changes_lost(report, str(kept))
    return None


def _note_later_changes_lost(report: RecoveryReport, source: str) -> RecoveryReport:
    saw = f"the deletion was found only in {source}, which a run has kept; every change since that run is lost too"
    report.add_note("earlier-run", saw, "make sure that this is the deletion that you mean")
    return report


def shows_deletion(disks: Sequence[Disk], name: ObjectName, since: int = 0) -> bool:
    """Return True if a log has a deletion of the object, at or after the time ``since`` or at an unknown time."""
    in_parallel(disks, Disk.read_log)
    return any(
        event.verb in DELETION_VERBS and matches(name, event.key) and not 0 < event.time < since
        for disk in disks
        if disk.log
        for event in read_events(disk)
    )


def find_old_data(nodes: Sequence[Target], disks: Sequence[HostDisk]) -> dict[str, int]:
    """Return the hidden directories with the data that runs have replaced, each with the time of that."""
    ending = HiddenDirectory.OLD.value
    return {kept.path: kept.time for kept in _find_kept_data(nodes, disks) if kept.path.endswith(ending)}


def _find_kept_data(nodes: Sequence[Target], disks: Sequence[HostDisk]) -> list[_KeptData]:
    """Return what the hosts have, the newest first."""
    kept_data = []
    for target, disk in zip(nodes, disks, strict=True):
        if not disk.is_host_silent:
            hits = search.Listing.parse(disk.ask(search.search_command("of_runs", target.node.paths))).hits_of_kind(
                "kept", "history", "old"
            )
            kept_data += [
                _KeptData(disk, hit.path, hit.modified_at) for hit in hits if not hit.path.endswith("/snapshot.db")
            ]
    return sorted(kept_data, key=lambda kept: -kept.time)


@contextlib.contextmanager
def _open_old_disks(nodes: Sequence[Target], directory: str, kept: Sequence[_KeptData]) -> Iterator[list[HostDisk]]:
    with contextlib.ExitStack() as stack:
        disks, paths = (
            [],
            {
                kept_data.disk.name: kept_data.path
                for kept_data in kept
                if posixpath.basename(kept_data.path) == directory
            },
        )
        for target in nodes:
            data, wal = target.node.paths.data_dir, target.node.paths.wal_dir
            old = paths.get(target.name, f"{data}/{directory}")
            disk = HostDisk(target, member_dir=f"{old}/member", wal_dir=f"{wal}/{directory}" if wal else "")
            disks.append(stack.enter_context(contextlib.closing(disk)))
        in_parallel(disks, Disk.read_position)
        yield disks
