"""Read a stopped member's database over SSH, read-only: its last applied entry, and the etcd series that wrote it.

A member applies only committed entries, so the applied index proves a commit even if the log's HardState lags: etcd
writes that state only together with other changes. Both facts are a few pages away from the file's root, so only some
pieces of the file are read, regardless of its size.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass

from runbook.base.shell import load
from runbook.model.step import Command, Result
from runbook.model.transport import Hosts
from runbook.snapshots import scripts
from runbook.snapshots.format import bolt
from runbook.snapshots.wal.remote_reader import Silent, Unanswered, Unreadable, checked, piece

PIECE = load(scripts.__file__, "read_database", "remote_database.PIECE")
"""Arguments: data directory, number of the first byte (from 1), number of bytes. Read-only. The first line is the
file's size in bytes."""
LENGTH = 128 * 1024
"""Bytes per piece. The first piece has all possible positions of the second meta page."""
MOST_PIECES = 64
TIME = 60.0
Ask = Callable[[Command], Result | None]
_SERIES = re.compile(rb"(\d{1,4}\.\d{1,4})\.\d{1,6}")


@dataclass(frozen=True)
class DatabaseFacts:
    """``applied``: the index of the last entry in the database, 0 if unknown. ``series``: like "3.5", or ""."""

    applied: int
    series: str


def read_database(hosts: Hosts, host: str, directory: str) -> DatabaseFacts | str:
    """Return the facts of ``directory``/member/snap/db, or a string that says why it could not be read.

    Sources: go.etcd.io/etcd/server/v3 storage/schema ``meta.go`` (``consistent_index``, eight bytes, big-endian) and
    ``cluster.go`` (``clusterVersion``, as text).
    """
    try:
        database = remote_database(lambda ask: next(iter(hosts.ask({host: [ask]}).get(host, ())), None), directory)
        applied = database.applied()
        version = _SERIES.match(database.value(b"cluster", b"clusterVersion") or b"")
    except Unanswered as error:
        return Silent(f"{directory}/member/snap/db: {error}")
    except (bolt.NotBolt, Unreadable) as error:
        return f"{directory}/member/snap/db: {error}"
    return DatabaseFacts(applied, version.group(1).decode() if version else "")


def remote_database(ask: Ask, directory: str) -> bolt.Database:
    """Open the database in a data directory on a host. This and all its methods raise NotBolt and Unreadable."""
    pieces = _Pieces(ask, directory)
    pieces.piece(0)
    return bolt.Database(pieces.read, pieces.size)


class _Pieces:
    """The pieces of one file that were read so far."""

    def __init__(self, ask: Ask, directory: str) -> None:
        self.ask, self.directory = ask, directory
        self.size = 0
        self.known: dict[int, bytes] = {}

    def read(self, offset: int, length: int) -> bytes:
        """Return ``length`` bytes from ``offset``. Raises Unreadable."""
        first, last = offset // LENGTH, max(offset, offset + length - 1) // LENGTH
        data = b"".join(self.piece(number) for number in range(first, last + 1))
        return data[offset - first * LENGTH :][:length]

    def piece(self, number: int) -> bytes:
        """Return the piece of this number, from 0. Raises Unreadable."""
        if number not in self.known:
            if len(self.known) >= MOST_PIECES:
                raise Unreadable("not an etcd database: too many of its pages refer to other pages")
            words = (self.directory, str(number * LENGTH + 1), str(LENGTH))
            command = Command(("sh", "-c", PIECE, "runbook", *words), TIME, changes=False)
            size, _, text = checked(self.ask(command), "the database").partition("\n")
            if not size.isdecimal() or len(size) > 15:
                raise Unreadable("the host did not report the size of the database")
            self.size = int(size)
            self.known[number] = piece(text, "the database", LENGTH)
        return self.known[number]
