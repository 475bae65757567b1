"""Tell a hole in a log from its end. etcd cannot: at its start, it cuts off everything behind either."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from runbook.etcd_files.wal import records
from runbook.etcd_files.wal.summary import Log, Tail


def judged(log: Log, blocks: Iterable[bytes], start: int = 0) -> Log:
    """Return the log as corrupt if data follows its end: what is missing there may have been synced, and lost later.

    ``blocks`` are the file in which the log ends, from the offset ``start`` on.
    """
    if log.tail is Tail.CORRUPT:
        return log
    header, position, used = b"", start, 0
    for block in blocks:
        header += block[max(0, log.end.offset - position) :][: records.HEADER - len(header)]
        if block != bytes(len(block)):
            used = position + len(block.rstrip(b"\0"))
        position += len(block)
    has_grown = log.tail is Tail.WHOLE and any(header)
    if has_grown or used <= end_of_next(log, header):
        return log
    return replace(log, tail=Tail.CORRUPT, why=f"{log.end.file} has a hole at byte {log.end.offset}")


def end_of_next(log: Log, header: bytes) -> int:
    """Return where the record after the last valid one would end, by its header."""
    size = int.from_bytes(header[:7], "little")
    return log.end.offset + records.HEADER + size + -size % 8
