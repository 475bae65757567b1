"""The way ``fence``. An empty cluster takes writes that are lost later, and its kubelets delete their pods."""

from __future__ import annotations

from runbook.model.repairs import Fence
from runbook.model.services import ETCD
from runbook.survey.cause import Cure, Need
from runbook.survey.facts.etcd import Data, Member, names
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayOut, Work


class FenceEmpty(WayOut):
    """Stop the hosts that serve an empty cluster."""

    id = Cure.FENCE
    title = "stop the empty cluster"
    open_if = "a host serves an empty cluster, and the real data was found elsewhere"
    needs = frozenset({Need.STOP_SERVICES})
    chooses_data = False

    def judge(self, s: Situation) -> Way:
        serving = serving_empty(s)
        if not serving:
            return self.closed("no host serves an empty cluster")
        where = real_data(s)
        if not where:
            return self.closed("nothing that was read shows where the real data is")
        danger = "takes writes that will be lost"
        if not any(_has_leader(s, m) for m in serving):
            danger = "serves nobody now, but any write that it takes later is lost"
        why = f"an empty cluster on {names(serving)} {danger}; the real data is {where}"
        down = "no API server answers until the real cluster is back"
        outage = "none for the real cluster" if s.cluster.quorum else down
        external_etcd_serves = s.cluster.quorum and not s.cluster.stacked
        if external_etcd_serves and (api_hosts := [m for m in _to_fence(s) if m.node.is_api_host]):
            outage = f"none for etcd; the API server on {names(api_hosts)} stops too, until its member is replaced"
        why_not = "the recommended plan stops that cluster too"
        return self.opened(Rank.DEADLINE, why, outage=outage, why_not=why_not, remark=why)

    def work(self, s: Situation) -> Work:
        hosts = _to_fence(s)
        if obstacles := [work for m in hosts for work in s.obstacles(m, self.needs)]:
            return Work(by_hand=obstacles)
        return Work([Fence(m.name) for m in hosts])


def serving_empty(s: Situation) -> list[Member]:
    """Return the hosts on which an empty cluster runs, or is about to start again."""
    empty = (m for m in s.cluster.members if m.data is Data.EMPTY and not _waits_in_vain(s, m))
    return [m for m in empty if m.answers or not _stays_down(s, m)]


def _waits_in_vain(s: Situation, m: Member) -> bool:
    """Return True if it runs, but has never served, while the API servers work with the real cluster's members."""
    has_served = m.answers or m.revision > 1
    return s.cluster.quorum and not (s.cluster.stacked or has_served or s.process(m).is_stopped)


def _has_leader(s: Situation, m: Member) -> bool:
    host = s.facts.host(m.name)
    return bool(host and host.member and host.member.has_leader)


def _stays_down(s: Situation, m: Member) -> bool:
    process = s.process(m)
    return process.is_stopped and (process.is_fenced or process.is_switched_off or ETCD in process.unconfigured)


def real_data(s: Situation) -> str:
    """Return where the cluster's data is proven to be; "" without such a proof.

    The fence's own check sees only the members. Without another one's data, each etcd must show that it is empty.
    """
    c = s.cluster
    if holders := [m for m in c.members if m.data is Data.INTACT or (m.serves and not m.broken)]:
        return f"on {names(holders)}"
    if any(s.blockers(m, {Need.TRUST_DATA}) for m in c.members):  # the newest data may be on that very host
        return ""
    if not all(m.answers for m in _to_fence(s) if m.data is Data.EMPTY):
        return ""
    if any(m.has_workloads for m in serving_empty(s)) and not any(m.data is Data.DAMAGED for m in c.members):
        return ""
    source = c.other_source.url if c.other_source else c.survivor
    if source:
        return f"in {source}"
    return "in the snapshot" if c.snapshot.revision and all(m.broken for m in c.members) else ""


def _to_fence(s: Situation) -> list[Member]:
    """Return the hosts that serve an empty cluster, and the other wiped ones: at its next start, each could too."""
    serving = serving_empty(s)
    wiped = (m for m in s.cluster.members if m.data in (Data.EMPTY, Data.MISSING) and m not in serving)
    may_start = (m for m in wiped if not (m.silent or s.process(m).is_fenced or s.process(m).unconfigured))
    return [*serving, *(m for m in may_start if not s.obstacles(m, FenceEmpty.needs))]
