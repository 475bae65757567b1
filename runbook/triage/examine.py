"""The survey: services, certificates, etcd's own view, and the disks. Nothing is written on any host."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from runbook.base.errors import HostLocked
from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.checks.preflight.members import statuses
from runbook.checks.repair import newer_data
from runbook.cluster import data_location, etcd
from runbook.cluster.host_config import ETCD_PREFIX
from runbook.cluster.identity import setup_of
from runbook.discovery.draft import Draft
from runbook.discovery.observations import HostSurvey, target
from runbook.discovery.questions import QUICK
from runbook.guidance import foreign_lock
from runbook.hosts.parallel import connect
from runbook.model.host_lock import described
from runbook.model.plan import Plan
from runbook.model.step import SECOND_CHANCE, Command, RunInputs, Target
from runbook.model.transport import Claim, Hosts
from runbook.snapshots.recovery import kept_history
from runbook.snapshots.recovery.disks import Disk, host_disks, in_parallel
from runbook.triage import (
    given_snapshot,
    hashes,
    hindrances,
    host_state,
    member_data,
    membership,
    other_data,
    unexamined,
    unnamed_hosts,
)
from runbook.triage.facts import ETCD, Cluster, Data, Listed, Member
from runbook.triage.host_state import Answers

HASHING = 120.0
"""Seconds for the hashes of all members. Each reads its whole database."""
_APART = (Data.EMPTY, Data.FOREIGN, Data.REMOVED)


def refuse_locked(seen: Sequence[HostSurvey]) -> None:
    """Raise HostLocked for an unfinished run. What looks broken may be its work, and a repair would undo that work."""
    locked = [(s, s.holder) for s in seen if s.holder]
    if locked:
        holder = locked[0][1]
        hosts = [s for s, other in locked if other.run == holder.run]
        raise HostLocked(
            f"an unfinished run has locked {listed(s.name or s.word for s in hosts)}: {described(holder)}",
            reference="run-locked",
            true="no host is changed, and no plan was written",
            means="that run may have stopped the cluster: resume it or roll it back before you repair anything",
            next=foreign_lock.advice(holder, [target(s, len(seen)) for s in hosts]),
        )


def examine(
    plan: Plan, draft: Draft, seen: Sequence[HostSurvey], since: float, tell: Callable[[str], object]
) -> Cluster:
    """Return the facts, with the deletions after ``since`` (seconds since 1970). Raises Refused and OSError.

    ``tell`` is called with what is awaited.
    """
    heard = membership.heard(plan, draft, seen)
    nodes = [Target(plan, RunInputs(run="triage"), node) for node in heard]
    hosts_of = {node.name: s for node, s in heard.items()}
    apart = {node: s for node, s in membership.clients(plan, seen).items() if s not in heard.values()}
    apis = [(Target(plan, RunInputs(run="triage"), node), s) for node, s in apart.items() if not s.silent]
    with contextlib.closing(connect([*nodes, *(n for n, _ in apis)], Claim(0))) as hosts:
        prefix = next((s.prefix for s in seen if s.api), ETCD_PREFIX)
        members, answers = _look(hosts, nodes, hosts_of, len(seen) - len(nodes) - len(apart), prefix, tell)
        lying = ((b.at, f"host://{s.name}{b.path}") for s in seen if s.member for b in s.backups)
        cluster = Cluster(members, 0, draft.source, found=tuple(url for _, url in sorted(lying, reverse=True)[:3]))
        silent = (Member(node, why=s.silent) for node, s in apart.items() if s.silent)
        clients = (*_clients(hosts, apis, cluster.quorum), *silent)
        cluster = replace(cluster, stacked=plan.is_stacked, clients=clients, setup=setup_of(plan))
        tell(f"the logs and databases of {listed(hosts_of)}")
        with host_disks(nodes) as disks:
            places = {name: data_location.answered(answers[name]["location"], s.member) for name, s in hosts_of.items()}
            for disk in disks:
                disk.detached = bool(places[disk.name].running_on)
            in_parallel(disks, Disk.read_log)
            # This makes a disk copy its file: a member that runs without quorum would never send a snapshot.
            waiting = {m.name for m in members if not m.serves and ETCD not in m.stopped}
            in_parallel([disk for disk in disks if disk.name in waiting], lambda disk: disk.has_quorum())
            said = {name: a["config"] for name, a in answers.items() if "config" in a and a["config"].ok}
            configured = {name: bool(result.out.strip()) for name, result in said.items()}
            cluster = member_data.judge(cluster, disks, configured, since, other_data.marks_of_snapshot(cluster, disks))
            ours = [m.name for m in cluster.members if m.data not in _APART]
            views = [answers[name] for name in ours]
            cluster = membership.completed(cluster, plan, draft, seen, _member_list(views))
            tell("the members' hashes")
            cluster = _with_etcds_view(_with_etcds_hashes(cluster, hosts, nodes, hosts_of), views)
            cluster = hindrances.with_other_cas(cluster, {name: a["certificates"] for name, a in answers.items()})
            tell("the snapshot")
            content = given_snapshot.content(cluster, disks)
            cluster = given_snapshot.judged(cluster, content)
            tell("data that was set aside")
            if any(deletion.revision <= cluster.compacted for deletion in cluster.deletions):
                cluster = replace(cluster, saved_since=kept_history.first_revision(nodes, disks, cluster.logged))
            found = {name: a["set aside"] for name, a in answers.items()}
            cluster = other_data.search(cluster, nodes, disks, found, since)
            tell("members on other hosts")
            cluster = unnamed_hosts.added(cluster, unnamed_hosts.find(cluster, hosts, nodes, hosts_of, content), seen)
            return unexamined.marked(_with_newer_data(cluster, hosts, nodes, disks, prefix), places)


def _with_newer_data(c: Cluster, hosts: Hosts, nodes: Sequence[Target], disks: Sequence[Disk], prefix: str) -> Cluster:
    """This is the last look at the disks, because the comparison keeps only the end of a log."""
    targets, read = {n.name: n for n in nodes}, {disk.name: disk for disk in disks}
    return hindrances.with_newer_data(c, lambda name, by: newer_data.objection(read[name], hosts, targets[by], prefix))


def _ask(hosts: Hosts, asked: Mapping[str, Mapping[str, Command]]) -> dict[str, Answers]:
    got = hosts.ask({name: list(commands.values()) for name, commands in asked.items()})
    return {name: dict(zip(asked[name], results, strict=True)) for name, results in got.items()}


def _look(
    hosts: Hosts,
    nodes: Sequence[Target],
    seen: Mapping[str, HostSurvey],
    unheard: int,
    prefix: str,
    tell: Callable[[str], object],
) -> tuple[tuple[Member, ...], dict[str, Answers]]:
    """Return the members without their data, and the last answers of each host."""
    tell(f"etcd, the API server and the kubelet on {listed(seen)}")
    before = time.time()
    asked = {n.name: host_state.first_questions(n, seen[n.name]) | {"set aside": other_data.question(n)} for n in nodes}
    for n in nodes:
        asked[n.name]["location"] = data_location.question(n.node)
    first = _ask(hosts, asked)
    between = (before, time.time())
    running = sum(host_state.may_run_etcd(n, first[n.name]) for n in nodes)
    possible = 2 * (running + unheard) > len(nodes) + unheard or any(
        e.leader for s in seen.values() for e in s.statuses
    )
    again = {n.name: host_state.second_questions(n, seen[n.name], first[n.name], possible) for n in nodes}
    tell(f"a second answer of {listed(name for name in again if again[name])}")
    second = _ask(hosts, again)
    members = tuple(host_state.member(n, seen[n.name], first[n.name], second[n.name], between) for n in nodes)
    tell("etcd's member list")
    views = _ask(hosts, {n.name: _of_etcd(n, seen[n.name], m, prefix) for n, m in zip(nodes, members, strict=True)})
    return members, {name: {**first[name], **second[name], **views[name]} for name in first}


def _clients(hosts: Hosts, seen: Sequence[tuple[Target, HostSurvey]], quorum: bool) -> list[Member]:
    """Look at the hosts that have only an API server."""
    if not seen:
        return []
    before = time.time()
    first = _ask(hosts, {n.name: host_state.first_questions(n, s) for n, s in seen})
    between = (before, time.time())
    second = _ask(hosts, {n.name: host_state.second_questions(n, s, first[n.name], quorum) for n, s in seen})
    found = (host_state.member(n, s, first[n.name], second[n.name], between) for n, s in seen)
    return [replace(m, unverified=True) for m in found]


def _of_etcd(n: Target, seen: HostSurvey, m: Member, prefix: str) -> dict[str, Command]:
    config = setup_of(n.plan).question(prefix)
    patient = QUICK * SECOND_CHANCE
    asked = {"config": host_state.etcdctl(n, seen, *config, timeout=patient, form="simple")} if m.answers else {}
    if m.serves and not m.learner:
        asked["members"] = host_state.etcdctl(n, seen, "member", "list", timeout=patient)
    return asked


def _member_list(answers: Sequence[Answers]) -> tuple[Listed, ...]:
    for answer in (answer["members"] for answer in answers if "members" in answer):
        with contextlib.suppress(ParseError):
            return tuple(Listed(m.id, m.name, m.peer_urls, m.is_learner) for m in etcd.member_list(answer.out).members)
    return ()


def _with_etcds_hashes(
    cluster: Cluster, hosts: Hosts, nodes: Sequence[Target], seen: Mapping[str, HostSurvey]
) -> Cluster:
    """Ask etcd if a member serves whose disk could not be compared, such as one without a login."""
    serving = [m for m in cluster.members if m.serves and not m.broken]
    known = cluster.dispute or cluster.disputed or any(m.data is Data.CORRUPT for m in cluster.members)
    if known or len(serving) < 2 or all(m.hash is not None for m in serving) or not cluster.sound:
        return cluster
    n = next(n for n in nodes if n.name == cluster.sound[0].name)
    revision = min((m.revision for m in serving if m.revision), default=0)
    others = ",".join(url for m in serving if m.name != n.name for url in m.node.client_urls[:1])
    words = (f"--endpoints={others}", "endpoint", "hashkv", f"--rev={revision}")
    asked = host_state.etcdctl(n, seen[n.name], *words, timeout=HASHING)
    with contextlib.suppress(ParseError):
        return hashes.of_etcd(cluster, etcd.hashkv(hosts.ask({n.name: [asked]})[n.name][0].out), revision)
    return cluster


def _with_etcds_view(cluster: Cluster, answers: Sequence[Answers]) -> Cluster:
    """Add the alarms. A CORRUPT alarm without an ID blames everyone, except a majority with equal hashes.

    A leader with wrong data may blame the others. So where the hashes differ, they decide, and not the alarm.
    """
    alarms = {alarm for answer in answers for status in statuses(answer["status"]) for alarm in status.alarms}
    cluster = replace(cluster, alarms=tuple(sorted({alarm for _, alarm in alarms})))
    compared = [m for m in cluster.members if m.hash is not None and not m.broken]
    cleared = compared if sum(not m.learner for m in compared) >= cluster.majority else []
    everyone = (0, "CORRUPT") in alarms
    blamed = [m for m in cluster.members if (m.id and (m.id, "CORRUPT") in alarms) or (everyone and m not in cleared)]
    if not blamed or cluster.dispute or cluster.disputed or any(m.data is Data.CORRUPT for m in cluster.members):
        return cluster
    members = tuple(
        replace(m, blamed=True, data=m.data if m.silent else Data.CORRUPT) if m in blamed else m
        for m in cluster.members
    )
    best = max((m for m in members if m.data is Data.INTACT), key=lambda m: m.revision, default=None)
    return replace(cluster, members=members, survivor=f"member://{best.name}" if best else "", complete=False)
