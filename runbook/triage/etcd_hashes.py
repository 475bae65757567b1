"""Get etcd's own revisions and hashes, for the members that serve and whose disks were not compared.

Each compaction leaves a hash, which costs nothing. A fresh one reads the whole database, and blocks that member's
writes meanwhile. Source: etcd's ``mvcc/hash.go``, and ``hashByRev`` in ``kvstore.go``.
"""

import contextlib
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from runbook.base.shell import load
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.facts.copies import hashes
from runbook.control_plane.facts.records import Facts
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberFacts
from runbook.control_plane.facts.records.gaps import NotChecked
from runbook.control_plane.facts.requests import etcdctl
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.commands import read_only_script
from runbook.hosts.programs import divergence, etcd
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.hosts.programs.membership import HASH_TIMEOUT
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Target
from runbook.plan.transport import Hosts

LOGGED_HASHES_SCRIPT = load(__file__, "kept_hashes", "triage.KEPT_HASHES")
_LOG_LINES = 20_000
RECENT_SECONDS = 15 * 60
"""Seconds for which a logged hash counts. It says nothing about later writes, or later damage."""
HASH_FAILED = "hash-failed"
"""The fault of an unread member that gave no hash. A damaged page can do that."""


def compare_revisions(cluster: ClusterFacts, hosts: Hosts, nodes: Sequence[Target], facts: Facts) -> ClusterFacts:
    """Compare the statuses of the members that serve, also of those without a login."""
    serving = [member for member in cluster.members if member.serves and not member.is_broken]
    if cluster.dispute or cluster.hashes_disagree or len(serving) < 2 or not cluster.healthy_voters:
        return cluster
    reachable_targets = _find_reachable_targets(serving, nodes)
    questions = defaultdict[str, list[Command]](list)
    for member in serving:
        target, endpoint_flags = _route_to_member(member, cluster, reachable_targets)
        questions[target.name].append(etcdctl(target, *endpoint_flags, "endpoint", "status"))

    def ask() -> dict[str, etcd.EndpointStatus]:
        answers = (answer for host_answers in hosts.ask(questions).values() for answer in host_answers)
        by_id = {status.member_id: status for answer in answers for status in answering_endpoints(answer)}
        return {member.name: by_id[member.id] for member in serving if member.id in by_id}

    surveyed = {(host.name, status.member_id): status for host in facts.hosts for status in host.statuses}
    known = {
        member.name: surveyed[member.name, member.id] for member in serving if (member.name, member.id) in surveyed
    }
    points = divergence.points_from_statuses(known)
    all_agree = len(points) == len(serving) and len(set(points.values())) == 1
    return hashes.vote_on_statuses(cluster, divergence.confirm_divergence(known if all_agree else ask(), ask))


def compare_hashes(
    cluster: ClusterFacts,
    hosts: Hosts,
    nodes: Sequence[Target],
    *,
    fresh: bool,
    for_repair: bool = False,
    is_healthy: bool = False,
) -> ClusterFacts:
    """Return the facts with the hashes. Without ``fresh``, as for a monitor, only the logged ones are used.

    ``for_repair``: the check of the repair that is due will take fresh hashes, so they are taken here too, even if the
    quorum needs every member. ``is_healthy``: nothing is to be done, so recent logged hashes of all are enough.
    """
    serving = [member for member in cluster.members if member.serves and not member.is_broken]
    has_all_hashes = all(member.hash is not None for member in serving)
    if cluster.dispute or cluster.hashes_disagree or len(serving) < 2 or has_all_hashes or not cluster.healthy_voters:
        return cluster
    reachable_targets = _find_reachable_targets(serving, nodes)
    with_logged_hashes = (
        _with_logged_hashes(cluster, hosts, reachable_targets) if any(member.unread for member in serving) else cluster
    )
    shows_more_broken = len(with_logged_hashes.broken_members) > len(cluster.broken_members)
    if with_logged_hashes.hashes_disagree or shows_more_broken:
        return with_logged_hashes
    if (
        is_healthy
        and with_logged_hashes != cluster
        and all(member.hash is not None for member in with_logged_hashes.members)
    ):
        return _with_gap(with_logged_hashes)
    can_spare_one = sum(not member.learner for member in serving) > cluster.majority
    if fresh and (can_spare_one or for_repair):
        return _with_fresh_hashes(cluster, hosts, reachable_targets, serving)
    if (
        fresh or with_logged_hashes == cluster or len(serving) < len(cluster.members)
    ):  # no repair may rest on an old hash
        return cluster
    return _with_gap(with_logged_hashes)


def _with_gap(with_logged_hashes: ClusterFacts) -> ClusterFacts:
    why = f"the values written after revision {with_logged_hashes.compared}; --deep compares them"
    return replace(
        with_logged_hashes, not_checked=(*with_logged_hashes.not_checked, NotChecked("recent-writes", "", why))
    )


def _find_reachable_targets(serving: Sequence[MemberFacts], nodes: Sequence[Target]) -> dict[str, Target]:
    return {
        target.name: target
        for target in nodes
        if any(member.name == target.name and not member.is_silent for member in serving)
    }


def _route_to_member(
    member: MemberFacts, cluster: ClusterFacts, reachable_targets: Mapping[str, Target]
) -> tuple[Target, list[str]]:
    """Return the host that asks this member, and the flag that its etcdctl needs for that."""
    if member.name in reachable_targets:
        return reachable_targets[member.name], []
    return reachable_targets[cluster.healthy_voters[0].name], [
        f"--endpoints={url}" for url in member.node.client_urls[:1]
    ]


def _with_logged_hashes(cluster: ClusterFacts, hosts: Hosts, reachable_targets: Mapping[str, Target]) -> ClusterFacts:
    """Vote on the hashes that the members logged at a compaction.

    Two hashes are comparable only if their revision and that of the previous compaction are the same.
    """
    rounds: dict[tuple[int, int], dict[str, int]] = defaultdict(dict)
    recent = set()
    questions = {
        name: [
            read_only_script(LOGGED_HASHES_SCRIPT, *supervisor(target).running_log(ETCD, _LOG_LINES).unmasked_argv())
        ]
        for name, target in reachable_targets.items()
    }
    for name, (answer,) in hosts.ask(questions).items():
        now, _, lines = answer.out.partition("\n")
        for line in lines.splitlines():
            with contextlib.suppress(ParseError, ValueError):
                log_entry = Untrusted(from_json(line, "etcd's log"), "etcd's log")
                revisions = log_entry.number("revision"), log_entry.number("compact-revision", signed=True)
                rounds[revisions][name] = log_entry.number("hash")
                if int(now) - datetime.fromisoformat(log_entry.text("ts")).timestamp() <= RECENT_SECONDS:
                    recent.add(revisions)

    def weigh_round(revisions: tuple[int, int]) -> tuple[object, ...]:
        return len(set(rounds[revisions].values())), len(rounds[revisions]), revisions

    usable_rounds = (
        revisions
        for revisions, hash_by_member in rounds.items()
        if revisions in recent or len(set(hash_by_member.values())) > 1
    )
    best = max(usable_rounds, key=weigh_round, default=None)
    return hashes.vote_on_hashes(cluster, rounds[best], best[0]) if best else cluster


def _with_fresh_hashes(
    cluster: ClusterFacts, hosts: Hosts, reachable_targets: Mapping[str, Target], serving: Sequence[MemberFacts]
) -> ClusterFacts:
    """Ask one member after the other. Once one fails, the quorum may need all others."""
    revision = min((member.revision for member in serving if member.revision), default=0)
    answers: list[etcd.HashKV] = []
    for member in serving:
        target, endpoint_flags = _route_to_member(member, cluster, reachable_targets)
        question = etcdctl(target, *endpoint_flags, "endpoint", "hashkv", f"--rev={revision}", timeout=HASH_TIMEOUT)
        with contextlib.suppress(ParseError):
            answers += etcd.parse_hashkv(hosts.ask({target.name: [question]})[target.name][0].out)
        if not any(answer.member_id == member.id for answer in answers):
            marked = (
                replace(other, fault=HASH_FAILED) if other is member and member.unread else other
                for other in cluster.members
            )
            cluster = replace(cluster, members=tuple(marked))
            break
    return hashes.vote_on_hashkv(cluster, answers, revision)
