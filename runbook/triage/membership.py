"""Match etcd's member list with the hosts: learners, members that never started, and members without a host. Pure."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.facts.members import process_of
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import (
    NOT_NAMED,
    ClusterFacts,
    MemberDataState,
    MemberFacts,
    MemberListEntry,
)
from runbook.plan.file.locations import check_etcd_url
from runbook.plan.network_address import host_of, parse_ip_address
from runbook.plan.plan import Node, Plan, default_client_urls, default_peer_url
from runbook.triage.plan_writing.draft import Draft, find_known_members


def find_answering_nodes(plan: Plan, draft: Draft, seen: Sequence[HostFacts]) -> dict[Node, HostFacts]:
    """Return the nodes whose hosts answer, also those that have lost their etcd.yaml. The others still know these."""
    answering = {
        node: host for node in plan.members for host in seen if host.setup.member and host.setup.name == node.name
    }
    registered = _peer_urls_of_nodes(seen) if plan.is_stacked else {}
    for host in seen:
        if host.setup.member or host.why_silent:
            continue
        members = [(known.name, known.peer_urls, known.client_urls) for known in find_known_members(seen, draft.source)]
        members += [(name, (url,), ()) for name, url in registered.items()]
        for name, peer_urls, client_urls in members:
            shared_addresses = host.known_names & {host_of(url) for url in peer_urls}
            if shared_addresses and name and name not in {node.name for node in (*answering, *plan.members)}:
                node = _make_node(plan, name, peer_urls, client_urls)
                answering[replace(node, host=host.place.host, ssh=host.place.ssh, paths=draft.paths)] = host
                break
    return answering


def find_api_only_hosts(plan: Plan, seen: Sequence[HostFacts]) -> dict[Node, HostFacts]:
    """Return the hosts that have an API server and no member, also the silent ones."""
    return {
        node: host
        for node in plan.api_only_hosts
        for host in seen
        if (host.place.host, host.place.ssh.port) == (node.host, node.ssh.port)
    }


def lacks_nodes(seen: Sequence[HostFacts]) -> bool:
    """Return True if a host without etcd.yaml must be judged by the Nodes, and a live cluster has not listed them."""
    serves = any(status.leader for host in seen for status in host.statuses)
    return (
        serves
        and not any(host.registered.nodes for host in seen)
        and any(not (host.setup.member or host.why_silent or host.is_api_only) for host in seen)
    )


def _peer_urls_of_nodes(seen: Sequence[HostFacts]) -> dict[str, str]:
    """Return kubeadm's peer URL for each control-plane Node. `kubeadm reset` removes the member, but not the Node."""
    nodes = (
        node
        for host in seen
        for node in host.registered.nodes
        if node.control_plane and parse_ip_address(node.internal)
    )
    return {node.name: default_peer_url(node.internal) for node in nodes}


def match_member_list(
    cluster: ClusterFacts,
    plan: Plan,
    draft: Draft,
    seen: Sequence[HostFacts],
    live: Sequence[MemberListEntry],
    facts: Facts,
) -> ClusterFacts:
    """Add the members whose hosts were not read, and drop former ones. ``live``: the list of an etcd with quorum."""
    roster = tuple(live) or cluster.roster
    voters = sum(not entry.learner for entry in live) or cluster.voters
    logs = sum(bool(member.id) and not member.learner for member in cluster.members)
    # The list on a disk may be out of date, unless every quorum includes one of the disks that were read.
    is_list_current = bool(live) or logs + voters // 2 + 1 > voters > 0
    members = []
    matched = set()
    for member in (*cluster.members, *_find_silent_members(cluster, plan, draft, seen, bool(roster))):
        # Nobody has deleted its Node, so it is still wanted.
        was_reset = process_of(facts, member.name).was_reset and member.name in _peer_urls_of_nodes(seen)
        is_former_member = roster and (member.bare or (member.is_silent and is_list_current))
        if entry := _find_list_entry(member, roster):
            matched.add(entry.id)
            members.append(_apply_list_entry(member, entry, seen, cluster, is_list_current))
        elif was_reset or not is_former_member:  # a former member must stay away
            members.append(member)
    for entry in roster:
        if entry.id in matched or not entry.peer_urls:
            continue
        node = _make_node(plan, entry.name or f"{entry.id:x}", entry.peer_urls)
        if given := next((host for host in seen if node.host in host.known_names), None):
            node = replace(node, host=given.place.host, ssh=given.place.ssh)
            why = given.why_silent or "the host answers, but has no manifest or systemd service for etcd"
        else:
            why = NOT_NAMED
        members.append(
            _apply_list_entry(MemberFacts(node, why=why, absent=True), entry, seen, cluster, is_list_current)
        )
    return replace(cluster, members=tuple(members), roster=roster, voters=voters or len(members))


def _make_node(plan: Plan, name: str, peer_urls: tuple[str, ...], client_urls: tuple[str, ...] = ()) -> Node:
    default_urls = () if any(map(check_etcd_url, peer_urls)) else default_client_urls(peer_urls)
    host = host_of(peer_urls[0])
    clients = client_urls or default_urls or peer_urls
    template = replace(plan.nodes[0], ssh=plan.nodes[0].ssh.for_others())
    return replace(template, name=name or host, host=host, peer_urls=peer_urls, client_urls=clients)


def _find_silent_members(
    cluster: ClusterFacts, plan: Plan, draft: Draft, seen: Sequence[HostFacts], has_roster: bool
) -> Iterator[MemberFacts]:
    """Yield the silent hosts. Without a member list, also whatever old manifests and the snapshot name."""
    read = {member.name for member in cluster.members}
    nodes = [node for node in plan.members if node.name not in read]
    if not has_roster:
        for known in find_known_members(seen, draft.source):
            if known.peer_urls and host_of(known.peer_urls[0]) in draft.missing_addresses and known.name not in read:
                nodes.append(_make_node(plan, known.name, known.peer_urls, known.client_urls))
        if all(member.is_broken for member in cluster.members):  # an empty cluster knows no other member
            placed = {node.host for node in (*nodes, *plan.api_only_hosts)}
            nodes += [host.node for host in seen if host.why_silent and host.place.host not in placed]
    reasons = {host.place.host: host.why_silent for host in seen}
    return (MemberFacts(node, why=reasons.get(node.host) or NOT_NAMED) for node in nodes)


def _find_list_entry(member: MemberFacts, roster: Sequence[MemberListEntry]) -> MemberListEntry | None:
    by_id = (entry for entry in roster if entry.id == member.id)
    by_url = (entry for entry in roster if set(entry.peer_urls) & set(member.node.peer_urls))
    by_name = (entry for entry in roster if entry.name == member.name)
    return next(by_id, None) or next(by_url, None) or next(by_name, None)


def _apply_list_entry(
    member: MemberFacts, entry: MemberListEntry, seen: Sequence[HostFacts], cluster: ClusterFacts, is_list_current: bool
) -> MemberFacts:
    """Return the member with what its entry in the member list and the serving members say about it.

    The members that were read may see the etcd of a host to which runbook has no login.
    """
    serving = {other.name for other in cluster.members if other.serves}
    statuses = [status for host in seen if host.setup.name in serving for status in host.roster.all_statuses]
    sighted = [status for status in statuses if status.member_id == entry.id and status.leader]
    has_run = entry.name or sighted or member.id == entry.id or not is_list_current
    member = replace(member, id=entry.id, learner=entry.learner, started=bool(has_run))
    if member.is_silent and sighted:
        return replace(member, serves=True, revision=sighted[0].revision)
    return replace(member, data=MemberDataState.MISSING, absent=True) if member.is_silent and not has_run else member
