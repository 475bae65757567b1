"""Match etcd's member list with the hosts: learners, members that never started, and members without a host. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.discovery.draft import Draft, members_of
from runbook.model.network_address import host_of, parse_ip_address
from runbook.model.plan import Node, Plan, default_client_urls, default_peer_url
from runbook.planfile.locations import check_etcd_url
from runbook.survey.facts import Facts, HostFacts
from runbook.survey.facts.etcd import NOT_NAMED, Cluster, Data, Listed, Member
from runbook.survey.members import process_of


def heard(plan: Plan, draft: Draft, seen: Sequence[HostFacts]) -> dict[Node, HostFacts]:
    """Return the nodes whose hosts answer, also those that have lost their etcd.yaml. The others still know these."""
    found = {node: s for node in plan.members for s in seen if s.setup.member and s.setup.name == node.name}
    registered = _registered(seen) if plan.is_stacked else {}
    for s in seen:
        if s.setup.member or s.silent:
            continue
        members = [(known.name, known.peer_urls, known.client_urls) for known in members_of(seen, draft.source)]
        members += [(name, (url,), ()) for name, url in registered.items()]
        for name, peer_urls, client_urls in members:
            there = s.called & {host_of(url) for url in peer_urls}
            if there and name and name not in {node.name for node in (*found, *plan.members)}:
                node = _node(plan, name, peer_urls, client_urls)
                found[replace(node, host=s.place.host, ssh=s.place.ssh, paths=draft.paths)] = s
                break
    return found


def clients(plan: Plan, seen: Sequence[HostFacts]) -> dict[Node, HostFacts]:
    """Return the hosts that have an API server and no member, also the silent ones."""
    return {
        node: s
        for node in plan.api_only_hosts
        for s in seen
        if (s.place.host, s.place.ssh.port) == (node.host, node.ssh.port)
    }


def lacks_nodes(seen: Sequence[HostFacts]) -> bool:
    """Return True if a host without etcd.yaml must be judged by the Nodes, and a live cluster has not listed them."""
    serves = any(status.leader for s in seen for status in s.statuses)
    return (
        serves
        and not any(s.registered.nodes for s in seen)
        and any(not (s.setup.member or s.silent or s.api_only) for s in seen)
    )


def _registered(seen: Sequence[HostFacts]) -> dict[str, str]:
    """Return kubeadm's peer URL for each control-plane Node. `kubeadm reset` removes the member, but not the Node."""
    nodes = (
        node for s in seen for node in s.registered.nodes if node.control_plane and parse_ip_address(node.internal)
    )
    return {node.name: default_peer_url(node.internal) for node in nodes}


def completed(
    cluster: Cluster, plan: Plan, draft: Draft, seen: Sequence[HostFacts], live: Sequence[Listed], facts: Facts
) -> Cluster:
    """Add the members whose hosts were not read, and drop former ones. ``live``: the list of an etcd with quorum."""
    roster = tuple(live) or cluster.roster
    voters = sum(not entry.learner for entry in live) or cluster.voters
    logs = sum(bool(m.id) and not m.learner for m in cluster.members)
    # The list on a disk may be out of date, unless every quorum includes one of the disks that were read.
    certain = bool(live) or logs + voters // 2 + 1 > voters > 0
    members = []
    matched = set()
    for m in (*cluster.members, *_unheard(cluster, plan, draft, seen, bool(roster))):
        # Nobody has deleted its Node, so it is still wanted.
        was_reset = process_of(facts, m.name).was_reset and m.name in _registered(seen)
        is_former_member = roster and (m.bare or (m.silent and certain))
        if entry := _entry(m, roster):
            matched.add(entry.id)
            members.append(_listed(m, entry, seen, cluster, certain))
        elif was_reset or not is_former_member:  # a former member must stay away
            members.append(m)
    for entry in roster:
        if entry.id in matched or not entry.peer_urls:
            continue
        node = _node(plan, entry.name or f"{entry.id:x}", entry.peer_urls)
        if given := next((s for s in seen if node.host in s.called), None):
            node = replace(node, host=given.place.host, ssh=given.place.ssh)
            why = given.silent or "the host answers, but has no manifest or systemd service for etcd"
        else:
            why = NOT_NAMED
        members.append(_listed(Member(node, why=why, absent=True), entry, seen, cluster, certain))
    return replace(cluster, members=tuple(members), roster=roster, voters=voters or len(members))


def _node(plan: Plan, name: str, peer_urls: tuple[str, ...], client_urls: tuple[str, ...] = ()) -> Node:
    usual = () if any(map(check_etcd_url, peer_urls)) else default_client_urls(peer_urls)
    host = host_of(peer_urls[0])
    clients = client_urls or usual or peer_urls
    like = replace(plan.nodes[0], ssh=plan.nodes[0].ssh.for_others())
    return replace(like, name=name or host, host=host, peer_urls=peer_urls, client_urls=clients)


def _unheard(
    cluster: Cluster, plan: Plan, draft: Draft, seen: Sequence[HostFacts], has_roster: bool
) -> Iterator[Member]:
    """Yield the silent hosts. Without a member list, also whatever old manifests and the snapshot name."""
    read = {m.name for m in cluster.members}
    nodes = [node for node in plan.members if node.name not in read]
    if not has_roster:
        for known in members_of(seen, draft.source):
            if known.peer_urls and host_of(known.peer_urls[0]) in draft.missing and known.name not in read:
                nodes.append(_node(plan, known.name, known.peer_urls, known.client_urls))
        if all(m.broken for m in cluster.members):  # an empty cluster knows no other member
            placed = {node.host for node in (*nodes, *plan.api_only_hosts)}
            nodes += [s.node for s in seen if s.silent and s.place.host not in placed]
    reasons = {s.place.host: s.silent for s in seen}
    return (Member(node, why=reasons.get(node.host) or NOT_NAMED) for node in nodes)


def _entry(m: Member, roster: Sequence[Listed]) -> Listed | None:
    by_id = (entry for entry in roster if entry.id == m.id)
    by_url = (entry for entry in roster if set(entry.peer_urls) & set(m.node.peer_urls))
    by_name = (entry for entry in roster if entry.name == m.name)
    return next(by_id, None) or next(by_url, None) or next(by_name, None)


def _listed(m: Member, entry: Listed, seen: Sequence[HostFacts], cluster: Cluster, certain: bool) -> Member:
    """The members that were read may see the etcd of a host without a login."""
    ours = {one.name for one in cluster.members if one.serves}
    statuses = [status for host in seen if host.setup.name in ours for status in host.roster.everyone]
    sighted = [status for status in statuses if status.member_id == entry.id and status.leader]
    ran = entry.name or sighted or m.id == entry.id or not certain
    m = replace(m, id=entry.id, learner=entry.learner, started=bool(ran))
    if m.silent and sighted:
        return replace(m, serves=True, revision=sighted[0].revision)
    return replace(m, data=Data.MISSING, absent=True) if m.silent and not ran else m
