"""Verify a snapshot's checksum while the file passes through, and hold what is known before its keys are read."""

import hashlib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

from runbook.snapshots.etcd_files.format.bolt import HEADER, MAGIC, META

TRAILER = 32
"""The bytes of the SHA-256 at the end of a snapshot."""


class NotASnapshot(ValueError):
    """The data is not an intact snapshot. The message says why."""


class VerifyingStream:
    """Pass on the pieces of a snapshot, but hold back its last 32 bytes until it is verified.

    So a reader that receives everything has a snapshot with a correct trailing SHA-256. Otherwise NotASnapshot is
    raised.
    """

    def __init__(self, source: Iterable[bytes]) -> None:
        self._source, self._hash = iter(source), hashlib.sha256()
        self.size = 0

    def __iter__(self) -> Iterator[bytes]:
        """Yield each piece once."""
        held, head, begun = b"", b"", False
        for piece in self._source:
            held += piece
            head += piece[: HEADER.size + META.size - len(head)]
            if not begun and len(held) >= 20:
                begun = True
                if int.from_bytes(held[16:20], "little") != MAGIC:
                    raise NotASnapshot("this is not an etcd snapshot: it has an invalid header")
            if len(held) > TRAILER:
                out, held = held[:-TRAILER], held[-TRAILER:]
                self._hash.update(out)
                self.size += len(out)
                yield out
        self.size += len(held)
        if self.size % 512 != TRAILER and 0 < (length := _declared_length(head)) < self.size:
            raise NotASnapshot(
                f"something was added to the snapshot: it has {self.size} bytes, "
                f"but its database and its checksum have {length}"
            )
        if self.size % 512 != TRAILER:
            raise NotASnapshot(
                f"the snapshot is truncated: its size, {self.size} bytes, is not a multiple of 512 plus 32"
            )
        if held != self._hash.digest():
            raise NotASnapshot(
                f"the snapshot has a wrong checksum: {held.hex()[:16]}… at its end, "
                f"{self._hash.hexdigest()[:16]}… calculated from its content"
            )
        self._hash.update(held)
        yield held

    @property
    def sha256(self) -> str:
        """The SHA-256 of all data passed on, in hex."""
        return self._hash.hexdigest()


def _declared_length(head: bytes) -> int:
    """Return the length of a snapshot by its first meta page; 0 if that is incomplete."""
    if len(head) < HEADER.size + META.size:
        return 0
    _, _, page_size, _, _, _, _, pages, _, _ = META.unpack_from(head, HEADER.size)
    return int(page_size * pages + TRAILER) if pages else 0


@dataclass(frozen=True)
class SnapshotFacts:
    """The properties of an intact snapshot. ``path`` is its name in messages.

    ``size`` is in bytes, ``sha256`` is that of the whole file in hex, ``revision`` is the last one in the snapshot.

    ``world_readable``: any user of this machine can read the file, and with it every Secret of the cluster.
    ``page_size`` is in bytes. ``asks_for_a_login`` and ``has_alarms`` describe a cluster restored from the snapshot:
    authentication is enabled, alarms are active.
    """

    path: Path | str
    size: int
    sha256: str
    has_trailer: bool
    revision: int
    page_size: int
    asks_for_a_login: bool
    has_alarms: bool
    world_readable: bool
