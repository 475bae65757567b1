"""Judge the members' connections, their metrics and their quota."""

from collections.abc import Iterator

from runbook.base.ip_versions import with_port
from runbook.base.text import duration, listed, size
from runbook.control_plane.facts import peers
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import InspectionStep, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import member as causes
from runbook.control_plane.facts.members import process_of
from runbook.control_plane.facts.moved_hosts import find_moved_hosts
from runbook.control_plane.facts.peer_urls import (
    PeerUrlDifference,
    UrlReachability,
    find_differences,
    find_differences_preventing_quorum,
)
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.member import MemberState, PeerConnection, is_near_quota
from runbook.control_plane.facts.records.nodes import LeaseState
from runbook.control_plane.facts.requests import may_run
from runbook.hosts.commands import ssh_command
from runbook.plan.network_address import is_self_url
from runbook.plan.repairs import NOSPACE
from runbook.plan.services import ETCD

STALLING_SYNC_SECONDS = 0.5
"""Seconds for a sync with which requests time out and leaders lose their place."""
MANY_LEADER_CHANGES = 8
"""Changes of the leader, in all and in each hour. A restart of all members causes fewer."""


@Analyzer
def changing_members(facts: Facts) -> Iterator[NotChecked]:
    """Report the members that have answered, and were also seen stopped. One of these two facts is out of date."""
    for host in facts.hosts:
        if host.member and host.member.status and not may_run(host, ETCD):
            why = "it has answered, but was also seen stopped; it may have just stopped or started, so run triage again"
            yield NotChecked("etcd-state", host.name, f"whether etcd runs on {host.name} now: {why}")


@Analyzer
def peer_ports(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report the blocked connections to etcd's peer ports.

    A blocked connection is the problem of the end that has no leader. If both ends have a leader, their older
    connections still work, so the problem is only a risk.

    A refused connection is tried again in a second round, which begins when all hosts have ended the first. So the
    refusal points to a firewall only if etcd was seen to listen in the first round. An etcd that stops just after
    that sighting can still be mistaken for one behind a firewall.
    """
    members = {host.name: host.member for host in facts.hosts if host.member}
    stopped = {host.name for host in facts.hosts if not may_run(host, ETCD)}
    starting: set[str] = set()
    groups: dict[str, list[tuple[HostFacts, PeerConnection]]] = {}
    for host in (host for host in facts.hosts if host.member):
        for connection in peers.find_blocked(host.name, members):
            if connection.refused and connection.member in stopped:
                continue  # An etcd that crashes in a loop listens for a moment each time.
            if connection.refused and members[connection.member].was_silent_at_first:
                starting.add(connection.member)
                continue
            is_cut_off = members[connection.member].has_leader and not members[host.name].has_leader
            groups.setdefault(host.name if is_cut_off else connection.member, []).append((host, connection))
    for name in sorted(starting):
        why = (
            "etcd's peer port refused connections, but etcd may have been starting; "
            "run triage again, and check the firewall if this message stays"
        )
        yield NotChecked("peer-port", name, f"whether a firewall blocks {name}: {why}")
    for host in (host for host in facts.hosts if host.name in groups):
        source, connection = groups[host.name][0]
        sources = listed(
            dict.fromkeys(start.name for start, other in groups[host.name] if other.member == connection.member)
        )
        fails = may_run(host, ETCD) and not members[host.name].has_leader
        yield causes.PEER_UNREACHABLE.report(
            host.name,
            f"{sources} cannot connect to etcd's peer port on {connection.member}, "
            f"{with_port(connection.host, connection.port)}: {connection.error}",
            service=ETCD,
            severity=ProblemSeverity.FAULT if fails else ProblemSeverity.RISK,
            steps=(
                InspectionStep(
                    ssh_command(source.place, "nc", "-vz", "-w", "3", connection.host, connection.port),
                    "tests the port",
                ),
            ),
        )


@Analyzer
def peer_urls(facts: Facts) -> Iterator[Problem]:
    """Report the members whose peer URLs differ between their settings and the member list.

    A flag does not change the member list. A member that has a leader despite the difference fails at the next join.
    """
    if not (cluster := facts.etcd):
        return
    blocking = {difference.member.name: difference for difference in find_differences_preventing_quorum(facts, cluster)}
    for name, difference in blocking.items():
        yield causes.PEER_URLS_PREVENT_QUORUM.report(name, _describe(difference), service=ETCD)
    moves = {move.name: move for move in find_moved_hosts(facts) if move.is_edited and move.name not in blocking}
    for name, move in moves.items():
        host = facts.host(name)
        severity = ProblemSeverity.RISK if host and host.member and host.member.has_leader else ProblemSeverity.FAULT
        evidence = f"etcd on {name} has {move.new} in its settings, but the member list has {move.old}"
        yield causes.PEER_URL_OUTDATED.report(name, evidence, service=ETCD, severity=severity)
    for difference in find_differences(facts, cluster):
        if difference.member.name not in {*blocking, *moves}:
            yield _report_correctable(facts, cluster, difference)


def _describe(difference: PeerUrlDifference) -> str:
    member = difference.member
    return (
        f"etcd on {member.name} has the peer URL {listed(member.node.peer_urls)} in its settings, "
        f"but the member list has {listed(difference.entry.peer_urls)}"
    )


def _report_correctable(facts: Facts, cluster: ClusterFacts, difference: PeerUrlDifference) -> Problem:
    """Return a difference that needs no restore. If the listed URL works, the setting is what is wrong."""
    member = difference.member
    entry = difference.entry
    process = process_of(facts, member.name)
    cause = causes.PEER_URL_LOOPBACK if all(map(is_self_url, entry.peer_urls)) else causes.PEER_URL_DIFFERS
    remedy = f"{cause.remedy}; the arguments are {entry.id:x} --peer-urls={','.join(member.node.peer_urls)}"
    if difference.reach is UrlReachability.YES or all(map(is_self_url, member.node.peer_urls)):
        remedy = (
            f"set {process.place_of('initial-advertise-peer-urls')} on {member.name} to {','.join(entry.peer_urls)}"
        )
    elif not cluster.has_quorum:
        remedy = f"once etcd has a quorum, {remedy}"
    is_cut_off = (
        cluster.has_quorum and difference.reach is not UrlReachability.YES and not (member.serves or process.is_stopped)
    )
    severity = ProblemSeverity.FAULT if is_cut_off else ProblemSeverity.RISK
    return cause.report(member.name, _describe(difference), service=ETCD, remedy=remedy, severity=severity)


@Analyzer
def metrics(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report the slow disks and the frequent leader changes that etcd's metrics show.

    The counters describe the past. So a slow disk is a fault only if it stalls now or has just stalled, and requests
    fail.
    """
    restless = []
    for host in facts.hosts:
        if not (member := host.member):
            continue
        counters = member.metrics
        if member.status and not counters:
            yield NotChecked("etcd-metrics", host.name, f"etcd's metrics on {host.name}: curl did not get them")
        if slowness := _describe_slowness(member):
            fails = not member.has_leader or (host.api and not host.api.ready)
            fails = fails or any(leader.lease is LeaseState.STALE for leader in facts.nodes.leaders)
            severity = (
                ProblemSeverity.FAULT if fails and member.recent_sync >= STALLING_SYNC_SECONDS else ProblemSeverity.RISK
            )
            evidence = f"etcd's disk on {host.name} is slow: {slowness}; etcd wants 10 ms"
            yield causes.DISK_SLOW.report(host.name, evidence, service=ETCD, severity=severity)
        if counters and counters.leader_changes >= MANY_LEADER_CHANGES * max(1, counters.uptime / 3600):
            restless.append(
                f"{host.name} has seen {counters.leader_changes} leader changes in {duration(counters.uptime)}"
            )
    if restless:
        yield causes.LEADER_CHANGES.report("", f"etcd on {restless[0]}", service=ETCD)


def _describe_slowness(member: MemberState) -> str:
    if member.logged_sync:
        return f"in the last half minute, the slow fsyncs of its log took {duration(member.logged_sync)} on average"
    if member.recent_sync >= STALLING_SYNC_SECONDS:
        return f"an fsync of its log takes {duration(member.recent_sync)}"
    if not (counters := member.metrics):
        return ""
    if counters.syncs_over_512ms >= max(5, counters.syncs / 100):
        return f"{counters.syncs_over_512ms} of {counters.syncs} fsyncs of its log took more than 512 ms"
    if counters.syncs_over_64ms >= max(20, counters.syncs / 10):
        return f"{counters.syncs_over_64ms} of {counters.syncs} fsyncs of its log took more than 64 ms"
    return ""


@Analyzer
def quota(facts: Facts) -> Iterator[Problem]:
    """Warn before etcd raises its alarm."""
    full = [host for host in facts.hosts if host.member and host.member.is_nearly_full]
    member = full[0].member if full else None
    if member and member.status and member.quota:
        evidence = f"etcd's database on {listed(host.name for host in full)} has {size(member.status.db_size)}, "
        evidence += f"and its quota is {size(member.quota)}"
        usage = next((host.usage for host in full if host.usage), None)
        filled = f"; {usage.describe(member.status.db_size)}" if usage else ""
        yield causes.QUOTA_NEARLY_FULL.report("", evidence + filled, service=ETCD)


@Analyzer
def live_objects(facts: Facts) -> Iterator[Problem]:
    """Say beside the alarm how little a compaction can free. The size is an estimate; the repair measures it."""
    if not (facts.etcd and NOSPACE in facts.etcd.alarms):
        return
    for host in facts.hosts:
        limit = host.member.quota if host.member else None
        if host.usage and limit and is_near_quota(host.usage.live_size, limit):
            estimate = min(host.usage.live_size, limit)
            evidence = f"current objects take about {size(estimate)} of etcd's quota of {size(limit)}"
            yield causes.QUOTA_FILLED_BY_OBJECTS.report("", f"{evidence}, so the alarm may soon return", service=ETCD)
            return
