"""Find the recent deletions in a member's log: here if all of it was read, and otherwise on its host."""

from __future__ import annotations

import contextlib
from dataclasses import replace

from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import KUBEADM_CONFIG
from runbook.hosts.upload import SourceTrouble
from runbook.members.recovery import log_search
from runbook.members.recovery.disks import Disk, HostDisk
from runbook.members.recovery.history import events
from runbook.members.recovery.moment import NAMESPACES, rfc3339
from runbook.members.remote_reader import Unreadable
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.gaps import NotChecked
from runbook.triage.deletions import deletions

_CONFIG = ETCD_PREFIX + KUBEADM_CONFIG
_PUT = (NAMESPACES.decode(), _CONFIG)
_DELETED = (NAMESPACES.decode(), f"{_CONFIG.rpartition('/')[0]}/")
"""How the keys begin whose puts and deletes :func:`deletions` looks at."""


def with_deletions(c: Cluster, disk: Disk, since: float) -> Cluster:
    """Add the deletions after ``since``, or say how far the search has reached. Raises OSError."""
    if disk.skimmed and isinstance(disk, HostDisk):
        try:
            return _on_host(c, disk, since)
        except (SourceTrouble, Unreadable) as error:
            if not _read_if_suspect(disk, since):
                c = replace(c, not_checked=(*c.not_checked, _gap(disk, str(error))))
    logged, deleted = deletions(events(disk), since)
    return replace(c, logged=logged, deletions=deleted)


def _on_host(c: Cluster, disk: HostDisk, since: float) -> Cluster:
    _, any_time = deletions(log_search.events(disk, _PUT, _DELETED, counted=False), 0)
    if not any_time:
        return c
    logged, deleted = deletions(log_search.events(disk, _PUT, _DELETED, counted=True), since)
    return replace(c, logged=logged, deletions=deleted)


def _read_if_suspect(disk: HostDisk, since: float) -> bool:
    """Read the whole log if it seems to have a deletion. Return True if it was read."""
    with contextlib.suppress(Unreadable):
        if log_search.may_have_deleted(disk, _PUT, since):
            disk.read_log()
            return bool(disk.log)
    return False


def _gap(disk: Disk, why: str) -> NotChecked:
    first = next((event.time for event in events(disk) if event.time), 0)
    reach = rfc3339(first) or f"entry {disk.entries.first}"
    said = f"deletions before {reach} may be missed, because {disk.name} cannot search its log fully ({why})"
    return NotChecked("deletions", disk.name, f"{said}; --deep reads all of it")
