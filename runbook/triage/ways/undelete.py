"""The way ``undelete``. It loses no write, so it comes before a restore of the same moment."""

from runbook.base.text import listed
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.deletions import describe_deletions, select_deletions_to_undo
from runbook.control_plane.facts.records.etcd import ClusterFacts, NamespaceDeletion
from runbook.plan.file.repair import MAX_REPAIRS
from runbook.plan.recovery_url import with_option
from runbook.plan.repairs import Undelete
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work
from runbook.triage.ways.point_in_time import find_source_before


class UndeleteObjects(WayRule):
    """Create the deleted objects again, through the API."""

    id = Cure.UNDELETE
    title = "undelete the objects"
    open_if = "as for `point-in-time`, if the cluster takes writes and a source has the objects"

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        burst = select_deletions_to_undo(situation.cluster.deletions)
        if not burst:
            return self.rule_out("no recent deletion of a namespace was found; `runbook undelete` takes any object")
        why = describe_deletions(burst)
        gone = [deletion.target for deletion in burst if not _make_undelete(cluster, deletion, "")]
        if cluster.alarms or not cluster.serves_its_data or not _find_working_host(situation):
            return self.rule_out(f"{why}, but this option needs an API server that accepts writes")
        if any(deletion.in_wide_range for deletion in burst):
            return self.rule_out(f"{why}, so objects of any kind and namespace may be gone")
        if len(burst) > MAX_REPAIRS:
            return self.rule_out(f"{why}, but one `runbook undelete` takes at most {MAX_REPAIRS}")
        if burst[-1].target in gone:
            return self.rule_out(
                f"{why}, but etcd has compacted those revisions: name an older snapshot with --snapshot"
            )
        if gone:
            why += f"; {listed(gone)} can only come back from an older snapshot"
        loses = "no other changes. Deleted volumes and old tokens do not come back"
        if any(not find_source_before(cluster, deletion) for deletion in burst if deletion.target not in gone):
            loses = f"the changes to these objects since the snapshot, but {loses}"
        if cluster.lacks_needed_object:
            remark = why if gone else ""
            why += "; the control plane needs what was deleted"
            return self.offer(Rank.REPAIR, why, outage="none", loses=loses, remark=remark)
        why_not = "only you know whether the deletion was intended"
        return self.offer(Rank.OFFER, why, outage="none", loses=loses, why_not=why_not)

    def plan_work(self, situation: Situation) -> Work:
        entries = (
            _make_undelete(situation.cluster, deletion, _find_working_host(situation))
            for deletion in select_deletions_to_undo(situation.cluster.deletions)
        )
        return Work([repair for repair in entries if repair])


def _find_working_host(situation: Situation) -> str:
    """Return a host whose API server is ready, and reads the cluster's own data; "" if there is none."""
    ready = {host.name for host in situation.facts.hosts if host.api and host.api.ready and not host.api.admin_error}
    return next(
        (
            member.name
            for member in (*situation.cluster.healthy_voters, *situation.cluster.clients)
            if member.name in ready
        ),
        "",
    )


def _make_undelete(cluster: ClusterFacts, deletion: NamespaceDeletion, via: str) -> Undelete | None:
    """Return the repair that undoes this deletion; None if no source has the objects from before it.

    If kubeadm's ConfigMap was deleted, the repair covers all ConfigMaps of the namespace, because others may have been
    deleted with it. ConfigMaps that exist are not touched.
    """
    target = f"configmaps -n {deletion.namespace}" if deletion.key else deletion.target
    base = find_source_before(cluster, deletion)
    if base.startswith("member://") and not deletion.key:
        return Undelete(target, via=via)
    if base:
        return Undelete(target, source=with_option(base, f"until=before-delete:{deletion.target}"), via=via)
    if 0 < (cluster.undo_snapshot.revision or 0) < deletion.revision:
        return Undelete(target, source=cluster.undo_snapshot.url, via=via)
    return None
