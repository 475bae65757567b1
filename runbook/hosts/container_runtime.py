"""The endpoint of the kubelet's runtime: each shell on a host exports it, and typed commands get it if they need it."""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import re
import shlex

from runbook.base.shell import SETTING
from runbook.hosts.address import Address
from runbook.hosts.scripts import RUNTIME
from runbook.plan.plan import Node, Worker

FIND_ENDPOINT_SCRIPT = f"{{ {SETTING}{RUNTIME}}} </dev/null\n"
"""The first text for a new shell. All its scripts inherit the variables."""
_ENDPOINT = re.compile(r"unix://[\w./@+-]+", re.ASCII)
_CUSTOM_ENDPOINTS: dict[tuple[str, int, str | None], str] = {}
"""By host, port and jump host: the kubelet's endpoint, unless crictl takes that one anyway."""


def record_endpoint(address: Address, endpoint: str) -> None:
    """Remember the endpoint in the first frame of an answer."""
    if _ENDPOINT.fullmatch(endpoint):
        _CUSTOM_ENDPOINTS[address.host, address.port or 22, address.jump] = endpoint


def export_lines(place: Node | Worker) -> tuple[str, ...]:
    """Return the line that a root shell on this host needs before crictl, if it needs one."""
    endpoint = _CUSTOM_ENDPOINTS.get((place.host, place.ssh.port or 22, place.ssh.jump))
    return (f"export CONTAINER_RUNTIME_ENDPOINT={endpoint} IMAGE_SERVICE_ENDPOINT={endpoint}",) if endpoint else ()


def with_endpoint(place: Node | Worker, words: tuple[str, ...]) -> tuple[str, ...]:
    """Return a command for this host that asks the kubelet's runtime."""
    if not (export_commands := export_lines(place)):
        return words
    if words[:2] == ("sh", "-c"):
        text, *arguments = words[2:]
    else:
        text = shlex.join(words)
        arguments = []
    return ("sh", "-c", "; ".join((*export_commands, text)), *arguments)
