"""Find the members' data that continues a backup, and has later changes to objects. Read-only."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO, Any

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.comparison.changes import compare
from runbook.comparison.stamps import stamps_of
from runbook.comparison.summary import describe_effects, summarize
from runbook.etcd_files.format.content import Content, read_open
from runbook.members.recovery.disks import Disk, in_parallel
from runbook.members.recovery.raft_order import Standing
from runbook.members.recovery.rebuild import open_database
from runbook.model.plan import Recovery
from runbook.model.recovery_report import RecoveryReport
from runbook.model.recovery_url import FRESHEST, with_option
from runbook.sources.copies import lineage
from runbook.sources.copies.copy import copy_from_content
lazy from runbook.members.recovery.sources import build_from_members, build_from_snapshot


@dataclass(frozen=True)
class NewerDisk:
    """Data that ``source`` restores. ``summary`` has its changes since the backup; see ``summarize``."""

    source: str
    host: str
    revision: int
    summary: dict[str, Any]


@dataclass(frozen=True)
class ChosenBackup:
    """``content`` includes the shipped log. ``url`` and ``file`` are the snapshot alone, in the store and here."""

    content: Content
    url: str
    file: Path


def find_newer_disk(disks: Sequence[Disk], backup: ChosenBackup) -> NewerDisk | None:
    """Return the best data that has more than the backup. The positions were read. Raises OSError for this machine.

    The data is built exactly as a restore from it would build it. So a disk only counts if it can be restored: from
    its own database, or else by applying its log to the backup.
    """
    by_progress = sorted(disks, key=lambda disk: disk.revision, reverse=True)
    with_database = [disk.name for disk in by_progress if disk.applied]
    compared: set[str] = set()
    for member in (FRESHEST, *with_database) if with_database else ():
        if member in compared:
            continue
        try:
            report, content = _build(partial(build_from_members, disks, Recovery(member=member)))
        except Refused:
            continue
        if newer := _compare(f"member://{member}", report, content, backup):
            return newer
        compared.update(_list_covered_members(report))
    return _find_newer_log([disk for disk in disks if disk.name not in compared], backup)


def _find_newer_log(disks: Sequence[Disk], backup: ChosenBackup) -> NewerDisk | None:
    """Apply the longest log that continues the backup to it."""
    if not disks:
        return None
    with backup.file.open("rb") as base:
        applied = open_database(base).applied()
        in_parallel(disks, lambda disk: disk.read_log(applied))
        logs = sorted((disk for disk in disks if disk.log), key=lambda disk: disk.candidate().log_end, reverse=True)
        for disk in logs:
            try:
                report, content = _build(partial(build_from_snapshot, base, [disk], Recovery(base=backup.url)))
            except Refused:
                continue
            return _compare(with_option(backup.url, f"until={report.revision}"), report, content, backup)
    return None


def _build(write_snapshot: Callable[[IO[bytes]], RecoveryReport]) -> tuple[RecoveryReport, Content]:
    with scratch.create_file(0) as snapshot:
        report = write_snapshot(snapshot)
        snapshot.flush()
        return report, read_open(snapshot.fileno())


def _compare(source: str, report: RecoveryReport, content: Content, backup: ChosenBackup) -> NewerDisk | None:
    if not lineage.continues(copy_from_content(source, content), copy_from_content("", backup.content)):
        return None
    summary = summarize(compare(replaced=stamps_of(content), served=stamps_of(backup.content)))
    return NewerDisk(source, report.member, content.revision, summary) if describe_effects(summary) else None


def _list_covered_members(report: RecoveryReport) -> list[str]:
    """Return the members whose data is a part of the history that was built."""
    disks = [note["data"] for note in report.notes if note["id"] == "disk"]
    covered = [disk["name"] for disk in disks if disk.get("standing") in (Standing.SAME, Standing.BEHIND)]
    return [report.member, *covered]
