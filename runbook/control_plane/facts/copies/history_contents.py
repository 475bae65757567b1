"""Compare competing histories: how old each one is, and which objects only it has. No value is kept."""

import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from runbook.base.errors import Refused
from runbook.control_plane.facts.copies import young_log
from runbook.control_plane.facts.records.etcd import ClusterFacts, CompetingHistory, ObjectSample
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS, ROUTINE_KEYS, kind_of
from runbook.snapshots.etcd_files.format.protobuf import parse_uid_and_creation
from runbook.snapshots.members.recovery import as_copy
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.log_clock import lease_time
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.members.recovery.note_texts import printable_names
from runbook.snapshots.members.remote_reader import Unreadable

MAX_NAMES = 1000
"""The most objects of one list whose names are kept."""
_CLOCK_TOLERANCE = 24 * 3600
"""Seconds. A time further in the future says nothing about the data's age."""


@dataclass(frozen=True)
class _HistoryContent:
    """``keys`` has a hash of each key's value, the newest write first."""

    history: CompetingHistory
    keys: dict[bytes, int] = field(default_factory=dict)

    @property
    def objects(self) -> dict[bytes, int]:
        """The keys that a cluster does not write by routine."""
        return {key: value for key, value in self.keys.items() if not key.startswith(ROUTINE_KEYS)}


def compare_histories(cluster: ClusterFacts, disks: Sequence[Disk], prefix: str) -> list[CompetingHistory]:
    """Describe each of the cluster's histories. The logs were read. Raises OSError for this machine's disk."""
    by_name = {disk.name: disk for disk in disks}
    damaged = {member.name for member in cluster.members if member.fault == "database-damaged"}
    contents = [
        _read_history([by_name[name] for name in hosts], damaged, prefix) for hosts in cluster.histories if hosts
    ]
    usable = [content for content in contents if not content.history.unread]
    return [_compare_with_others(content, [other for other in usable if other is not content]) for content in contents]


def _read_history(disks: Sequence[Disk], damaged: set[str], prefix: str) -> _HistoryContent:
    """Read the first usable database with its log, as a restore from that member would."""
    history = CompetingHistory(tuple(disk.name for disk in disks))
    faults = []
    for disk in disks:
        if disk.name in damaged or not (disk.revision or disk.is_changing):
            faults.append(f"{disk.name} has no usable database")
            continue
        try:
            with as_copy.open_replayed(disk, disk) as keyspace:
                longer = tuple(other.name for other in disks if other.candidate().end > disk.candidate().end)
                readable = replace(history, read_from=disk.name, longer_logs=longer)
                return _read_keyspace(
                    replace(readable, log_lacks_writes=young_log.lacks_writes(disk)), keyspace, prefix
                )
        except Refused as error:
            faults.append(f"on {disk.name}, {error.message}")
        except (Unreadable, SourceError) as error:
            faults.append(f"on {disk.name}, {error}")
    return _HistoryContent(replace(history, unread="; ".join(faults)))


def _read_keyspace(history: CompetingHistory, keyspace: Keyspace, prefix: str) -> _HistoryContent:
    cluster_prefix = f"{prefix.rstrip('/')}/".encode()
    usual_prefix = f"{ETCD_PREFIX}/".encode()
    keys = {}
    now = int(time.time())
    written = created = 0
    for change, _ in keyspace.surviving_changes(keyspace.revision, keyspace.revision):
        if change.deletes or not change.stored:
            continue
        key = (
            usual_prefix + change.key.removeprefix(cluster_prefix)
            if change.key.startswith(cluster_prefix)
            else change.key
        )
        value = change.parse().value
        if not key.startswith(CONSTANTLY_WRITTEN_KEYS):
            keys[key] = hash(value)
        timestamp = lease_time(key, value) or parse_uid_and_creation(value)[1]
        if timestamp <= now + _CLOCK_TOLERANCE:
            written = max(written, timestamp)
            if not key.startswith(ROUTINE_KEYS):
                created = max(created, timestamp)
    history = replace(history, revision=keyspace.revision, newest_object=rfc3339(created))
    if written:
        history = replace(history, last_write=rfc3339(written), age_seconds=max(0, now - written))
    return _HistoryContent(history, keys)


def _compare_with_others(content: _HistoryContent, others: Sequence[_HistoryContent]) -> CompetingHistory:
    if content.history.unread or not others:
        return content.history
    # A database that no log vouches for stands alone, although it may be a second copy of this history.
    others = [other for other in others if other.objects != content.objects] or others
    only = []
    changed = []
    for key, value in content.keys.items():
        other_values = [other.keys[key] for other in others if key in other.keys]
        if not other_values:
            only.append(key)
        elif value not in other_values and not key.startswith(ROUTINE_KEYS):
            changed.append(key)
    return replace(content.history, only=_summarize_objects(only), different=_summarize_objects(changed))


def _summarize_objects(keys: Sequence[bytes]) -> ObjectSample:
    """Return the number of these keys, their commonest kinds, and a few of their names.

    Names of rare kinds come first, so that pods do not hide a namespace.
    """
    kinds = Counter(map(kind_of, keys))
    first = sorted(keys, key=lambda key: kinds[kind_of(key)])[:MAX_NAMES]
    return ObjectSample(len(keys), tuple(kinds.most_common(MAX_NAMES)), tuple(printable_names(first)))
