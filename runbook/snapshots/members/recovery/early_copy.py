"""Secure the history of a serving member first, if much has to travel.

etcd could compact while the logs are copied. But no compaction changes a snapshot that has begun.
"""

import contextlib
from typing import IO

from runbook.base import scratch
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.members.recovery.disks import Disk, HostDisk
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.stores.copying import progress

LARGE_BYTES = 32_000_000
"""Bytes from which the copies of a recovery take about a minute on a slow line."""
COMPACTION_REFUSALS = ("deletion-not-found", "moment-outside-window")
"""The refusals that a compaction can cause."""
_COPIES = 5
"""This one, two databases for the comparison, the logs, and the snapshot."""


def take(disk: Disk, out: IO[bytes], members: int = 1) -> bool:
    """Copy the database if that leaves room for the later copies, and return True then. These report any trouble.

    The logs of that many ``members`` follow. They can be far larger than the database.
    """
    if not (isinstance(disk, HostDisk) and disk.applied):
        return False
    with contextlib.suppress(SourceError, Unreadable, NotBolt, OSError):
        size = disk.files.measure([disk.database_path])[0].used
        if (
            (size >= LARGE_BYTES or size + members * _measure_log(disk) >= LARGE_BYTES)
            and disk.has_quorum()
            and _has_room(size)
        ):
            disk.copy_database(out)
            return True
    out.truncate(0)
    return False


def _measure_log(disk: HostDisk) -> int:
    """Return the bytes in a member's log. If etcd removes a file meanwhile, the log is at its longest."""
    try:
        return sum(file.used for file in disk.files.measure(disk.log_paths()))
    except SourceError, Unreadable:
        return LARGE_BYTES


def _has_room(size: int) -> bool:
    try:
        scratch.require_room(scratch.directory(), _COPIES * size)
    except OSError as error:
        risk = "if etcd compacts during the copies, that moment is lost"
        progress.warn(f"{risk}. A first copy would prevent that, if you start again with more room. {error}")
        return False
    return True
