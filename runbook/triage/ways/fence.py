"""The way ``fence``. An empty cluster takes writes that are lost later, and its kubelets delete their pods."""

from runbook.control_plane.facts.cause import Cure, Need
from runbook.control_plane.facts.records.etcd import MemberDataState, MemberFacts, list_names
from runbook.plan.repairs import Fence
from runbook.plan.services import ETCD
from runbook.triage.situation import Situation
from runbook.triage.way import Rank, Way, WayRule, Work


class FenceEmpty(WayRule):
    """Stop the hosts that serve an empty cluster."""

    id = Cure.FENCE
    title = "stop the empty cluster"
    open_if = "a host serves an empty cluster, and the real data was found elsewhere"
    needs = frozenset({Need.STOP_SERVICES})
    chooses_data = False

    def judge(self, situation: Situation) -> Way:
        serving = find_hosts_serving_empty(situation)
        if not serving:
            return self.rule_out("no host serves an empty cluster")
        where = locate_real_data(situation)
        if not where:
            return self.rule_out("nothing that was read shows where the real data is")
        danger = "is accepting writes that will be lost"
        if not any(_has_leader(situation, member) for member in serving):
            danger = "serves nobody now, but any write that it accepts later will be lost"
        why = f"an empty cluster on {list_names(serving)} {danger}; the real data is {where}"
        down = "no API server answers until the real cluster is back"
        outage = "none for the real cluster" if situation.cluster.has_quorum else down
        external_etcd_serves = situation.cluster.has_quorum and not situation.cluster.stacked
        if external_etcd_serves and (
            api_hosts := [member for member in _find_hosts_to_fence(situation) if member.node.is_api_host]
        ):
            outage = f"none for etcd; the API server on {list_names(api_hosts)} stops too, until its member is replaced"
        why_not = "the recommended plan stops that cluster too"
        return self.offer(Rank.DEADLINE, why, outage=outage, why_not=why_not, remark=why)

    def plan_work(self, situation: Situation) -> Work:
        hosts = _find_hosts_to_fence(situation)
        if obstacles := [work for member in hosts for work in situation.obstacles(member, self.needs)]:
            return Work(by_hand=obstacles)
        return Work([Fence(member.name) for member in hosts])


def find_hosts_serving_empty(situation: Situation) -> list[MemberFacts]:
    """Return the hosts on which an empty cluster runs, or is about to start again."""
    empty = (
        member
        for member in situation.cluster.members
        if member.data is MemberDataState.EMPTY and not _waits_in_vain(situation, member)
    )
    return [member for member in empty if member.answers or not _stays_down(situation, member)]


def _waits_in_vain(situation: Situation, member: MemberFacts) -> bool:
    """Return True if it runs, but has never served, while the API servers work with the real cluster's members."""
    has_served = member.answers or member.revision > 1
    return situation.cluster.has_quorum and not (
        situation.cluster.stacked or has_served or situation.process(member).is_stopped
    )


def _has_leader(situation: Situation, member: MemberFacts) -> bool:
    host = situation.facts.host(member.name)
    return bool(host and host.member and host.member.has_leader)


def _stays_down(situation: Situation, member: MemberFacts) -> bool:
    process = situation.process(member)
    return process.is_stopped and (process.is_fenced or process.is_switched_off or ETCD in process.unconfigured)


def locate_real_data(situation: Situation) -> str:
    """Return where the cluster's data is proven to be; "" without such a proof.

    The fence's own check sees only the members. Without another one's data, each etcd must show that it is empty.
    """
    cluster = situation.cluster
    if holders := [
        member
        for member in cluster.members
        if member.data is MemberDataState.INTACT or (member.serves and not member.is_broken)
    ]:
        return f"on {list_names(holders)}"
    if any(
        situation.blockers(member, {Need.TRUST_DATA}) for member in cluster.members
    ):  # the newest data may be on that very host
        return ""
    if not all(member.answers for member in _find_hosts_to_fence(situation) if member.data is MemberDataState.EMPTY):
        return ""
    if any(member.has_workloads for member in find_hosts_serving_empty(situation)) and not any(
        member.data is MemberDataState.DAMAGED for member in cluster.members
    ):
        return ""
    source = cluster.other_source.url if cluster.other_source else cluster.survivor
    if source:
        return f"in {source}"
    return (
        "in the snapshot" if cluster.snapshot.revision and all(member.is_broken for member in cluster.members) else ""
    )


def _find_hosts_to_fence(situation: Situation) -> list[MemberFacts]:
    """Return the hosts that serve an empty cluster, and the other wiped ones: at its next start, each could too."""
    serving = find_hosts_serving_empty(situation)
    wiped = (
        member
        for member in situation.cluster.members
        if member.data in (MemberDataState.EMPTY, MemberDataState.MISSING) and member not in serving
    )
    may_start = (
        member
        for member in wiped
        if not (member.is_silent or situation.process(member).is_fenced or situation.process(member).unconfigured)
    )
    return [*serving, *(member for member in may_start if not situation.obstacles(member, FenceEmpty.needs))]
