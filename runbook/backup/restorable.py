"""How far a restore from a store would reach now, according to its sidecars and the last segment of its log."""

from __future__ import annotations

from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.members.followed import restoring
from runbook.stores.base import Store, StoreTrouble
from runbook.stores.catalogue import Catalogue
from runbook.stores.sealing import Unsealable
from runbook.stores.sidecar import Sidecar, segment_name


@dataclass(frozen=True)
class Restorable:
    """``?latest`` restores ``revision``, which has all writes up to ``at`` (seconds since 1970); 0 if it would fail."""

    at: float = 0
    revision: int = 0


def of(store: Store, listed: Catalogue, cluster: str) -> Restorable:
    """Choose as a restore does."""
    if not listed.newest(cluster):
        return Restorable()
    try:
        (base,) = restoring.bases(store, cluster, "", listed=listed)
        end = base.end
    except (StoreTrouble, Refused, Unsealable):
        return Restorable()
    if end and base.segments[-1] == segment_name(base.sidecar.name, len(base.segments) - 1):
        return Restorable(end.at, end.revision)
    if base.segments:  # the log has a gap, or cannot be read
        return Restorable()
    return Restorable(_proven_time(base.sidecar, listed), base.sidecar.revision)


def _proven_time(chosen: Sidecar, listed: Catalogue) -> float:
    """A member without a leader may have missed any write since the last snapshot of a member with one."""
    if not chosen.leaderless:
        return chosen.taken.timestamp()
    for item in listed.items:
        if item.good and item.sidecar and item.sidecar.cluster == chosen.cluster and not item.sidecar.leaderless:
            return item.sidecar.taken.timestamp()
    return 0
