"""The hosts on which sudo records runbook's sessions, and which cannot encrypt them. Those recordings get Secrets."""

import threading
from collections.abc import Iterable

from runbook.base import terminal
from runbook.base.text import listed
from runbook.hosts.address import Address
from runbook.plan.plan import Node

REMEDY = (
    "install OpenSSL 1.1.1 or later there; or log in as root, or exempt the login from `log_input` and `log_output` "
    "in sudoers"
)
_EXPOSED_HOSTS: set[tuple[str, int]] = set()
"""Each with its port."""
_LOCK = threading.Lock()


def warn_of_exposure(address: Address) -> None:
    """Remember a session that is recorded unencrypted. Warn only once, because a site's hosts are usually alike."""
    with _LOCK:
        is_first = not _EXPOSED_HOSTS
        _EXPOSED_HOSTS.add((address.host, address.port or 22))
    if is_first:
        terminal.warn(f"{describe_exposure([address.host])}; {REMEDY}")


def find_exposed(nodes: Iterable[Node]) -> list[str]:
    """Return the names of the nodes on which a session of this process was recorded unencrypted."""
    return [node.name for node in nodes if (node.host, node.ssh.port or 22) in _EXPOSED_HOSTS]


def describe_exposure(names: Iterable[str]) -> str:
    """Say what is wrong with these hosts."""
    return (
        f"sudo records runbook's sessions on {listed(list(names))}, and `openssl` is missing or unusable there, "
        "so the recordings get every Secret and key that runbook transfers"
    )
