"""Find the members' data that continues a backup, and has later changes to objects. Read-only."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.comparison.changes import compare
from runbook.comparison.stamps import stamps_of
from runbook.comparison.summary import describe_effects, summarize
from runbook.etcd_files.format.content import Content, read_open
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.election import Standing
from runbook.members.recovery.sources import build_from_members
from runbook.model.plan import Recovery
from runbook.model.recovery_report import RecoveryReport
from runbook.model.recovery_url import FRESHEST
from runbook.sources.copies import lineage
from runbook.sources.copies.copy import copy_from_content


@dataclass(frozen=True)
class NewerDisk:
    """Data that ``source`` restores. ``summary`` has its changes since the backup; see ``summarize``."""

    source: str
    host: str
    revision: int
    summary: dict[str, Any]


def find_newer_disk(disks: Sequence[Disk], backup: Content) -> NewerDisk | None:
    """Return the best data that has more than the backup. The positions were read. Raises OSError for this machine.

    The data is built exactly as a restore from it would build it. So a disk only counts if it can be restored.
    """
    by_progress = sorted(disks, key=lambda disk: disk.revision, reverse=True)
    untried = [disk.name for disk in by_progress if disk.applied]
    if not untried:
        return None
    untried.insert(0, FRESHEST)
    while untried:
        member = untried.pop(0)
        try:
            report, content = _build(disks, member)
        except Refused:
            continue
        source = f"member://{member}"
        if lineage.continues(copy_from_content(source, content), copy_from_content("", backup)):
            summary = summarize(compare(replaced=stamps_of(content), served=stamps_of(backup)))
            if describe_effects(summary):
                return NewerDisk(source, report.member, content.revision, summary)
        if member == FRESHEST:
            untried = [name for name in untried if name not in _list_covered_members(report)]
    return None


def _build(disks: Sequence[Disk], member: str) -> tuple[RecoveryReport, Content]:
    with scratch.create_file(0) as snapshot:
        report = build_from_members(disks, Recovery(member=member), snapshot)
        snapshot.flush()
        return report, read_open(snapshot.fileno())


def _list_covered_members(report: RecoveryReport) -> list[str]:
    """Return the members whose data is a part of the history that was built."""
    disks = [note["data"] for note in report.notes if note["id"] == "disk"]
    covered = [disk["name"] for disk in disks if disk.get("standing") in (Standing.SAME, Standing.BEHIND)]
    return [report.member, *covered]
