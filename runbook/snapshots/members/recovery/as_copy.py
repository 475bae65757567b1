"""Describe a disk for the ranking of copies, with its log applied as a restore would."""

import contextlib
from collections.abc import Iterator
from dataclasses import replace

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import BY_KUBEADM, ClusterMarks
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format import inventory, lease_clock
from runbook.snapshots.etcd_files.format.protobuf import varint
from runbook.snapshots.etcd_files.format.tally import kind_path_of
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.history import read_events
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.log_clock import LEASES, lease_time
from runbook.snapshots.members.recovery.rebuild import LogToApply, open_database, refusing_damage, replay
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.copies.copy import (
    Copy,
    CopyKind,
    CopyState,
    ObjectRevisions,
    RaftPosition,
    SetupEvidence,
    plausible_time,
    raft_of,
    without_kubeadm,
)
from runbook.snapshots.sources.foreign.belonging import public_keys

_LAST_ENTRIES = 2000
"""Entries at the end of a log that are searched for a Lease."""


def describe_disk(source: str, kind: CopyKind, disk: Disk, log: Disk | None = None) -> Copy:
    """Describe a database by what was read of it, and of the ``log`` that continues it. No host is asked."""
    marks = disk.cluster_identity or ClusterMarks(set_up=True)
    evidence = SetupEvidence.WORKLOADS if marks.workloads or marks.set_up else SetupEvidence.NAMESPACES
    if disk.cluster_setup == BY_KUBEADM and (marks.set_up or disk.candidate().is_set_up):
        evidence = SetupEvidence.KUBEADM
    state = CopyState.UNREAD if disk.is_skimmed else CopyState.VERIFIED
    copy = Copy(source, kind, state, disk.revision or None, last_write(log or disk), marks.readable_uid, evidence)
    raft = raft_of(disk.position)
    if disk.log:
        raft = replace(raft, cluster_id=f"{disk.log.cluster_id:x}", restored_at=int(disk.log.restored))
    copy = replace(copy, raft=raft, authorities=public_keys(marks.authorities))
    return copy if disk.cluster_setup == BY_KUBEADM else without_kubeadm(copy)


def last_write(disk: Disk) -> int:
    """Return the time that the Leases at the end of a log show; 0 if it has none."""
    renewals: dict[bytes, int] = {}
    for key, value in reversed(_read_last_writes(disk)):
        if key not in renewals:
            renewals[key] = lease_time(key[key.find(b"/leases/") :].replace(b"/leases/", LEASES, 1), value)
    return plausible_time(lease_clock.agreed_time(list(renewals.values())))


def is_just_restored(disk: Disk) -> bool:
    """Return True if a restore has made this data, and no client has written since."""
    return bool(disk.log and disk.log.restored and disk.log.last_index < _LAST_ENTRIES) and not _read_last_writes(disk)


def has_never_run(disk: Disk) -> bool:
    """Return True if a restore has made this directory, and no leader was elected since: the first has the term 2."""
    return bool(disk.log and disk.log.restored and disk.log.last_term == 1)


def describe_restore_source(copy: Copy) -> Copy:
    """Describe the source of a directory that has never run: the same objects, without the bump and the new log."""
    if not (writes := copy.writes):
        return replace(copy, doubt="no etcd has run on it, and the data that it was restored from cannot be compared")
    revision = copy.revision
    if writes.bumped_to == revision:
        compacted = writes.compacted if writes.compacted < writes.bumped_to else 0
        revision = max([compacted, *(written for _, written in inventory.unpack(writes.live + writes.deleted))])
        writes = replace(writes, bumped_to=0, compacted=min(writes.compacted, revision))
    return replace(copy, revision=revision, writes=writes, raft=RaftPosition(addresses=copy.raft.addresses))


def _read_last_writes(disk: Disk) -> list[tuple[bytes, bytes]]:
    last_writes: list[tuple[bytes, bytes]] = []
    if log := disk.log:
        for _, data in disk.entries.between(max(log.first_index - 1, log.last_index - _LAST_ENTRIES), log.last_index):
            with contextlib.suppress(IndexError, ValueError):
                writes = requests.possible_writes(*requests.parse_request(data))
                last_writes += [(write.get(requests.KEY, b""), write.get(requests.VALUE, b"")) for _, write in writes]
    return last_writes


@contextlib.contextmanager
def open_replayed(disk: Disk, log: Disk) -> Iterator[Keyspace]:
    """Copy a database, and apply a log to it. Raises Refused, Unreadable, SourceError and OSError."""
    with scratch.create_file(0) as file, scratch.create_file(0) as spool, refusing_damage():
        disk.copy_database(file)
        keyspace = Keyspace(open_database(file), spool)
        if log.log:
            replay(keyspace, LogToApply(log.entries, 0))
        yield keyspace


def with_writes(copy: Copy, disk: Disk, log: Disk, prefix: str) -> Copy:
    """Add the objects, if the database can be copied and the log applies to it. Raises OSError for this machine."""
    if disk.is_skimmed or log.is_skimmed:
        return copy
    try:
        with scratch.create_file(0) as file, scratch.create_file(0) as spool, refusing_damage():
            disk.copy_database(file)
            return with_log(copy, Keyspace(open_database(file), spool), log, prefix)
    except Refused, Unreadable, SourceError:
        return copy


def with_log(copy: Copy, keyspace: Keyspace, disk: Disk, prefix: str) -> Copy:
    """Apply a disk's log, if it has one, and describe the result.

    Raises Refused, and the errors that ``refusing_damage`` translates.
    """
    if not (log := disk.log):
        return with_keyspace(copy, keyspace, prefix)
    commit = max(keyspace.applied, min(log.known_commit, log.last_index))
    certain = replay(keyspace, LogToApply(disk.entries, commit)).certain
    raft = replace(copy.raft, term=max(copy.raft.term, log.last_term))
    if log.restored:
        raft = replace(raft, restored_at=_find_restored_revision(disk, keyspace))
    copy = with_keyspace(replace(copy, raft=raft), keyspace, prefix)
    if certain == keyspace.revision:
        return copy
    writes, _ = _collect_writes(keyspace, prefix, certain)
    return replace(copy, committed=replace(copy, revision=certain, writes=writes, raft=replace(raft, index=commit)))


def _find_restored_revision(disk: Disk, keyspace: Keyspace) -> int:
    """Return the revision at which a restore has begun this log; 1 if it is unknown."""
    first_write = next(read_events(disk, uncertain=True), None)
    if not first_write:
        return keyspace.revision
    return max(1, first_write.revision - 1 if first_write.exact else 0)


def with_keyspace(copy: Copy, keyspace: Keyspace, etcd_prefix: str) -> Copy:
    """Add the objects, the position and the last write of a database whose log was applied."""
    writes, renewed = _collect_writes(keyspace, etcd_prefix, keyspace.revision)
    marks = keyspace.marks(BY_KUBEADM)
    return replace(
        copy,
        revision=keyspace.revision,
        last_write=plausible_time(renewed),
        writes=writes,
        raft=replace(copy.raft, index=keyspace.applied),
        authorities=public_keys(marks.authorities),
        evidence=SetupEvidence.KUBEADM if marks.set_up else copy.evidence,
        committed=None,
    )


def _collect_writes(keyspace: Keyspace, etcd_prefix: str, revision: int) -> tuple[ObjectRevisions, float]:
    """Return the objects at a revision, and the time that their Leases show."""
    prefix = f"{etcd_prefix.rstrip('/')}/".encode()
    usual_prefix = f"{ETCD_PREFIX}/".encode()
    seen = set()
    live, created, deleted = [], [], []
    renewals = []
    bumped_to = 0
    for change in keyspace.newest_first():
        if not change.stored:
            bumped_to = bumped_to or change.revision
        key = usual_prefix + change.key.removeprefix(prefix) if change.key.startswith(prefix) else change.key
        if key in seen or not kind_path_of(key) or change.revision > revision:
            continue
        seen.add(key)
        if change.deletes:
            deleted.append(change.name[:8] + key)
            continue
        live.append(change.name[:8] + key)
        length, start = varint(change.stored, 1)
        if creation := inventory.creation_revision(change.stored, start + length, change.name):
            created.append(creation + key)
        if key.startswith(LEASES):
            renewals.append((change.revision, lease_time(key, change.parse().value)))
    writes = ObjectRevisions(
        live=(inventory.pack(live),),
        deleted=(inventory.pack(deleted),),
        compacted=keyspace.database.compacted(),
        created=(inventory.pack(created),),
        bumped_to=bumped_to,
    )
    return writes, lease_clock.agreed_time_since_restore(renewals, bumped_to)
