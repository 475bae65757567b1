"""Decide anew which host of an adopted plan is this machine.

Only ``--local`` makes one so. The plan comes from a host, and must never send commands to this machine by itself.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from runbook.hosts import this_machine
from runbook.hosts.host_argument import as_configured, targets_of
from runbook.model.plan import Node, Plan, Ssh, Worker
from runbook.planfile import writer
from runbook.planfile.destinations import editable
from runbook.planfile.yaml_tree import text_at


def from_here(plan: Plan, words: Sequence[str]) -> bytes:
    """Return the plan's text for use on this machine. ``words`` are the hosts on the command line."""
    places: tuple[Node | Worker, ...] = (*plan.nodes, *plan.workers)
    was = next((place for place in places if place.ssh.is_local), None)
    typed = [target.node for target in targets_of(words, Ssh())]
    own = next(filter(_is_this_machine, plan.nodes), None) if any(one.ssh.is_local for one in typed) else None
    if own == was:
        return plan.text
    plain = editable(plan.text)
    spec = plain["spec"]
    entries = (*spec["nodes"], *spec.get("controlPlane", {}).get("hosts", []), *spec.get("workers", []))
    for entry in (entry for entry in (spec, *entries) if isinstance(entry, dict)):
        if text_at(entry, "ssh", "transport") == "local":
            entry["ssh"]["transport"] = "auto"
            entry["ssh"].pop("machineID", None)
        if own and text_at(entry, "host") == own.host and _has_port(entry, spec, own):
            here = {"transport": "local", "machineID": this_machine.machine_id()}
            entry |= {"host": this_machine.name(), "ssh": entry.get("ssh", {}) | here}
        elif isinstance(was, Node) and text_at(entry, "host") == was.host:
            _over_ssh(entry, was, [one for one in typed if not one.ssh.is_local], alone=len(plan.nodes) == 1)
    return writer.document(plain).encode()


def _has_port(entry: dict[str, Any], spec: dict[str, Any], node: Node) -> bool:
    """Return True if the entry has the node's SSH port. Hosts behind tunnels differ in nothing else."""
    return (text_at(entry, "ssh", "port") or text_at(spec, "ssh", "port") or "22") == str(node.ssh.port)


def _is_this_machine(node: Node) -> bool:
    if node.ssh.is_local:
        return not this_machine.differs_from(node)
    hosts = (node.host, *this_machine.peer_hosts(node))
    return any(this_machine.is_called(host) for host in hosts if not this_machine.is_loopback(host))


def _over_ssh(entry: dict[str, Any], node: Node, typed: Sequence[Node], *, alone: bool) -> None:
    """Give the node the login that was typed for it, or else its peer address with the first typed login."""
    peers = this_machine.peer_hosts(node)
    named = [one for one in typed if alone or one.host in (node.host, node.name, *peers)]
    entry["host"] = named[0].host if named else next(iter(peers), node.host)
    for like in (named or typed)[:1]:
        ssh = as_configured(entry["host"], like.ssh, keep_user=True)
        entry["ssh"] = entry.get("ssh", {}) | {"user": ssh.user, "port": ssh.port}
