"""The way ``renew-certificates``. Every other way needs valid certificates, so it comes before them."""

from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, NEEDS_TO_RUN_ETCD, Cure, Need
from runbook.control_plane.facts.causes.certificates import BY_HAND, KEY_LOST
from runbook.control_plane.facts.records.etcd import COPIED, MemberDataState, MemberFacts
from runbook.plan.repairs import Renew
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work, advise_against_old_data, advise_stopping_etcd, join_evidence


class RenewCertificatesRule(WayRule):
    """Sign a host's certificates again."""

    id = Cure.RENEW
    title = "renew certificates"
    open_if = "a certificate has expired or one of etcd's own keys is lost, and the host's clock is right"
    needs = NEEDS_TO_RUN_ETCD | NEEDS_TO_RUN_API | {Need.SIGN, Need.STOP_SERVICES}

    def judge(self, situation: Situation) -> Way:
        hosts = _find_hosts_to_renew(situation)
        if not hosts:
            return self.rule_out("no expired certificate was found on a member that keeps its data")
        if blockers := [problem for member in hosts for problem in situation.blockers(member, self.needs)]:
            return self.rule_out(f"a renewal would fail: {join_evidence(blockers)}")
        evidence = join_evidence(problem for member in hosts for problem in situation.faults_cured_by(member, self.id))
        why = f"{evidence}; a restore would not renew them"
        outage = "none for etcd; each API server is down for about a minute, one after the other"
        if not situation.cluster.has_quorum:
            outage = "the cluster stays down at least until the certificates are renewed"
        return self.offer(Rank.NEEDED_FIRST, why, outage=outage)

    def plan_work(self, situation: Situation) -> Work:
        if stops := advise_against_old_data(situation):
            return Work(by_hand=stops)
        work = Work()
        for member in _find_hosts_to_renew(situation):
            process = situation.process(member)
            faults = situation.faults_cured_by(member, self.id)
            manual_renewals = [problem.remedy for problem in faults if BY_HAND in problem.details]
            obstacles = manual_renewals or situation.obstacles(member, self.needs, [self.id])
            if obstacles:
                work.by_hand += obstacles
            elif member.is_broken and not (situation.cluster.stacked or process.is_stopped):
                work.by_hand.append(
                    advise_stopping_etcd(
                        situation, member, "with new certificates, the API servers would read its data"
                    )
                )
            else:
                files_only = _must_not_start(situation, member)
                work.repairs.append(
                    Renew(member.name, process.moved_manifest, process.config_file, files_only=files_only)
                )
        return work


def _lacks_key(situation: Situation, member: MemberFacts) -> bool:
    return any(problem.cause is KEY_LOST for problem in situation.problems_on(member))


def _find_hosts_to_renew(situation: Situation) -> list[MemberFacts]:
    """Return the hosts whose certificates fail. A replacement renews expired ones itself."""
    replaced = situation.cluster.broken_members if situation.cluster.is_viable and situation.cluster.stacked else []
    replaced = [
        member
        for member in replaced
        if not any(BY_HAND in problem.details for problem in situation.problems_on(member))
    ]
    return [
        member
        for member in situation.hosts
        if situation.faults_cured_by(member, Cure.RENEW) and (member not in replaced or _lacks_key(situation, member))
    ]


def _must_not_start(situation: Situation, member: MemberFacts) -> bool:
    """Return True if a start could show the workers another cluster, or has no usable data to start on."""
    if situation.cluster.needs_restore:
        return True
    if not (
        member.node.is_member or situation.cluster.is_viable
    ):  # the restore that must follow starts this API server
        return True
    if (
        member.has_own_cluster
        or member.data is MemberDataState.MISSING
        or member.fault == COPIED
        or situation.process(member).is_fenced
    ):
        return True
    return member.is_broken and (_lacks_key(situation, member) or not situation.cluster.stacked)
