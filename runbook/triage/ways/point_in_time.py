"""The way ``point-in-time``. A deletion is no fault, unless the control plane needs the object."""

from __future__ import annotations

from dataclasses import replace

from runbook.base.text import listed
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster, Deletion
from runbook.triage.deletions import described, to_undo
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way
from runbook.triage.ways.restoring import Restore, after, passed_over, with_option


class PointInTime(Restore):
    """Restore the moment before a deletion."""

    id = Cure.POINT
    title = "restore a point in time"
    open_if = "a namespace or the ConfigMap `kubeadm-config` was deleted in the last two hours (`--since`)"
    lost = "all later changes"

    def choose(self, s: Situation) -> Way:
        c = s.cluster
        if not c.deletions:
            why = "no recent deletion of a namespace was found; for other accidents, see `runbook history`"
            return self.closed(why)
        burst = to_undo(c.deletions)
        why = described(burst)
        taken = c.undoing.revision
        deletion = next((one for one in burst if base_of(c, one)), burst[0])
        base = base_of(c, deletion)
        if not base and taken and taken < deletion.revision:
            return self.closed(f"{why}, but etcd has compacted, and its log begins after the snapshot")
        if gone := burst[: burst.index(deletion)]:
            why += f"; {listed(one.target for one in gone)} can only come back from an older snapshot"
        why += "; the control plane needs that" if c.lacks_object else "; restore only if that was an accident"
        source = base and with_option(base, f"until=before-delete:{deletion.target}")
        loses = f"every change since then, in all namespaces; writes to objects so far: {deletion.later}"
        later = _why_not(c, source)
        rank = Rank.OFFER if later else Rank.BEST_RESTORE  # without a quorum, one restore cures both faults
        way = self.restoring(c, rank, why, source, loses, after(deletion.revision - 1), later)
        remark = why if gone else f"this restore undoes the deletion of {listed(one.target for one in burst)}"
        if c.other_source and base == c.other_source.url:
            origin = f"; the source is {c.other_source.what.removesuffix(',')}"
            return replace(way, why=way.why + origin, remark=remark + origin)
        return replace(way, remark=remark)


def _why_not(c: Cluster, source: str) -> str:
    if not c.lacks_object:
        return "only you know whether the deletion was intended"
    if not c.serves_its_data and (c.viable or not source):
        return "the cluster must serve first"
    return passed_over(c) if c.other_source or not c.survivor else ""


def snapshot_reaches(c: Cluster, deletion: Deletion) -> bool:
    """Return True if the given snapshot is from before a deletion, and etcd's log has every write since."""
    taken = c.undoing.revision
    return bool(taken and c.logged - 1 <= taken < deletion.revision)


def base_of(c: Cluster, deletion: Deletion) -> str:
    """Return the source that reaches the moment before a deletion; "" if none is known."""
    taken = c.undoing.revision
    if c.other_source and c.other_source.has_log:
        return c.other_source.url if c.compacted < deletion.revision else ""
    if snapshot_reaches(c, deletion):
        return c.undoing.url  # the next compaction does not close this window
    first = c.compacted if c.saved_since is None else min(c.compacted, c.saved_since)
    if c.survivor and not c.disputed and first < deletion.revision:
        return c.survivor
    return "" if taken else c.undoing.url
