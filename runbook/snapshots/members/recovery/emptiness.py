"""The election's first question: which disks hold only a cluster that began on wiped disks. No host is asked.

A whole log without the cluster's setup is a suspicion. The database, a peer or a snapshot can refute it. For a cluster
that has workloads, or that kubeadm did not make, other data must confirm it.
"""

from collections.abc import Sequence
from dataclasses import replace

from runbook.hosts.programs.identity import BY_KUBEADM, KUBE_SYSTEM, ClusterMarks
from runbook.snapshots.members.recovery.candidate import Candidate, LogRelation, relate_logs, started_empty

_FIRST_KEYS = (KUBE_SYSTEM.encode(), b"/masterleases/")
"""What an API server writes into an empty etcd at once: at its start, or because it has kept running."""


def is_wiped(candidate: Candidate) -> bool:
    """Return True for a member that started empty, and either never had a peer or never took a write."""
    log = candidate.log
    if not log or (len(log.changes) > 1 and any(data for _, data in candidate.entries.between(0, log.last_index))):
        return False
    return started_empty(candidate)


def with_witnesses(candidates: Sequence[Candidate], snapshot: ClusterMarks) -> list[Candidate]:
    """Mark those that seem to have started empty, but that a peer or the snapshot shows to be a real cluster."""

    def is_real(candidate: Candidate) -> bool:
        peers = _find_peers(candidate, candidates)
        if snapshot.real_uid and any(
            peer.cluster_identity and peer.cluster_identity.uid == snapshot.real_uid for peer in peers
        ):
            return True
        return any(peer.is_set_up for peer in peers)

    return [
        replace(candidate, is_vouched_for=True) if started_empty(candidate) and is_real(candidate) else candidate
        for candidate in candidates
    ]


def looks_empty(candidate: Candidate, candidates: Sequence[Candidate]) -> bool:
    """Return True if it started empty, unless it may be an etcd that has never served Kubernetes."""
    if not started_empty(candidate):
        return False
    if _is_apart_or_unused(candidate, candidates) or any(
        peer.shows_setup is False for peer in _find_peers(candidate, candidates)
    ):
        return True
    return any(key in data for _, data in candidate.entries.between(0, candidate.log_end[1]) for key in _FIRST_KEYS)


def is_proven(candidate: Candidate, candidates: Sequence[Candidate], snapshot: ClusterMarks) -> bool:
    """Return True if data that looks empty cannot be a young cluster that never had the object of its setup."""
    peers = _find_peers(candidate, candidates)
    peer_marks = [peer.cluster_identity for peer in peers if peer.cluster_identity]
    in_use = any(marks.workloads for marks in peer_marks)
    if (candidate.cluster_setup is BY_KUBEADM and not in_use) or _is_apart_or_unused(candidate, candidates):
        return True
    uids, reach = {marks.uid for marks in peer_marks if marks.uid}, max(peer.revision_bound for peer in peers)
    others = [
        other
        for other in candidates
        if other not in peers and not (other.cluster_identity and other.cluster_identity.uid in uids)
    ]
    behind_snapshot = snapshot.uid not in uids and snapshot.revision > reach
    is_another = behind_snapshot or bool(
        candidate.cluster_setup is BY_KUBEADM and uids and snapshot.uid and snapshot.uid not in uids
    )
    if in_use:  # only data that has the setup shows that this cluster should have it too
        return any(other.is_set_up for other in others) or (is_another and snapshot.set_up)
    return behind_snapshot or any(other.database.revision > reach for other in others)


def _is_apart_or_unused(candidate: Candidate, candidates: Sequence[Candidate]) -> bool:
    if not is_wiped(candidate):
        return False
    if candidate.cluster_identity and candidate.cluster_identity.workloads:
        return any(other is not candidate and (other.log or other.database.applied) for other in candidates)
    return len(candidates) > 1 or candidate.database.revision == 1


def _find_peers(candidate: Candidate, candidates: Sequence[Candidate]) -> list[Candidate]:
    return [other for other in candidates if other is candidate or relate_logs(candidate, other) is LogRelation.SAME]
