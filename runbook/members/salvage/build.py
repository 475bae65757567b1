"""Salvage one member's disk: ``member://NODE?salvage=true``."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import plural
from runbook.etcd_files.objects.encryption import EncryptionKey
from runbook.etcd_files.wal.records import numbers
from runbook.members.recovery.account import RecoveryReport
from runbook.members.recovery.candidate import started_empty
from runbook.members.recovery.disks import Disk, State
from runbook.members.recovery.keyspace import no_auth
from runbook.members.remote_reader import Unreadable
from runbook.members.salvage import database, log, notes, writing
from runbook.members.salvage.alignment import align
from runbook.members.salvage.protection import Protection
from runbook.members.salvage.replay import Replay
from runbook.members.salvage.survivors import survivors
from runbook.model.plan import Recovery


def salvage(disks: Sequence[Disk], how: Recovery, out: IO[bytes], keys: Sequence[EncryptionKey] = ()) -> RecoveryReport:
    """Write the snapshot to ``out``. ``keys`` are the API server's. Raises Refused, SourceTrouble and OSError."""
    disk = _chosen(disks, how)
    with scratch.room(0) as copy, scratch.room(0) as spool:
        remains, logged = _read(disk, copy, spool)
        found = survivors(Replay(remains, logged, align(remains, logged)))
        ttls = dict(_leases(remains)) | logged.ttls
        found.mind_leases(ttls)
        protection = Protection(found, keys)
        if not found.live:
            said = f"{disk.name}: neither its database nor its log has a readable key"
            raise Refused(said, reference="salvage-empty")
        if protection.closed_volumes and not how.accepts_unprotected:
            said = f"{plural(len(protection.closed_volumes), 'volume')} cannot be decrypted, and so not set to Retain"
            raise Refused(said, reference="salvage-unprotected")
        revision = writing.write(out, found, protection.values, ttls, remains.commits)
    account = RecoveryReport(disk.name, revision, complete=False, last_index=logged.last)
    notes.describe(account, remains, logged, found, protection)
    return account


def _chosen(disks: Sequence[Disk], how: Recovery) -> Disk:
    """Return the disk that the URL means, unless there is better data."""
    named = [disk for disk in disks if disk.name == how.member or len(disks) == 1]
    if not named:
        said = f"a salvage reads one disk; name its member, as in member://{disks[0].name}?salvage=true"
        raise Refused(said, reference="recovery-url-invalid")
    (disk,) = named
    if disk.silent:
        raise Refused(f"{disk.name}: {disk.why}", reference="member-data-unreadable")
    if how.force:
        return disk
    if disk.has_quorum():
        raise Refused("the cluster has quorum, and serves this data already", reference="restore-needless")
    for other in (other for other in disks if other is not disk):
        other.read_log()
        if other.verify().state is State.VERIFIED and not started_empty(other.candidate()):
            raise Refused(f"the data of {other.name} is intact", reference="salvage-needless")
    return disk


def _read(disk: Disk, copy: IO[bytes], spool: IO[bytes]) -> tuple[database.Remains, log.Log]:
    try:
        disk.copy_as_it_is(copy)
        remains = database.read(copy)
        newest = remains.commits[:1]
        if any(writing.rows(commit, b"auth").get(b"authEnabled") == b"\x01" for commit in newest):
            raise no_auth()
        alarms = {pair for commit in newest for key in writing.rows(commit, b"alarm") for pair in _pair(key)}
        logged = log.read(disk.log_files(), spool, alarms)
    except Unreadable as error:
        raise Refused(f"{disk.name}: {error}", reference="member-data-unreadable") from error
    if [len(writing.rows(commit, b"members")) for commit in newest] != [1]:  # a single member commits all it has logged
        applied = remains.applied if remains.applied <= logged.last else 0
        for step in logged.steps:
            if isinstance(step, log.Request) and step.index > max(logged.commit, applied):
                step.doubtful = True
    return remains, logged


def _leases(remains: database.Remains) -> Iterator[tuple[int, int]]:
    for commit in reversed(remains.commits):
        for name, stored in writing.rows(commit, b"lease").items():
            yield from ((lease, ttl) for lease, ttl in _pair(stored) if ttl and lease == int.from_bytes(name, "big"))


def _pair(message: bytes) -> Iterator[tuple[int, int]]:
    """Yield the first two numbers of a message, unless it is damaged."""
    with contextlib.suppress(IndexError, ValueError):
        first, second = numbers(message, 1, 2)
        yield first, second
