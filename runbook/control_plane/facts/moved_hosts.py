"""Find the control planes that have another address than their settings or the member list. Pure."""

import ipaddress
from collections.abc import Iterator
from dataclasses import dataclass

from runbook.control_plane.facts.causes.machine import ADDRESS_MISSING
from runbook.control_plane.facts.causes.services import ADVERTISED_ADDRESS, KILLED_REPEATEDLY, PROBE_FAILS
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.plan.network_address import host_of, is_self_address, normalize_host, parse_ip_address
from runbook.plan.plan import Node
from runbook.plan.services import ETCD

OLD_ADDRESS_CAUSES = (ADDRESS_MISSING, ADVERTISED_ADDRESS, PROBE_FAILS, KILLED_REPEATEDLY)
"""What a host's services show while their settings have an address that it lacks."""


@dataclass(frozen=True)
class MovedHost:
    """``new`` is the most likely of the host's addresses, and ``others`` are the rest."""

    name: str
    old: str
    new: str
    others: tuple[str, ...] = ()
    is_edited: bool = False
    """Somebody has written the new address into etcd's settings, but not into the member list."""


def find_moved_hosts(facts: Facts) -> list[MovedHost]:
    """Return them. Settings with the address of a host that has not moved are a copy, and no sign of a move."""
    moves = [move for host in facts.hosts for move in _find_move(facts, host)]
    moved_names = {move.name for move in moves}
    staying = (host for host in facts.hosts if isinstance(host.place, Node) and host.name not in moved_names)
    taken = {address for host in staying for address in host.addresses}
    return [move for move in moves if move.old not in taken]


def _find_move(facts: Facts, host: HostFacts) -> Iterator[MovedHost]:
    node = host.place
    addresses = host.addresses
    etcd = host.services.named(ETCD) if host.services else None
    if not (isinstance(node, Node) and etcd and _is_routable_ip(node.address)):
        return
    roster = facts.etcd.roster if facts.etcd else ()
    listed = [host_of(url) for entry in roster if entry.name == node.name for url in entry.peer_urls]
    has_listed_address = not set(listed).isdisjoint(addresses)
    if node.address in addresses:
        if listed and _is_routable_ip(listed[0]) and not has_listed_address:
            yield MovedHost(node.name, listed[0], node.address, is_edited=True)
        return
    if node.address not in map(normalize_host, etcd.listens):  # an address that is only advertised may be translated
        return
    if has_listed_address and not _is_advertised_by_api_server(host, node):  # then the settings are what is wrong
        return
    is_ipv6 = ":" in node.address
    if candidates := [address for address in addresses if (":" in address) == is_ipv6]:
        new, *others = sorted(candidates, key=lambda address: (address not in listed, *_distance(address, node)))
        yield MovedHost(node.name, node.address, new, tuple(others))


def _is_routable_ip(address: str) -> bool:
    return bool(parse_ip_address(address)) and not is_self_address(address)


def _is_advertised_by_api_server(host: HostFacts, node: Node) -> bool:
    services = host.services.services if host.services else ()
    return any(service.advertises == node.address for service in services if service.name != ETCD)


def _distance(address: str, node: Node) -> tuple[bool, bool]:
    """Return a sort key that prefers an address in the old network, and then the address of the login.

    Among equal addresses, the first interface wins, and not a bridge.
    """
    near = ipaddress.ip_network(f"{node.address}/{64 if ':' in address else 24}", strict=False)
    return ipaddress.ip_address(address) not in near, address != normalize_host(node.host)
