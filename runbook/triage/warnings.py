"""What matters on every way, and is no problem of the cluster. Pure."""

from collections.abc import Iterator

from runbook.base.text import listed
from runbook.control_plane.facts import migrations
from runbook.control_plane.facts.copies.deletions import is_undo_window_closing, select_deletions_to_undo
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts, list_names
from runbook.hosts.programs.identity import BY_KUBEADM
from runbook.hosts.programs.kubeadm_objects import UPLOAD_CONFIG
from runbook.triage.decision import WAYS
from runbook.triage.history_keeper import choose_history_keeper
from runbook.triage.situation import Situation
from runbook.triage.way import Way
from runbook.triage.ways.fence import FenceEmpty
from runbook.triage.ways.point_in_time import does_snapshot_reach


def find_warnings(situation: Situation, recommended: Way | None = None) -> Iterator[tuple[str, str]]:
    """Yield ID and text of each warning. ``recommended`` is the way that is shown above the warnings."""
    cluster = situation.cluster
    yield from cluster.notes
    empty = [
        member
        for member in cluster.members
        if member.data is MemberDataState.EMPTY and not situation.process(member).is_fenced
    ]
    if empty:
        yield "empty-cluster", _describe_empty_cluster(situation, empty, recommended)
    if snapshot := cluster.empty_snapshot:
        yield (
            "snapshot-empty",
            f"{snapshot} is a snapshot of an empty cluster, so no plan uses it: name an older snapshot",
        )
    for unnamed in cluster.unnamed:
        if unnamed not in cluster.unnamed_running_members:
            advice = "name it too" if unnamed.shares_cluster else "the named hosts are not in its cluster"
            yield "member-not-named", f"{unnamed.says}: {advice}"
    if cluster.unconfigured:
        yield "no-kubeadm-config", _describe_missing_config(cluster)
    if cluster.is_viable and (passed_over := cluster.passed_over.names):
        text = (
            f"the data of {listed(passed_over)} may contain writes that the other members lack, for example after "
            "--force-new-cluster"
        )
        yield "passed-over", f"{text}: copy that data directory before the member is replaced"
    if cluster.kept:
        text = f"an open run has kept a snapshot of revision {cluster.kept.revision} in {cluster.kept.url}"
        yield (
            "run-kept-snapshot",
            f"{text}; do not `finish` that run yet, and if you have a newer backup, name it with --snapshot",
        )
    if not cluster.copies:
        yield from migrations.warn_by_revisions(cluster)
    yield from _warn_of_deletions(situation)


def _has_plan_that_stops_empty_cluster(situation: Situation, way: Way) -> bool:
    if not way.plan or way.blocked_by:
        return False
    return way.id is FenceEmpty.id or WAYS[way.id].stops_empty_cluster(situation, way)


def _describe_empty_cluster(situation: Situation, empty: list[MemberFacts], recommended: Way | None) -> str:
    if FenceEmpty().judge(situation).open:
        advice = "that cluster must be stopped soon, so begin with the steps above now"
        if recommended and _has_plan_that_stops_empty_cluster(situation, recommended):
            advice = "the plan above stops that cluster, so run the plan now"
        danger = f"kubelets that read from it may delete their pods: {advice}"
    elif situation.cluster.stacked:
        danger = (
            "kubelets that reach its API server may delete their pods: take that API server out of the load balancer "
            "now"
        )
    else:
        danger = "every API server may read from it, and kubelets then delete their pods: stop that etcd now"
    state = "can look healthy" if any(member.answers for member in empty) else "does not answer now, but may later"
    return f"the empty cluster on {list_names(empty)} {state}; {danger}"


def _describe_missing_config(cluster: ClusterFacts) -> str:
    text = f"the cluster has no {cluster.setup.name}: make sure that its data is yours"
    if cluster.setup == BY_KUBEADM:
        undelete = "runbook undelete configmap/kube-system/kubeadm-config --snapshot BACKUP --host HOST"
        text += f"; joins and upgrades need it, and `{undelete}` brings it back"
        text += f"; without a backup, type `{UPLOAD_CONFIG}` with your kubeadm configuration"
    return text


def _has_repair_kept_history(cluster: ClusterFacts) -> bool:
    saved_since = cluster.saved_since
    return saved_since is not None and any(saved_since < deletion.revision for deletion in cluster.deletions)


def _warn_of_deletions(situation: Situation) -> Iterator[tuple[str, str]]:
    cluster = situation.cluster
    if is_undo_window_closing(cluster) and not all(
        does_snapshot_reach(cluster, deletion) for deletion in select_deletions_to_undo(cluster.deletions)
    ):
        text = (
            "etcd forgets the deleted objects at its next compaction, within minutes. After that, they can come only "
            "from a snapshot"
        )
        if not choose_history_keeper(situation):
            text += (
                ". A restart or a certificate renewal cannot save a copy of them first, because no host has both "
                "verified data and enough free space"
            )
        elif situation.faults:
            text += ", or from the copy that triage's repair or restore keeps on the hosts until `runbook finish`"
        yield "window-closes", text
    elif not is_undo_window_closing(cluster) and _has_repair_kept_history(cluster):
        text = (
            "etcd has forgotten the deleted objects, but a repair has kept a copy of them. `runbook finish` deletes "
            "that copy"
        )
        yield "window-closes", text
    undone = select_deletions_to_undo(cluster.deletions)
    if earlier := [deletion for deletion in cluster.deletions if deletion.revision < undone[0].revision]:
        text = listed(
            f"{deletion.target} at {deletion.time or f'revision {deletion.revision}'}" for deletion in earlier[-5:]
        )
        advice = "to undo one of them too, write its name after `before-delete:` in the plan"
        yield "more-deletions", f"earlier deletions ({len(earlier)}) are not undone. The most recent: {text}; {advice}"
