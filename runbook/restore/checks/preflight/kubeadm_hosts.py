"""Ask whether kubeadm can set up a host, for a new cluster or as a new member."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from runbook.control_plane.supervisors.kubeadm import kernel
from runbook.control_plane.supervisors.static_pods import blank_host
from runbook.hosts.commands import read_only_command, read_only_script
from runbook.hosts.programs.tested_versions import parse_series
from runbook.plan.bundle import Bundle
from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import Node
from runbook.plan.step import Result

BY_HAND = "remove the member if etcd still lists it, and use `kubeadm join --control-plane`"

ALLOWED_SKEW = {"kubeadm": range(2), "kubelet": range(-3, 1)}
"""By how many minor versions each may be newer than the API server, in Kubernetes' version skew policy."""

KUBEADM_QUESTIONS = {
    "kubeadm_version": read_only_command("kubeadm", "version", "-o", "short"),
    "kubelet_unit": read_only_command("systemctl", "show", "kubelet", "-p", "LoadState"),
    "addresses": read_only_command("ip", "-o", "addr"),
    "kubelet_version": read_only_command("kubelet", "--version"),
    "kernel": read_only_script(kernel.READ_SCRIPT),
}
"""The questions to a host that kubeadm is to set up."""


@dataclass(frozen=True)
class KubeadmAnswers:
    """The answers to :data:`KUBEADM_QUESTIONS`."""

    kubeadm_version: Result
    kubelet_unit: Result
    addresses: Result
    kubelet_version: Result
    kernel: Result


def find_new_machine_faults(node: Node, answers: KubeadmAnswers, version: str, bundle: Bundle) -> list[tuple[str, str]]:
    """Judge a host for a new cluster of this version. A newer kubeadm may need other roles."""
    return [
        *find_host_faults(node, answers),
        *find_version_faults(version, ALLOWED_SKEW | {"kubeadm": range(1)}, answers),
        *kernel.find_refusals(answers.kernel.out, answers.kubelet_version.out, bundle),
    ]


def find_host_faults(node: Node, answers: KubeadmAnswers) -> Iterator[tuple[str, str]]:
    """Yield what keeps kubeadm from setting up this host, each with its remedy."""
    if not answers.kubeadm_version.ok:
        saw = f"kubeadm does not run there: {answers.kubeadm_version.tail(1)}"
        yield saw, "install kubeadm and the kubelet in the cluster's version"
    if "not-found" in answers.kubelet_unit.out:
        yield "it has no kubelet", "install the kubelet in the cluster's version"
    if blank_host.script_directories(node)[-1] != blank_host.KUBEADM_DIRECTORY:
        yield f"the cluster's certificates are not below {blank_host.KUBEADM_DIRECTORY}", BY_HAND
    planned_address = parse_ip_address(node.address)
    host_addresses = (parse_ip_address(word.partition("/")[0]) for word in answers.addresses.out.split())
    if planned_address is None:
        yield "kubeadm needs an IP address", "write the host's address into peerURLs"
    elif answers.addresses.ok and planned_address not in host_addresses:
        yield f"it does not have the address {planned_address}", "correct peerURLs, or the host's network"


def find_version_faults(version: str, skew: Mapping[str, range], answers: KubeadmAnswers) -> Iterator[tuple[str, str]]:
    """Yield the programs whose versions do not fit the cluster's.

    A version that is unknown is not judged, because an image may have only a digest.
    """
    cluster_major, cluster_minor = parse_series(version) or (0, 0)
    for program, result in (("kubeadm", answers.kubeadm_version), ("kubelet", answers.kubelet_version)):
        major, minor = parse_series(result.out) or (0, 0)
        if cluster_major == major == 1 and minor - cluster_minor not in skew[program]:
            saw = f"its {program} is 1.{minor}, but the cluster has Kubernetes 1.{cluster_minor}"
            yield saw, f"install {program} 1.{cluster_minor}"
