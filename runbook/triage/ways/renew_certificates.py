"""The way ``renew-certificates``. Every other way needs valid certificates, so it comes before them."""

from __future__ import annotations

from runbook.model.repairs import Renew
from runbook.survey.cause import TO_RUN_API, TO_RUN_ETCD, Cure, Need
from runbook.survey.causes.certificates import BY_HAND, KEY_LOST
from runbook.survey.facts.etcd import COPIED, Data, Member
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work, against_old_data, said, stop_etcd


class RenewCertificates(WayOut):
    """Sign a host's certificates again."""

    id = Cure.RENEW
    title = "renew certificates"
    open_if = "a certificate has expired or one of etcd's own keys is lost, and the host's clock is right"
    needs = TO_RUN_ETCD | TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES}

    def judge(self, s: Situation) -> Way:
        hosts = _to_renew(s)
        if not hosts:
            return self.closed("no expired certificate was found on a member that keeps its data")
        if found := [one for m in hosts for one in s.blockers(m, self.needs)]:
            return self.closed(f"a renewal would fail: {said(found)}")
        why = f"{said(one for m in hosts for one in s.cured(m, self.id))}; a restore would not renew them"
        outage = "none for etcd; each API server is down for about a minute, one after the other"
        if not s.cluster.quorum:
            outage = "the cluster stays down at least until the certificates are renewed"
        return self.opened(Rank.NEEDED_FIRST, why, outage=outage)

    def work(self, s: Situation) -> Work:
        if stops := against_old_data(s):
            return Work(by_hand=stops)
        work = Work()
        for m in _to_renew(s):
            process = s.process(m)
            faults = s.cured(m, self.id)
            manual_renewals = [one.remedy for one in faults if BY_HAND in one.details]
            obstacles = manual_renewals or s.obstacles(m, self.needs, [self.id])
            if obstacles:
                work.by_hand += obstacles
            elif m.broken and not (s.cluster.stacked or process.is_stopped):
                work.by_hand.append(stop_etcd(s, m, "with new certificates, the API servers would read its data"))
            else:
                files_only = _must_not_start(s, m)
                work.repairs.append(Renew(m.name, process.moved_manifest, process.config_file, files_only=files_only))
        return work


def _lacks_key(s: Situation, m: Member) -> bool:
    return any(one.cause is KEY_LOST for one in s.on(m))


def _to_renew(s: Situation) -> list[Member]:
    """Return the hosts whose certificates fail. A replacement renews expired ones itself."""
    replaced = s.cluster.broken if s.cluster.viable and s.cluster.stacked else []
    replaced = [m for m in replaced if not any(BY_HAND in one.details for one in s.on(m))]
    return [m for m in s.hosts if s.cured(m, Cure.RENEW) and (m not in replaced or _lacks_key(s, m))]


def _must_not_start(s: Situation, m: Member) -> bool:
    """Return True if a start could show the workers another cluster, or has no usable data to start on."""
    if s.cluster.needs_restore:
        return True
    if not (m.node.is_member or s.cluster.viable):  # the restore that must follow starts this API server
        return True
    if m.has_own_cluster or m.data is Data.MISSING or m.fault == COPIED or s.process(m).is_fenced:
        return True
    return m.broken and (_lacks_key(s, m) or not s.cluster.stacked)
