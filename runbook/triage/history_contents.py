"""Compare competing histories: how old each one is, and which objects only it has. No value is kept."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from runbook.base.errors import Refused
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.etcd_files.format.object_names import RESTLESS, ROUTINE, kind_of
from runbook.etcd_files.format.protobuf import origin
from runbook.hosts.upload import SourceError
from runbook.members.recovery import as_copy
from runbook.members.recovery.account import names
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.keyspace import Keyspace
from runbook.members.recovery.moment import lease_time, rfc3339
from runbook.members.remote_reader import Unreadable
from runbook.survey.facts.etcd import Cluster, History, Objects
from runbook.triage import young_log

NAMED = 1000
"""The most objects of one list whose names are kept."""
_CLOCKS_DIFFER = 24 * 3600
"""Seconds. A time further in the future says nothing about the data's age."""


@dataclass(frozen=True)
class _Read:
    """``keys`` has a hash of each key's value, the newest write first."""

    history: History
    keys: dict[bytes, int] = field(default_factory=dict)

    @property
    def objects(self) -> dict[bytes, int]:
        """The keys that a cluster does not write by routine."""
        return {key: value for key, value in self.keys.items() if not key.startswith(ROUTINE)}


def compared(c: Cluster, disks: Sequence[Disk], prefix: str) -> list[History]:
    """Describe each of the cluster's histories. The logs were read. Raises OSError for this machine's disk."""
    by_name = {disk.name: disk for disk in disks}
    damaged = {m.name for m in c.members if m.fault == "database-damaged"}
    read = [_read([by_name[name] for name in hosts], damaged, prefix) for hosts in c.histories if hosts]
    usable = [one for one in read if not one.history.unread]
    return [_beside(one, [other for other in usable if other is not one]) for one in read]


def _read(disks: Sequence[Disk], damaged: set[str], prefix: str) -> _Read:
    """Read the first usable database with its log, as a restore from that member would."""
    history = History(tuple(disk.name for disk in disks))
    faults = []
    for disk in disks:
        if disk.name in damaged or not (disk.revision or disk.changing):
            faults.append(f"{disk.name} has no usable database")
            continue
        try:
            with as_copy.replayed(disk, disk) as keyspace:
                longer = tuple(other.name for other in disks if other.candidate().end > disk.candidate().end)
                found = replace(history, read_from=disk.name, longer_logs=longer)
                return _of_keyspace(replace(found, log_lacks_writes=young_log.lacks_writes(disk)), keyspace, prefix)
        except Refused as error:
            faults.append(f"on {disk.name}, {error.message}")
        except (Unreadable, SourceError) as error:
            faults.append(f"on {disk.name}, {error}")
    return _Read(replace(history, unread="; ".join(faults)))


def _of_keyspace(history: History, keyspace: Keyspace, prefix: str) -> _Read:
    own = f"{prefix.rstrip('/')}/".encode()
    usual = f"{ETCD_PREFIX}/".encode()
    keys = {}
    now = int(time.time())
    written = created = 0
    for change, _ in keyspace.compacted(keyspace.revision, keyspace.revision):
        if change.deletes or not change.stored:
            continue
        key = usual + change.key.removeprefix(own) if change.key.startswith(own) else change.key
        value = change.parsed().value
        if not key.startswith(RESTLESS):
            keys[key] = hash(value)
        at = lease_time(key, value) or origin(value)[1]
        if at <= now + _CLOCKS_DIFFER:
            written = max(written, at)
            if not key.startswith(ROUTINE):
                created = max(created, at)
    history = replace(history, revision=keyspace.revision, newest_object=rfc3339(created))
    if written:
        history = replace(history, last_write=rfc3339(written), age_seconds=max(0, now - written))
    return _Read(history, keys)


def _beside(own: _Read, others: Sequence[_Read]) -> History:
    if own.history.unread or not others:
        return own.history
    # A database that no log vouches for stands alone, although it may be a second copy of this history.
    others = [other for other in others if other.objects != own.objects] or others
    only = []
    changed = []
    for key, value in own.keys.items():
        theirs = [other.keys[key] for other in others if key in other.keys]
        if not theirs:
            only.append(key)
        elif value not in theirs and not key.startswith(ROUTINE):
            changed.append(key)
    return replace(own.history, only=_objects(only), different=_objects(changed))


def _objects(keys: Sequence[bytes]) -> Objects:
    """Rare kinds come first, so that pods do not hide a namespace."""
    kinds = Counter(map(kind_of, keys))
    first = sorted(keys, key=lambda key: kinds[kind_of(key)])[:NAMED]
    return Objects(len(keys), tuple(kinds.most_common(NAMED)), tuple(names(first)))
