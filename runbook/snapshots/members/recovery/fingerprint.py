"""Checksums by which the keyspaces of members are compared, whatever each has compacted or applied."""

from array import array
from dataclasses import dataclass

from google_crc32c import extend

_REVISION_NAME_BYTES = 17
"""Bytes of a revision's name. That of a deletion is longer."""


@dataclass(frozen=True)
class Fingerprint:
    """Checksums of a keyspace: one for what a compaction at ``horizon`` leaves, and one for each later revision."""

    horizon: int
    applied: int
    revision: int
    settled: int
    revisions: array[int]
    leases: int

    def agrees(self, other: Fingerprint) -> bool | None:
        """Compare up to the lower revision. None means that one has compacted what the other one has."""
        if self.applied == other.applied and (self.revision, self.leases) != (other.revision, other.leases):
            return False
        if self.horizon != other.horizon or self.horizon > min(self.revision, other.revision):
            return None
        shared = min(len(self.revisions), len(other.revisions))
        return self.settled == other.settled and self.revisions[:shared] == other.revisions[:shared]


class Checksums:
    """Takes the entries of a keyspace, newest first. Up to ``finished``, a key has at most one entry."""

    def __init__(self, horizon: int, finished: int = 0) -> None:
        self.horizon, self.settled, self.revisions = horizon, 0, array("I")
        self._finished, self._latest, self._seen = finished, 0, set[bytes]()

    def add(self, revision: int, name: bytes, stored: bytes, key: bytes) -> None:
        """Take the next older entry."""
        if revision > self.horizon:
            if revision != self._latest:
                self._latest = revision
                self.revisions.append(0)
            self.revisions[-1] = extend(extend(self.revisions[-1], name), stored)
        elif key not in self._seen:
            if revision > self._finished:
                self._seen.add(key)
            # Not all versions of etcd keep a deletion at the compacted revision, or the empty entry of a bump.
            if stored and len(name) == _REVISION_NAME_BYTES:
                self.settled = extend(extend(self.settled, name), stored)
