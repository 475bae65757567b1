"""Compare etcd's member list and hashes with a repair plan. Pure."""

from collections.abc import Iterable, Sequence

from runbook.base.text import listed
from runbook.hosts.programs import etcd
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Result

HASH_TIMEOUT = 120.0
"""Seconds for the hash of one member, which reads its whole database."""


def peer_urls(plan: Plan, target: str) -> tuple[str, ...]:
    """Return the peer URLs of the node with this name; nothing for a member outside the plan."""
    return next((node.peer_urls for node in plan.members if node.name == target), ())


def find_matching(members: Sequence[etcd.Member], plan: Plan, target: str) -> list[etcd.Member]:
    """Return the members with this name or ID, or at the node's address: one that has never started has no name."""
    first_url = set(peer_urls(plan, target)[:1])

    def matches(member: etcd.Member) -> bool:
        is_named = target == member.name or target.lstrip("0") == f"{member.id:x}"
        return is_named or not first_url.isdisjoint(member.peer_urls)

    return list(filter(matches, members))


def name_or_id(member: etcd.Member) -> str:
    """Return a member's name, or else its ID."""
    return member.name or f"{member.id:x}"


def serving_with(status: etcd.EndpointStatus | None, everyone: Iterable[etcd.EndpointStatus]) -> set[int]:
    """Return the IDs of the members that follow the same leader as this one.

    A first node that has started empty has the old IDs of the cluster and of its member, but leads only itself.
    """
    if not (status and status.leader):
        return set()
    return {
        other.member_id for other in everyone if (other.cluster_id, other.leader) == (status.cluster_id, status.leader)
    }


def describe_difference(members: Sequence[etcd.Member], nodes: Sequence[Node]) -> str:
    """Say how the members differ from the nodes, by their peer URLs; "" if they do not."""
    planned = {frozenset(node.peer_urls) for node in nodes}
    listed_urls = {frozenset(member.peer_urls) for member in members}
    extra = [
        f"{name_or_id(member)} ({listed(member.peer_urls)})"
        for member in members
        if frozenset(member.peer_urls) not in planned
    ]
    lacking = [
        f"{node.name} ({listed(node.peer_urls)})" for node in nodes if frozenset(node.peer_urls) not in listed_urls
    ]
    differences = (("etcd lists members that the plan lacks", extra), ("etcd does not list", lacking))
    return "; ".join(f"{text}: {listed(names)}" for text, names in differences if names)


def judge_hashes(result: Result) -> str:
    """Judge the output of ``clients.HASHES_SCRIPT``: "" if all members have answered with the same hash.

    Raises ParseError.
    """
    if not result.ok:
        return f"cannot compare the members' data: {result.tail(1)}"
    hashes = etcd.parse_hashkv(result.out)
    if len({member.compact_revision for member in hashes}) > 1:
        return "cannot compare the members' data, because they are compacted to different revisions"
    if len({member.hash for member in hashes}) != 1:
        return (
            f"the members' data differs: {listed(f'{member.endpoint} has the hash {member.hash}' for member in hashes)}"
        )
    return ""
