"""Tell a Kubernetes cluster's data from that of an etcd which has started on an empty disk. Pure.

A member that has lost its data starts a new cluster if its manifest lists no other member. That is so on kubeadm's
first node, and on every node after `kubeadm upgrade`. The new cluster is healthy and has the old IDs, and an API server
fills it with its own objects within seconds. Only kubeadm writes its ConfigMap, so that is what the new cluster lacks.
"""

from __future__ import annotations

KUBEADM_CONFIG = "/configmaps/kube-system/kubeadm-config"
"""The end of the ConfigMap's key. The API server's ``--etcd-prefix`` comes before it."""


def is_kubeadm_config(key: bytes) -> bool:
    """Return True for the key that shows that kubeadm has set this cluster up."""
    return key.endswith(KUBEADM_CONFIG.encode())
