"""A sorted table of keys in constant memory. What does not fit goes to a private temporary file without a name."""

import sqlite3
import weakref
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from runbook.base.errors import Refused

_TABLE = """
PRAGMA cache_size = -16000;
PRAGMA journal_mode = OFF;
CREATE TABLE keys (key BLOB PRIMARY KEY, offset, size, deleted) WITHOUT ROWID;
"""


class EntryLocation(NamedTuple):
    """Where an entry is in the database file, in bytes."""

    offset: int
    size: int


class KeyTable:
    """The keys that exist, with their places. Deleted keys are only in :meth:`deletions`.

    ``rows`` have key, offset, size, and the revision if the entry is a deletion, else 0. The first row of a key counts.
    Raises Refused if there is no room for the table.
    """

    def __init__(self, rows: Iterable[tuple[bytes, int, int, int]]) -> None:
        self._db = sqlite3.connect("", check_same_thread=False)
        weakref.finalize(self, self._db.close)
        try:
            self._db.executescript(_TABLE)
            self._db.executemany("INSERT OR IGNORE INTO keys VALUES (?, ?, ?, ?)", rows)
            self._db.commit()
        except sqlite3.OperationalError as error:
            message = f"cannot keep the list of keys in $TMPDIR, or else /var/tmp: {error}"
            raise Refused(message, reference="snapshot-unreadable") from error

    @staticmethod
    def from_keys(keys: Iterable[bytes]) -> KeyTable:
        """Return a table that only sorts and keeps these keys, which have no places."""
        return KeyTable((key, 0, 0, 0) for key in keys)

    def __contains__(self, key: bytes) -> bool:
        return self.locate(key) is not None

    def __iter__(self) -> Iterator[bytes]:
        for (key,) in self._db.execute("SELECT key FROM keys WHERE NOT deleted ORDER BY key"):
            yield key

    def __bool__(self) -> bool:
        return next(self.items(), None) is not None

    def locate(self, key: bytes) -> EntryLocation | None:
        """Return the place of a key, or None."""
        row = self._db.execute("SELECT offset, size FROM keys WHERE key = ? AND NOT deleted", (key,)).fetchone()
        return EntryLocation(*row) if row else None

    def items(self) -> Iterator[tuple[bytes, EntryLocation]]:
        """Yield each key with its place, in the order of the keys."""
        for key, offset, size in self._db.execute("SELECT key, offset, size FROM keys WHERE NOT deleted ORDER BY key"):
            yield key, EntryLocation(offset, size)

    def deletions(self) -> Iterator[tuple[bytes, int]]:
        """Yield each deleted key with the revision of its deletion."""
        return iter(self._db.execute("SELECT key, deleted FROM keys WHERE deleted"))


def pair_keys(table: KeyTable, other: KeyTable) -> Iterator[tuple[bytes, EntryLocation | None, EntryLocation | None]]:
    """Yield each key of either table once, in order, with its place in each."""
    lefts, rights = table.items(), other.items()
    left, right = next(lefts, None), next(rights, None)
    while left and right:
        if left[0] == right[0]:
            yield left[0], left[1], right[1]
            left, right = next(lefts, None), next(rights, None)
        elif left[0] < right[0]:
            yield left[0], left[1], None
            left = next(lefts, None)
        else:
            yield right[0], None, right[1]
            right = next(rights, None)
    while left:
        yield left[0], left[1], None
        left = next(lefts, None)
    while right:
        yield right[0], None, right[1]
        right = next(rights, None)
