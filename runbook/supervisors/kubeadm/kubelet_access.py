"""Let an API server whose certificates kubeadm has just issued call the kubelets, for `kubectl logs` and `exec`.

Older patch releases of kubeadm put ``apiserver-kubelet-client.crt`` into an administrators' group. Later ones issue it
without a group, and bind its user in `kubeadm init` and `upgrade apply` (kubernetes/kubernetes#138957). A cluster that
an older patch last upgraded lacks that binding, while a new machine usually gets the newest patch.
"""

from __future__ import annotations

import json

from runbook.base.shell import load
from runbook.cluster import clients, repair_files
from runbook.cluster.commands import in_run, script
from runbook.model.step import Command, Target

BINDING = "kubeadm:apiserver-kubelet-client"
GRANT = load(__file__, "kubelet_access", "kubeadm.KUBELET_ACCESS")
_RBAC = "rbac.authorization.k8s.io"
_OBJECT = {
    "apiVersion": f"{_RBAC}/v1",
    "kind": "ClusterRoleBinding",
    "metadata": {"name": BINDING},
    "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "system:kubelet-api-admin"},
    "subjects": [{"apiGroup": _RBAC, "kind": "User", "name": "kube-apiserver-kubelet-client"}],
}


def grant(n: Target) -> Command:
    """Create kubeadm's binding if this run has issued the host's certificate, and that needs the binding."""
    _, pki, _ = repair_files.certificate_places(n.node)
    wait = n.plan.timeouts.api_server
    words = (in_run(n, "issued"), f"{pki}/apiserver-kubelet-client.crt", str(int(wait)), BINDING, json.dumps(_OBJECT))
    return script(GRANT, *words, *clients.kubectl_words(n, 15), timeout=wait + n.plan.timeouts.command)
