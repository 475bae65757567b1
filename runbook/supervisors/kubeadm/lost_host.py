"""Read from a snapshot what one of its control planes was: its name, its address, and its static pods."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator, Mapping

from runbook.base.errors import Refused
from runbook.base.untrusted import ParseError, Untrusted
from runbook.cluster.kubernetes import KubeNode, parse_node
from runbook.etcd_files.objects.index import Index, WantedKeys
from runbook.model.bundle import Bundle, LostHost
from runbook.model.network_address import host_of, parse_ip_address
from runbook.model.plan import ApiServer
from runbook.model.services import API_SERVER, ETCD, KUBE_SYSTEM
from runbook.stores.bundles import NoBundle
from runbook.supervisors.kubeadm import needs
from runbook.supervisors.static_pods import host_config, pod_manifest
from runbook.supervisors.static_pods.pod_manifest import StaticPod

BY_HAND = "make a new cluster with the old keys and `kubeadm init`, and restore into it without --fresh-hosts"
"""The way if kubeadm cannot write manifests that work."""
_MIRROR = "kubernetes.io/config.mirror"


def read(bundle: Bundle, index: Index, etcd_prefix: str) -> LostHost:
    """Return the host of the bundle's manifests, if it has some, or else the first one. Raises NoBundle and NotBolt."""
    own_pods = needs.parse_pods(bundle)
    own_address = _find_address(own_pods)
    nodes = [node for node in _read_nodes(index, etcd_prefix) if node.control_plane]
    nodes.sort(key=lambda node: (own_address not in node.addresses, not node.ready))
    node = nodes[0] if nodes else None
    mirrors = dict(_read_mirrors(index, etcd_prefix, node.name)) if node else {}
    pods = parse_mirrors(mirrors) | own_pods
    address = own_address or _find_address(pods) or (node.internal if node else "")
    if not parse_ip_address(address):
        raise NoBundle(
            f"{bundle.name} has no manifests, and the snapshot shows no Node of a control plane",
            BY_HAND,
        )
    listens = (
        host_config.api_server_config(pods[API_SERVER], bundle.manifests).listen_address if API_SERVER in pods else None
    )
    port = (listens or ApiServer()).secure_port
    return LostHost(node.name if node else "lost", address, port, tuple(mirrors.items()))


def parse_mirrors(mirrors: Mapping[str, str]) -> dict[str, StaticPod]:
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


def _read_nodes(index: Index, etcd_prefix: str) -> Iterator[KubeNode]:
    nodes = index.with_wanted(WantedKeys(prefix=f"{etcd_prefix}/minions/".encode()))
    for key in sorted(nodes.live):
        with contextlib.suppress(Refused, ParseError):
            yield parse_node(Untrusted(nodes.object(key).body, "Node"))


def _read_mirrors(index: Index, etcd_prefix: str, node: str) -> Iterator[tuple[str, str]]:
    """A mirror's name is that of its static pod, and then the Node's."""
    prefix = f"{etcd_prefix}/pods/{KUBE_SYSTEM}/"
    pods = index.with_wanted(WantedKeys(prefix=prefix.encode()))
    for key in sorted(pods.live):
        if not key.endswith(f"-{node}".encode()):
            continue
        with contextlib.suppress(Refused, ParseError):
            body = pods.object(key).body
            if Untrusted(body, "Pod").optional_child("metadata").optional_child("annotations").text(_MIRROR, ""):
                name = key.decode(errors="replace").removeprefix(prefix).removesuffix(f"-{node}")
                yield name, json.dumps(body, default=str)
