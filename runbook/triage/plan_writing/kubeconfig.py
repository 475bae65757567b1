"""``--kubeconfig``: the control planes that the API server lists, or else the address of that server."""

import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import yaml

from runbook.base.errors import UsageError
from runbook.base.files import decode_text
from runbook.base.redaction import redact
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.hosts import this_machine
from runbook.hosts.login_errors import stderr_summary
from runbook.hosts.programs import kubernetes
from runbook.plan.file.locations import check_host as host_fault

TIMEOUT = 10.0
PLUGIN_TIMEOUT = 120.0
"""Seconds for kubectl, whose credential plugin may wait for a login in a browser."""
MAX_BYTES = 16 << 20
NODES_PATH = "/api/v1/nodes?labelSelector=node-role.kubernetes.io%2Fcontrol-plane&resourceVersion=0"
"""With this version, the API server answers from its cache, and needs no etcd."""


@dataclass(frozen=True)
class KubeContext:
    """The current context of a kubeconfig. ``host`` and ``port`` are those of its server."""

    file: Path
    host: str
    port: int | None


def find_control_planes(path: Path, tell: Callable[[str], object]) -> list[str]:
    """Return the addresses, and ``tell`` where they are from. Raises UsageError."""
    context = _read_current_context(path.expanduser())
    why = "no Node has that role"
    try:
        nodes = kubernetes.parse_nodes(_list_nodes(context.file))
    except (OSError, ValueError, ParseError, subprocess.TimeoutExpired) as error:
        nodes = ()
        why = printable(str(error))
    places = (node.internal or node.name for node in nodes if node.control_plane)
    if hosts := [host for host in places if not (host_fault(host) or this_machine.is_loopback(host))]:
        tell(f"The Nodes at {context.host} name these control planes: {listed(hosts)}.")
        return hosts
    failed = f"the API server did not list the control planes ({why})"
    # On a control plane, kubeadm's port is the machine's own API server. Any other may be a tunnel to another cluster.
    is_own = context.port == 6443 and this_machine.is_control_plane()
    if this_machine.is_loopback(context.host) and not is_own:
        raise _unusable_error(path, f"{failed}, and its address {context.host} does not say which host it runs on")
    tell(f"Trying {context.host}, which may be a load balancer, because {failed}.")
    return [context.host]


def _unusable_error(path: Path, why: str) -> UsageError:
    return UsageError(
        printable(f"--kubeconfig {path}: {why}"),
        reference="kubeconfig-unusable",
        facts="nothing was changed",
        meaning="name one control plane with --host instead; triage finds the others",
    )


def _read_current_context(path: Path) -> KubeContext:
    """Read the file. No error quotes it, because it holds a key."""
    try:
        with path.open("rb") as file:
            text = decode_text(file.read(MAX_BYTES), "replace")
        document = yaml.safe_load(text)
        contexts = _entries_by_name(document, "context")
        clusters = _entries_by_name(document, "cluster")
        name = document.get("current-context") or (next(iter(contexts)) if len(contexts) == 1 else "")
        if name not in contexts:
            raise _unusable_error(path, "it has no current context; choose one with `kubectl config use-context`")
        server = clusters[contexts[name]["cluster"]]["server"]
        url = urlsplit(server if "://" in server else f"https://{server}")
        if url.port == 0 or not url.hostname or host_fault(url.hostname):
            raise _unusable_error(path, "its server is not a valid address")
        return KubeContext(path, url.hostname, url.port)
    except OSError as error:
        raise _unusable_error(path, error.strerror or str(error)) from error
    except yaml.MarkedYAMLError as error:
        raise _unusable_error(path, _describe_syntax_error(text, error)) from None
    except yaml.YAMLError, RecursionError, ValueError, KeyError, TypeError, AttributeError:
        raise _unusable_error(path, "this is not a kubeconfig whose context names a cluster with a server") from None


def _entries_by_name(document: Any, kind: str) -> dict[Any, dict[str, Any]]:
    return {entry["name"]: dict(entry.get(kind) or {}) for entry in document.get(f"{kind}s") or ()}


def _describe_syntax_error(text: str, error: yaml.MarkedYAMLError) -> str:
    """Say where it is. PyYAML's own words would quote the line."""
    if not (mark := error.problem_mark):
        return "it is not valid YAML"
    place = f"line {mark.line + 1}, column {mark.column + 1}"
    if text.startswith("\t", mark.index):
        return f"{place} has a tab: replace it with spaces"
    return f"it is not valid YAML at {place}"


def _list_nodes(file: Path) -> str:
    """Return the Nodes as JSON. Raises OSError, ValueError and TimeoutExpired."""
    program = shutil.which("kubectl")
    if not program:
        raise ValueError("kubectl is not installed on this machine")
    argv = [program, f"--kubeconfig={file}", f"--request-timeout={TIMEOUT:.0f}s", "get", "--raw", NODES_PATH]
    process = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=PLUGIN_TIMEOUT, check=False)
    if process.returncode:
        raise ValueError(redact(stderr_summary(process.stderr)))
    return process.stdout.decode()
