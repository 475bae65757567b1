"""The way ``investigate``: the faults that only a person can correct."""

from collections.abc import Iterator
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.control_plane.facts.cause import Cure, Layer, Need, Problem
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.snapshot import UnreadSource
from runbook.plan.repair import Repair
from runbook.plan.repairs import Restart
from runbook.plan.services import COMPONENTS
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, by_hand, join_evidence, make_repair
from runbook.triage.ways.nothing import describe_blind_spot
from runbook.triage.ways.restart import RestartStopped
from runbook.triage.ways.restoring import describe_unverified_data, find_restore_blockers, find_unverified_members
from runbook.triage.ways.salvage import SalvageDisk, is_salvage_the_only_option


class Investigate(WayRule):
    """Show the evidence and the remedies. The loop of triage ends here."""

    id = Cure.INVESTIGATE
    title = "investigate"
    open_if = "only a person can correct a fault, such as a wrong flag, or the evidence supports no other option"
    chooses_data = needs_members = False

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        problems = find_manual_problems(situation)
        if not problems:
            return self.rule_out("no fault was found that only a person can fix")
        if cluster.hashes_disagree:
            return self._offer_with_outage(cluster, Rank.NEEDED_FIRST, join_evidence(problems))
        rank = Rank.REPAIR if any(_comes_first(situation, problem) for problem in problems) else Rank.OTHERWISE
        return self._offer_with_outage(cluster, rank, join_evidence(problems))

    def as_last_answer(self, situation: Situation) -> Way:
        """Return the way for a cluster for which no other one can be recommended."""
        remark = "nothing that triage has found justifies a repair or a restore"
        unverified_data = describe_unverified_data(situation.cluster)
        if is_salvage_the_only_option(situation) and not unverified_data:
            remark = "all data that triage has found is damaged"
        if situation.cluster.undecided:
            remark = (
                "the copies of the data belong to different histories, and nothing shows which one the cluster ran last"
            )
        reason = unverified_data or join_evidence(situation.faults) or describe_blind_spot(situation)
        why = f"{remark}: {reason}"
        return replace(
            self._offer_with_outage(situation.cluster, Rank.OTHERWISE, why),
            remark=why if unverified_data else remark,
        )

    def for_unread_source(self, cluster: ClusterFacts, unread: UnreadSource) -> Way:
        """Return the way that comes before the restore of any other copy than the one that cannot be read."""
        remark = f"{unread.title} cannot be used as it is, and may be newer than the other copies"
        way = self._offer_with_outage(cluster, Rank.NEEDED_FIRST, f"{remark}: {unread.why}")
        return replace(way, remark=remark)

    def _offer_with_outage(self, cluster: ClusterFacts, rank: Rank, why: str) -> Way:
        return self.offer(rank, why, outage="none for etcd" if cluster.has_quorum else "until the cause is corrected")


def find_manual_problems(situation: Situation) -> list[Problem]:
    """Return the faults that no way cures, and the risks that keep a way from a host."""
    cluster = situation.cluster
    if cluster.no_plan:
        return situation.faults or [problem for problem in situation.analysis.roots if not problem.host]
    to_change = [
        member
        for member in situation.hosts
        if not cluster.is_viable
        or any(problem.is_fault and problem.cured_by for problem in situation.problems_on(member))
    ]
    blocking = [problem for member in to_change for problem in situation.blockers(member, frozenset(Need))]
    return [
        problem
        for problem in situation.analysis.roots
        if (problem.is_fault and not problem.cured_by) or problem in blocking
    ]


def _comes_first(situation: Situation, problem: Problem) -> bool:
    """Return True if no data should be replaced or restored before this is corrected.

    A dead worker or load balancer never is such a reason. Nor is a failure that the needed restore may cure.
    """
    if Need.TRUST_DATA in problem.prevents or problem in find_restore_blockers(situation):
        return True
    if any(
        member.name == problem.host and situation.cluster.failed_login(member) for member in situation.cluster.members
    ):
        return True  # that host may have the newest data
    is_inside = problem.cause.layer < Layer.CLIENT or problem.service in COMPONENTS
    return (
        situation.cluster.is_viable and problem.is_fault and is_inside and not situation.facts.is_worker(problem.host)
    )


def list_investigation_steps(situation: Situation) -> Iterator[NextStep]:
    """Yield the commands that show more, and the remedies."""
    cluster = situation.cluster
    for problem in find_manual_problems(situation) or (situation.faults if cluster.is_viable else ()):
        yield from (*problem.steps, by_hand(problem.remedy))
    if cluster.unread_source and not cluster.serves_its_data:
        yield by_hand(f"make {cluster.unread_source.url} usable, or name another source, as the warning below explains")
    if cluster.undecided:
        yield by_hand("preview the plans of the copies below, and run one of them")
    elif is_salvage_the_only_option(situation):
        yield by_hand(
            "if there is a backup or another control plane, run triage again, and name it with --snapshot or --host"
        )
        yield by_hand(f"if there is none, {SalvageDisk.title}")
    serving_sides = sum(
        any(member.serves and member.name in history for member in cluster.members) for history in cluster.histories
    )
    if serving_sides > 1:
        yield by_hand("choose soon: several sides are accepting writes, and only one side can keep them")
    if cluster.histories and not cluster.last_history:
        yield by_hand("compare the sides with --explain, and keep one of them")
    if cluster.dispute:
        return
    for member in find_unverified_members(cluster):
        if member.unexamined:
            continue
        cause = f" ({member.why})" if member.why else ""
        yield by_hand(
            f"before you restore other data, find out why the data of {member.name} could not be verified{cause}"
        )


def list_restarts_afterwards(situation: Situation) -> list[Repair]:
    """Return the restarts that end the kubelet's back-off, once a person has corrected why a pod fails.

    A host that the checks would refuse gets none: the next triage writes it, if it is still needed.
    """
    problems = find_manual_problems(situation)
    is_in_doubt = situation.cluster.no_plan or any(Need.TRUST_DATA in problem.prevents for problem in problems)
    if is_in_doubt or not situation.cluster.is_viable:  # triage must see the data first
        return []
    failing = {problem.host for problem in problems if problem.service in COMPONENTS}
    fit = (
        member
        for member in situation.hosts
        if not (
            member.is_broken or situation.process(member).is_fenced or situation.obstacles(member, RestartStopped.needs)
        )
    )
    return [
        make_repair(Restart, situation, member)
        for member in fit
        if member.name in failing and situation.crashes(member)
    ]
