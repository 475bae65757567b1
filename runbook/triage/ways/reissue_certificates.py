"""The way ``reissue-certificates``. Like a renewal, it comes before the ways that need valid certificates."""

from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, NEEDS_TO_RUN_ETCD, Cure, Need, Problem
from runbook.control_plane.facts.causes.certificates import OTHER_CA, REISSUABLE
from runbook.control_plane.facts.records.etcd import MemberFacts
from runbook.plan.repairs import Reissue
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work, advise_against_old_data, advise_stopping_etcd, join_evidence


class ReissueCertificatesRule(WayRule):
    """Give a host new keys and certificates."""

    id = Cure.REISSUE
    title = "issue new certificates"
    open_if = "a host has another host's certificates or another CA; only offered for a lost or damaged pair"
    needs = NEEDS_TO_RUN_ETCD | NEEDS_TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES}

    def judge(self, situation: Situation) -> Way:
        hosts = _find_hosts_to_reissue(situation)
        if not hosts:
            return self.rule_out("no certificate was found that needs to be issued again")
        if blockers := [
            problem
            for member in hosts
            for problem in situation.blockers(member, self.needs)
            if problem not in _find_reissuable_flaws(situation, member)
        ]:
            return self.rule_out(f"the host would fail with new certificates too: {join_evidence(blockers)}")
        why = join_evidence(flaw for member in hosts for flaw in _find_reissuable_flaws(situation, member))
        outage = "none for etcd; each API server is down for about a minute, one after the other"
        if not situation.cluster.has_quorum:
            outage = "the cluster stays down at least until the hosts have their certificates"
        if any(situation.faults_cured_by(member, self.id) for member in hosts):
            return self.offer(Rank.NEEDED_FIRST, why, outage=outage)
        return self.offer(Rank.BEST_OFFER, why, outage=outage, why_not="the right files may still exist")

    def plan_work(self, situation: Situation) -> Work:
        if stops := advise_against_old_data(situation):
            return Work(by_hand=stops)
        work = Work()
        for member in _find_hosts_to_reissue(situation):
            process = situation.process(member)
            flaw_remedies = {flaw.remedy for flaw in _find_reissuable_flaws(situation, member)}
            if obstacles := [
                remedy
                for remedy in situation.obstacles(member, self.needs, [self.id, Cure.RENEW])
                if remedy not in flaw_remedies
            ]:
                work.by_hand += obstacles
            elif (
                member.is_broken
                and process.unit
                and not (process.is_stopped or situation.faults_cured_by(member, self.id))
            ):
                work.by_hand.append(
                    advise_stopping_etcd(situation, member, "with new certificates, it might start an empty cluster")
                )
            else:
                files_only = member.is_broken or process.is_fenced or bool(situation.cluster.needs_restore)
                work.repairs.append(
                    Reissue(member.name, process.moved_manifest, process.config_file, files_only=files_only)
                )
        return work


def _find_reissuable_flaws(situation: Situation, member: MemberFacts) -> list[Problem]:
    return [problem for problem in situation.problems_on(member) if REISSUABLE in problem.details]


def _find_hosts_to_reissue(situation: Situation) -> list[MemberFacts]:
    """Return the hosts. Those with another CA come alone, so that any other host can give the right one."""
    hosts = [member for member in situation.hosts if _find_reissuable_flaws(situation, member)]
    strangers = [
        member for member in hosts if any(flaw.cause is OTHER_CA for flaw in _find_reissuable_flaws(situation, member))
    ]
    return strangers or [member for member in hosts if situation.faults_cured_by(member, Cure.REISSUE)] or hosts
