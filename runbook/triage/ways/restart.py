"""The way ``restart``. It needs evidence that it helps: a root cause that a start cures."""

from runbook.base.text import plural
from runbook.control_plane.facts.cause import NEEDS_TO_RUN_API, NEEDS_TO_RUN_ETCD, Cure, Need, Problem
from runbook.control_plane.facts.causes.quorum import keeps_etcd_down
from runbook.control_plane.facts.records.etcd import MemberFacts, list_names
from runbook.control_plane.facts.records.kubelet import KUBELET, RUNTIME
from runbook.plan.repairs import Restart
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work, join_evidence, make_repair


class RestartStopped(WayRule):
    """Start what is stopped, on its own data."""

    id = Cure.RESTART
    title = "restart what is stopped"
    open_if = "starting something fixes a root cause, such as a stopped kubelet, and a quorum can form"
    needs = NEEDS_TO_RUN_ETCD | NEEDS_TO_RUN_API | {Need.STOP_SERVICES}

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        if cluster.unnamed_running_members:
            return self.rule_out(
                "some running members were not named with --host, so triage cannot tell what the cluster needs"
            )
        if unread := _find_members_to_read(situation):
            why = f"a restore is needed, but {list_names(unread)} could not be read, and may have the newest data"
            return self.offer(Rank.REPAIR, why, outage="until the restore", remark=why)
        if not cluster.is_viable:
            return self.rule_out(f"a quorum needs {plural(cluster.majority, 'member')} with data, and fewer are left")
        if situation.needs_new_member_list:
            return self.rule_out("no quorum can form with this member list")
        helped = [member for member in situation.hosts if _find_restart_reasons(situation, member)]
        if not helped:
            return self.rule_out("nothing shows that a restart would help")
        failing = (
            member
            for member in cluster.voting_members
            if any(problem.is_fault and _outlasts_restart(problem) for problem in situation.problems_on(member))
        )
        stuck = [member for member in failing if member not in helped]
        if (
            not cluster.has_quorum
            and sum(member.is_broken or member in stuck for member in cluster.voting_members) > cluster.spare_voters
        ):
            return self.rule_out(f"no quorum can form without {list_names(stuck)}, where a restart does not help")
        outage = (
            "none for etcd"
            if cluster.has_quorum
            else f"until {cluster.majority} of {cluster.voters} members run, then about a minute"
        )
        if sum(member.serves for member in cluster.voting_members) < 3 and any(
            member.serves and situation.process(member).forces_new_cluster for member in helped
        ):
            outage = "while etcd restarts without that flag"
        why = join_evidence(problem for member in helped for problem in _find_restart_reasons(situation, member))
        return self.offer(
            Rank.OFFER if cluster.needs_restore else Rank.REPAIR, why, outage=outage, why_not=cluster.needs_restore
        )

    def plan_work(self, situation: Situation) -> Work:
        """Return the entries. If a quorum first needs a person's work, there is none: the run could not be verified."""
        cluster = situation.cluster
        stopped = _find_members_to_read(situation) or [
            member for member in situation.hosts if _find_restart_reasons(situation, member)
        ]
        waiting = [member for member in stopped if situation.obstacles(member, self.needs)]
        able = [
            member
            for member in cluster.voting_members
            if not (member.is_broken or situation.obstacles(member, NEEDS_TO_RUN_ETCD) or member in waiting)
        ]
        too_early = waiting and not cluster.has_quorum and len(able) < cluster.majority
        ready = [] if too_early else [member for member in stopped if member not in waiting]
        obstacles = [work for member in waiting for work in situation.obstacles(member, self.needs)]
        return Work([make_repair(Restart, situation, member) for member in ready], obstacles)


def _outlasts_restart(problem: Problem) -> bool:
    """Return True for what keeps etcd down on a host that is not restarted. A renewal comes before the restart."""
    return keeps_etcd_down(problem) and Cure.RENEW not in problem.cured_by


def _find_members_to_read(situation: Situation) -> list[MemberFacts]:
    """Return the silent members that may have writes which a restore from the other disks would lose."""
    cluster = situation.cluster
    if (cluster.is_viable and not situation.needs_new_member_list) or cluster.complete:
        return []
    return [
        member
        for member in cluster.members
        if member.is_silent and not (member.is_broken or member.serves or cluster.failed_login(member))
    ]


def _find_restart_reasons(situation: Situation, member: MemberFacts) -> list[Problem]:
    """Return the faults that a restart of this host cures. Its other services cannot start before etcd serves."""
    process = situation.process(member)
    if (
        member.is_broken
        or process.is_fenced
        or member in situation.held_back
        or situation.blockers(member, RestartStopped.needs)
    ):
        return []
    reasons = situation.faults_cured_by(member, Cure.RESTART)
    if KUBELET in process.stopped_daemons and situation.blockers(member, {Need.RESTART_KUBELET}):  # it would end again
        reasons = [problem for problem in reasons if process.unit and problem.service == ETCD]
    if not member.node.is_member:
        return reasons if situation.cluster.has_quorum else []
    if member.serves and not member.learner:
        return reasons
    beside_etcd = (*API_AND_CONTROLLERS, KUBELET, RUNTIME) if process.unit else API_AND_CONTROLLERS
    return [problem for problem in reasons if problem.service not in beside_etcd]
