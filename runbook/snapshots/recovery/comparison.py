"""Compare a member's database with its log, and with the databases of other members.

A database that is whole in itself may still be wrong: a page may have its earlier content, or a value a changed bit.
The log has checksums, and the members' keyspaces are equal byte for byte, so both can show that.
"""

from __future__ import annotations

import itertools
from array import array
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import google_crc32c

from runbook.snapshots.format.bolt import NotBolt
from runbook.snapshots.recovery.keyspace import Change, Keyspace
from runbook.snapshots.wal import requests as pb
from runbook.snapshots.wal.entries import Entries

ALIGNED = 3
"""Older puts that the log must have, to prove that it reaches back beyond a put that it lacks."""


def ends_as_the_log(keyspace: Keyspace, entries: Entries) -> bool:
    """Check a database, before any replay, at its own index. Raises NotBolt; False means that the log does not say.

    The entries between the one that wrote the last revision and the database's index have written nothing. So they
    must write nothing now either, for the database is still in the state that they met.
    """
    applied = keyspace.applied
    if not entries.first <= applied <= entries.last:
        return False
    last = next(_revisions(keyspace), [])
    if last and last[0].revision < keyspace.revision:  # a compaction has removed it
        last = []
    for index, kind, body in _backwards(entries, applied):
        pending = kind == pb.REVOKE and keyspace.would_write(kind, body)  # a revoke does not name its keys
        if last and _may_have_written(kind, body, last) and not pending:
            return True
        # An alarm may have stopped the request. Without the last revision, it is unknown where to stop.
        if kind == pb.ALARM or keyspace.alarms or (not last and keyspace.revision > 1):
            return False
        if keyspace.would_write(kind, body):
            raise NotBolt(f"ends at revision {keyspace.revision}, and lacks the write of log entry {index}")
    return False


def has_the_logged_values(keyspace: Keyspace, entries: Entries) -> None:
    """Check each put above the compaction that the log still has, before any replay. Raises NotBolt."""
    applied, compacted = keyspace.applied, keyspace.database.compacted()
    if not entries.first <= applied <= entries.last:
        return
    recent = itertools.takewhile(lambda changes: changes[0].revision > compacted, _revisions(keyspace))
    puts = (changes for changes in recent if not all(change.deletes for change in changes))
    end = applied
    for changes in puts:
        if found := _writer(entries, end, changes):
            end = found - 1
            continue
        # Either the log begins after this revision, or the revision is damaged.
        older = list(itertools.islice(puts, ALIGNED))
        for one in older:
            if not (end := _writer(entries, end, one)):
                return
            end -= 1
        if len(older) == ALIGNED or (older and entries.first == 1):
            raise NotBolt(f"has another key or value at revision {changes[0].revision} than the log")
        return


def _revisions(keyspace: Keyspace) -> Iterator[list[Change]]:
    changes = (change for change in keyspace.newest_first() if change.stored)
    return (list(group) for _, group in itertools.groupby(changes, lambda change: change.revision))


def _backwards(entries: Entries, last: int) -> Iterator[tuple[int, int, bytes]]:
    """Stop where the log was rewritten: ``--force-new-cluster`` drops entries that the database may have already."""
    for index in range(last, max(entries.first - 1, entries.rewritten), -1):
        yield index, *pb.request(entries.at(index))


def _writer(entries: Entries, last: int, changes: Sequence[Change]) -> int:
    """Return the last entry up to ``last`` that may have written this revision; 0 if there is none."""
    key = changes[0].key if not changes[0].deletes else b""
    requests = _backwards(entries, last)
    return next((at for at, kind, body in requests if key in body and _may_have_written(kind, body, changes)), 0)


def _may_have_written(kind: int, body: bytes, changes: Sequence[Change]) -> bool:
    if kind == pb.REVOKE:
        return all(change.deletes for change in changes)
    writes = list(pb.possible_writes(kind, body))
    return all(any(_is_result(change, *write) for write in writes) for change in changes)


def _is_result(change: Change, kind: int, request: pb.Message) -> bool:
    if change.deletes:
        return kind == pb.DELETE and pb.in_range(change.key, request.get(pb.KEY, b""), request.get(pb.END, b""))
    if kind != pb.PUT or request.get(pb.KEY) != change.key:
        return False
    stored = change.parsed()
    same_value = request.get(pb.KEEP_VALUE) or request.get(pb.VALUE, b"") == stored.value
    return bool(same_value and (request.get(pb.KEEP_LEASE) or request.get(pb.LEASE, 0) == stored.lease))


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


def fingerprint(keyspace: Keyspace, horizon: int) -> Fingerprint:
    """Return the checksums of a keyspace. Members compact at different moments, so they agree on a ``horizon``."""
    horizon = max(horizon, keyspace.database.compacted())
    settled, revisions, latest = 0, array("I"), 0
    for change, _ in keyspace.compacted(horizon, keyspace.revision):
        revision = change.revision
        if revision > horizon:
            if revision != latest:
                revisions.append(0)
            latest = revision
            revisions[-1] = google_crc32c.extend(google_crc32c.extend(revisions[-1], change.name), change.stored)
        # Not all versions of etcd keep a deletion at the compacted revision, or the empty entry of a bump.
        elif change.stored and not change.deletes:
            settled = google_crc32c.extend(google_crc32c.extend(settled, change.name), change.stored)
    revisions.reverse()
    leases = hash(frozenset(keyspace.leases().items()))
    return Fingerprint(horizon, keyspace.applied, keyspace.revision, settled, revisions, leases)
