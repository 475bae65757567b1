"""What a host's own etcd member and API server say."""

from dataclasses import dataclass, replace

from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.surveyed import Fact, on_api_hosts, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.records.setup import RegisteredNodes, Roster
from runbook.control_plane.facts.requests import parse_member_state, parse_roster
from runbook.hosts.programs import clients, etcd, kubernetes
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.hosts.programs.member_questions import all_statuses_question, member_list_question, status_question
from runbook.plan.check import Answers
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result, Target
from runbook.plan.timeouts import with_longer_timeout

LISTING_SECONDS = 10.0
"""Seconds to list nodes in a large cluster."""
CONTROL_PLANES_PATH = "/api/v1/nodes?labelSelector=node-role.kubernetes.io/control-plane"


@dataclass(frozen=True)
class ClusterView:
    """What one member says of itself, and of all members if it has a leader."""

    status: etcd.EndpointStatus | None = None
    members: tuple[etcd.Member, ...] = ()
    all_statuses: tuple[etcd.EndpointStatus, ...] = ()
    why_no_list: str = ""

    @property
    def serves(self) -> bool:
        """Whether it is a voter with a leader."""
        return bool(self.status and self.status.leader and not self.status.is_learner)


def member_statuses(answers: Answers) -> dict[Node, etcd.EndpointStatus]:
    """Return the status of each member that has given one."""
    return {node: state.status for node, state in STATUS.of(answers).items() if state.status}


def view_questions(target: Target) -> list[Command]:
    """Return the questions for :func:`parse_cluster_view`. They are patient: a slow peer is not a dead one."""
    return [with_longer_timeout(member_list_question(target)), with_longer_timeout(all_statuses_question(target))]


def control_planes_question(target: Target) -> Command:
    """Return the request to the host's API server for the control planes' Nodes."""
    return replace(clients.early_nodes_question(target, CONTROL_PLANES_PATH, LISTING_SECONDS), large_output=True)


def parse_cluster_view(status: etcd.EndpointStatus | None, listing: Result, everyone: Result) -> ClusterView:
    """Parse the member list and all statuses."""
    members = parse_roster(listing).members
    return ClusterView(status, members, answering_endpoints(everyone), "" if members else listing.tail(1))


def _collect_status(visit: Visit) -> Collecting[MemberState]:
    if visit.host_facts.member and visit.host_facts.member.status:
        return visit.host_facts.member
    return parse_member_state((yield {"status": status_question(visit.target)})["status"])


def _collect_member_list(visit: Visit) -> Collecting[Roster]:
    if visit.host_facts.roster.members:
        return visit.host_facts.roster
    return parse_roster((yield {"list": member_list_question(visit.target)})["list"])


def _collect_cluster_view(visit: Visit) -> Collecting[ClusterView]:
    state = yield from _collect_status(visit)
    if not state.has_leader:
        return ClusterView(state.status)
    roster = visit.host_facts.roster
    if _lacks_only_absent_members(roster, visit.target):
        return ClusterView(state.status, roster.members, roster.all_statuses)
    listing, everyone = view_questions(visit.target)
    return parse_cluster_view(state.status, **(yield {"listing": listing, "everyone": everyone}))


def _lacks_only_absent_members(roster: Roster, target: Target) -> bool:
    """Return True if triage has the status of each member whose host the checks can ask.

    Only triage's trial of a plan knows a roster beforehand. The checks of `run` always ask, and wait for every member.
    """
    present_urls = {url for node in target.present_members for url in node.peer_urls}
    answering_ids = {status.member_id for status in roster.all_statuses}
    return bool(answering_ids and roster.members) and all(
        member.id in answering_ids or present_urls.isdisjoint(member.peer_urls) for member in roster.members
    )


def _collect_control_plane_nodes(visit: Visit) -> Collecting[RegisteredNodes]:
    answer = (yield {"nodes": control_planes_question(visit.target)})["nodes"]
    if not answer.ok:
        return RegisteredNodes(answer=answer, error=answer.tail(1))
    try:
        return RegisteredNodes(kubernetes.parse_nodes(answer.out), answer=answer)
    except ParseError as error:
        return RegisteredNodes(answer=answer, error=str(error))


STATUS = Fact("status", "etcd's status", Cost.REQUEST, _collect_status, on_members)
MEMBER_LIST = Fact("member_list", "etcd's member list", Cost.REQUEST, _collect_member_list, on_members)
CLUSTER_VIEW = Fact("cluster_view", "etcd's members", Cost.REQUEST, _collect_cluster_view, on_members, view_questions)
CONTROL_PLANE_NODES = Fact("control_planes", "the Nodes", Cost.REQUEST, _collect_control_plane_nodes, on_api_hosts)
