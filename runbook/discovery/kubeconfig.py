"""``--kubeconfig``: the control planes that the API server lists, or else the address of that server."""

from __future__ import annotations

import base64
import contextlib
import http.client
import os
import shutil
import ssl
import subprocess
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, unquote, urlsplit

import yaml

from runbook.base.errors import UsageError
from runbook.base.files import decode_text
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError
from runbook.cluster import kubernetes
from runbook.discovery import proxy
from runbook.hosts import private_directory, this_machine
from runbook.hosts.login_errors import stderr_summary
from runbook.planfile.locations import check_host as host_fault

TIMEOUT = 10.0
PLUGIN_TIMEOUT = 120.0
"""Seconds for kubectl, whose credential plugin may wait for a login in a browser."""
MAX_BYTES = 16 << 20
NODES_PATH = "/api/v1/nodes?labelSelector=node-role.kubernetes.io%2Fcontrol-plane&resourceVersion=0"
"""With this version, the API server answers from its cache, and needs no etcd."""


@dataclass(frozen=True)
class KubeContext:
    """The current context of a kubeconfig. ``host`` is that of its server."""

    file: Path
    host: str
    cluster: Mapping[str, Any]
    user: Mapping[str, Any]

    def content(self, entry: Mapping[str, Any], key: str) -> bytes:
        """Return the data that an entry holds or names; b"" if it has none. Raises OSError and ValueError."""
        if data := entry.get(f"{key}-data"):
            return base64.b64decode(str(data))
        return (self.file.parent / str(entry[key])).read_bytes() if entry.get(key) else b""


def find_control_planes(path: Path, tell: Callable[[str], object]) -> list[str]:
    """Return the addresses, and ``tell`` where they are from. Raises UsageError."""
    context = _read_current_context(path.expanduser())
    why = "no Node has that role"
    try:
        nodes = kubernetes.parse_nodes(_list_nodes(context))
    except (OSError, ValueError, ParseError, http.client.HTTPException, subprocess.TimeoutExpired) as error:
        nodes = ()
        why = printable(str(error))
    places = (node.internal or node.name for node in nodes if node.control_plane)
    if hosts := [host for host in places if not (host_fault(host) or this_machine.is_loopback(host))]:
        tell(f"The Nodes at {context.host} name these control planes: {listed(hosts)}.")
        return hosts
    failed = f"the API server did not list the control planes ({why})"
    # On a control plane, kubeadm's port is the machine's own API server. Any other may be a tunnel to another cluster.
    is_own = urlsplit(context.cluster["server"]).port == 6443 and this_machine.is_control_plane()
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
        users = _entries_by_name(document, "user")
        name = document.get("current-context") or (next(iter(contexts)) if len(contexts) == 1 else "")
        if name not in contexts:
            raise _unusable_error(path, "it has no current context; choose one with `kubectl config use-context`")
        cluster = clusters[contexts[name]["cluster"]]
        if "://" not in cluster["server"]:
            cluster["server"] = "https://" + cluster["server"]
        url = urlsplit(cluster["server"])
        if url.port == 0 or not url.hostname or host_fault(url.hostname):
            raise _unusable_error(path, "its server is not a valid address")
        return KubeContext(path, url.hostname, cluster, users.get(contexts[name].get("user"), {}))
    except OSError as error:
        raise _unusable_error(path, error.strerror or str(error)) from error
    except yaml.MarkedYAMLError as error:
        raise _unusable_error(path, _describe_syntax_error(text, error)) from None
    except (yaml.YAMLError, RecursionError, ValueError, KeyError, TypeError, AttributeError):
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


def _list_nodes(context: KubeContext) -> str:
    """Return the Nodes as JSON. A certificate or a token needs no kubectl."""
    cluster = context.cluster
    user = context.user
    url = urlsplit(context.cluster["server"])
    port = url.port or 443
    proxy_url = _find_proxy(context, port)
    special = (user.get("exec"), user.get("auth-provider"), cluster.get("tls-server-name"))
    # http.client knows only plain proxies, and some versions send them an IPv6 address without its brackets.
    is_proxy_unsupported = proxy_url and (proxy_url.scheme != "http" or ":" in context.host)
    if any(special) or url.scheme != "https" or is_proxy_unsupported:
        return _list_nodes_with_kubectl(context.file)
    token = str(user.get("token") or context.content(user, "tokenFile").decode()).strip()
    if not token.isprintable():  # http.client would quote it
        raise ValueError("the token has a line break")
    first_hop = (proxy_url.hostname or "", proxy_url.port or 80) if proxy_url else (context.host, port)
    connection = http.client.HTTPSConnection(*first_hop, timeout=TIMEOUT, context=_make_tls_context(context))
    if proxy_url:
        login = base64.b64encode(unquote(f"{proxy_url.username}:{proxy_url.password or ''}").encode()).decode()
        connection.set_tunnel(
            context.host, port, {"Proxy-Authorization": f"Basic {login}"} if proxy_url.username else {}
        )
    try:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        connection.request("GET", url.path.rstrip("/") + NODES_PATH, headers=headers)
        with connection.getresponse() as answer:
            if answer.status != 200:
                raise ValueError(f"{answer.status} {answer.reason}")
            return answer.read(MAX_BYTES).decode()
    except OSError as error:
        if proxy_url:
            raise ConnectionError(f"through the proxy {proxy_url.hostname}: {error}") from error
        raise
    finally:
        connection.close()


def _find_proxy(context: KubeContext, port: int) -> SplitResult | None:
    """Return the URL of the proxy from the kubeconfig or the environment, or None. Raises ValueError if it is invalid.

    The kubeconfig's own proxy has no exemptions. No error quotes the URL, because it may contain a password.
    """
    configured = context.cluster.get("proxy-url")
    text = str(configured or proxy.from_environment(context.host, port, os.environ))
    if not text:
        return None
    with contextlib.suppress(ValueError):
        url = urlsplit(text)
        if url.hostname and url.port != 0:
            return url
    raise ValueError(f"{'its proxy-url' if configured else 'HTTPS_PROXY'} is not a valid URL")


def _make_tls_context(context: KubeContext) -> ssl.SSLContext:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if context.cluster.get("insecure-skip-tls-verify") is True:
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
    elif authority := context.content(context.cluster, "certificate-authority"):
        tls.load_verify_locations(cadata=authority.decode("ascii", "ignore"))
    else:
        tls.load_default_certs()
    if certificate := context.content(context.user, "client-certificate"):
        with tempfile.NamedTemporaryFile(dir=private_directory.ensure()) as pair:  # ssl takes a key only from a file
            pair.write(certificate + b"\n" + context.content(context.user, "client-key"))
            pair.flush()
            tls.load_cert_chain(pair.name, password="")
    return tls


def _list_nodes_with_kubectl(file: Path) -> str:
    program = shutil.which("kubectl")
    if not program:
        raise ValueError("this kubeconfig needs kubectl, which is not installed")
    argv = [program, f"--kubeconfig={file}", f"--request-timeout={TIMEOUT:.0f}s", "get", "--raw", NODES_PATH]
    process = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, timeout=PLUGIN_TIMEOUT, check=False)
    if process.returncode:
        raise ValueError(stderr_summary(process.stderr))
    return process.stdout.decode()
