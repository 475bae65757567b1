"""Probes for the ports of etcd and the API server on a host."""

import re
from collections.abc import Callable

from runbook.base.shell import load
from runbook.base.text import printable
from runbook.base.untrusted import parse_digits
from runbook.hosts.programs import clients
from runbook.plan.step import Command, Probe, Result, Target, probe

REACH_SCRIPT = load(__file__, "try_ports", "neighbours.REACH")
CONNECT_TIMEOUT = 3
"""Seconds for a connection between two hosts of one control plane."""


def client_port(target: Target) -> int:
    """Return the port on which this host's member listens for clients."""
    return clients.client_port(target.node)


def peer_port(target: Target) -> int:
    """Return the port on which this host's member listens for peers."""
    return clients.peer_port(target.node)


def etcd_ports(target: Target) -> tuple[int, int]:
    """Return the client port and the peer port of this host's member."""
    return client_port(target), peer_port(target)


def api_closed(target: Target) -> Probe:
    """Return a probe that passes if nothing listens on the API server's address and port.

    A load balancer may have the same port on another address.
    """
    return closed_probe(target, target.node.api_server.secure_port, is_relevant=target.node.api_server.collides_with)


def api_listens(target: Target) -> Probe:
    """Return a probe that passes if something listens on the API server's address and port."""
    return listening_probe(target, target.node.api_server.secure_port, is_relevant=target.node.api_server.collides_with)


def closed_probe(target: Target, *ports: int, is_relevant: Callable[[str], bool] = bool) -> Probe:
    """Return a probe that passes if nothing listens on these ports of the host.

    ``is_relevant`` selects the addresses that count.
    """

    def judge(result: Result) -> str:
        listeners = _parse_listening(result, is_relevant)
        if listeners is None:
            return f"ss failed: {result.tail()}"
        open_ports = [port for port in ports if port in listeners]
        if not open_ports:
            return ""
        problem = f"something still listens on port {', '.join(map(str, open_ports))}"
        processes = ", ".join(dict.fromkeys(name for port in open_ports for name in listeners[port]))
        return f"{problem}: {processes}" if processes else problem

    description = f"port{'s' if len(ports) > 1 else ''} {', '.join(map(str, ports))} closed"
    return probe(description, Command(("ss", "-Hltnp"), target.plan.timeouts.command), judge)


def listening_probe(target: Target, port: int, is_relevant: Callable[[str], bool] = bool) -> Probe:
    """Return a probe that passes if something listens on the port.

    This probe is quick, while a question to the server itself may take long to fail.
    """

    def judge(result: Result) -> str:
        listeners = _parse_listening(result, is_relevant)
        if listeners is None:
            return f"ss failed: {result.tail()}"
        return "" if port in listeners else f"nothing listens on port {port}"

    return probe(f"port {port} open", Command(("ss", "-Hltn"), target.plan.timeouts.command), judge)


_PROCESS = re.compile(r'\("([^"]*)",pid=(\d+),')


def _parse_listening(result: Result, is_relevant: Callable[[str], bool]) -> dict[int, list[str]] | None:
    """Return the ports in the output of ``ss -Hltn``, with the processes that ``-p`` adds; None if it failed."""
    if not result.ok:
        return None
    listeners: dict[int, list[str]] = {}
    for line in result.out.splitlines():
        words = line.split()
        if len(words) < 4:
            continue
        address, _, port_text = words[3].rpartition(":")
        port = parse_digits(port_text, 5)
        if port is not None and is_relevant(address):
            listeners.setdefault(port, []).extend(
                f"{printable(name)} (process {pid})" for name, pid in _PROCESS.findall(line)
            )
    return listeners


def parse_tried_ports(reach: Result) -> dict[tuple[str, str], list[str]]:
    """Parse the output of ``REACH_SCRIPT``, by host and port."""
    rows = {}
    for line in reach.out.splitlines():
        words = line.split(" ", 3)
        if len(words) > 2:
            _, host, port, *_ = words
            rows[host, port] = words
    return rows
