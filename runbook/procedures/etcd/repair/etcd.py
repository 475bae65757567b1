"""Commands and probes that talk to etcd during a repair, through the host's own member."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from runbook.base.text import listed
from runbook.cluster import clients, etcd, membership
from runbook.cluster.commands import script
from runbook.model.plan import Node
from runbook.model.repair import Repair
from runbook.model.step import Command, Probe, Result, Target, probe

ANSWER = 15.0
"""Seconds for one request."""


def etcdctl(n: Target, timeout: float = ANSWER) -> tuple[str, ...]:
    """Return etcdctl with its flags, for the host's own member."""
    return (*clients.etcdctl_words(n, timeout), f"--endpoints={n.node.client_urls[0]}")


def on_member(n: Target, text: str, repair: Repair, wait: float, through: str = "", *own: str) -> Command:
    """Return a script for the repair's entry in the member list, which tries for ``wait`` seconds.

    ``through`` is the node whose member is asked, if not the host's own. ``own`` are the script's own arguments.
    """
    urls = ",".join(membership.peer_urls(n.plan, repair.target))
    words = (
        str(int(wait)),
        repair.target,
        urls,
        n.plan.node(through or n.name).client_urls[0],
        *own,
        *clients.etcdctl_words(n, ANSWER),
    )
    return script(text, *words, timeout=wait + 5 * ANSWER)


def _ask(n: Target, says: str, words: Sequence[str], judge: Callable[[str], str]) -> Probe:
    def judged(result: Result) -> str:
        return judge(result.out) if result.ok else f"etcd on {n.name} does not answer: {result.tail(1)}"

    return probe(says, clients.etcdctl(n, *words, "-w", "json", timeout=ANSWER, early=True), judged, slow=True)


def listed_as(n: Target, repair: Repair, says: str, *allowed: str) -> Probe:
    """The repair's member has one of these roles: ``voter``, ``learner``, or ``no member``."""

    def judge(text: str) -> str:
        found = membership.matching(etcd.member_list(text).members, n.plan, repair.target)
        role = "no member" if not found else "learner" if found[0].is_learner else "voter"
        return "" if role in allowed else f"{repair.target} is {'a ' * bool(found)}{role}"

    return _ask(n, f"{repair.target} {says}", ("member", "list"), judge)


def members_are(n: Target, nodes: Sequence[Node]) -> Probe:
    """The member list has exactly these nodes."""

    def judge(text: str) -> str:
        return membership.difference(etcd.member_list(text).members, nodes)

    return _ask(n, f"the members are {listed(node.name for node in nodes)}", ("member", "list"), judge)


def has_leader(n: Target) -> Probe:
    """The host's own member answers, and knows a leader."""

    def judge(text: str) -> str:
        return "" if any(status.leader for status in etcd.endpoint_status(text)) else "etcd has no leader"

    return _ask(n, "etcd answers, and has a leader", ("endpoint", "status"), judge)


def no_alarm(n: Target, kind: str) -> Probe:
    """No member has this alarm."""

    def judge(text: str) -> str:
        return f"the alarm {kind} is on" if any(alarm.kind == kind for alarm in etcd.alarms(text)) else ""

    return _ask(n, f"the alarm {kind} is off", ("alarm", "list"), judge)


def same_hashes(n: Target) -> Probe:
    """All members have the same hash at the current revision."""
    ask = script(clients.HASHES, "--cluster", *etcdctl(n, membership.HASHING), timeout=3 * membership.HASHING)
    return probe("all members have the same hash", ask, membership.unequal, slow=True)
