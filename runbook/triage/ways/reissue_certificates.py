"""The way ``reissue-certificates``. Like a renewal, it comes before the ways that need valid certificates."""

from __future__ import annotations

from runbook.model.repairs import Reissue
from runbook.survey.cause import TO_RUN_API, TO_RUN_ETCD, Cure, Need, Problem
from runbook.survey.causes.certificates import OTHER_CA, REISSUABLE
from runbook.survey.facts.etcd import Member
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work, against_old_data, said, stop_etcd


class ReissueCertificates(WayOut):
    """Give a host new keys and certificates."""

    id = Cure.REISSUE
    title = "issue new certificates"
    open_if = "a host has another host's certificates or another CA; only offered for a lost or damaged pair"
    needs = TO_RUN_ETCD | TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES}

    def judge(self, s: Situation) -> Way:
        hosts = _to_reissue(s)
        if not hosts:
            return self.closed("no certificate was found that runbook should issue anew")
        if found := [one for m in hosts for one in s.blockers(m, self.needs) if one not in _flaws(s, m)]:
            return self.closed(f"the host would fail with new certificates too: {said(found)}")
        why = said(one for m in hosts for one in _flaws(s, m))
        outage = "none for etcd; each API server is down for about a minute, one after the other"
        if not s.cluster.quorum:
            outage = "the cluster stays down at least until the hosts have their certificates"
        if any(s.cured(m, self.id) for m in hosts):
            return self.opened(Rank.NEEDED_FIRST, why, outage=outage)
        return self.opened(Rank.BEST_OFFER, why, outage=outage, why_not="the right files may still exist")

    def work(self, s: Situation) -> Work:
        if stops := against_old_data(s):
            return Work(by_hand=stops)
        work = Work()
        for m in _to_reissue(s):
            process = s.process(m)
            own = {one.remedy for one in _flaws(s, m)}
            if obstacles := [one for one in s.obstacles(m, self.needs, [self.id, Cure.RENEW]) if one not in own]:
                work.by_hand += obstacles
            elif m.broken and process.unit and not (process.is_stopped or s.cured(m, self.id)):
                work.by_hand.append(stop_etcd(s, m, "with new certificates, it might start an empty cluster"))
            else:
                files_only = m.broken or process.is_fenced or bool(s.cluster.needs_restore)
                work.repairs.append(Reissue(m.name, process.moved_manifest, process.config_file, files_only=files_only))
        return work


def _flaws(s: Situation, m: Member) -> list[Problem]:
    return [one for one in s.on(m) if REISSUABLE in one.details]


def _to_reissue(s: Situation) -> list[Member]:
    """Return the hosts. Those with another CA come alone, so that any other host can give the right one."""
    hosts = [m for m in s.hosts if _flaws(s, m)]
    strangers = [m for m in hosts if any(one.cause is OTHER_CA for one in _flaws(s, m))]
    return strangers or [m for m in hosts if s.cured(m, Cure.REISSUE)] or hosts
