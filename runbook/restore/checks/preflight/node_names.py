"""Find the Kubernetes names of the plan's hosts: an etcd member may have another name than its node.

kubeadm gives both the same name, but a member can have any name. The kubelet appends the node's name to the name of
each static pod, so the host's runtime has it. From other hosts, a node is identified by its addresses.
"""

from collections.abc import Iterable, Sequence

from runbook.base import untrusted
from runbook.control_plane.supervisors.static_pods import crictl
from runbook.hosts.programs import kubernetes
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.plan.network_address import host_of, normalize_host
from runbook.plan.plan import Node, Plan
from runbook.plan.services import KUBE_SYSTEM
from runbook.plan.step import Result


def node_addresses(node: Node) -> set[str]:
    """Return every host name and address of a node in the plan, normalized for comparison."""
    return {normalize_host(node.host), *map(host_of, (*node.peer_urls, *node.client_urls))} - {""}


def api_server_addresses(plan: Plan, apis: Iterable[ApiServerConfig | None]) -> set[str]:
    """Return every name and address of the plan's API servers, including those that they advertise."""
    advertised = {normalize_host(api.flag("advertise-address")) for api in apis if api}
    return advertised.union(*map(node_addresses, plan.api_hosts))


def has_any_address(node: Node, addresses: Iterable[str]) -> bool:
    """Return True if one of the addresses belongs to the node."""
    return bool(node_addresses(node) & {normalize_host(address) for address in addresses})


def find_node_name(node: Node, kube_nodes: Sequence[kubernetes.KubeNode]) -> str:
    """Return the name of the Kubernetes node at the host's address, or the member's name if there is no such node."""
    return next((kube_node.name for kube_node in kube_nodes if has_any_address(node, kube_node.addresses)), node.name)


def match_workers(plan: Plan, nodes: Iterable[kubernetes.KubeNode]) -> dict[str, str]:
    """Return the plan's worker for each Node that is one, by address or by name with or without a domain."""
    by_host = {worker.host.lower(): worker.name for worker in reversed(plan.workers)}
    by_short_name = {name: worker.name for worker in reversed(plan.workers) for name in _without_domains(worker.host)}
    worker_by_node = {}
    for node in nodes:
        matches = [by_host.get(address.lower()) for address in (node.name, *node.addresses)]
        matches += [by_short_name.get(node.name), *map(by_host.get, _without_domains(node.name))]
        if worker := next(filter(None, matches), None):
            worker_by_node[node.name] = worker
    return worker_by_node


def _without_domains(name: str) -> list[str]:
    return [name[:index] for index, character in enumerate(name) if character == "."]


def parse_node_name(result: Result, components: Sequence[str]) -> str:
    """Return the node's name from the host's own ``crictl ps -a -o json``; "" if it has no matching container."""
    try:
        containers = crictl.parse_containers(result.out) if result.ok else ()
    except untrusted.ParseError:
        return ""
    control_plane = [
        container for container in containers if container.namespace == KUBE_SYSTEM and container.name in components
    ]
    control_plane.sort(
        key=lambda container: not container.running
    )  # stopped containers may be older than the node's current name
    return next(
        (
            container.pod.removeprefix(f"{container.name}-")
            for container in control_plane
            if container.pod.startswith(f"{container.name}-")
        ),
        "",
    )
