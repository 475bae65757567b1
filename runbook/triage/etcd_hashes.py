"""Get etcd's own revisions and hashes, for the members that serve and whose disks were not compared.

Each compaction leaves a hash, which costs nothing. A fresh one reads the whole database, and blocks that member's
writes meanwhile. Source: etcd's ``mvcc/hash.go``, and ``hashByRev`` in ``kvstore.go``.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

from runbook.base.shell import load
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.cluster import divergence, etcd
from runbook.cluster.etcd import statuses
from runbook.cluster.membership import HASHING
from runbook.hosts.commands import read_only_script
from runbook.model.services import ETCD
from runbook.model.step import Command, Target
from runbook.model.transport import Hosts
from runbook.supervisors.registry import supervisor
from runbook.survey.facts import Facts
from runbook.survey.facts.etcd import Cluster, Member
from runbook.survey.facts.gaps import NotChecked
from runbook.survey.requests import etcdctl
from runbook.triage import hashes

KEPT = load(__file__, "kept_hashes", "triage.KEPT_HASHES")
_LINES = 20_000
RECENT = 15 * 60
"""Seconds for which a kept hash counts. It says nothing about later writes, or later damage."""
FAILED = "hash-failed"
"""The fault of an unread member that gave no hash. A damaged page can do that."""


def by_revisions(c: Cluster, hosts: Hosts, nodes: Sequence[Target], facts: Facts) -> Cluster:
    """Compare the statuses of the members that serve, also of those without a login."""
    serving = [m for m in c.members if m.serves and not m.broken]
    if c.dispute or c.disputed or len(serving) < 2 or not c.sound:
        return c
    logins = _logins(serving, nodes)
    asked = defaultdict[str, list[Command]](list)
    for m in serving:
        target, elsewhere = _way_to(m, c, logins)
        asked[target.name].append(etcdctl(target, *elsewhere, "endpoint", "status"))

    def ask() -> dict[str, etcd.EndpointStatus]:
        answers = (answer for own in hosts.ask(asked).values() for answer in own)
        by_id = {status.member_id: status for answer in answers for status in statuses(answer)}
        return {m.name: by_id[m.id] for m in serving if m.id in by_id}

    by_id = {(host.name, status.member_id): status for host in facts.hosts for status in host.statuses}
    known = {m.name: by_id[m.name, m.id] for m in serving if (m.name, m.id) in by_id}
    points = divergence.of_statuses(known)
    all_agree = len(points) == len(serving) and len(set(points.values())) == 1
    return hashes.of_statuses(c, divergence.confirmed(known if all_agree else ask(), ask))


def compared(
    c: Cluster, hosts: Hosts, nodes: Sequence[Target], *, fresh: bool, for_repair: bool = False, is_well: bool = False
) -> Cluster:
    """Return the facts with the hashes. Without ``fresh``, as for a monitor, only the kept ones are used.

    ``for_repair``: the check of the repair that is due will take fresh hashes, so they are taken here too, even if the
    quorum needs every member. ``is_well``: nothing is to be done, so recent kept hashes of all members are enough.
    """
    serving = [m for m in c.members if m.serves and not m.broken]
    has_all_hashes = all(m.hash is not None for m in serving)
    if c.dispute or c.disputed or len(serving) < 2 or has_all_hashes or not c.sound:
        return c
    logins = _logins(serving, nodes)
    kept = _with_kept(c, hosts, logins) if any(m.unread for m in serving) else c
    if kept.disputed or len(kept.broken) > len(c.broken):
        return kept
    if is_well and kept != c and all(m.hash is not None for m in kept.members):
        return _with_gap(kept)
    can_spare_one = sum(not m.learner for m in serving) > c.majority
    if fresh and (can_spare_one or for_repair):
        return _with_fresh(c, hosts, logins, serving)
    if fresh or kept == c or len(serving) < len(c.members):  # no repair may rest on an old hash
        return c
    return _with_gap(kept)


def _with_gap(kept: Cluster) -> Cluster:
    why = f"the values written after revision {kept.compared}; --deep compares them"
    return replace(kept, not_checked=(*kept.not_checked, NotChecked("recent-writes", "", why)))


def _logins(serving: Sequence[Member], nodes: Sequence[Target]) -> dict[str, Target]:
    return {target.name: target for target in nodes if any(m.name == target.name and not m.silent for m in serving)}


def _way_to(m: Member, c: Cluster, logins: Mapping[str, Target]) -> tuple[Target, list[str]]:
    """Return the host that asks this member, and the flag that its etcdctl needs for that."""
    if m.name in logins:
        return logins[m.name], []
    return logins[c.sound[0].name], [f"--endpoints={url}" for url in m.node.client_urls[:1]]


def _with_kept(c: Cluster, hosts: Hosts, logins: Mapping[str, Target]) -> Cluster:
    """A hash covers what the compaction before it has left, so both revisions must be the same."""
    rounds: dict[tuple[int, int], dict[str, int]] = defaultdict(dict)
    recent = set()
    asked = {
        name: [read_only_script(KEPT, *supervisor(target).running_log(ETCD, _LINES).unmasked_argv())]
        for name, target in logins.items()
    }
    for name, (answer,) in hosts.ask(asked).items():
        now, _, lines = answer.out.partition("\n")
        for line in lines.splitlines():
            with contextlib.suppress(ParseError, ValueError):
                said = Untrusted(from_json(line, "etcd's log"), "etcd's log")
                revisions = said.number("revision"), said.number("compact-revision", signed=True)
                rounds[revisions][name] = said.number("hash")
                if int(now) - datetime.fromisoformat(said.text("ts")).timestamp() <= RECENT:
                    recent.add(revisions)

    def worth(revisions: tuple[int, int]) -> tuple[object, ...]:
        return len(set(rounds[revisions].values())), len(rounds[revisions]), revisions

    telling = (one for one, found in rounds.items() if one in recent or len(set(found.values())) > 1)
    best = max(telling, key=worth, default=None)
    return hashes.of_members(c, rounds[best], best[0]) if best else c


def _with_fresh(c: Cluster, hosts: Hosts, logins: Mapping[str, Target], serving: Sequence[Member]) -> Cluster:
    """Ask one member after the other. Once one fails, the quorum may need all others."""
    revision = min((m.revision for m in serving if m.revision), default=0)
    answers: list[etcd.HashKV] = []
    for m in serving:
        target, elsewhere = _way_to(m, c, logins)
        asked = etcdctl(target, *elsewhere, "endpoint", "hashkv", f"--rev={revision}", timeout=HASHING)
        with contextlib.suppress(ParseError):
            answers += etcd.hashkv(hosts.ask({target.name: [asked]})[target.name][0].out)
        if not any(answer.member_id == m.id for answer in answers):
            marked = (replace(one, fault=FAILED) if one is m and m.unread else one for one in c.members)
            c = replace(c, members=tuple(marked))
            break
    return hashes.of_etcd(c, answers, revision)
