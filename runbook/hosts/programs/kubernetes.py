"""Pure parsers for kubectl's output."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from runbook.base.ip_versions import with_port
from runbook.base.pasting import format_command
from runbook.base.untrusted import ParseError, Untrusted, brief, from_json, parse_digits
from runbook.hosts.programs.cluster_api import ClusterApiCluster, cluster_in_annotations

GOES_WITH_A_NODE = "its labels, taints and pods"
"""What `kubectl delete node` deletes too. Each advice to type that command says so."""
PLACEHOLDER = "runbook/placeholder"
"""The annotation of an object that a salvage has made in the place of a lost one."""


def format_node_deletion(names: Sequence[str], kubeconfig: str = "") -> str:
    """Return the command that saves these Nodes, and then deletes them. Typed again, it keeps the earlier copy."""
    words = format_command(t"node {list(names)} { {'--kubeconfig': kubeconfig} }")
    return f"kubectl get {words} -o yaml >> deleted-nodes.yaml && kubectl delete {words}"


@dataclass(frozen=True)
class KubeNode:
    """A Node. ``ready`` is its condition; ``why`` is the reason if it is not ready."""

    name: str
    ready: bool
    why: str
    control_plane: bool
    addresses: tuple[str, ...]
    internal: str = ""
    """The first InternalIP."""
    tainted: bool = False
    """Whether it has the taint of a control plane."""
    since: str = field(default="", compare=False)
    """When ``ready`` last changed, in RFC 3339 and UTC; "" if the Node does not say."""
    status: str = field(default="", compare=False)
    message: str = field(default="", compare=False)
    """The condition in its own words."""
    conditions: tuple[str, ...] = field(default=(), compare=False)
    """All that are true."""
    internals: tuple[str, ...] = field(default=(), compare=False)
    placeholder: bool = field(default=False, compare=False)
    cluster_api: ClusterApiCluster | None = field(default=None, compare=False)
    """The short list of a large cluster's Nodes leaves it out."""


_ROLES = ("node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master")


def parse_nodes(text: str) -> tuple[KubeNode, ...]:
    """Parse ``kubectl get --raw /api/v1/nodes``."""
    return tuple(parse_node(item) for item in parse_items(text, "NodeList"))


def parse_node(item: Untrusted) -> KubeNode:
    """Parse one Node. Raises ParseError."""
    metadata = item.child("metadata")
    status = item.optional_child("status")
    labels = metadata.optional_child("labels")
    conditions = status.children("conditions")
    addresses = [(entry.text("type", ""), entry.text("address", "")) for entry in status.children("addresses")]
    internals = tuple(address for kind, address in addresses if kind == "InternalIP")
    ready = _ready_condition(status)
    ready_status = ready.text("status", "")
    reason = ready.text("reason", "")
    message = ready.text("message", "")
    return KubeNode(
        name=metadata.text("name"),
        ready=ready_status == "True",
        why="" if ready_status == "True" else reason or message or ready_status or "no Ready condition",
        control_plane=any(role in labels for role in _ROLES),
        addresses=tuple(address for _, address in addresses),
        internal=next(iter(internals), ""),
        tainted=any(taint.text("key", "") in _ROLES for taint in item.optional_child("spec").children("taints")),
        since=ready.text("lastTransitionTime", ""),
        status=ready_status,
        message=message or reason,
        conditions=tuple(
            condition.text("type", "") for condition in conditions if condition.text("status", "") == "True"
        ),
        internals=internals,
        placeholder=PLACEHOLDER in metadata.optional_child("annotations"),
        cluster_api=cluster_in_annotations(metadata.optional_child("annotations")),
    )


def _ready_condition(status: Untrusted) -> Untrusted:
    return next(
        (condition for condition in status.children("conditions") if condition.text("type", "") == "Ready"),
        Untrusted({}, "Ready"),
    )


def parse_leases(text: str) -> dict[str, int]:
    """Return the revision of each Lease's last write, by name, from the API's list."""
    all_metadata = [item.child("metadata") for item in parse_items(text, "LeaseList")]
    return {metadata.text("name"): parse_digits(metadata.text("resourceVersion")) or 0 for metadata in all_metadata}


@dataclass(frozen=True)
class KubePod:
    """A Pod; ``waiting`` is the reason of the first waiting container, such as CrashLoopBackOff."""

    namespace: str
    name: str
    node: str
    phase: str
    ready: bool
    waiting: str
    restarts: int
    deleting: bool
    host_ips: tuple[str, ...] = ()
    """The node's addresses, as the kubelet reports them."""
    probes: tuple[str, ...] = ()
    """The URLs of the probes that make it ready. Empty unless it has one container, with only plain HTTP probes."""


def parse_pods(text: str) -> tuple[KubePod, ...]:
    """Parse ``kubectl get --raw /api/v1/pods``."""
    return tuple(_parse_pod(item) for item in parse_items(text, "PodList"))


def _parse_pod(item: Untrusted) -> KubePod:
    metadata = item.child("metadata")
    status = item.optional_child("status")
    containers = status.children("containerStatuses")
    waiting = [
        container.optional_child("state").optional_child("waiting").text("reason", "") for container in containers
    ]
    more_ips = [entry.text("ip", "") for entry in status.children("hostIPs")]
    return KubePod(
        namespace=metadata.text("namespace"),
        name=metadata.text("name"),
        node=item.optional_child("spec").text("nodeName", ""),
        phase=status.text("phase", ""),
        ready=_ready_condition(status).text("status", "") == "True",
        waiting=next((reason for reason in waiting if reason), ""),
        restarts=sum(container.number("restartCount", 0) for container in containers),
        deleting="deletionTimestamp" in metadata,
        host_ips=tuple(dict.fromkeys(ip for ip in (status.text("hostIP", ""), *more_ips) if ip)),
        probes=_probe_urls(item.optional_child("spec")),
    )


def _probe_urls(spec: Untrusted) -> tuple[str, ...]:
    containers = spec.children("containers")
    if len(containers) != 1 or "readinessGates" in spec:
        return ()
    (container,) = containers
    named_ports = {port.text("name", ""): port.number("containerPort") for port in container.children("ports")}
    urls = []
    for kind in ("startupProbe", "readinessProbe"):
        if kind not in container:
            continue
        request = container.child(kind).optional_child("httpGet")
        if "host" not in request or "httpHeaders" in request:
            return ()
        try:
            port = request.number("port")
        except ParseError:
            port = named_ports.get(request.text("port"), 0)
        host = request.text("host")
        scheme = "https" if request.text("scheme", "") == "HTTPS" else "http"
        urls.append(f"{scheme}://{with_port(host, port)}/{request.text('path', '').lstrip('/')}")
    return tuple(urls)


def parse_items(text: str, kind: str) -> list[Untrusted]:
    """Return the objects in a list of this kind. Raises ParseError."""
    document = Untrusted(from_json(text, kind), kind)
    actual_kind = document.text("kind", "")
    if actual_kind != kind:
        raise ParseError(f"the API server did not return a {kind}, but kind {brief(repr(actual_kind))}: {brief(text)}")
    return document.children("items")


_READYZ = re.compile(r"\[([+-])\]([^\s\\]+)")


def parse_readyz(text: str) -> tuple[str, ...]:
    r"""Return the failed checks in ``kubectl get --raw /readyz?verbose``; () if all passed.

    If the server is not ready, it answers 500. Then kubectl prints the list on standard error, as one quoted line with
    ``\n`` in it. Both forms are parsed.
    """
    marks = _READYZ.findall(text)
    if not marks and text.strip() != "ok":
        raise ParseError(f"the API server's /readyz did not return a list of checks: {brief(repr(text))}")
    return tuple(name for sign, name in marks if sign == "-")
