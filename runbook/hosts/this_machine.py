"""The machine on which runbook runs, as a host: what it is called, and whether a plan means it."""

import ipaddress
import os
import socket
from pathlib import Path
from urllib.parse import urlsplit

from runbook.plan.plan import Node, Worker

ROOT = Path("/")
CONTROL_PLANE_PATHS = (
    "etc/kubernetes/controller-manager.conf",
    "etc/kubernetes/scheduler.conf",
    "etc/kubernetes/pki/etcd",
    "etc/kubernetes/pki/apiserver.crt",
    "etc/default/etcd",
    "etc/etcd.env",
    "etc/systemd/system/etcd.service",
    "etc/systemd/system/kube-apiserver.service",
    "var/lib/etcd",
    "var/lib/etcd-runbook.lock",
    "var/lib/rancher/k3s/server",
    "var/lib/rancher/rke2/server",
)
"""Any one of them is enough, because the incident may have removed the others."""
SHELL = "/bin/sh"


def is_control_plane() -> bool:
    """Return True if this machine has files of etcd or of a control plane."""
    return any(os.path.lexists(ROOT / path) for path in CONTROL_PLANE_PATHS)


def name() -> str:
    """Return the host name."""
    return socket.gethostname().lower()


def machine_id() -> str:
    """Return the content of /etc/machine-id; "" if there is no valid one."""
    try:
        hex_id = bytes.fromhex((ROOT / "etc/machine-id").read_text()).hex()
    except OSError, ValueError:
        return ""
    return hex_id if len(hex_id) == 32 else ""


def resolve(host: str) -> set[str]:
    """Return the addresses that a name has here; none if it cannot be resolved."""
    try:
        return {str(row[4][0]) for row in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)}
    except OSError, UnicodeError:
        return set()


def is_loopback(host: str) -> bool:
    """Return True for a name or address that leads every machine to itself."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host.lower().partition(".")[0] == "localhost"


def has_name_or_address(host: str) -> bool:
    """Return True if this is one of the machine's names or addresses. Its own name needs no DNS."""
    return host.lower() in (name(), name().partition(".")[0]) or any(map(_has_address, resolve(host)))


def _has_address(address: str) -> bool:
    """Return True if this IP address is one of this machine's.

    Only the routing table is asked, and nothing is sent. `bind` would prove nothing, because keepalived sets
    ip_nonlocal_bind.
    """
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.connect((address, 9))
            return is_loopback(address) or sock.getsockname()[0] == address
    except OSError:
        return False


def peer_hosts(node: Node) -> list[str]:
    """Return the hosts in a node's peer URLs, as far as they mean the same on every machine."""
    hosts = (urlsplit(url).hostname for url in node.peer_urls)
    return [host for host in hosts if host and not is_loopback(host)]


def why_not_this_machine(node: Node | Worker) -> str | None:
    """Return why the node is not this machine; None if it is. Two clusters may share names, and clones their ID."""
    if node.ssh.machine_id and node.ssh.machine_id != machine_id():
        return f"this machine, {name()}, has a different /etc/machine-id"
    hosts = [node.host]
    if isinstance(node, Node) and is_loopback(node.host) and not node.ssh.machine_id:
        hosts = peer_hosts(node) or hosts
    if any(map(has_name_or_address, hosts)):
        return None
    return f"this machine is {name()}, and not {hosts[0]}"


def shell_argv(command: str) -> list[str]:
    """Return the program that runs a command as sshd would.

    The outer shell stands for the connection. It can be ended also where sudo cannot, and the command then sees its
    pipes close.
    """
    return [SHELL, "-c", f"cd 2>/dev/null || cd /; ({command}); exit $?"]


def environment() -> dict[str, str]:
    """Return the variables that a login would have."""
    return {"PATH": os.environ.get("PATH", os.defpath), "HOME": os.environ.get("HOME", "/")}
