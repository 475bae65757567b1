"""The objects that only kubeadm writes, and the commands that create them again.

Source: Kubernetes' cmd/kubeadm/app/phases. The keys lack the API server's prefix.
"""

from collections.abc import Callable, Iterator
from typing import NamedTuple

from runbook.hosts.programs.identity import KUBEADM_CONFIG

ADMINS = "kubeadm:cluster-admins"
BIND_ADMINS = ("create", "clusterrolebinding", ADMINS, "--clusterrole=cluster-admin", f"--group={ADMINS}")
UPLOAD_CONFIG = "kubeadm init phase upload-config kubeadm --config FILE"
CONFIG_FILE_REMARK = (
    "FILE is your kubeadm configuration; if you have none, edit the output of `kubeadm config print init-defaults`"
)
_BINDING = f"/clusterrolebindings/{ADMINS}"


class KubeadmPhase(NamedTuple):
    """A cluster may have skipped an ``optional`` one."""

    command: str
    keys: tuple[str, ...]
    optional: bool = False
    remark: str = CONFIG_FILE_REMARK


def _role_keys(name: str) -> tuple[str, str]:
    return f"/roles/{name}", f"/rolebindings/{name}"


def _add_on_phase(name: str, *keys: str) -> KubeadmPhase:
    common_keys = (f"/configmaps/kube-system/{name}", f"/serviceaccounts/kube-system/{name}")
    return KubeadmPhase(f"kubeadm init phase addon {name} --config FILE", (*common_keys, *keys), optional=True)


_NODE_BINDINGS = (
    "get-nodes",
    "kubelet-bootstrap",
    "node-autoapprove-bootstrap",
    "node-autoapprove-certificate-rotation",
)
PHASES = (
    KubeadmPhase(
        " ".join(("kubectl", "--kubeconfig=/etc/kubernetes/super-admin.conf", *BIND_ADMINS)),
        (_BINDING,),
        remark="since kubeadm 1.29, admin.conf has no rights without it, so the verification fails",
    ),
    KubeadmPhase(UPLOAD_CONFIG, (KUBEADM_CONFIG, *_role_keys("kube-system/kubeadm:nodes-kubeadm-config"))),
    KubeadmPhase(
        "kubeadm init phase upload-config kubelet --config FILE",
        ("/configmaps/kube-system/kubelet-config", *_role_keys("kube-system/kubeadm:kubelet-config")),
    ),
    KubeadmPhase(
        "kubeadm init phase bootstrap-token --config FILE",
        (
            *("/configmaps/kube-public/cluster-info", *_role_keys("kube-public/kubeadm:bootstrap-signer-clusterinfo")),
            *("/clusterroles/kubeadm:get-nodes", *(f"/clusterrolebindings/kubeadm:{name}" for name in _NODE_BINDINGS)),
        ),
    ),
    _add_on_phase(
        "kube-proxy",
        *("/daemonsets/kube-system/kube-proxy", "/clusterrolebindings/kubeadm:node-proxier"),
        *_role_keys("kube-system/kube-proxy"),
    ),
    _add_on_phase(
        "coredns",
        *("/deployments/kube-system/coredns", "/services/specs/kube-system/kube-dns"),
        *("/clusterroles/system:coredns", "/clusterrolebindings/system:coredns"),
    ),
)


def find_lacking(has: Callable[[str], bool], *, by_kubeadm: bool) -> Iterator[KubeadmPhase]:
    """Yield each phase with those of its keys that are missing. ``by_kubeadm``: something else shows who set it up."""
    kubeadm_keys = (key for phase in PHASES for key in phase.keys if "kubeadm" in key)
    if not (by_kubeadm or any(map(has, kubeadm_keys))):
        return
    for phase in PHASES:
        missing = tuple(key for key in phase.keys if not has(key))
        was_skipped = phase.optional and missing == phase.keys
        if missing and not was_skipped:
            remark = (
                f"skip this if you have replaced that add-on; {CONFIG_FILE_REMARK}" if phase.optional else phase.remark
            )
            yield phase._replace(keys=missing, remark=remark)
