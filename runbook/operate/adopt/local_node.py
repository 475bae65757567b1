"""Decide anew which host of an adopted plan is this machine.

Only ``--local`` makes one so. The plan comes from a host, and must never send commands to this machine by itself.
"""

from collections.abc import Sequence
from typing import Any

from runbook.hosts import this_machine
from runbook.hosts.host_argument import parse_targets, with_ssh_config
from runbook.plan.file import writer
from runbook.plan.file.destinations import parse_for_editing
from runbook.plan.file.yaml_tree import text_at
from runbook.plan.plan import Node, Plan, Ssh, Worker


def adapt_plan_to_this_machine(plan: Plan, host_arguments: Sequence[str]) -> bytes:
    """Return the plan's text for use on this machine. ``host_arguments`` are the hosts on the command line."""
    places: tuple[Node | Worker, ...] = (*plan.nodes, *plan.workers)
    old_local_host = next((place for place in places if place.ssh.is_local), None)
    typed_nodes = [target.node for target in parse_targets(host_arguments, Ssh())]
    new_local_node = None
    if any(typed_node.ssh.is_local for typed_node in typed_nodes):
        new_local_node = next(filter(_is_this_machine, plan.nodes), None)
    if new_local_node == old_local_host:
        return plan.text
    plan_data = parse_for_editing(plan.text)
    spec = plan_data["spec"]
    entries = (*spec["nodes"], *spec.get("controlPlane", {}).get("hosts", []), *spec.get("workers", []))
    for entry in (entry for entry in (spec, *entries) if isinstance(entry, dict)):
        if text_at(entry, "ssh", "transport") == "local":
            entry["ssh"]["transport"] = "auto"
            entry["ssh"].pop("machineID", None)
        if new_local_node and text_at(entry, "host") == new_local_node.host and _has_port(entry, spec, new_local_node):
            local_ssh = {"transport": "local", "machineID": this_machine.machine_id()}
            entry |= {"host": this_machine.name(), "ssh": entry.get("ssh", {}) | local_ssh}
        elif isinstance(old_local_host, Node) and text_at(entry, "host") == old_local_host.host:
            _switch_to_ssh(
                entry,
                old_local_host,
                [typed_node for typed_node in typed_nodes if not typed_node.ssh.is_local],
                is_only_node=len(plan.nodes) == 1,
            )
    return writer.format_document(plan_data).encode()


def _has_port(entry: dict[str, Any], spec: dict[str, Any], node: Node) -> bool:
    """Return True if the entry has the node's SSH port. Hosts behind tunnels differ in nothing else."""
    return (text_at(entry, "ssh", "port") or text_at(spec, "ssh", "port") or "22") == str(node.ssh.port)


def _is_this_machine(node: Node) -> bool:
    if node.ssh.is_local:
        return not this_machine.why_not_this_machine(node)
    hosts = (node.host, *this_machine.peer_hosts(node))
    return any(this_machine.has_name_or_address(host) for host in hosts if not this_machine.is_loopback(host))


def _switch_to_ssh(entry: dict[str, Any], node: Node, typed_nodes: Sequence[Node], *, is_only_node: bool) -> None:
    """Give the node the login that was typed for it, or else its peer address with the first typed login."""
    peers = this_machine.peer_hosts(node)
    matches = [
        typed_node for typed_node in typed_nodes if is_only_node or typed_node.host in (node.host, node.name, *peers)
    ]
    entry["host"] = matches[0].host if matches else next(iter(peers), node.host)
    if login_sources := matches or typed_nodes:
        ssh = with_ssh_config(entry["host"], login_sources[0].ssh, keep_user=True)
        entry["ssh"] = entry.get("ssh", {}) | {"user": ssh.user, "port": ssh.port}
