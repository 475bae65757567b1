"""What the ways judge: etcd's members, and the problems. Pure."""

from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.control_plane.facts import exits
from runbook.control_plane.facts.analyzing import Analysis, analyze
from runbook.control_plane.facts.cause import NEEDS_TO_RUN_ETCD, Cure, Need, Problem
from runbook.control_plane.facts.causes.data import DIFFERS_FROM_PEERS
from runbook.control_plane.facts.logs import LogMatch
from runbook.control_plane.facts.members import EtcdProcess, cluster_of, process_of
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts
from runbook.control_plane.facts.records.machine import Disks
from runbook.control_plane.facts.service_view import list_service_views
from runbook.control_plane.facts.subjects import analyzers
from runbook.plan.plan import Worker
from runbook.plan.services import ETCD


@dataclass(frozen=True)
class Situation:
    """A way asks what cures or prevents something, and never for a cause. So a new cause changes no way."""

    facts: Facts
    cluster: ClusterFacts
    analysis: Analysis

    @classmethod
    def from_facts(cls, facts: Facts) -> Situation:
        """Run the analyzers."""
        cluster = facts.etcd or cluster_of(facts)
        hosts = (_reduce_if_retired(host, cluster) for host in facts.hosts)
        facts = replace(facts, etcd=cluster, hosts=tuple(_drop_foreign_objects(host, cluster) for host in hosts))
        return cls(facts, cluster, analyze(facts, analyzers()))

    def without(self, roots: Collection[Problem]) -> Situation:
        """Return the situation without these problems and their consequences."""
        gone = [*roots, *(effect for root in roots for effect in self.analysis.consequences_of(root))]
        left = tuple(problem for problem in self.analysis.problems if problem not in gone)
        return replace(self, analysis=Analysis(left, self.analysis.not_checked))

    @property
    def hosts(self) -> tuple[MemberFacts, ...]:
        """The members, and the hosts that have only an API server."""
        return *self.cluster.members, *self.cluster.clients

    @cached_property
    def faults(self) -> list[Problem]:
        """The root causes of all that does not work."""
        return [problem for problem in self.analysis.roots if problem.is_fault]

    def problems_on(self, member: MemberFacts) -> list[Problem]:
        """Return the root causes and the risks of one host."""
        return [problem for problem in self.analysis.roots if problem.host == member.name]

    def faults_cured_by(self, member: MemberFacts, cure: Cure) -> list[Problem]:
        """Return the root causes on a host that a way cures."""
        return [problem for problem in self.problems_on(member) if problem.is_fault and cure in problem.cured_by]

    def blockers(self, member: MemberFacts, needs: Collection[Need]) -> list[Problem]:
        """Return what prevents one of the needs on a host, itself or by its consequences, and has no cure."""
        incurable = (problem for problem in self.problems_on(member) if not problem.cured_by)
        return [problem for problem in incurable if not self.analysis.prevented_by(problem).isdisjoint(needs)]

    def obstacles(self, member: MemberFacts, needs: Collection[Need], cures: Collection[Cure] = ()) -> list[str]:
        """Return the remedies that a host needs before a plan can run there, apart from what that plan ``cures``."""
        preventing = [problem for problem in self.problems_on(member) if not problem.prevents.isdisjoint(needs)]
        if Need.START_ETCD in needs:
            preventing += self.faults_cured_by(member, Cure.RENEW)
        left = (
            problem
            for problem in (*self.blockers(member, needs), *preventing)
            if set(cures).isdisjoint(problem.cured_by)
        )
        return list(dict.fromkeys(problem.remedy for problem in left))

    def process(self, member: MemberFacts) -> EtcdProcess:
        """Return how a host starts its etcd."""
        return process_of(self.facts, member.name)

    def disks(self, member: MemberFacts) -> Disks:
        """Return the room on a host."""
        host = self.facts.host(member.name)
        return (host.disks if host else None) or Disks()

    def crashes(self, member: MemberFacts) -> dict[str, LogMatch]:
        """Return why services of a host keep ending, by their names."""
        views = (view for view in list_service_views(self.facts) if view.host.name == member.name)
        return {view.service.name: crash for view in views if (crash := exits.find_failure(view.service, view.works))}

    @cached_property
    def held_back(self) -> list[MemberFacts]:
        """The verified members that cannot start while a member with wrong data answers.

        kubeadm turns on etcd's initial corruption check. It ends the member that starts, whichever of them is wrong.
        """
        if not any(
            member.answers and member.fault in ("hash-differs", "database-damaged") for member in self.cluster.members
        ):
            return []
        down = (
            member
            for member in self.cluster.voting_members
            if member.data is MemberDataState.INTACT and not (member.serves or member.blamed)
        )
        return [member for member in down if self._would_start(member)]

    @property
    def is_deadlocked(self) -> bool:
        """Whether a quorum needs members that are held back. Without one, the wrong member cannot be replaced."""
        cluster = self.cluster
        return (
            cluster.is_viable
            and not cluster.has_quorum
            and sum(member.is_broken or member in self.held_back for member in cluster.voting_members)
            > cluster.spare_voters
        )

    @property
    def needs_new_member_list(self) -> bool:
        """Whether the members have a fault that only a restore of their own data cures."""
        return any(fault.cured_by == (Cure.SURVIVOR,) for fault in self.faults)

    def _would_start(self, member: MemberFacts) -> bool:
        if self.process(member).is_fenced or self.blockers(member, NEEDS_TO_RUN_ETCD):
            return False
        was_refused = any(
            problem.host == member.name and problem.id == DIFFERS_FROM_PEERS for problem in self.analysis.problems
        )
        fails = any(
            problem.service == ETCD and problem.is_fault and not problem.cured_by
            for problem in self.problems_on(member)
        )
        return was_refused or (self.process(member).is_stopped and not fails)


def _drop_foreign_objects(host: HostFacts, cluster: ClusterFacts) -> HostFacts:
    """Return the host without the objects of an empty or another cluster. They say nothing about the real one."""
    if cluster.stacked:
        shows_other_cluster = any(member.name == host.name and member.has_own_cluster for member in cluster.members)
    else:
        answering = [member for member in cluster.members if member.answers]
        shows_other_cluster = any(member.has_own_cluster for member in answering) and not cluster.has_quorum
    return replace(host, requests=None, nodes=None) if shows_other_cluster else host


def _reduce_if_retired(host: HostFacts, cluster: ClusterFacts) -> HostFacts:
    """Return a former control plane with only what it has seen of the cluster. Its services are meant to be gone."""
    if isinstance(host.place, Worker) or any(
        member.name == host.name for member in (*cluster.members, *cluster.clients)
    ):
        return host
    return HostFacts(Worker(host.place.host, host.place.ssh), requests=host.requests, nodes=host.nodes)
