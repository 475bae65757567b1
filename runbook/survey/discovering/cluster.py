"""Ask which members and Nodes the cluster has, and what it is called."""

from __future__ import annotations

from dataclasses import replace

from runbook.base.text import printable
from runbook.base.untrusted import ParseError, Untrusted, from_json, from_yaml
from runbook.cluster import api_leases, clients, etcd, member_database, node_listing
from runbook.hosts.commands import read_only_script
from runbook.model.step import Result
from runbook.survey.collecting import Collecting, Collector, Cost, Visit
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.member import MemberState
from runbook.survey.facts.setup import Registered, Roster
from runbook.survey.requests import PATIENT, QUICK, etcdctl, reason_of, roster_in, state_in


def _collect_status(visit: Visit) -> Collecting[MemberState]:
    answers = yield {"status": etcdctl(visit.target, "endpoint", "status")}
    return state_in(answers["status"])


def _collect_roster(visit: Visit) -> Collecting[Roster]:
    target = visit.target
    host_facts = visit.own
    questions = {}
    list_members = etcdctl(target, "member", "list")
    all_statuses = etcdctl(target, "endpoint", "status", "--cluster", timeout=8)
    if host_facts.member and host_facts.member.has_leader:
        questions["members"] = list_members
    else:
        questions["written"] = read_only_script(
            member_database.NAMED, f"{target.node.paths.data_dir}/member/snap/db", timeout=QUICK
        )
        if host_facts.statuses:
            questions |= {
                "members": clients.of_quorum(target, list_members),
                "everyone": clients.of_quorum(target, all_statuses),
            }
    if host_facts.statuses and (host_facts.setup.etcd_only or host_facts.setup.unit):
        questions["leases"] = api_leases.question(target)
    answers = dict((yield questions))
    roster = roster_in(answers["members"]) if "members" in answers else Roster()
    answering_ids = {status.member_id for host in visit.known.hosts for status in host.statuses}
    all_have_answered = roster.members and {member.id for member in roster.members} <= answering_ids
    if "written" not in answers and not all_have_answered:
        answers |= yield {"everyone": all_statuses}
    nothing = Result(0)
    return replace(
        roster,
        everyone=etcd.statuses(answers.get("everyone", nothing)),
        written=tuple(filter(None, map(member_database.written, answers.get("written", nothing).out.splitlines()))),
        api_addresses=tuple(api_leases.addresses(answers.get("leases", nothing).out.split())),
    )


def is_serving_voter(host: HostFacts) -> bool:
    """Return True if its member can list the others with a quorum."""
    return any(status.leader and not status.is_learner for status in host.statuses)


def _collect_late_roster(visit: Visit) -> Collecting[Roster | None]:
    if visit.own.roster.members or not is_serving_voter(visit.own):
        return None
    answers = yield {"members": etcdctl(visit.target, "member", "list", timeout=PATIENT)}
    return roster_in(answers["members"])


def _collect_nodes(visit: Visit) -> Collecting[Registered]:
    if not (visit.own.setup.kubeconfig or visit.own.api_only):
        return Registered(said="no kubeconfig on this host")
    answer = (yield {"nodes": node_listing.ask(visit.target, QUICK, early=True)})["nodes"]
    if not answer.ok:
        return Registered(said=reason_of(answer, "kubectl is not on PATH"))
    try:
        page = Untrusted(from_json(node_listing.first_page(answer.out), "NodeList"), "NodeList")
        return Registered(node_listing.nodes(answer.out), page.maybe("metadata").number("resourceVersion", 0))
    except ParseError as error:
        return Registered(said=printable(error))


def _is_unasked(host: HostFacts) -> bool:
    may_have_api = host.api_only or (host.setup.member and not host.setup.etcd_only)
    return bool(may_have_api) and host.registered == Registered()


def _is_first_unasked(visit: Visit) -> bool:
    return visit.own is next(filter(_is_unasked, visit.known.hosts), None)


def _is_one_list_enough(facts: Facts) -> bool:
    """Return True if an API server has listed the Nodes, and all members serve as one cluster."""
    serves = all(host.member and host.member.has_leader for host in facts.hosts if host.setup.member)
    clusters = {status.cluster_id for host in facts.hosts for status in host.statuses}
    return serves and len(clusters) == 1 and any(host.registered.nodes for host in facts.hosts)


def _collect_kubeadm_config(visit: Visit) -> Collecting[dict[str, str] | None]:
    """One host whose API server answers reads the plain values of kubeadm's ClusterConfiguration."""
    if visit.own is not next((host for host in visit.known.hosts if host.registered.nodes), None):
        return None
    path = "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    answer = (yield {"config": clients.kubectl(visit.target, "get", "--raw", path, timeout=QUICK)})["config"]
    if "NotFound" in answer.err:  # another installer has made this cluster
        return None
    if not answer.ok:
        raise ParseError(reason_of(answer))
    data = Untrusted(from_json(answer.out, "kubeadm-config"), "kubeadm-config").maybe("data")
    values = from_yaml(data.text("ClusterConfiguration", ""))
    if not isinstance(values, dict):
        return None
    return {str(key): value for key, value in values.items() if isinstance(value, str)}


def has_member(visit: Visit) -> bool:
    """Return True if the host's files show a member."""
    return bool(visit.own.setup.member)


STATUS = Collector("member", "etcd's status", Cost.REQUEST, _collect_status, has_member)
ROSTER = Collector("roster", "etcd's member list", Cost.CLUSTER, _collect_roster, has_member)
LATE_ROSTER = Collector("roster", "etcd's member list", Cost.CLUSTER, _collect_late_roster)
NODES_OF_EACH = Collector("registered", "the Nodes", Cost.REQUEST, _collect_nodes, lambda visit: _is_unasked(visit.own))
NODES_OF_FIRST = replace(NODES_OF_EACH, is_needed=_is_first_unasked)
NODES_IN_DOUBT = replace(
    NODES_OF_EACH,
    cost=Cost.CLUSTER,
    is_needed=lambda visit: _is_unasked(visit.own) and not _is_one_list_enough(visit.known),
)
KUBEADM = Collector("kubeadm", "kubeadm-config", Cost.EXPENSIVE, _collect_kubeadm_config)
