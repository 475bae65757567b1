"""Whether the members' own data is older than a copy beside it, although a quorum runs or could start on it."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import Copy, CopyKind
from runbook.snapshots.sources.copies.ranking import Ranking
from runbook.snapshots.sources.copies.timing import has_replaced


def was_saved_meanwhile(copy: Copy, serving: Copy, disks: Sequence[Disk]) -> bool:
    """Return True for a backup that is ahead only because the members have gone on since their disks were read."""
    if copy.unusable or not copy.is_ahead_of(serving) or not lineage.fit_one_log(copy, serving):
        return False
    if lineage.relate(copy, serving).relation is lineage.Relation.FORKED:
        return False
    reached = max(disk.revision_now() for disk in disks)
    return not (reached and copy.is_ahead_of(replace(serving, revision=reached)))


def find_unexplained_copies(member: Copy, ranking: Ranking) -> tuple[str, ...]:
    """Return the copies of this cluster with writes that the members lack, though no restore has given these up."""
    sources = []
    for copy in ranking.lacked_by(member):
        # The search looks into no other hidden directory.
        is_of_a_run = copy.kind is CopyKind.SET_ASIDE and "/." in copy.source
        is_ours = lineage.have_one_uid(copy, member) and not copy.misfits
        if is_ours and not (is_of_a_run or _has_given_up(member, copy)):
            sources.append(copy.source)
    return tuple(sources)


def _has_given_up(member: Copy, copy: Copy) -> bool:
    if member.obeyed:
        return True
    if lineage.continues(copy, member):
        return False
    return has_replaced(member, copy) or bool(member.raft.restored_at and not lineage.fit_one_log(member, copy))


def why_restore_is_needed(cluster: ClusterFacts, member: Copy, ranking: Ranking) -> str:
    """Return why the cluster needs a restore, and not only a start; "" if it may start on the members' data."""
    if cluster.has_quorum or not cluster.is_viable:
        return ""
    # A majority has every acknowledged write. Fewer members may only have fallen behind a silent one.
    if sum(not (member.is_silent or member.is_broken) for member in cluster.voting_members) < cluster.majority:
        return ""
    if ranking.chosen and ranking.chosen != member:
        return f"the members' data has gone back in time: {ranking.chosen.source} has a later state of it"
    replaced = (copy for copy in ranking.lacked if lineage.have_one_uid(copy, member) and not copy.misfits)
    if member.obeyed and any(copy.is_ahead_of(member) for copy in replaced):
        return (
            "the members' data was restored by hand, so etcd would start with lower revisions than its clients have "
            "already seen"
        )
    return ""
