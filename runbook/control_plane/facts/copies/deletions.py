"""Find the recent deletions in a log that are worth a restore, and tell which of them belong to one accident."""

import contextlib
import itertools
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import NamedTuple

from runbook.base.text import listed, plural, printable
from runbook.control_plane.facts.records.etcd import ClusterFacts, NamespaceDeletion
from runbook.control_plane.facts.records.gaps import NotChecked
from runbook.hosts.programs.identity import KUBEADM_CONFIG
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.members.recovery import log_search
from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS
from runbook.snapshots.members.recovery.disks import Disk, HostDisk
from runbook.snapshots.members.recovery.history import DELETION_VERBS, LogEvent, read_events
from runbook.snapshots.members.recovery.moment import NAMESPACES, rfc3339
from runbook.snapshots.members.remote_reader import Unreadable

QUIET_PAUSE_SECONDS = 60
"""Seconds between two deletions of one accident if nothing else was written: going back then loses nothing more."""
_NAMESPACE = re.compile(NAMESPACES + rb"([a-z0-9-]{1,63})")
_KUBEADM_CONFIG_KEY = b"/registry" + KUBEADM_CONFIG.encode()
_KUBE_SYSTEM_CONFIGMAP = re.compile(re.escape(_KUBEADM_CONFIG_KEY.rpartition(b"/")[0]) + rb"/[a-z0-9.-]{1,253}")
_PUT_PREFIXES = (NAMESPACES.decode(), _KUBEADM_CONFIG_KEY.decode())
_DELETE_PREFIXES = (NAMESPACES.decode(), f"{_KUBEADM_CONFIG_KEY.decode().rpartition('/')[0]}/")
"""How the keys begin whose puts and deletes :func:`find_deletions` looks at."""
_ALL_LATER_KEYS = b"\0"
"""As the end of a range in a request to etcd."""


class _DeletionStart(NamedTuple):
    """The first event of a deletion. ``key`` is empty for a namespace."""

    event: LogEvent
    writes_before: int
    namespace: str
    key: str


def find_deletions(changes: Iterable[LogEvent], since: float) -> tuple[int, tuple[NamespaceDeletion, ...]]:
    """Return the log's first revision, and the deletions after ``since``, oldest first.

    These are the newest deletion of each namespace, and that of kubeadm's ConfigMap with those just before it. An
    object that exists again does not count. A wide range with that ConfigMap is one deletion, whatever else it has.
    """
    first_revision = 0
    first_time = 0
    writes = 0
    starts: dict[bytes, _DeletionStart] = {}
    burst_start: _DeletionStart | None = None
    burst_end_time = 0
    for event in changes:
        first_revision = first_revision or event.revision
        first_time = first_time or event.time
        is_delete = event.verb in DELETION_VERBS
        if not is_delete and not event.key.startswith(CONSTANTLY_WRITTEN_KEYS):
            writes += 1
        config_start = starts.get(_KUBEADM_CONFIG_KEY)
        if is_delete and config_start and _is_in_wide_range(event.key, config_start.event):
            continue
        if namespace_match := _NAMESPACE.fullmatch(event.key):
            if not is_delete:
                starts.pop(event.key, None)
            elif event.key not in starts:
                starts[event.key] = _DeletionStart(event, writes, namespace_match[1].decode(), "")
        key = _KUBEADM_CONFIG_KEY if _is_in_range(_KUBEADM_CONFIG_KEY, event) else event.key
        if is_delete and _KUBE_SYSTEM_CONFIGMAP.fullmatch(key):
            if not burst_start or _is_wide_range(event) or event.time - burst_end_time > PAUSE_SECONDS:
                burst_start = _DeletionStart(event, writes, "kube-system", key.decode())
            burst_end_time = event.time
            if key == _KUBEADM_CONFIG_KEY:
                starts[key] = burst_start
        elif key == _KUBEADM_CONFIG_KEY:
            starts.pop(key, None)
    recent = (
        _with_range(
            NamespaceDeletion(namespace, event.revision, rfc3339(event.time), writes - writes_before, key), event
        )
        for event, writes_before, namespace, key in starts.values()
        if (event.time or first_time or since) >= since
    )
    return first_revision, tuple(sorted(recent, key=lambda deletion: deletion.revision))


def _with_range(deletion: NamespaceDeletion, event: LogEvent) -> NamespaceDeletion:
    if not _is_wide_range(event):
        return deletion
    end = "" if event.end == _ALL_LATER_KEYS else event.end.decode(errors="replace")
    return replace(deletion, in_wide_range=True, range_start=event.key.decode(errors="replace"), range_end=end)


def _is_in_range(key: bytes, event: LogEvent) -> bool:
    return event.key <= key and (key < event.end or event.end == _ALL_LATER_KEYS)


def _is_in_wide_range(key: bytes, event: LogEvent) -> bool:
    return _is_wide_range(event) and _is_in_range(key, event)


def _is_wide_range(event: LogEvent) -> bool:
    configmap_prefix = _KUBEADM_CONFIG_KEY.rpartition(b"/")[0]
    return bool(event.end) and not (event.key.startswith(configmap_prefix) and event.end.startswith(configmap_prefix))


def select_deletions_to_undo(all_deletions: Sequence[NamespaceDeletion]) -> Sequence[NamespaceDeletion]:
    """Return the deletion that is a fault, or else the newest, with those that led up to it; oldest first."""
    end = next((index for index, deletion in enumerate(all_deletions, 1) if deletion.is_fault), len(all_deletions))
    burst_starts = [
        index for index, pair in enumerate(itertools.pairwise(all_deletions[:end]), 1) if not _are_one_accident(*pair)
    ]
    return all_deletions[max(burst_starts, default=0) : end]


def is_undo_window_closing(cluster: ClusterFacts) -> bool:
    """Return True if the next compaction drops the revisions before a deletion."""
    return any(deletion.revision > cluster.compacted for deletion in cluster.deletions)


def describe_deletions(burst: Sequence[NamespaceDeletion]) -> str:
    """Return a sentence that says what was deleted, and when."""
    if burst[-1].in_wide_range:
        earlier = f"{describe_deletions(burst[:-1])}, and " if burst[:-1] else ""
        return earlier + _describe_range_deletion(burst[-1])
    namespaces = [deletion.namespace for deletion in burst if not deletion.key]
    shown = listed(namespaces[:5])
    if len(namespaces) > 5:
        shown += f" and {len(namespaces) - 5} more"
    noun = "namespaces" if len(namespaces) > 1 else "namespace"
    what = [f"the {noun} {shown}"] if namespaces else []
    if len(namespaces) < len(burst):
        what.append("the ConfigMap kubeadm-config")
    when = burst[0].time or f"revision {burst[0].revision}"
    return f"{' and '.join(what)} {'were' if len(burst) > 1 else 'was'} deleted at about {when}"


def _describe_range_deletion(deletion: NamespaceDeletion) -> str:
    start, end = deletion.range_start, deletion.range_end
    if not start:  # facts that an older release has saved
        keys = "a whole range of keys"
    elif not end:
        keys = "all keys" if start <= "/" else f"all keys from {start} on"
    elif end[:-1] == start[:-1] and ord(end[-1]) == ord(start[-1]) + 1:
        keys = f"all keys below {start}"
    else:
        keys = f"all keys from {start} up to {end}"
    size = f" ({plural(deletion.key_count, 'key')})" if deletion.key_count else ""
    when = deletion.time or f"revision {deletion.revision}"
    return f"one request to etcd deleted {printable(keys)}{size} at about {when}"


def _are_one_accident(earlier: NamespaceDeletion, later: NamespaceDeletion) -> bool:
    is_quiet = earlier.later == later.later
    if not (earlier.time and later.time):
        return is_quiet
    seconds = (datetime.fromisoformat(later.time) - datetime.fromisoformat(earlier.time)).total_seconds()
    return seconds <= (QUIET_PAUSE_SECONDS if is_quiet else PAUSE_SECONDS)


def with_deletions(cluster: ClusterFacts, disk: Disk, since: float) -> ClusterFacts:
    """Add the deletions after ``since``, or say how far the search has reached. Raises OSError."""
    if disk.is_skimmed and isinstance(disk, HostDisk):
        try:
            return _search_log_on_host(cluster, disk, since)
        except (SourceError, Unreadable) as error:
            if not _read_if_suspect(disk, since):
                cluster = replace(cluster, not_checked=(*cluster.not_checked, _describe_search_gap(disk, str(error))))
    logged, deleted = find_deletions(read_events(disk), since)
    return replace(cluster, logged=logged, deletions=deleted)


def _search_log_on_host(cluster: ClusterFacts, disk: HostDisk, since: float) -> ClusterFacts:
    _, any_time = find_deletions(log_search.search_events(disk, _PUT_PREFIXES, _DELETE_PREFIXES, counted=False), 0)
    if not any_time:
        return cluster
    logged, deleted = find_deletions(
        log_search.search_events(disk, _PUT_PREFIXES, _DELETE_PREFIXES, counted=True), since
    )
    return replace(cluster, logged=logged, deletions=deleted)


def _read_if_suspect(disk: HostDisk, since: float) -> bool:
    """Read the whole log if it seems to have a deletion. Return True if it was read."""
    with contextlib.suppress(Unreadable):
        if log_search.may_have_deleted(disk, _PUT_PREFIXES, since):
            disk.read_log()
            return bool(disk.log)
    return False


def _describe_search_gap(disk: Disk, why: str) -> NotChecked:
    first = next((event.time for event in read_events(disk) if event.time), 0)
    reach = rfc3339(first) or f"entry {disk.entries.first}"
    text = (
        f"triage may have missed deletions before {reach}, because it could not search the whole log on {disk.name} "
        f"({why})"
    )
    return NotChecked("deletions", disk.name, f"{text}; --deep reads all of it")
