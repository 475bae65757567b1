"""Ask which members and Nodes the cluster has, and what it is called."""

from dataclasses import replace

from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, from_json, from_yaml
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, Visit
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.records.setup import RegisteredNodes, Roster
from runbook.control_plane.facts.requests import (
    PATIENT_TIMEOUT,
    QUICK_TIMEOUT,
    etcdctl,
    parse_member_state,
    parse_roster,
    reason_of,
)
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import api_leases, clients, etcd, member_database, node_listing
from runbook.plan.step import Result


def _collect_status(visit: Visit) -> Collecting[MemberState]:
    answers = yield {"status": etcdctl(visit.target, "endpoint", "status")}
    return parse_member_state(answers["status"])


def _collect_roster(visit: Visit) -> Collecting[Roster]:
    target = visit.target
    host_facts = visit.host_facts
    questions = {}
    list_members = etcdctl(target, "member", "list")
    all_statuses = etcdctl(target, "endpoint", "status", "--cluster", timeout=8)
    if host_facts.member and host_facts.member.has_leader:
        questions["members"] = list_members
    else:
        questions["written"] = read_only_script(
            member_database.NAMED, f"{target.node.paths.data_dir}/member/snap/db", timeout=QUICK_TIMEOUT
        )
        if host_facts.statuses:
            questions |= {
                "members": clients.requiring_quorum(target, list_members),
                "everyone": clients.requiring_quorum(target, all_statuses),
            }
    if host_facts.statuses and (host_facts.setup.is_etcd_only or host_facts.setup.unit):
        questions["leases"] = api_leases.leases_question(target)
    answers = dict((yield questions))
    roster = parse_roster(answers["members"]) if "members" in answers else Roster()
    answering_ids = {status.member_id for host in visit.known.hosts for status in host.statuses}
    all_have_answered = roster.members and {member.id for member in roster.members} <= answering_ids
    if "written" not in answers and not all_have_answered:
        answers |= yield {"everyone": all_statuses}
    nothing = Result(0)
    return replace(
        roster,
        all_statuses=etcd.answering_endpoints(answers.get("everyone", nothing)),
        stored_members=tuple(
            filter(None, map(member_database.parse_member, answers.get("written", nothing).out.splitlines()))
        ),
        api_addresses=tuple(api_leases.addresses_in_keys(answers.get("leases", nothing).out.split())),
    )


def is_serving_voter(host: HostFacts) -> bool:
    """Return True if its member can list the others with a quorum."""
    return any(status.leader and not status.is_learner for status in host.statuses)


def _collect_late_roster(visit: Visit) -> Collecting[Roster | None]:
    if visit.host_facts.roster.members or not is_serving_voter(visit.host_facts):
        return None
    answers = yield {"members": etcdctl(visit.target, "member", "list", timeout=PATIENT_TIMEOUT)}
    return parse_roster(answers["members"])


def _collect_nodes(visit: Visit) -> Collecting[RegisteredNodes]:
    if not (visit.host_facts.setup.kubeconfig or visit.host_facts.is_api_only):
        return RegisteredNodes(error="no kubeconfig on this host")
    answer = (yield {"nodes": node_listing.nodes_question(visit.target, QUICK_TIMEOUT, early=True)})["nodes"]
    if not answer.ok:
        return RegisteredNodes(error=reason_of(answer, "kubectl is not on PATH"))
    try:
        page = Untrusted(from_json(node_listing.first_page(answer.out), "NodeList"), "NodeList")
        return RegisteredNodes(
            node_listing.parse_nodes(answer.out), page.optional_child("metadata").number("resourceVersion", 0)
        )
    except ParseError as error:
        return RegisteredNodes(error=printable(error))


def _is_unasked(host: HostFacts) -> bool:
    may_have_api = host.is_api_only or (host.setup.member and not host.setup.is_etcd_only)
    return bool(may_have_api) and host.registered == RegisteredNodes()


def _is_first_unasked(visit: Visit) -> bool:
    return visit.host_facts is next(filter(_is_unasked, visit.known.hosts), None)


def _is_one_list_enough(facts: Facts) -> bool:
    """Return True if an API server has listed the Nodes, and all members serve as one cluster."""
    serves = all(host.member and host.member.has_leader for host in facts.hosts if host.setup.member)
    clusters = {status.cluster_id for host in facts.hosts for status in host.statuses}
    return serves and len(clusters) == 1 and any(host.registered.nodes for host in facts.hosts)


def _collect_kubeadm_config(visit: Visit) -> Collecting[dict[str, str] | None]:
    """Read the plain values of kubeadm's ClusterConfiguration, on the first host whose API server answers."""
    if visit.host_facts is not next((host for host in visit.known.hosts if host.registered.nodes), None):
        return None
    path = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    answer = (yield {"config": clients.kubectl(visit.target, "get", "--raw", path, timeout=QUICK_TIMEOUT)})["config"]
    if "NotFound" in answer.err:  # another installer has made this cluster
        return None
    if not answer.ok:
        raise ParseError(reason_of(answer))
    data = Untrusted(from_json(answer.out, "kubeadm-config"), "kubeadm-config").optional_child("data")
    values = from_yaml(data.text("ClusterConfiguration", ""))
    if not isinstance(values, dict):
        return None
    return {str(key): value for key, value in values.items() if isinstance(value, str)}


def has_member(visit: Visit) -> bool:
    """Return True if the host's files show a member."""
    return bool(visit.host_facts.setup.member)


STATUS = Collector("member", "etcd's status", Cost.REQUEST, _collect_status, has_member)
ROSTER = Collector("roster", "etcd's member list", Cost.CLUSTER, _collect_roster, has_member)
LATE_ROSTER = Collector("roster", "etcd's member list", Cost.CLUSTER, _collect_late_roster)
NODES_OF_EACH = Collector(
    "registered", "the Nodes", Cost.REQUEST, _collect_nodes, lambda visit: _is_unasked(visit.host_facts)
)
NODES_OF_FIRST = replace(NODES_OF_EACH, is_needed=_is_first_unasked)
NODES_IN_DOUBT = replace(
    NODES_OF_EACH,
    cost=Cost.CLUSTER,
    is_needed=lambda visit: _is_unasked(visit.host_facts) and not _is_one_list_enough(visit.known),
)
KUBEADM = Collector("kubeadm", "kubeadm-config", Cost.EXPENSIVE, _collect_kubeadm_config)
