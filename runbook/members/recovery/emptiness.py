"""The election's first question: which disks hold only a cluster that began on wiped disks. No host is asked.

A whole log without the cluster's setup is a suspicion. The database, a peer or a snapshot can refute it. For a cluster
that has workloads, or that kubeadm did not make, other data must confirm it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from runbook.cluster.identity import BY_KUBEADM, KUBE_SYSTEM, Marks
from runbook.members.recovery.candidate import Candidate, Relation, relation, started_empty

_FIRST_KEYS = (KUBE_SYSTEM.encode(), b"/masterleases/")
"""What an API server writes into an empty etcd at once: at its start, or because it has kept running."""


def is_wiped(candidate: Candidate) -> bool:
    """Return True for a member that started empty, and either never had a peer or never took a write."""
    log = candidate.log
    if not log or (len(log.changes) > 1 and any(data for _, data in candidate.entries.between(0, log.last_index))):
        return False
    return started_empty(candidate)


def with_witnesses(candidates: Sequence[Candidate], snapshot: Marks) -> list[Candidate]:
    """Mark those that seem to have started empty, but that a peer or the snapshot shows to be a real cluster."""

    def is_real(one: Candidate) -> bool:
        peers = _peers(one, candidates)
        if snapshot.real_uid and any(peer.marks and peer.marks.uid == snapshot.real_uid for peer in peers):
            return True
        return any(peer.is_set_up for peer in peers)

    return [replace(one, vouched=True) if started_empty(one) and is_real(one) else one for one in candidates]


def looks_empty(one: Candidate, candidates: Sequence[Candidate]) -> bool:
    """Return True if it started empty, unless it may be an etcd that has never served Kubernetes."""
    if not started_empty(one):
        return False
    if _is_apart_or_unused(one, candidates) or any(peer.shows_setup is False for peer in _peers(one, candidates)):
        return True
    return any(key in data for _, data in one.entries.between(0, one.log_end[1]) for key in _FIRST_KEYS)


def is_proven(one: Candidate, candidates: Sequence[Candidate], snapshot: Marks) -> bool:
    """Return True if data that looks empty cannot be a young cluster that never had the object of its setup."""
    peers = _peers(one, candidates)
    own = [peer.marks for peer in peers if peer.marks]
    in_use = any(marks.workloads for marks in own)
    if (one.setup is BY_KUBEADM and not in_use) or _is_apart_or_unused(one, candidates):
        return True
    uids, reach = {marks.uid for marks in own if marks.uid}, max(peer.reach for peer in peers)
    others = [c for c in candidates if c not in peers and not (c.marks and c.marks.uid in uids)]
    behind_snapshot = snapshot.uid not in uids and snapshot.revision > reach
    is_another = behind_snapshot or bool(one.setup is BY_KUBEADM and uids and snapshot.uid and snapshot.uid not in uids)
    if in_use:  # only data that has the setup shows that this cluster should have it too
        return any(other.is_set_up for other in others) or (is_another and snapshot.set_up)
    return behind_snapshot or any(other.database.revision > reach for other in others)


def _is_apart_or_unused(one: Candidate, candidates: Sequence[Candidate]) -> bool:
    if not is_wiped(one):
        return False
    if one.marks and one.marks.workloads:
        return any(other is not one and (other.log or other.database.applied) for other in candidates)
    return len(candidates) > 1 or one.database.revision == 1


def _peers(one: Candidate, candidates: Sequence[Candidate]) -> list[Candidate]:
    return [other for other in candidates if other is one or relation(one, other) is Relation.SAME]
