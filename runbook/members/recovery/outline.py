"""What a comparison of keys needs of a stopped member, read by its host, so that hardly a value travels."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import IO

from runbook.etcd_files.format.bolt_writer import write_snapshot
from runbook.members.recovery.disks import Disk, HostDisk
from runbook.stores.copying.wire import Failed

BUCKETS = ("key", "meta", "lease", "alarm", "auth", "cluster")
"""Those that a replay of the log reads."""


def copy_outline(disk: Disk, out: IO[bytes]) -> None:
    """Write the database with ``on_host.shortened`` values; all of it if the host cannot do that.

    Raises what :meth:`Disk.copy_database` raises.
    """
    if not isinstance(disk, HostDisk):
        disk.copy_database(out)
        return
    rows = disk.files.task("outline", disk.database_path, *BUCKETS)

    def bucket() -> Iterator[tuple[bytes, bytes]]:
        for name, head, rest in iter(lambda: next(rows, []), []):
            yield bytes.fromhex(name), head.encode("latin-1") + bytes.fromhex(rest)

    try:
        write_snapshot(out, {name.encode(): bucket() for name in BUCKETS})
        next(rows, None)  # the host may still report an error
    except Failed:
        disk.copy_database(out)


@dataclass(frozen=True)
class LogEnd:
    """The cluster of a log, and the indexes of its last entry and of the last one that may write."""

    cluster: int
    last: int
    last_write: int


def log_end(disk: HostDisk) -> LogEnd:
    """Ask the host. No checksum is verified. Raises SourceTrouble and Unreadable."""
    (row,) = disk.files.task("log_end", *disk.log_paths()[-2:])
    return LogEnd(*row)
