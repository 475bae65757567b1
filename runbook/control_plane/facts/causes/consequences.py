"""What follows when a part of a host fails, by the IDs of the causes."""

from runbook.plan.services import API_SERVER, CONTROLLERS, ETCD

CONTROLLER_EFFECTS = ("leases-stale",)
API_EFFECTS = ("api-not-ready", "dependency-was-down", "kubeconfig-server-unreachable", "node-not-ready")
ETCD_EFFECTS = (*API_EFFECTS, "no-leader", "no-quorum", "api-cannot-reach-etcd", "etcd-unreachable")
EFFECTS_BY_SERVICE = {ETCD: ETCD_EFFECTS, API_SERVER: API_EFFECTS, **dict.fromkeys(CONTROLLERS, CONTROLLER_EFFECTS)}
NODE_EFFECTS = ("node-not-ready",)
KUBELET_EFFECTS = (*NODE_EFFECTS, "pod-stopped", "no-container", "manifest-not-applied")
"""The pods outlive their kubelet, but nothing starts them again."""
