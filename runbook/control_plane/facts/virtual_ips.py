"""Find out whether the login to a host goes to a virtual IP, which the host may lose in the middle of a run."""

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial

from runbook.base.background import run_in_thread
from runbook.base.shell import load
from runbook.control_plane.facts.records.machine import MachineFacts
from runbook.hosts.commands import read_only_script
from runbook.hosts.host_argument import login_addresses
from runbook.hosts.programs.host_config import HostConfig
from runbook.plan.network_address import host_of, normalize_host, parse_ip_address
from runbook.plan.plan import Node
from runbook.plan.services import KEEPALIVED, KUBE_VIP
from runbook.plan.step import Command

RESOLVE_SCRIPT = load(__file__, "resolve_names", "apiservers.ADDRESSES")
LOOKUP_TIMEOUT = 2.0
"""Seconds to resolve a name on this machine."""


@dataclass(frozen=True)
class VirtualLogin:
    """``host`` is the destination as it was written, and ``own_address`` is "" if the host shows none."""

    host: str
    address: str
    holder: str
    is_pod: bool
    own_address: str

    def __str__(self) -> str:
        leads = "is" if normalize_host(self.host) == self.address else f"leads to {self.address},"
        return f"{self.host} {leads} a virtual IP that {self.holder} holds"


def question(node: Node, config: HostConfig, machine: MachineFacts) -> Command | None:
    """Return the command that resolves names on the host; None if the addresses alone give the answer."""
    holders = _find_holders(config, machine)
    if not holders or node.ssh.is_local or normalize_host(node.host) in _peer_hosts(config):
        return None
    names = [name for name in holders if not parse_ip_address(name)]
    destinations = _resolve_destinations(node)
    if not any(map(parse_ip_address, destinations)):  # behind a jump host, only the far side may know the name
        names += sorted(destinations)
    return read_only_script(RESOLVE_SCRIPT, *names, timeout=10) if names else None


def find_virtual_login(node: Node, config: HostConfig, machine: MachineFacts, resolved: str) -> VirtualLogin | None:
    """Return the virtual IP through which the node is reached. ``resolved`` is the output of :func:`question`."""
    holders = _find_holders(config, machine)
    if not holders or node.ssh.is_local:
        return None
    destinations = _resolve_destinations(node)
    for line in resolved.splitlines():
        name, _, address = line.partition(" ")
        if name in holders:
            holders[normalize_host(address)] = holders[name]
        if name in destinations:
            destinations.add(normalize_host(address))
    virtual = destinations & holders.keys()
    if not virtual:
        return None
    address = min(virtual, key=lambda name: (not parse_ip_address(name), name))
    holder = holders[address]
    is_pod = holder == KUBE_VIP or any(holder in service for service in config.services)
    return VirtualLogin(node.host, address, holder, is_pod, _own_address(config, machine, holders))


def is_in_doubt(node: Node, config: HostConfig, machine: MachineFacts) -> bool:
    """Return True if a static pod of kube-vip shows no address, and the login goes to a further address of the host."""
    has_pod = any(KUBE_VIP in service for service in config.services)
    if not has_pod or node.ssh.is_local or KUBE_VIP in _find_holders(config, machine).values():
        return False
    further_addresses = set(machine.own_addresses) - {_own_address(config, machine, {})}
    return bool(further_addresses & _resolve_destinations(node))


def _own_address(config: HostConfig, machine: MachineFacts, virtual: Mapping[str, str]) -> str:
    """Return an address that the host has itself, if possible the one that its services advertise."""
    for address in (*_peer_hosts(config), config.api.flag("advertise-address") if config.api else ""):
        if address in machine.own_addresses and address not in virtual:
            return address
    return next((address for address in machine.own_addresses if address not in virtual), "")


def _peer_hosts(config: HostConfig) -> list[str]:
    """Return the hosts in the member's peer URLs, which belong to one machine."""
    return [host_of(url) for url in config.member.peer_urls] if config.member else []


def _find_holders(config: HostConfig, machine: MachineFacts) -> dict[str, str]:
    """Return the program that holds each virtual IP. kube-vip may be given a DNS name for its address."""
    holders = {normalize_host(address): KEEPALIVED for address in machine.keepalived_ips}
    kube_vip_addresses = (*config.virtual_ips, *machine.kube_vip_addresses)
    return holders | {normalize_host(address): KUBE_VIP for address in kube_vip_addresses if address}


def _resolve_destinations(node: Node) -> set[str]:
    """Return the name and the addresses to which the SSH configuration and DNS lead, as far as they answer."""
    names = {node.host}
    with contextlib.suppress(TimeoutError):
        names = run_in_thread(partial(login_addresses, node.host, node.ssh)).result(LOOKUP_TIMEOUT) or names
    return set(map(normalize_host, names))
