"""The entries of a log, in an unnamed file: they contain every Secret, and the file disappears with the process."""

import contextlib
import os
from array import array
from collections.abc import Iterator
from dataclasses import dataclass
from typing import IO

from runbook.base import scratch
from runbook.snapshots.etcd_files.wal import records

IN_MEMORY = 2 << 20
"""Bytes that need no file. The end of a log can thus be read although this machine's disk is full."""


class Entries:
    """Consecutive entries from ``first`` to ``last``. A sink for ``reader.WalReader``. Methods raise OSError."""

    def __init__(self) -> None:
        self.first = 1
        self.rewritten = 0
        """The last entry after which the log has replaced its entries; 0 if it never has."""
        self._file: IO[bytes] | None = None
        self._written, self._rest = 0, bytearray()
        self._ends = array("Q", [0])

    @property
    def last(self) -> int:
        """The index of the last entry; ``first - 1`` if there is none."""
        return self.first + len(self._ends) - 2

    def add(self, entry: records.RaftEntry) -> None:
        """Append the next entry. Changes of members are kept as empty entries."""
        if len(self._ends) == 1:
            self.first = entry.index
        self._rest += entry.data if entry.kind == records.NORMAL else b""
        self._ends.append(self._written + len(self._rest))
        if len(self._rest) > IN_MEMORY:
            self._file = self._file or scratch.create_file(0)
            with scratch.naming_local_errors(scratch.directory()):
                self._file.seek(self._written)
                self._file.write(self._rest)
                self._file.flush()
            self._written, self._rest = self._ends[-1], bytearray()

    def truncate(self, last: int) -> None:
        """Drop the entries above ``last``."""
        if last < self.last:
            self.rewritten = last
        del self._ends[max(1, last - self.first + 2) :]
        self._written = min(self._written, self._ends[-1])
        del self._rest[self._ends[-1] - self._written :]

    def between(self, after: int, last: int) -> Iterator[tuple[int, bytes]]:
        """Yield index and data of the entries above ``after``, up to ``last``."""
        for index in range(max(after + 1, self.first), min(last, self.last) + 1):
            start, end = self._ends[index - self.first : index - self.first + 2]
            if self._file and start < self._written:
                yield index, os.pread(self._file.fileno(), end - start, start)
            else:
                yield index, bytes(self._rest[start - self._written : end - self._written])

    def at(self, index: int) -> bytes:
        """Return the data of an entry; b"" if there is none."""
        return next((data for _, data in self.between(index - 1, index)), b"")

    def close(self) -> None:
        """Remove the file."""
        if self._file:
            with contextlib.suppress(OSError):  # a write to a full disk is tried once more
                self._file.close()


@dataclass(frozen=True)
class JoinedEntries:
    """The entries of two logs of one history. ``later`` begins inside ``earlier``, or directly after it."""

    earlier: Entries | JoinedEntries
    later: Entries | JoinedEntries

    @property
    def first(self) -> int:
        """The index of the first entry."""
        return min(self.earlier.first, self.later.first)

    @property
    def last(self) -> int:
        """The index of the last entry."""
        return self.later.last

    def between(self, after: int, last: int) -> Iterator[tuple[int, bytes]]:
        """Yield index and data of the entries above ``after``, up to ``last``."""
        yield from self.earlier.between(after, min(last, self.later.first - 1))
        yield from self.later.between(after, last)

    def at(self, index: int) -> bytes:
        """Return the data of an entry; b"" if there is none."""
        return (self.earlier if index < self.later.first else self.later).at(index)


def have_same_overlap(earlier: Entries | JoinedEntries, later: Entries | JoinedEntries, committed: int) -> bool:
    """Return False if the last request up to the entry ``committed`` that both logs have is a different one.

    Each request has an ID of its own, and Raft logs that agree in one entry agree in all entries before it.
    """
    for index in range(min(earlier.last, later.last, committed), max(earlier.first, later.first) - 1, -1):
        if (one := earlier.at(index)) and (other := later.at(index)):
            return one == other
    return True
