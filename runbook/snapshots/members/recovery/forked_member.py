"""Find out whether a member has forked from the cluster's history, and which objects only that member has.

After a fork, each side counts its own revisions, so a higher revision proves nothing. Only the content is compared.
"""

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.base.text import list_first_few, plural
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.upload import SourceError
from runbook.snapshots.comparison.stamps import NODES, counts_as_loss, mirroring_node
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.etcd_files.wal import requests
from runbook.snapshots.members.recovery import as_copy
from runbook.snapshots.members.recovery.candidate import LogRelation, membership, relate_logs, started_empty
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.note_texts import printable_names
from runbook.snapshots.members.remote_reader import Unreadable

_MAX_NAMED = 5


@dataclass(frozen=True)
class OwnWrites:
    """What a member has written since its fork, and the cluster lacks. Routine changes do not count.

    ``keys`` are below ``/registry``, the newest write first. ``unknown`` says why the data could not be compared.
    """

    keys: tuple[bytes, ...] = ()
    unknown: str = ""
    is_fork_proven: bool = True
    """False if the data that could not be compared may also be an older state of the cluster's."""

    @property
    def needs_choice(self) -> bool:
        """Whether only a person may give this member's data up."""
        return bool(self.keys or self.unknown)

    def describe(self) -> str:
        """Return what is at stake, as words that follow the member's name."""
        names = list_first_few(printable_names(self.keys[:_MAX_NAMED]), _MAX_NAMED, total=len(self.keys))
        if not self.unknown:
            objects = plural(len(self.keys), "object")
            return f"has forked from the cluster, and has writes to {objects} that the cluster lacks ({names})"
        start = "has forked from the cluster, and may have" if self.is_fork_proven else "may have"
        examples = f", such as those in its log to {names}" if self.keys else ""
        return f"{start} writes that the cluster lacks{examples}; it could not be compared: {self.unknown}"


@dataclass(frozen=True)
class _LoggedFork:
    """A member's log after the fork: the number of its entries, and the keys that they may have put or deleted."""

    entries: int
    keys: tuple[bytes, ...]
    deletes_ranges: bool


class _LastWrite(NamedTuple):
    """A key's last write. ``value`` is a hash, or None for a deletion. ``is_new``: it was created after the fork."""

    revision: int
    value: int | None
    is_new: bool


def find_own_writes(disk: Disk, kept: Disk, prefix: str, *, kept_serves: bool) -> OwnWrites | None:
    """Compare a member with one that has the cluster's history. Both logs were read. Raises OSError for this machine.

    Return None if the member has not forked: it only lags, is damaged, or has the data of another cluster.
    """
    relation = relate_logs(disk.candidate(), kept.candidate())
    if relation is LogRelation.SAME or not _may_be_fork(disk, kept):
        return None
    is_proven = relation is LogRelation.DIFFERENT
    if not (is_proven or (kept_serves and disk.revision)):
        return None
    logged = _find_logged_fork(disk, kept) if is_proven else None
    logged_objects = tuple(_select_objects(logged.keys, prefix)) if logged else ()
    if logged and not (logged_objects or logged.deletes_ranges):
        return OwnWrites()
    reading = disk
    try:
        with as_copy.open_replayed(disk, disk) as own:
            reading = kept
            with as_copy.open_replayed(kept, kept) as cluster:
                if _are_two_clusters(own, cluster, disk):
                    return None
                shared = _find_last_shared_revision(own, cluster, prefix)
                if not (is_proven or (shared and _contradicts(own, cluster, shared, disk.revision))):
                    return None
                written = _read_last_writes(own, shared, logged)
                return OwnWrites(tuple(_select_lacked(written, cluster, prefix)))
    except Refused as error:
        if reading is disk and not is_proven:
            return None
        why = error.message
    except (Unreadable, SourceError) as error:
        why = str(error)
    changed_objects = tuple(key for key in logged_objects if not key.startswith(NODES))
    return OwnWrites(changed_objects, f"on {reading.name}, {why}", is_proven)


def _may_be_fork(disk: Disk, kept: Disk) -> bool:
    """Return False for an empty cluster, and for the data that a restore of the cluster has left behind on purpose.

    A restore changes the cluster's ID. With another ID, only a member that was restored alone has left the others.
    """
    if started_empty(disk.candidate()):
        return bool(_find_logged_fork(disk, kept))  # a shared request shows a young cluster that was never set up
    if disk.log and kept.log and disk.log.cluster_id != kept.log.cluster_id:
        return _was_restored_alone(disk)
    return bool(disk.log or disk.position.members.keys() & kept.position.members.keys())


def _was_restored_alone(disk: Disk) -> bool:
    return bool(disk.log and disk.log.restored) and len(membership(disk.candidate()).voters) == 1


def _are_two_clusters(own: Keyspace, cluster: Keyspace, disk: Disk) -> bool:
    """Return True for two Kubernetes clusters. A cluster that is built anew has the old IDs in etcd."""
    own_uid, cluster_uid = (keyspace.marks(disk.cluster_setup).readable_uid for keyspace in (own, cluster))
    return bool(own_uid and cluster_uid and own_uid != cluster_uid)


def _find_logged_fork(disk: Disk, kept: Disk) -> _LoggedFork | None:
    """Read the log back to the fork. Return None if the logs do not show it.

    The fork is the last request that both logs have, or the restore by hand with which only this member's log begins.
    """
    candidate = disk.candidate()
    if not candidate.is_log_intact or candidate.is_past_its_log:
        return None
    keys: list[bytes] = []
    deletes_ranges = False
    index = disk.entries.last
    while index >= disk.entries.first:
        entry = disk.entries.at(index)
        if entry and entry == kept.entries.at(index):
            break
        index -= 1
        with contextlib.suppress(IndexError, ValueError, RecursionError):  # etcd could not apply it either
            for kind, write in requests.possible_writes(*requests.parse_request(entry)):
                keys.append(write.get(requests.KEY, b""))
                deletes_ranges |= kind == requests.DELETE and bool(write.get(requests.END))
    if index < disk.entries.first and not _was_restored_alone(disk):
        return None
    return _LoggedFork(disk.entries.last - index, tuple(dict.fromkeys(keys)), deletes_ranges)


def _find_last_shared_revision(own: Keyspace, cluster: Keyspace, prefix: str) -> int:
    """Return the revision of the last write that both still have; 0 if there is none. The fork is not before it.

    A routine write does not count, because both sides may make the very same one.
    """
    own_hashes = {change.name: hash(change.stored) for change in own.newest_first() if not change.deletes}
    for change in cluster.newest_first():
        if own_hashes.get(change.name) == hash(change.stored) and any(_select_objects([change.key], prefix)):
            return change.revision
    return 0


def _contradicts(own: Keyspace, cluster: Keyspace, shared: int, committed: int) -> bool:
    """Return True if the member's data up to the revision ``committed`` cannot be an older state of the cluster's."""
    if committed > cluster.revision:
        return True
    own_keys = {change.name: change.key for change in own.newest_first() if shared < change.revision <= committed}
    own_revisions = {key: int.from_bytes(name[:8], "big") for name, key in reversed(own_keys.items())}
    known_since = max(shared, own.database.compacted())
    seen = set()
    for change in cluster.newest_first():
        if known_since < change.revision <= committed and own_keys.get(change.name) != change.key:
            return True
        if change.key not in seen and change.revision < own_revisions.get(change.key, 0) and not change.deletes:
            return True
        seen.add(change.key)
    return False


def _read_last_writes(own: Keyspace, shared: int, logged: _LoggedFork | None) -> dict[bytes, _LastWrite]:
    """Return the last write of each key that may have been written after the fork, the newest first."""
    fork = own.revision - logged.entries if logged else shared  # an entry adds at most one revision
    logged_keys = set(logged.keys) if logged else None
    written: dict[bytes, _LastWrite] = {}
    for change in own.newest_first():
        if change.revision <= fork:
            break
        is_after_fork = logged_keys is None or change.deletes or change.key in logged_keys
        if is_after_fork and change.key not in written:
            state = change.parse()
            value = None if change.deletes else hash(state.value)
            written[change.key] = _LastWrite(change.revision, value, is_new=state.created > fork)
    return written


def _select_lacked(written: Mapping[bytes, _LastWrite], cluster: Keyspace, prefix: str) -> Iterator[bytes]:
    """Yield the objects whose last write the cluster lacks."""
    created: dict[bytes, int] = {}  # 0 for a key that the cluster has deleted
    written_on_both = set()
    for change in cluster.newest_first():
        if write := written.get(change.key):
            state = change.parse()
            created.setdefault(change.key, state.created)
            if not change.deletes and hash(state.value) == write.value:
                written_on_both.add(change.key)
    for key, write in written.items():
        if write.value is None:
            is_lacked = 0 < created.get(key, 0) <= write.revision
        elif _with_usual_prefix(key, prefix).startswith(NODES):
            is_lacked = write.is_new and key not in created
        else:
            is_lacked = key not in written_on_both
        if is_lacked:
            yield from _select_objects([key], prefix)


def _select_objects(keys: Iterable[bytes], prefix: str) -> Iterator[bytes]:
    """Yield the keys of Kubernetes' objects, below ``/registry``, without those that a cluster writes by itself."""
    for key in filter(None, (_with_usual_prefix(key, prefix) for key in keys)):
        if not key.startswith(CONSTANTLY_WRITTEN_KEYS) and counts_as_loss(key, {mirroring_node(key)}):
            yield key


def _with_usual_prefix(key: bytes, prefix: str) -> bytes:
    """Return the key below ``/registry``; b"" if it is outside Kubernetes' prefix."""
    start = f"{prefix.rstrip('/')}/".encode()
    return f"{ETCD_PREFIX}/".encode() + key.removeprefix(start) if key.startswith(start) else b""
