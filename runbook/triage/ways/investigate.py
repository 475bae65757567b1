"""The way ``investigate``: the faults that only a person can correct."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from runbook.base.errors import NextStep
from runbook.model.repair import Repair
from runbook.model.repairs import Restart
from runbook.model.services import COMPONENTS
from runbook.survey.cause import Cure, Layer, Need, Problem
from runbook.survey.facts.etcd import Cluster
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, by_hand, entry, said
from runbook.triage.ways.nothing import blind_spots
from runbook.triage.ways.restart import RestartStopped
from runbook.triage.ways.restoring import blockers, passed_over, unjudged
from runbook.triage.ways.salvage import SalvageDisk, is_all_that_is_left


class Investigate(WayOut):
    """Show the evidence and the remedies. The loop of triage ends here."""

    id = Cure.INVESTIGATE
    title = "investigate"
    open_if = "only a person can correct a fault, such as a wrong flag, or the evidence supports no other option"
    chooses_data = needs_members = False

    def judge(self, situation: Situation) -> Way:
        cluster = situation.cluster
        problems = for_a_person(situation)
        if not problems:
            return self.closed("no fault was found that the other options leave open")
        if cluster.disputed:
            return self._offer_with_outage(cluster, Rank.NEEDED_FIRST, said(problems))
        rank = Rank.REPAIR if any(_comes_first(situation, problem) for problem in problems) else Rank.OTHERWISE
        return self._offer_with_outage(cluster, rank, said(problems))

    def as_last_answer(self, situation: Situation) -> Way:
        """Return the way for a cluster for which no other one can be recommended."""
        remark = "the evidence supports no repair and no restore"
        if is_all_that_is_left(situation) and not passed_over(situation.cluster):
            remark = "only damaged data is known"
        if situation.cluster.undecided:
            remark = "the copies are of several histories, and nothing shows which one the cluster ran last"
        why = f"{remark}: {passed_over(situation.cluster) or said(situation.faults) or blind_spots(situation)}"
        return replace(
            self._offer_with_outage(situation.cluster, Rank.OTHERWISE, why),
            remark=why if passed_over(situation.cluster) else remark,
        )

    def _offer_with_outage(self, cluster: Cluster, rank: Rank, why: str) -> Way:
        return self.opened(rank, why, outage="none for etcd" if cluster.quorum else "until the cause is corrected")


def for_a_person(situation: Situation) -> list[Problem]:
    """Return the faults that no way cures, and the risks that keep a way from a host."""
    cluster = situation.cluster
    if cluster.no_plan:
        return situation.faults or [problem for problem in situation.analysis.roots if not problem.host]
    to_change = [
        member
        for member in situation.hosts
        if not cluster.viable or any(problem.is_fault and problem.cured_by for problem in situation.on(member))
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
    if Need.TRUST_DATA in problem.prevents or problem in blockers(situation):
        return True
    if any(
        member.name == problem.host and situation.cluster.failed_login(member) for member in situation.cluster.members
    ):
        return True  # that host may have the newest data
    is_inside = problem.cause.layer < Layer.CLIENT or problem.service in COMPONENTS
    return situation.cluster.viable and problem.is_fault and is_inside and not situation.facts.is_worker(problem.host)


def investigation(situation: Situation) -> Iterator[NextStep]:
    """Yield the commands that show more, and the remedies."""
    cluster = situation.cluster
    for problem in for_a_person(situation) or (situation.faults if cluster.viable else ()):
        yield from (*problem.steps, by_hand(problem.remedy))
    if cluster.undecided:
        yield by_hand("preview the plans of the copies below, and run one of them")
    elif is_all_that_is_left(situation):
        yield by_hand("if there is a backup or another control plane, run triage with --snapshot or its --host")
        yield by_hand(f"if there is none, {SalvageDisk.title}")
    serving_sides = sum(
        any(member.serves and member.name in history for member in cluster.members) for history in cluster.histories
    )
    if serving_sides > 1:
        yield by_hand("several sides serve now, and only one can keep its writes: choose soon")
    if cluster.histories and not cluster.last_history:
        yield by_hand("compare the sides with --explain, and keep one of them")
    if cluster.dispute:
        return
    for member in unjudged(cluster):
        if member.unexamined:
            continue
        cause = f" ({member.why})" if member.why else ""
        yield by_hand(f"before you restore other data, find out why that of {member.name} could not be verified{cause}")


def afterwards(situation: Situation) -> list[Repair]:
    """Return the restarts that end the kubelet's back-off, once a person has corrected why a pod fails.

    A host that the checks would refuse gets none: the next triage writes it, if it is still needed.
    """
    problems = for_a_person(situation)
    is_in_doubt = situation.cluster.no_plan or any(Need.TRUST_DATA in problem.prevents for problem in problems)
    if is_in_doubt or not situation.cluster.viable:  # triage must see the data first
        return []
    failing = {problem.host for problem in problems if problem.service in COMPONENTS}
    fit = (
        member
        for member in situation.hosts
        if not (
            member.broken or situation.process(member).is_fenced or situation.obstacles(member, RestartStopped.needs)
        )
    )
    return [entry(Restart, situation, member) for member in fit if member.name in failing and situation.crashes(member)]
