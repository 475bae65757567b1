"""What differs in the saved facts of earlier releases. They have no ranking of the copies, so revisions are compared.

Today's facts take the same way if the ranking does not have the copy in question.
"""

from collections.abc import Iterator

from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState


def warn_by_revisions(cluster: ClusterFacts) -> Iterator[tuple[str, str]]:
    """Yield the ID and text of a warning for each copy with a higher revision than the members' data."""
    highest = max((member.revision for member in cluster.members), default=0)
    if cluster.survivor and not cluster.has_quorum and (cluster.snapshot.revision or 0) > highest:
        yield "snapshot-newer", "the snapshot has a higher revision than every database: preview both plans"
    newest = max((member.revision for member in cluster.members if member.data is not MemberDataState.EMPTY), default=0)
    for data in cluster.set_aside:
        if not cluster.other_source and data.revision > newest:
            text = f"{data.directory} on {data.member} has a higher revision than the members' data, {data.revision}"
            yield "set-aside-newer", f"{text}; to use it instead, restore {data.url}"


def describe_revisions(cluster: ClusterFacts) -> str:
    """Describe the revisions of the snapshot and of the members. Return "" if the snapshot's is higher or unknown."""
    snapshot_revision = cluster.snapshot.revision or 0
    newest = max((member.revision for member in cluster.members if member.data is MemberDataState.INTACT), default=0)
    if cluster.other_source and cluster.other_source.revision is not None:
        newest = max(newest, cluster.other_source.revision)
    if newest >= snapshot_revision > 0:
        return f"the snapshot has revision {snapshot_revision}, and the members have {newest}"
    return ""


def is_above_the_disks(cluster: ClusterFacts, revision: int | None) -> bool:
    """Return True if the members' disks offer a source, and this revision is higher than that source's."""
    on_disk = cluster.other_source.revision if cluster.other_source else None
    return on_disk is not None and revision is not None and on_disk < revision
