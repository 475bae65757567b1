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

    def judge(self, s: Situation) -> Way:
        c = s.cluster
        found = for_a_person(s)
        if not found:
            return self.closed("no fault was found that the other options leave open")
        if c.disputed:
            return self._because(c, Rank.NEEDED_FIRST, said(found))
        rank = Rank.REPAIR if any(_comes_first(s, one) for one in found) else Rank.OTHERWISE
        return self._because(c, rank, said(found))

    def as_last_answer(self, s: Situation) -> Way:
        """Return the way for a cluster for which no other one can be recommended."""
        remark = "the evidence supports no repair and no restore"
        if is_all_that_is_left(s) and not passed_over(s.cluster):
            remark = "only damaged data is known"
        if s.cluster.undecided:
            remark = "the copies are of several histories, and nothing shows which one the cluster ran last"
        why = f"{remark}: {passed_over(s.cluster) or said(s.faults) or blind_spots(s)}"
        return replace(self._because(s.cluster, Rank.OTHERWISE, why), remark=why if passed_over(s.cluster) else remark)

    def _because(self, c: Cluster, rank: Rank, why: str) -> Way:
        return self.opened(rank, why, outage="none for etcd" if c.quorum else "until the cause is corrected")


def for_a_person(s: Situation) -> list[Problem]:
    """Return the faults that no way cures, and the risks that keep a way from a host."""
    c = s.cluster
    if c.no_plan:
        return s.faults or [one for one in s.analysis.roots if not one.host]
    to_change = [m for m in s.hosts if not c.viable or any(one.is_fault and one.cured_by for one in s.on(m))]
    blocking = [one for m in to_change for one in s.blockers(m, frozenset(Need))]
    return [one for one in s.analysis.roots if (one.is_fault and not one.cured_by) or one in blocking]


def _comes_first(s: Situation, problem: Problem) -> bool:
    """Return True if no data should be replaced or restored before this is corrected.

    A dead worker or load balancer never is such a reason. Nor is a failure that the needed restore may cure.
    """
    if Need.TRUST_DATA in problem.prevents or problem in blockers(s):
        return True
    if any(m.name == problem.host and s.cluster.failed_login(m) for m in s.cluster.members):
        return True  # that host may have the newest data
    is_inside = problem.cause.layer < Layer.CLIENT or problem.service in COMPONENTS
    return s.cluster.viable and problem.is_fault and is_inside and not s.facts.is_worker(problem.host)


def investigation(s: Situation) -> Iterator[NextStep]:
    """Yield the commands that show more, and the remedies."""
    c = s.cluster
    for problem in for_a_person(s) or (s.faults if c.viable else ()):
        yield from (*problem.steps, by_hand(problem.remedy))
    if c.undecided:
        yield by_hand("preview the plans of the copies below, and run one of them")
    elif is_all_that_is_left(s):
        yield by_hand("if there is a backup or another control plane, run triage with --snapshot or its --host")
        yield by_hand(f"if there is none, {SalvageDisk.title}")
    serving_sides = sum(any(m.serves and m.name in history for m in c.members) for history in c.histories)
    if serving_sides > 1:
        yield by_hand("several sides serve now, and only one can keep its writes: choose soon")
    if c.histories and not c.last_history:
        yield by_hand("compare the sides with --explain, and keep one of them")
    if c.dispute:
        return
    for m in unjudged(c):
        if m.unexamined:
            continue
        cause = f" ({m.why})" if m.why else ""
        yield by_hand(f"before you restore other data, find out why that of {m.name} could not be verified{cause}")


def afterwards(s: Situation) -> list[Repair]:
    """Return the restarts that end the kubelet's back-off, once a person has corrected why a pod fails.

    A host that the checks would refuse gets none: the next triage writes it, if it is still needed.
    """
    found = for_a_person(s)
    is_in_doubt = s.cluster.no_plan or any(Need.TRUST_DATA in one.prevents for one in found)
    if is_in_doubt or not s.cluster.viable:  # triage must see the data first
        return []
    failing = {one.host for one in found if one.service in COMPONENTS}
    fit = (m for m in s.hosts if not (m.broken or s.process(m).is_fenced or s.obstacles(m, RestartStopped.needs)))
    return [entry(Restart, s, m) for m in fit if m.name in failing and s.crashes(m)]
