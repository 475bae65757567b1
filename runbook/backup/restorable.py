"""How far a restore from a store would reach now, according to its sidecars and what is read back of its log."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.backup.read_back import ReadBack
from runbook.base.errors import Refused
from runbook.members.followed import restoring
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.catalogue import Catalogue
from runbook.stores.sealing import Unsealable
from runbook.stores.sidecar import Sidecar


@dataclass(frozen=True)
class RestorePoint:
    """``?latest`` restores ``revision``, which has all writes up to ``at`` (seconds since 1970); 0 if it would fail."""

    at: float = 0
    revision: int = 0


def find_restore_point(
    store: Store, contents: Catalogue, cluster: str, read_back: ReadBack | None = None
) -> RestorePoint:
    """Choose as a restore does."""
    if not contents.newest(cluster):
        return RestorePoint()
    try:
        (base,) = restoring.find_bases(store, cluster, "", listed=contents)
        if base.segments and (read_back or ReadBack(store)).find_fault(base.sidecar, contents):
            return RestorePoint()
        end = base.end
    except (StoreTrouble, Refused, Unsealable):
        return RestorePoint()
    if end:
        return RestorePoint(end.at, end.revision)
    return RestorePoint(_proven_time(base.sidecar, contents), base.sidecar.revision)


def _proven_time(chosen: Sidecar, contents: Catalogue) -> float:
    """A member without a leader may have missed any write since the last snapshot of a member with one."""
    if not chosen.leaderless:
        return chosen.taken_at.timestamp()
    for item in contents.items:
        if item.is_good and item.sidecar and item.sidecar.cluster == chosen.cluster and not item.sidecar.leaderless:
            return item.sidecar.taken_at.timestamp()
    return 0
