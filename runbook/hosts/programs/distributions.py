"""The distributions of Kubernetes that runbook cannot restore, and the signs that they leave on a host."""

from collections.abc import Collection
from dataclasses import dataclass


@dataclass(frozen=True)
class Distribution:
    """``signs`` are paths that exist only on its hosts, never on kubeadm's.

    A managed distribution has a ``provider``, who runs its etcd. Every other has its own ``restore`` command.
    """

    name: str
    signs: tuple[str, ...]
    provider: str = ""
    restore: str = ""


_CLUSTER_RESET = "server --cluster-reset --cluster-reset-restore-path=FILE"
OTHER_DISTRIBUTIONS = (
    Distribution("EKS", ("/etc/eks", "/usr/bin/nodeadm"), provider="AWS"),
    Distribution(
        "GKE", ("/home/kubernetes/kube-env", "/home/kubernetes/bin/kubelet", "/etc/srv/kubernetes"), provider="Google"
    ),
    # Not /etc/kubernetes/azure.json: kubeadm's hosts on Azure have it too.
    Distribution("AKS", ("/opt/azure/containers",), provider="Azure"),
    Distribution("k3s", ("/etc/rancher/k3s", "/var/lib/rancher/k3s"), restore=f"k3s {_CLUSTER_RESET}"),
    Distribution("RKE2", ("/etc/rancher/rke2", "/var/lib/rancher/rke2"), restore=f"rke2 {_CLUSTER_RESET}"),
    Distribution("RKE", ("/opt/rke/etc",), restore="rke etcd snapshot-restore --name NAME"),
    Distribution("MicroK8s", ("/var/snap/microk8s",), restore="microk8s dbctl restore FILE"),
    Distribution("k0s", ("/var/lib/k0s", "/etc/k0s"), restore="k0s restore FILE"),
    Distribution("Talos", ("/etc/machine-config", "/system/state"), restore="talosctl bootstrap --recover-from=FILE"),
    Distribution(
        "OpenShift",
        ("/etc/kubernetes/static-pod-resources", "/var/lib/openshift", "/etc/machine-config-daemon"),
        restore="cluster-restore.sh DIRECTORY",
    ),
)
LAST_RESORT = "a restore loses all changes since the snapshot, so first try to recover from a member's own data"
"""Stands beside every advice to use a distribution's own restore: runbook has not examined these disks."""
SIGNS = tuple(sign for distribution in OTHER_DISTRIBUTIONS for sign in distribution.signs)
"""All paths to look for."""


def recognise(paths: Collection[str]) -> list[Distribution]:
    """Return the distributions with a sign among the paths that exist on a host."""
    return [distribution for distribution in OTHER_DISTRIBUTIONS if any(sign in paths for sign in distribution.signs)]
