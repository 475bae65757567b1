"""The entries of a log, in an unnamed file: they contain every Secret, and the file disappears with the process."""

from __future__ import annotations

import os
from array import array
from collections.abc import Iterator

from runbook.snapshots import scratch
from runbook.snapshots.wal import records


class Entries:
    """Consecutive entries from ``first`` to ``last``. A sink for ``reader.Reader``. Methods raise OSError."""

    def __init__(self) -> None:
        self.first = 1
        self.rewritten = 0
        """The last entry after which the log has replaced its entries; 0 if it never has."""
        self._file = scratch.room(0)
        self._ends = array("Q", [0])

    @property
    def last(self) -> int:
        """The index of the last entry; ``first - 1`` if there is none."""
        return self.first + len(self._ends) - 2

    def add(self, entry: records.Entry) -> None:
        """Append the next entry. Changes of members are kept as empty entries."""
        if len(self._ends) == 1:
            self.first = entry.index
        self._ends.append(self._ends[-1] + self._file.write(entry.data if entry.kind == records.NORMAL else b""))

    def truncate(self, last: int) -> None:
        """Drop the entries above ``last``."""
        if last < self.last:
            self.rewritten = last
        del self._ends[max(1, last - self.first + 2) :]
        self._file.seek(self._ends[-1])

    def between(self, after: int, last: int) -> Iterator[tuple[int, bytes]]:
        """Yield index and data of the entries above ``after``, up to ``last``."""
        self._file.flush()
        for index in range(max(after + 1, self.first), min(last, self.last) + 1):
            start, end = self._ends[index - self.first : index - self.first + 2]
            yield index, os.pread(self._file.fileno(), end - start, start)

    def at(self, index: int) -> bytes:
        """Return the data of an entry; b"" if there is none."""
        return next((data for _, data in self.between(index - 1, index)), b"")

    def close(self) -> None:
        """Remove the file."""
        self._file.close()
