"""The way ``point-in-time``. A deletion is no fault, unless the control plane needs the object."""

from dataclasses import replace

from runbook.base.text import listed
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.deletions import describe_deletions, select_deletions_to_undo
from runbook.control_plane.facts.records.etcd import ClusterFacts, NamespaceDeletion
from runbook.plan.recovery_url import with_option
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import RestoreRule, describe_unverified_data, losses_after


class PointInTime(RestoreRule):
    """Restore the moment before a deletion."""

    id = Cure.POINT
    title = "restore a point in time"
    open_if = "a namespace, the ConfigMap `kubeadm-config` or all keys were deleted in the last two hours (`--since`)"
    lost = "all later changes"

    def judge_source(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if not cluster.deletions:
            why = "no recent deletion of a namespace was found; for other accidents, see `runbook history`"
            return self.rule_out(why)
        burst = select_deletions_to_undo(cluster.deletions)
        why = describe_deletions(burst)
        snapshot_revision = cluster.undo_snapshot.revision
        deletion = next((deletion for deletion in burst if find_source_before(cluster, deletion)), burst[0])
        base = find_source_before(cluster, deletion)
        if not base and snapshot_revision and snapshot_revision < deletion.revision:
            return self.rule_out(
                f"{why}, but etcd has compacted those revisions, and its log does not reach back to the snapshot"
            )
        if gone := burst[: burst.index(deletion)]:
            why += f"; {listed(deletion.target for deletion in gone)} can only come back from an older snapshot"
        why += (
            "; the control plane needs what was deleted"
            if cluster.lacks_needed_object
            else "; restore only if that was an accident"
        )
        source = base and with_option(base, f"until=before-delete:{deletion.target}")
        loses = f"every change since the deletion, in all namespaces (writes to objects so far: {deletion.later})"
        why_not = _why_not(cluster, source)
        rank = Rank.OFFER if why_not else Rank.BEST_RESTORE  # without a quorum, one restore cures both faults
        way = self.offer_restore(cluster, rank, why, source, loses, losses_after(deletion.revision - 1), why_not)
        undone = listed("those keys" if deletion.in_wide_range else deletion.target for deletion in burst)
        remark = why if gone else f"this restore undoes the deletion of {undone}"
        if cluster.other_source and base == cluster.other_source.url:
            origin = f"; the source is {cluster.other_source.what.removesuffix(',')}"
            return replace(way, why=way.why + origin, remark=remark + origin)
        return replace(way, remark=remark)


def _why_not(cluster: ClusterFacts, source: str) -> str:
    if not cluster.lacks_needed_object:
        return "only you know whether the deletion was intended"
    if not cluster.serves_its_data and (cluster.is_viable or not source):
        return "the cluster must serve first"
    return describe_unverified_data(cluster) if cluster.other_source or not cluster.survivor else ""


def does_snapshot_reach(cluster: ClusterFacts, deletion: NamespaceDeletion) -> bool:
    """Return True if the given snapshot is from before a deletion, and etcd's log has every write since."""
    snapshot_revision = cluster.undo_snapshot.revision
    return bool(snapshot_revision and cluster.logged - 1 <= snapshot_revision < deletion.revision)


def find_source_before(cluster: ClusterFacts, deletion: NamespaceDeletion) -> str:
    """Return the source that reaches the moment before a deletion; "" if none is known."""
    snapshot_revision = cluster.undo_snapshot.revision
    if cluster.other_source and cluster.other_source.has_log:
        return cluster.other_source.url if cluster.compacted < deletion.revision else ""
    if does_snapshot_reach(cluster, deletion):
        return cluster.undo_snapshot.url  # the next compaction does not close this window
    first = cluster.compacted if cluster.saved_since is None else min(cluster.compacted, cluster.saved_since)
    if cluster.survivor and not cluster.hashes_disagree and first < deletion.revision:
        return cluster.survivor
    return "" if snapshot_revision else cluster.undo_snapshot.url
