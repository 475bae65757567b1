"""Describe a disk for the ranking of copies, with its log applied as a restore would."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import replace

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import BY_KUBEADM, Marks
from runbook.etcd_files.format import inventory
from runbook.etcd_files.format.tally import place_of
from runbook.etcd_files.wal import requests
from runbook.hosts.upload import SourceTrouble
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.keyspace import Keyspace
from runbook.members.recovery.moment import LEASES, lease_time
from runbook.members.recovery.rebuild import LogToApply, opened, readable, replay
from runbook.members.remote_reader import Unreadable
from runbook.sources.copies.copy import Copy, Evidence, Kind, State, Writes, believed, without_kubeadm

_LAST_ENTRIES = 2000
"""Entries at the end of a log that are searched for a Lease."""


def at_a_glance(source: str, kind: Kind, disk: Disk, log: Disk | None = None) -> Copy:
    """Describe a database by what was read of it, and of the ``log`` that continues it. No host is asked."""
    marks = disk.marks or Marks(set_up=True)
    evidence = Evidence.WORKLOADS if marks.workloads or marks.set_up else Evidence.NAMESPACES
    if disk.setup == BY_KUBEADM and (marks.set_up or disk.candidate().is_set_up):
        evidence = Evidence.KUBEADM
    state = State.UNREAD if disk.skimmed else State.VERIFIED
    copy = Copy(source, kind, state, disk.revision, last_write(log or disk), marks.readable_uid, evidence)
    copy = replace(copy, restored=bool(disk.log and disk.log.restored))
    return copy if disk.setup == BY_KUBEADM else without_kubeadm(copy)


def last_write(disk: Disk) -> int:
    """Return the time of the newest Lease at the end of a log; 0 if it has none."""
    times = (
        lease_time(key[key.find(b"/leases/") :].replace(b"/leases/", LEASES, 1), value) for key, value in _last(disk)
    )
    return believed(max(times, default=0))


def is_just_restored(disk: Disk) -> bool:
    """Return True if a restore has made this data, and no client has written since."""
    return bool(disk.log and disk.log.restored and disk.log.last_index < _LAST_ENTRIES) and not _last(disk)


def _last(disk: Disk) -> list[tuple[bytes, bytes]]:
    found: list[tuple[bytes, bytes]] = []
    if log := disk.log:
        for _, data in disk.entries.between(max(log.first_index - 1, log.last_index - _LAST_ENTRIES), log.last_index):
            with contextlib.suppress(IndexError, ValueError):
                writes = requests.possible_writes(*requests.request(data))
                found += [(one.get(requests.KEY, b""), one.get(requests.VALUE, b"")) for _, one in writes]
    return found


@contextlib.contextmanager
def replayed(disk: Disk, log: Disk) -> Iterator[Keyspace]:
    """Copy a database, and apply a log to it. Raises Refused, Unreadable, SourceTrouble and OSError."""
    with scratch.room(0) as file, scratch.room(0) as spool, readable():
        disk.copy_database(file)
        keyspace = Keyspace(opened(file), spool)
        if log.log:
            replay(keyspace, LogToApply(log.entries, 0))
        yield keyspace


def with_writes(copy: Copy, disk: Disk, log: Disk, prefix: str) -> Copy:
    """Add the objects, if the database can be copied and the log applies to it. Raises OSError for this machine."""
    if disk.skimmed or log.skimmed:
        return copy
    try:
        with replayed(disk, log) as keyspace:
            return of_keyspace(copy, keyspace, prefix)
    except (Refused, Unreadable, SourceTrouble):
        return copy


def of_keyspace(copy: Copy, keyspace: Keyspace, etcd_prefix: str) -> Copy:
    """Add the objects, the revision and the last write of a database whose log was applied."""
    prefix = f"{etcd_prefix.rstrip('/')}/".encode()
    seen, renewed, usual = set(), 0, f"{ETCD_PREFIX}/".encode()
    live: list[bytes] = []
    deleted: list[bytes] = []
    for change in keyspace.newest_first():
        key = usual + change.key.removeprefix(prefix) if change.key.startswith(prefix) else change.key
        if key in seen or not place_of(key):
            continue
        seen.add(key)
        (deleted if change.deletes else live).append(change.name[:8] + key)
        if key.startswith(LEASES):
            renewed = max(renewed, lease_time(key, change.parsed().value))
    writes = Writes((inventory.pack(live),), (inventory.pack(deleted),), keyspace.database.compacted())
    copy = replace(copy, revision=keyspace.revision, last_write=believed(renewed), writes=writes)
    return replace(copy, evidence=Evidence.KUBEADM) if keyspace.marks(BY_KUBEADM).set_up else copy
