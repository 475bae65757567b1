"""Compare the peer URLs in etcd's member list with each member's settings. Pure.

A member takes its peer URLs from its settings only at its first start. The others call it at the listed ones.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from runbook.control_plane.facts.members import process_of
from runbook.control_plane.facts.moved_hosts import find_moved_hosts
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberFacts, MemberListEntry
from runbook.plan.network_address import host_and_port, is_self_address, normalize_host, parse_ip_address


class UrlReachability(Enum):
    """Whether the listed URLs lead to the member. For a DNS name, that is unknown."""

    YES = auto()
    UNKNOWN = auto()
    NO = auto()


@dataclass(frozen=True)
class PeerUrlDifference:
    """A member whose ``entry`` in the member list has other peer URLs than its settings."""

    member: MemberFacts
    entry: MemberListEntry
    reach: UrlReachability


class _Url(NamedTuple):
    scheme: str
    host: str
    port: int


def find_differences(facts: Facts, cluster: ClusterFacts) -> Iterator[PeerUrlDifference]:
    """Yield them for the members with usable data. A host that is halfway through a move needs more than a new URL."""
    entries = {entry.id: entry for entry in cluster.roster if entry.peer_urls}
    moving = {
        move.name
        for move in find_moved_hosts(facts)
        if not move.is_edited or _has_certificate_for(facts, move.name, move.old)
    }
    for member in cluster.members:
        host = facts.host(member.name)
        entry = entries.get(member.id)
        if not (host and entry) or member.is_broken or member.name in moving:
            continue
        if _parse(entry.peer_urls) != _parse(member.node.peer_urls):
            yield PeerUrlDifference(member, entry, _judge_reachability(host, entry))


def find_differences_preventing_quorum(facts: Facts, cluster: ClusterFacts) -> list[PeerUrlDifference]:
    """Return the differences that keep the members from a quorum; none if a start of the stopped ones may bring it."""
    if cluster.has_quorum or cluster.voters < 2:
        return []
    suspects = [
        difference
        for difference in find_differences(facts, cluster)
        if difference.reach is not UrlReachability.YES and not difference.member.learner
    ]
    unreachable = [difference.member for difference in suspects if difference.reach is UrlReachability.NO]
    usable = [member for member in cluster.voting_members if not member.is_broken]
    all_run = not any(member.is_silent or process_of(facts, member.name).is_stopped for member in usable)
    return suspects if all_run or len(usable) - len(unreachable) < cluster.majority else []


def _has_certificate_for(facts: Facts, name: str, address: str) -> bool:
    """Return True if the host's certificates have this address, or were not read."""
    host = facts.host(name)
    if not (host and host.certificates):
        return True
    return any(address in map(normalize_host, file.names) for file in host.certificates.files)


def _parse(urls: tuple[str, ...]) -> set[_Url]:
    return {_Url(url.partition(":")[0].lower(), *(host_and_port(url, 0) or (url, 0))) for url in urls}


def _judge_reachability(host: HostFacts, entry: MemberListEntry) -> UrlReachability:
    listeners = _parse(host.node.peer_urls) | _parse(host.services.listen_peer_urls if host.services else ())
    reach = UrlReachability.NO
    for url in _parse(entry.peer_urls):
        listening_hosts = {
            listener.host for listener in listeners if (listener.scheme, listener.port) == (url.scheme, url.port)
        }
        if not listening_hosts or is_self_address(url.host):
            continue
        if url.host in listening_hosts or (url.host in host.addresses and listening_hosts & {"0.0.0.0", "::"}):  # noqa: S104
            return UrlReachability.YES
        if not all(map(parse_ip_address, (url.host, *listening_hosts))):
            reach = UrlReachability.UNKNOWN
    return reach
