"""What the ways judge: etcd's members, and the problems. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.model.plan import Worker
from runbook.model.services import ETCD
from runbook.survey import exits
from runbook.survey.analyzing import Analysis, analyze
from runbook.survey.cause import TO_RUN_ETCD, Cure, Need, Problem
from runbook.survey.causes.data import DIFFERS_FROM_PEERS
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.etcd import Cluster, Data, Member
from runbook.survey.facts.machine import Disks
from runbook.survey.logs import Match
from runbook.survey.members import Process, cluster_of, process_of
from runbook.survey.service_view import services
from runbook.survey.subjects import analyzers


@dataclass(frozen=True)
class Situation:
    """A way asks what cures or prevents something, and never for a cause. So a new cause changes no way."""

    facts: Facts
    cluster: Cluster
    analysis: Analysis

    @classmethod
    def of(cls, facts: Facts) -> Situation:
        """Run the analyzers."""
        cluster = facts.etcd or cluster_of(facts)
        facts = replace(facts, etcd=cluster, hosts=tuple(_unless_retired(host, cluster) for host in facts.hosts))
        return cls(facts, cluster, analyze(facts, analyzers()))

    def without(self, roots: Collection[Problem]) -> Situation:
        """Return the situation without these problems and their consequences."""
        gone = [*roots, *(effect for root in roots for effect in self.analysis.below(root))]
        left = tuple(problem for problem in self.analysis.problems if problem not in gone)
        return replace(self, analysis=Analysis(left, self.analysis.not_checked))

    @property
    def hosts(self) -> tuple[Member, ...]:
        """The members, and the hosts that have only an API server."""
        return *self.cluster.members, *self.cluster.clients

    @cached_property
    def faults(self) -> list[Problem]:
        """The root causes of all that does not work."""
        return [one for one in self.analysis.roots if one.is_fault]

    def on(self, m: Member) -> list[Problem]:
        """Return the root causes and the risks of one host."""
        return [one for one in self.analysis.roots if one.host == m.name]

    def cured(self, m: Member, by: Cure) -> list[Problem]:
        """Return the root causes on a host that a way cures."""
        return [one for one in self.on(m) if one.is_fault and by in one.cured_by]

    def blockers(self, m: Member, needs: Collection[Need]) -> list[Problem]:
        """Return what prevents one of the needs on a host, itself or by its consequences, and has no cure."""
        incurable = (one for one in self.on(m) if not one.cured_by)
        return [one for one in incurable if not self.analysis.prevented_by(one).isdisjoint(needs)]

    def obstacles(self, m: Member, needs: Collection[Need], cures: Collection[Cure] = ()) -> list[str]:
        """Return the remedies that a host needs before a plan can run there, apart from what that plan ``cures``."""
        preventing = [one for one in self.on(m) if not one.prevents.isdisjoint(needs)]
        if Need.START_ETCD in needs:
            preventing += self.cured(m, Cure.RENEW)
        left = (one for one in (*self.blockers(m, needs), *preventing) if set(cures).isdisjoint(one.cured_by))
        return list(dict.fromkeys(one.remedy for one in left))

    def process(self, m: Member) -> Process:
        """Return how a host starts its etcd."""
        return process_of(self.facts, m.name)

    def disks(self, m: Member) -> Disks:
        """Return the room on a host."""
        host = self.facts.host(m.name)
        return (host.disks if host else None) or Disks()

    def crashes(self, m: Member) -> dict[str, Match]:
        """Return why services of a host keep ending, by their names."""
        views = (view for view in services(self.facts) if view.host.name == m.name)
        return {view.service.name: found for view in views if (found := exits.failure(view.service, view.works))}

    @cached_property
    def held_back(self) -> list[Member]:
        """The verified members that cannot start while a member with wrong data answers.

        kubeadm turns on etcd's initial corruption check. It ends the member that starts, whichever of them is wrong.
        """
        if not any(m.answers and m.fault in ("hash-differs", "database-damaged") for m in self.cluster.members):
            return []
        down = (m for m in self.cluster.voting if m.data is Data.INTACT and not (m.serves or m.blamed))
        return [m for m in down if self._would_start(m)]

    @property
    def is_deadlocked(self) -> bool:
        """Whether a quorum needs members that are held back. Without one, the wrong member cannot be replaced."""
        c = self.cluster
        return c.viable and not c.quorum and sum(m.broken or m in self.held_back for m in c.voting) > c.spare

    @property
    def needs_new_member_list(self) -> bool:
        """Whether the members have a fault that only a restore of their own data cures."""
        return any(fault.cured_by == (Cure.SURVIVOR,) for fault in self.faults)

    def _would_start(self, m: Member) -> bool:
        if self.process(m).is_fenced or self.blockers(m, TO_RUN_ETCD):
            return False
        was_refused = any(one.host == m.name and one.id == DIFFERS_FROM_PEERS for one in self.analysis.problems)
        fails = any(one.service == ETCD and one.is_fault and not one.cured_by for one in self.on(m))
        return was_refused or (self.process(m).is_stopped and not fails)


def _unless_retired(host: HostFacts, cluster: Cluster) -> HostFacts:
    """Return a former control plane with only what it has seen of the cluster. Its services are meant to be gone."""
    if isinstance(host.place, Worker) or any(m.name == host.name for m in (*cluster.members, *cluster.clients)):
        return host
    return HostFacts(Worker(host.place.host, host.place.ssh), requests=host.requests, nodes=host.nodes)
