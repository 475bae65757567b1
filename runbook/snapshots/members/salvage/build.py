"""Salvage one member's disk: ``member://NODE?salvage=true``."""

import contextlib
import itertools
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import plural
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.bolt_writer import Pair, write_snapshot
from runbook.snapshots.etcd_files.format.position import position_of
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES, encode_message, parse_numbers
from runbook.snapshots.members.recovery.candidate import started_empty
from runbook.snapshots.members.recovery.disks import Disk, DiskState
from runbook.snapshots.members.recovery.keyspace import auth_refusal
from runbook.snapshots.members.recovery.rebuild import UNKNOWN_TTL
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.members.salvage import database, log, notes
from runbook.snapshots.members.salvage.alignment import align
from runbook.snapshots.members.salvage.bolt_pages import REVISION_NAME
from runbook.snapshots.members.salvage.partial_replay import Replay
from runbook.snapshots.members.salvage.protection import DeletionProtection
from runbook.snapshots.members.salvage.survivors import Survivors, find_survivors

_EMPTY_BUCKETS = (b"alarm", b"auth", b"authRoles", b"authUsers", b"members_removed")
_VERSION = re.compile(rb"3\.\d{1,2}\.0")


def salvage(
    disks: Sequence[Disk], recovery: Recovery, out: IO[bytes], keys: Sequence[EncryptionKey] = ()
) -> RecoveryReport:
    """Write the snapshot to ``out``. ``keys`` are the API server's. Raises Refused, SourceError and OSError."""
    disk = _choose_disk(disks, recovery)
    with scratch.create_file(0) as copy, scratch.create_file(0) as spool:
        remains, logged = _read_disk(disk, copy, spool)
        salvaged = find_survivors(Replay(remains, logged, align(remains, logged)))
        ttls = dict(_read_leases(remains)) | logged.ttls
        salvaged.check_leases(ttls)
        protection = DeletionProtection(salvaged, keys)
        if not salvaged.live:
            message = f"{disk.name}: neither its database nor its log has a readable key"
            raise Refused(message, reference="salvage-empty")
        if protection.undecoded_volumes and not recovery.accepts_unprotected:
            message = (
                f"{plural(len(protection.undecoded_volumes), 'volume')} cannot be decrypted, and so not set to Retain"
            )
            raise Refused(message, reference="salvage-unprotected")
        revision = write(out, salvaged, protection.values, ttls, remains.commits)
    report = RecoveryReport(disk.name, revision, complete=False, last_index=logged.last)
    notes.add_notes(report, remains, logged, salvaged, protection)
    return report


def _choose_disk(disks: Sequence[Disk], recovery: Recovery) -> Disk:
    """Return the disk that the URL means, unless there is better data."""
    named = [disk for disk in disks if disk.name == recovery.member or len(disks) == 1]
    if not named:
        message = f"a salvage reads one disk; name its member, as in member://{disks[0].name}?salvage=true"
        raise Refused(message, reference="recovery-url-invalid")
    (disk,) = named
    if disk.is_host_silent:
        raise Refused(f"{disk.name}: {disk.read_error}", reference="member-data-unreadable")
    if recovery.force:
        return disk
    if disk.has_quorum():
        raise Refused("the cluster has quorum, and serves this data already", reference="restore-needless")
    for other in (other for other in disks if other is not disk):
        other.read_log()
        if other.verify().state is DiskState.VERIFIED and not started_empty(other.candidate()):
            raise Refused(f"the data of {other.name} is intact", reference="salvage-needless")
    return disk


def _read_disk(disk: Disk, copy: IO[bytes], spool: IO[bytes]) -> tuple[database.DatabaseRemains, log.LogRemains]:
    try:
        disk.copy_raw_database(copy)
        remains = database.read(copy)
        newest = remains.commits[:1]
        if any(read_bucket(commit, b"auth").get(b"authEnabled") == b"\x01" for commit in newest):
            raise auth_refusal()
        alarms = {pair for commit in newest for key in read_bucket(commit, b"alarm") for pair in _parse_pair(key)}
        logged = log.read(disk.raw_wal_files(), spool, alarms)
    except Unreadable as error:
        raise Refused(f"{disk.name}: {error}", reference="member-data-unreadable") from error
    is_only_member = [len(read_bucket(commit, b"members")) for commit in newest] == [1]
    if not is_only_member:  # a single member commits all it has logged
        applied = remains.applied if remains.applied <= logged.last else 0
        for step in logged.steps:
            if isinstance(step, log.LoggedRequest) and step.index > max(logged.commit, applied):
                step.doubtful = True
    return remains, logged


def _read_leases(remains: database.DatabaseRemains) -> Iterator[tuple[int, int]]:
    for commit in reversed(remains.commits):
        for name, stored in read_bucket(commit, b"lease").items():
            yield from (
                (lease, ttl) for lease, ttl in _parse_pair(stored) if ttl and lease == int.from_bytes(name, "big")
            )


def _parse_pair(message: bytes) -> Iterator[tuple[int, int]]:
    """Yield the first two numbers of a message, unless it is damaged."""
    with contextlib.suppress(IndexError, ValueError):
        first, second = parse_numbers(message, 1, 2)
        yield first, second


# Write the salvaged keys as a snapshot without any history. Equal disks give equal bytes.
def read_bucket(commit: Database, bucket: bytes) -> dict[bytes, bytes]:
    """Return what is readable of a small bucket."""
    values = {}
    with contextlib.suppress(NotBolt):
        for key, value, *_ in commit.newest_first(bucket, MAX_RECORD_BYTES):
            values[key] = value
    return values


def write(
    out: IO[bytes],
    salvaged: Survivors,
    changed: Mapping[bytes, bytes],
    ttls: Mapping[int, int],
    commits: Sequence[Database],
) -> int:
    """Return the snapshot's revision. The ``changed`` values get a new one, so that clients notice. Raises OSError."""
    revision = salvaged.revision + 1 if changed else salvaged.revision
    mark, first_index = REVISION_NAME.pack(revision, b"_", 0), (1).to_bytes(8, "big")
    meta = {
        b"consistent_index": first_index,
        b"term": first_index,
        b"scheduledCompactRev": mark,
        b"finishedCompactRev": mark,
    }
    members = _find_members(commits)
    # From 3.6 on, etcd does not start without this key. It then takes the members from its new log.
    meta[b"confState"] = json.dumps({"voters": [int(key, 16) for key in members], "auto_leave": False}).encode()
    leases = {survivor.value.lease for survivor in salvaged.live.values()} - {0}
    small_buckets = {
        b"meta": meta | _find_version(commits, b"meta", b"storageVersion"),
        b"cluster": _find_version(commits, b"cluster", b"clusterVersion"),
        b"members": members,
        b"lease": {lease.to_bytes(8, "big"): encode_message(lease, ttls.get(lease, UNKNOWN_TTL)) for lease in leases},
    }
    buckets = {
        name: sorted(small_buckets.get(name, {}).items(), reverse=True) for name in (*small_buckets, *_EMPTY_BUCKETS)
    }
    out.seek(0)
    out.truncate(0)
    write_snapshot(out, {b"key": _key_entries(salvaged, changed, revision), **buckets})
    return revision


def _key_entries(salvaged: Survivors, changed: Mapping[bytes, bytes], last: int) -> Iterator[Pair]:
    revisions = {key: survivor.revision for key, survivor in salvaged.live.items()} | dict.fromkeys(changed, last)
    if last not in revisions.values():  # etcdutl takes a snapshot's revision from its last entry
        yield REVISION_NAME.pack(last, b"_", 0) + b"t", encode_message(b"runbook-salvage")
    newest_first = sorted(revisions, key=lambda key: (revisions[key], key), reverse=True)
    for revision, group in itertools.groupby(newest_first, revisions.__getitem__):
        for sub, key in reversed(list(enumerate(sorted(group)))):
            stored = encode_message(key, revision, revision, 1, changed.get(key, b""))
            if old := salvaged.live.get(key):
                version = old.version + 1 if key in changed else old.version
                value = changed.get(key) or old.value.read()
                stored = encode_message(key, old.created, revision, version, value, old.value.lease)
            yield REVISION_NAME.pack(revision, b"_", sub), stored


def _find_version(commits: Sequence[Database], bucket: bytes, name: bytes) -> dict[bytes, bytes]:
    versions = (read_bucket(commit, bucket).get(name, b"") for commit in commits)
    return next(({name: version} for version in versions if _VERSION.fullmatch(version)), {})


def _find_members(commits: Sequence[Database]) -> dict[bytes, bytes]:
    """Return the entries of the member list, from the first commit that has a readable list.

    A restore replaces the members, but the checks compare them with the plan.
    """
    for commit in commits:
        with contextlib.suppress(NotBolt):
            if members := position_of(commit).members:
                return {
                    b"%x" % id_: json.dumps({"id": id_, "peerURLs": sorted(peer.peer_urls), "name": peer.name}).encode()
                    for id_, peer in members.items()
                }
    return {}
