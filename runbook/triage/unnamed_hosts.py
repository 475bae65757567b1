"""Find the members on hosts that were not named. The named hosts ask them; nobody logs in there."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.control_plane.facts.records import HostFacts
from runbook.control_plane.facts.records.etcd import NOT_NAMED, ClusterFacts, MemberFacts, UnnamedMember
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs.clients import peer_port
from runbook.hosts.programs.outside_members import (
    KnownMember,
    MemberSource,
    Outsider,
    OutsiderSearch,
    PeerState,
    find_outsiders,
    named_on_host,
    url_of,
)
from runbook.plan.file.locations import check_host as host_fault
from runbook.plan.step import Target
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.objects.kept import members_named_in
from runbook.triage.other_hosts import HostLead


def find_unnamed_members(
    cluster: ClusterFacts,
    hosts: Hosts,
    nodes: Sequence[Target],
    seen: Mapping[str, HostFacts],
    snapshot: Content | None,
) -> list[Outsider]:
    """Ask the addresses that the hosts' settings, their data and the snapshot name, and a wiped host's callers."""
    searches = {}
    is_wiped = cluster.began_empty or not cluster.roster
    callers = _find_peer_callers(hosts, nodes) if is_wiped else []
    for target in nodes:
        host = seen[target.name]
        known = list(named_on_host(host.setup.config, members=host.roster.members))
        known += [
            KnownMember(member.name, member.peer_urls, member.client_urls, "etcd's data", MemberSource.DATA)
            for member in host.roster.stored_members
        ]
        if snapshot:
            known += members_named_in(snapshot, target.node)
        if is_wiped and (cluster.empty_snapshot or not snapshot):
            known += _members_in_older_data(cluster)
        known += [caller for caller in callers if all(caller.hosts != other.hosts for other in known)]
        searches[target.name] = OutsiderSearch(target, known, host.setup.member)
    questions_by_host = {name: questions for name, search in searches.items() if (questions := search.questions())}
    answers = hosts.ask(questions_by_host) if questions_by_host else {}
    named_ids = {status.member_id for host in seen.values() for status in host.statuses}
    return find_outsiders(
        nodes[0].plan, [(search, answers.get(name, ())) for name, search in searches.items()], named_ids
    )


def _members_in_older_data(cluster: ClusterFacts) -> list[KnownMember]:
    """Return the members in the data that a way would restore."""
    older = (*cluster.snapshot.members, *(cluster.other_source.members if cluster.other_source else ()))
    return [KnownMember(member.name, member.peer_urls, (), "older data", MemberSource.SNAPSHOT) for member in older]


def _find_peer_callers(hosts: Hosts, nodes: Sequence[Target]) -> list[KnownMember]:
    """Return who connects to the peer ports. A wiped member's peers keep doing so, also if it has its own cluster."""
    callers = []
    asked = {
        target.name: [read_only_command("ss", "-Htn", "state", "connected", "sport", "=", f":{peer_port(target.node)}")]
        for target in nodes
    }
    answers = hosts.ask(asked)
    for target in nodes:
        for line in answers[target.name][0].out.splitlines():
            last_column = "".join(line.split()[-1:])
            host, _, _ = last_column.rpartition(":")
            address = host.strip("[]").removeprefix("::ffff:")
            url = url_of("https" if target.node.has_tls else "http", address, peer_port(target.node))
            callers.append(KnownMember("", (url,), (), "connections to the peer port", MemberSource.DATA))
    return callers


def with_outsiders(
    cluster: ClusterFacts, outside_members: Sequence[Outsider], seen: Sequence[HostFacts]
) -> ClusterFacts:
    """Add those that run. If no disk has a member list, the stopped ones count too, because they may have the data."""
    named = {address for host in seen for address in host.known_names}
    members = list(cluster.members)
    running = dict[str, UnnamedMember]()
    for outsider in sorted(outside_members, key=lambda outsider: not outsider.shares_cluster):
        if named & {*outsider.known.hosts} or host_fault(outsider.host):
            continue
        if outsider.state is PeerState.MAY_RUN:
            says = f"{outsider.known.description} {'answers' if outsider.answers else 'listens'}, but was {NOT_NAMED}"
            says += f" (known from {listed(outsider.named_in)})"
            peers = tuple(sorted(outsider.members - named))
            running.setdefault(
                outsider.host,
                UnnamedMember(outsider.host, says, outsider.shares_cluster, peers, listed(outsider.named_in)),
            )
        is_member = (
            outsider.shares_cluster and outsider.known.name and outsider.known.source is not MemberSource.KUBERNETES
        )
        is_new = all(outsider.host != member.node.host and outsider.known.name != member.name for member in members)
        if is_member and is_new and not cluster.roster:
            node = replace(
                members[0].node, name=outsider.known.name, host=outsider.host, peer_urls=outsider.known.peer_urls
            )
            node = replace(node, ssh=node.ssh.for_others())
            members.append(
                MemberFacts(
                    replace(node, client_urls=tuple(outsider.known.possible_client_urls(node)[:1])), why=NOT_NAMED
                )
            )
    voters = cluster.voters + len(members) - len(cluster.members)
    return replace(cluster, members=tuple(members), voters=voters, unnamed=tuple(running.values()))


def find_hosts_to_name(cluster: ClusterFacts) -> list[str]:
    """Return the hosts that the next triage should read too. Those of a cluster that was only copied are left alone."""
    hosts = [member.node.host for member in cluster.members if member.why == NOT_NAMED and member.started]
    hosts += [
        host for unnamed in cluster.unnamed if unnamed.shares_cluster for host in (unnamed.host, *unnamed.peer_hosts)
    ]
    return [host for host in dict.fromkeys(hosts) if not host_fault(host)]


def find_leads(cluster: ClusterFacts) -> list[HostLead]:
    """Return the same hosts, each with the place where triage has learned of it."""
    sources = {peer: f"etcd on {unnamed.host}" for unnamed in cluster.unnamed for peer in unnamed.peer_hosts}
    sources |= {unnamed.host: unnamed.source for unnamed in cluster.unnamed}
    return [
        HostLead("", (host,), sources.get(host, "etcd's data or the snapshot")) for host in find_hosts_to_name(cluster)
    ]
