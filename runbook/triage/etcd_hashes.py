"""Get etcd's own hashes, for the members that serve and whose disks were not compared.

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
from runbook.cluster import etcd
from runbook.cluster.membership import HASHING
from runbook.discovery import questions
from runbook.hosts.commands import script
from runbook.model.services import ETCD
from runbook.model.step import Target
from runbook.model.transport import Hosts
from runbook.supervisors.registry import supervisor
from runbook.survey.facts.etcd import Cluster, Data, Member
from runbook.triage import hashes

KEPT = load(__file__, "kept_hashes", "triage.KEPT_HASHES")
_LINES = 20_000
RECENT = 15 * 60
"""Seconds for which a kept hash verifies a member. It says nothing about later writes, or later damage."""
FAILED = "hash-failed"
"""The fault of an unread member that gave no hash. A damaged page can do that."""


def compared(c: Cluster, hosts: Hosts, nodes: Sequence[Target], *, fresh: bool) -> Cluster:
    """Return the facts with the hashes. Without ``fresh``, only the kept ones are used."""
    serving = [m for m in c.members if m.serves and not m.broken]
    known = c.dispute or c.disputed or any(m.data is Data.CORRUPT for m in c.members)
    if known or len(serving) < 2 or all(m.hash is not None for m in serving) or not c.sound:
        return c
    logins = {n.name: n for n in nodes if any(m.name == n.name and not m.silent for m in serving)}
    if any(m.unread for m in serving):
        c = _with_kept(c, hosts, logins)
    is_settled = all(m.hash is not None for m in c.members if m.serves and not m.broken)
    serving = [m for m in c.members if m.serves and not m.broken]
    can_spare_one = sum(not m.learner for m in serving) > c.majority
    if fresh and can_spare_one and not (is_settled or c.disputed):
        return _with_fresh(c, hosts, logins, serving)
    return c


def _with_kept(c: Cluster, hosts: Hosts, logins: Mapping[str, Target]) -> Cluster:
    """A hash covers what the compaction before it has left, so both revisions must be the same."""
    rounds: dict[tuple[int, int], dict[str, int]] = defaultdict(dict)
    recent = set()
    asked = {name: [script(KEPT, *supervisor(n).running_log(ETCD, _LINES).words())] for name, n in logins.items()}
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
        n = logins.get(m.name) or logins[c.sound[0].name]
        elsewhere = [f"--endpoints={url}" for url in m.node.client_urls[:1] if m.name not in logins]
        asked = questions.etcdctl(n, *elsewhere, "endpoint", "hashkv", f"--rev={revision}", timeout=HASHING)
        with contextlib.suppress(ParseError):
            answers += etcd.hashkv(hosts.ask({n.name: [asked]})[n.name][0].out)
        if not any(answer.member_id == m.id for answer in answers):
            marked = (replace(one, fault=FAILED) if one is m and m.unread else one for one in c.members)
            c = replace(c, members=tuple(marked))
            break
    return hashes.of_etcd(c, answers, revision)
