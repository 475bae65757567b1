"""Compare etcd's member list and hashes with a repair plan. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from runbook.base.text import listed
from runbook.cluster import etcd
from runbook.model.plan import Node, Plan
from runbook.model.step import Result

HASHING = 120.0
"""Seconds for the hash of one member, which reads its whole database."""


def peer_urls(plan: Plan, target: str) -> tuple[str, ...]:
    """Return the peer URLs of the node with this name; nothing for a member outside the plan."""
    return next((node.peer_urls for node in plan.members if node.name == target), ())


def matching(members: Sequence[etcd.Member], plan: Plan, target: str) -> list[etcd.Member]:
    """Return the members with this name or ID, or at the node's address: one that has never started has no name."""
    first_url = set(peer_urls(plan, target)[:1])

    def matches(member: etcd.Member) -> bool:
        is_named = target == member.name or target.lstrip("0") == f"{member.id:x}"
        return is_named or not first_url.isdisjoint(member.peer_urls)

    return list(filter(matches, members))


def called(member: etcd.Member) -> str:
    """Return a member's name, or else its ID."""
    return member.name or f"{member.id:x}"


def serving_with(own: etcd.EndpointStatus | None, everyone: Iterable[etcd.EndpointStatus]) -> set[int]:
    """Return the IDs of the members that follow the same leader as this one.

    A first node that has started empty has the old IDs of the cluster and of its member, but leads only itself.
    """
    if not (own and own.leader):
        return set()
    return {one.member_id for one in everyone if (one.cluster_id, one.leader) == (own.cluster_id, own.leader)}


def difference(members: Sequence[etcd.Member], nodes: Sequence[Node]) -> str:
    """Say how the members differ from the nodes, by their peer URLs; "" if they do not."""
    planned = {frozenset(node.peer_urls) for node in nodes}
    there = {frozenset(member.peer_urls) for member in members}
    extra = [f"{called(m)} ({listed(m.peer_urls)})" for m in members if frozenset(m.peer_urls) not in planned]
    lacking = [f"{node.name} ({listed(node.peer_urls)})" for node in nodes if frozenset(node.peer_urls) not in there]
    said = (("etcd lists members that the plan lacks", extra), ("etcd does not list", lacking))
    return "; ".join(f"{text}: {listed(names)}" for text, names in said if names)


def unequal(result: Result) -> str:
    """Judge the output of ``clients.HASHES``: "" if all members have answered with the same hash. Raises ParseError."""
    if not result.ok:
        return f"cannot compare the members' data: {result.tail(1)}"
    hashes = etcd.hashkv(result.out)
    if len({one.compact_revision for one in hashes}) > 1:
        return "cannot compare the members' data, because they are compacted to different revisions"
    if len({one.hash for one in hashes}) != 1:
        return f"the members' data differs: {listed(f'{one.endpoint} has the hash {one.hash}' for one in hashes)}"
    return ""
