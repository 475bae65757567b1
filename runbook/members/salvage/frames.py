"""Read the records of a log's file, also those behind damage. ``wal.records`` describes the layout.

Each record stores the checksum of the log up to its own end. So any record can be verified with the one before it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from runbook.etcd_files.wal import records

_FRAME = re.compile(rb"\0\0\0[\0\x81-\x87]\x08[\x01-\x05]\x10")
"""The second half of a frame's length, and the beginning of its record."""


@dataclass(frozen=True, slots=True)
class Record:
    """It is not ``verified`` if the checksum before it is lost."""

    kind: int
    data: bytes
    verified: bool
    offset: int


@dataclass(frozen=True, slots=True)
class Damage:
    """Bytes that are no valid record."""

    data: bytes
    offset: int


def frames(file: bytes) -> Iterator[Record | Damage]:
    """Yield all that the file has, in order."""
    at, used = 0, len(file.rstrip(b"\0"))
    before: tuple[int, ...] = ()
    while at < used:
        try:
            size, padding = records.frame_size(file, at)
            start = at + records.HEADER
            if size > min(records.MOST, len(file) - start):
                raise ValueError("too long")
            kind, crc, data = records.record(file[start : start + size])
            if crc >> 32:
                raise ValueError("no checksum")
        except (IndexError, ValueError):
            end = _next_frame(file, at, used)
            yield Damage(file[at:end], at)
            at, before = end, ()
            continue
        computed = [records.extend(one, data) for one in before]
        if crc in computed or not (before or records.is_torn(file[start : start + size - 1], start)):
            yield Record(kind, data, bool(before), at)
            before = (crc,)
        else:
            yield Damage(data, at)
            before = (crc, *computed[:1])  # either its data or its checksum is damaged
        at = start + size + padding


def _next_frame(file: bytes, after: int, end: int) -> int:
    starts = (found.start() - 4 for found in _FRAME.finditer(file, after + records.HEADER, end))
    return next((start for start in starts if not start % 8), end)
