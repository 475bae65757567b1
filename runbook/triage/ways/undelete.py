"""The way ``undelete``. It loses no write, so it comes before a restore of the same moment."""

from __future__ import annotations

from runbook.base.text import listed
from runbook.model.repairs import Undelete
from runbook.planfile.repair import MAX_REPAIRS
from runbook.survey.cause import Cure
from runbook.survey.facts.etcd import Cluster, Deletion
from runbook.triage.deletions import described, to_undo
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work
from runbook.triage.ways.point_in_time import base_of
from runbook.triage.ways.restoring import with_option


class UndeleteObjects(WayOut):
    """Create the deleted objects again, through the API."""

    id = Cure.UNDELETE
    title = "undelete the objects"
    open_if = "as for `point-in-time`, if the cluster takes writes and a source has the objects"

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        burst = to_undo(s.cluster.deletions)
        if not burst:
            return self.closed("no recent deletion of a namespace was found; `runbook undelete` takes any object")
        why = described(burst)
        gone = [one.target for one in burst if not _entry(c, one, "")]
        if c.alarms or not c.serves_its_data or not _working_host(s):
            return self.closed(f"{why}, but an API server must take writes first")
        if any(one.in_wide_range for one in burst):
            return self.closed(f"{why} with a whole range of etcd's keys, so any other object may be gone too")
        if len(burst) > MAX_REPAIRS:
            return self.closed(f"{why}, but one `runbook undelete` takes at most {MAX_REPAIRS}")
        if burst[-1].target in gone:
            return self.closed(f"{why}, but etcd has compacted: name an older snapshot with --snapshot")
        if gone:
            why += f"; {listed(gone)} can only come back from an older snapshot"
        loses = "no other write; deleted volumes and old tokens do not come back"
        if any(not base_of(c, one) for one in burst if one.target not in gone):
            loses = f"the changes to these objects since the snapshot, but {loses}"
        if c.lacks_object:
            remark = why if gone else ""
            why += "; the control plane needs that"
            return self.opened(Rank.REPAIR, why, outage="none", loses=loses, remark=remark)
        why_not = "only you know whether the deletion was intended"
        return self.opened(Rank.OFFER, why, outage="none", loses=loses, why_not=why_not)

    def work(self, s: Situation) -> Work:
        entries = (_entry(s.cluster, one, _working_host(s)) for one in to_undo(s.cluster.deletions))
        return Work([one for one in entries if one])


def _working_host(s: Situation) -> str:
    """Return a host whose API server is ready, and reads the cluster's own data; "" if there is none."""
    ready = {host.name for host in s.facts.hosts if host.api and host.api.ready and not host.api.admin_error}
    return next((m.name for m in (*s.cluster.sound, *s.cluster.clients) if m.name in ready), "")


def _entry(c: Cluster, deletion: Deletion, via: str) -> Undelete | None:
    """Other ConfigMaps may have gone with kubeadm's. Those that exist are not touched."""
    target = f"configmaps -n {deletion.namespace}" if deletion.key else deletion.target
    base = base_of(c, deletion)
    if base.startswith("member://") and not deletion.key:
        return Undelete(target, via=via)
    if base:
        return Undelete(target, source=with_option(base, f"until=before-delete:{deletion.target}"), via=via)
    if 0 < (c.undoing.revision or 0) < deletion.revision:
        return Undelete(target, source=c.undoing.url, via=via)
    return None
