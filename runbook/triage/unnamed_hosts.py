"""Find the members on hosts that were not named. The named hosts ask them; nobody logs in there."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from runbook.base.text import listed
from runbook.cluster.clients import peer_port
from runbook.cluster.outside_members import Known, Outsider, Search, Source, named_on_host, outsiders, url_of
from runbook.etcd_files.format.content import Content
from runbook.etcd_files.objects.kept import members_named_in
from runbook.hosts.commands import read_only_command
from runbook.model.step import Target
from runbook.model.transport import Hosts
from runbook.planfile.locations import check_host as host_fault
from runbook.survey.facts import HostFacts
from runbook.survey.facts.etcd import NOT_NAMED, Cluster, Member, Unnamed
from runbook.triage.other_hosts import Lead


def find(
    c: Cluster, hosts: Hosts, nodes: Sequence[Target], seen: Mapping[str, HostFacts], snapshot: Content | None
) -> list[Outsider]:
    """Ask the addresses that the hosts' settings, their data and the snapshot name, and a wiped host's callers."""
    searches = {}
    is_wiped = c.began_empty or not c.roster
    callers = _callers(hosts, nodes) if is_wiped else []
    for target in nodes:
        s = seen[target.name]
        known = list(named_on_host(s.setup.config, members=s.roster.members))
        known += [Known(w.name, w.peer_urls, w.client_urls, "etcd's data", Source.DATA) for w in s.roster.written]
        if snapshot:
            known += members_named_in(snapshot, target.node)
        if is_wiped and (c.empty_snapshot or not snapshot):
            known += _in_older_data(c)
        known += [caller for caller in callers if all(caller.hosts != one.hosts for one in known)]
        searches[target.name] = Search(target, known, s.setup.member)
    asked = {name: questions for name, search in searches.items() if (questions := search.questions())}
    answers = hosts.ask(asked) if asked else {}
    own = {status.member_id for s in seen.values() for status in s.statuses}
    return outsiders(nodes[0].plan, [(search, answers.get(name, ())) for name, search in searches.items()], own)


def _in_older_data(c: Cluster) -> list[Known]:
    """Return the members in the data that a way would restore."""
    older = (*c.snapshot.members, *(c.other_source.members if c.other_source else ()))
    return [Known(w.name, w.peer_urls, (), "older data", Source.SNAPSHOT) for w in older]


def _callers(hosts: Hosts, nodes: Sequence[Target]) -> list[Known]:
    """Return who connects to the peer ports. A wiped member's peers keep doing so, also if it has its own cluster."""
    found = []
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
            found.append(Known("", (url,), (), "connections to the peer port", Source.DATA))
    return found


def added(c: Cluster, found: Sequence[Outsider], seen: Sequence[HostFacts]) -> Cluster:
    """Add those that run. If no disk has a member list, the stopped ones count too, because they may have the data."""
    named = {address for s in seen for address in s.called}
    members = list(c.members)
    running = dict[str, Unnamed]()
    for one in sorted(found, key=lambda one: not one.shares_cluster):
        if named & {*one.known.hosts} or host_fault(one.host):
            continue
        if one.may_run:
            says = f"{one.known.shown} {'answers' if one.answers else 'listens'}, but was {NOT_NAMED}"
            says += f" (known from {listed(one.by)})"
            peers = tuple(sorted(one.members - named))
            running.setdefault(one.host, Unnamed(one.host, says, one.shares_cluster, peers, listed(one.by)))
        is_member = one.shares_cluster and one.known.name and one.known.source is not Source.KUBERNETES
        is_new = all(one.host != m.node.host and one.known.name != m.name for m in members)
        if is_member and is_new and not c.roster:
            node = replace(members[0].node, name=one.known.name, host=one.host, peer_urls=one.known.peer_urls)
            node = replace(node, ssh=node.ssh.for_others())
            members.append(Member(replace(node, client_urls=tuple(one.known.asked(node)[:1])), why=NOT_NAMED))
    voters = c.voters + len(members) - len(c.members)
    return replace(c, members=tuple(members), voters=voters, unnamed=tuple(running.values()))


def to_name(c: Cluster) -> list[str]:
    """Return the hosts that the next triage should read too. Those of a cluster that was only copied are left alone."""
    hosts = [m.node.host for m in c.members if m.why == NOT_NAMED and m.started]
    hosts += [host for one in c.unnamed if one.shares_cluster for host in (one.host, *one.peer_hosts)]
    return [host for host in dict.fromkeys(hosts) if not host_fault(host)]


def leads(c: Cluster) -> list[Lead]:
    """Return the same hosts, each with the place where triage has learned of it."""
    sources = {peer: f"etcd on {one.host}" for one in c.unnamed for peer in one.peer_hosts}
    sources |= {one.host: one.source for one in c.unnamed}
    return [Lead("", (host,), sources.get(host, "etcd's data or the snapshot")) for host in to_name(c)]
