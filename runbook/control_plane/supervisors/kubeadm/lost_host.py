"""Read from a snapshot what one of its control planes was: its name, its address, and its static pods."""

import contextlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property

from runbook.base.errors import Refused
from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted
from runbook.control_plane.supervisors.kubeadm import hand_edits, mirror_pods, needs
from runbook.control_plane.supervisors.kubeadm.manifest_parts import Manifest
from runbook.control_plane.supervisors.kubeadm.mirror_pods import Json
from runbook.control_plane.supervisors.static_pods import host_config, pod_manifest
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs.kubernetes import KubeNode, parse_node
from runbook.plan.bundle import Bundle, LostHost
from runbook.plan.file.locations import check_host_path
from runbook.plan.file.value_formats import check_object_name
from runbook.plan.network_address import host_of, parse_ip_address
from runbook.plan.plan import ApiServer
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD, KUBE_SYSTEM
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.stores.bundles import NoBundle

BY_HAND = "make a new cluster with the old keys and `kubeadm init`, and restore into it without --fresh-hosts"
"""The way if kubeadm cannot write manifests that work."""


def read(bundle: Bundle, index: Index, etcd_prefix: str) -> LostHost:
    """Return the host of the bundle's manifests, if it has some, or else the first one. Raises NoBundle and NotBolt."""
    own_pods = needs.parse_pods(bundle)
    own_address = _find_address(own_pods)
    nodes = [(node, body) for node, body in _read_nodes(index, etcd_prefix) if node.control_plane]
    nodes.sort(key=lambda pair: (own_address not in pair[0].addresses, not pair[0].ready))
    all_pods = index.with_wanted(WantedKeys(prefix=f"{etcd_prefix}/pods/".encode()))
    hosts = [_read_static_pods(all_pods, node.name, body) for node, body in nodes]
    first = hosts[0] if hosts else _StaticPods("lost")
    pods = _parse_mirrors(first.mirrors) | own_pods
    address = own_address or _find_address(pods) or (nodes[0][0].internal if nodes else "")
    if not parse_ip_address(address):
        raise NoBundle(
            f"{bundle.name} has no manifests, and the snapshot shows no Node of a control plane",
            BY_HAND,
        )
    listens = (
        host_config.api_server_config(pods[API_SERVER], bundle.manifests).listen_address if API_SERVER in pods else None
    )
    differences = (difference for other in hosts[1:] for difference in _find_differences(first, other))
    return LostHost(
        first.host,
        address,
        (listens or ApiServer()).secure_port,
        api_server=first.mirrors.get(API_SERVER, ""),
        manifests=tuple((name, json.dumps(manifest)) for name, manifest in first.manifests.items()),
        passed_over=tuple((name, printable(text)) for name, text in (*first.unusable, *differences)),
    )


@dataclass
class _StaticPods:
    """The static pods of one host, by name. ``mirrors`` has the JSON of each mirror pod in kube-system."""

    host: str
    mirrors: dict[str, str] = field(default_factory=dict)
    manifests: dict[str, Json] = field(default_factory=dict)
    unusable: list[tuple[str, str]] = field(default_factory=list)

    @cached_property
    def address(self) -> str:
        """The address that the host's pods advertise; "" if they show none."""
        return _find_address(_parse_mirrors(self.mirrors))


def _read_static_pods(pods: Index, host: str, node: Json) -> _StaticPods:
    found = _StaticPods(host)
    for namespace, name, mirror in _read_mirrors(pods, host):
        if namespace == KUBE_SYSTEM:
            found.mirrors[name] = json.dumps(mirror, default=str)
        try:
            found.manifests[name] = _restore_manifest(namespace, name, mirror, node)
        except ParseError as error:
            found.unusable.append((name, f"the mirror pod {namespace}/{name}-{host}, because {error}"))
    return found


def _restore_manifest(namespace: str, name: str, mirror: Json, node: Json) -> Json:
    """Rebuild a static pod's manifest from its mirror pod.

    Raises ParseError if the mirror pod cannot be trusted or used.
    """
    if namespace != KUBE_SYSTEM:
        raise ParseError(f"it is not in {KUBE_SYSTEM}")
    if not mirror_pods.is_owned_by(mirror, node):
        raise ParseError("its Node is not its owner, so it may be forged")
    if check_object_name(name) or check_host_path(f"/{name}.yaml"):
        raise ParseError("its name cannot be the name of a file")
    manifest = mirror_pods.restore_manifest(name, mirror)
    if name not in COMPONENTS and hand_edits.runs_etcd_or_api_server(manifest):
        raise ParseError("it runs another etcd or API server, which could use the restored data or its ports")
    if name not in COMPONENTS and (volumes := Manifest(manifest).unlistable_volumes):
        raise ParseError(f"its volume {volumes[0]} is neither a host path nor an empty directory")
    return manifest


def _find_differences(first: _StaticPods, other: _StaticPods) -> Iterator[tuple[str, str]]:
    """Yield the name and a description of each static pod, or set of settings, that only the other host had.

    These are lost, because all new machines are copies of the first host.
    """
    for name, manifest in other.manifests.items():
        if name not in first.manifests:
            if name not in COMPONENTS:
                yield name, f"the static pod {name}, which {other.host} had and {first.host} did not"
        elif name in COMPONENTS:
            parts = hand_edits.find_own_parts(manifest, other.address, first.manifests[name], first.address)
            if parts:
                yield name, f"{name}'s {listed(parts)} as on {other.host}, which differed from {first.host}"


def _parse_mirrors(mirrors: Mapping[str, str]) -> dict[str, StaticPod]:
    """Return the pods that can be parsed, by name."""
    pods = {}
    for name, text in mirrors.items():
        with contextlib.suppress(ParseError):
            pods[name] = pod_manifest.parse_manifest(text)
    return pods


def _find_address(pods: Mapping[str, StaticPod]) -> str:
    addresses = [pods[API_SERVER].flag("advertise-address")] if API_SERVER in pods else []
    if ETCD in pods:
        addresses += map(host_of, pods[ETCD].urls("initial-advertise-peer-urls"))
    return next(filter(parse_ip_address, addresses), "")


def _read_nodes(index: Index, etcd_prefix: str) -> Iterator[tuple[KubeNode, Json]]:
    nodes = index.with_wanted(WantedKeys(prefix=f"{etcd_prefix}/minions/".encode()))
    for key in sorted(nodes.live):
        with contextlib.suppress(Refused, ParseError):
            body = nodes.object(key).body
            yield parse_node(Untrusted(body, "Node")), body


def _read_mirrors(pods: Index, host: str) -> Iterator[tuple[str, str, Json]]:
    """Yield the namespace, the static pod's name and the mirror pod, whose own name ends with that of the Node."""
    for key in sorted(key for key in pods.live if key.endswith(f"-{host}".encode())):
        with contextlib.suppress(Refused, ParseError):
            body = pods.object(key).body
            annotations = Untrusted(body, "Pod").optional_child("metadata").optional_child("annotations")
            if annotations.text(mirror_pods.MIRROR_ANNOTATION, ""):
                namespace, _, name = key.removeprefix(pods.wanted.prefix).decode(errors="replace").partition("/")
                yield namespace, name.removesuffix(f"-{host}"), body
