"""Tell a cluster that is in use from one that was only installed, by the keys of its objects. Pure."""

from collections.abc import Collection

from runbook.hosts.programs.identity import is_automatic, is_kubeadm_config, is_workload
from runbook.snapshots.etcd_files.format.object_names import parts_of

_KINDS_IN_USE = ("pods", "secrets", "configmaps")
_PUBLISHED_CA = "kube-root-ca.crt"
"""Kubernetes puts this ConfigMap into every namespace."""
_NETWORK_NAMESPACES = ("tigera-operator", "calico-system", "calico-apiserver", "cilium-secrets")
"""A pod network is a part of the installation. The other common ones live in a ``kube-*`` namespace."""


def find_objects_of_users(keys: Collection[bytes]) -> list[bytes]:
    """Return the Pods, Secrets and ConfigMaps that no installation of Kubernetes has created."""
    nodes = [name for kind, _, name in map(parts_of, keys) if kind == "nodes"]
    mirror_pod_endings = tuple(f"-{node}" for node in nodes)
    return sorted(key for key in keys if _is_object_of_user(key, mirror_pod_endings))


def _is_object_of_user(key: bytes, mirror_pod_endings: tuple[str, ...]) -> bool:
    kind, namespace, name = parts_of(key)
    if kind not in _KINDS_IN_USE or namespace.startswith("kube-") or namespace in _NETWORK_NAMESPACES:
        return False
    if kind == "configmaps":
        return name != _PUBLISHED_CA
    if kind == "secrets":
        return not is_automatic(key)
    # A kubelet creates a Pod for each of its manifests. One without a namespace goes to `default`.
    return not (namespace == "default" and name.endswith(mirror_pod_endings))


def was_installed(keys: Collection[bytes]) -> bool:
    """Return False for a cluster that has started again on empty disks, even if clients have written to it since.

    An installer leaves kubeadm's ConfigMap, or at least the workloads for DNS and the network in kube-system.
    """
    return any(is_kubeadm_config(key) or (is_workload(key) and parts_of(key)[1] == "kube-system") for key in keys)
