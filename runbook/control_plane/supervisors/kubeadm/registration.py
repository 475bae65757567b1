"""The last actions on a host that kubeadm has set up in this run. On any other host, they do nothing."""

import json

from runbook.base.shell import load
from runbook.control_plane.supervisors.kubeadm import kubelet
from runbook.control_plane.supervisors.kubeadm.capture import API_REQUEST_SECONDS
from runbook.control_plane.supervisors.static_pods import blank_host
from runbook.hosts.programs import clients, repair_files
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.file_edits import IF_THERE
from runbook.plan.step import Action, Command, Target, Upload


def work_directory(target: Target) -> str:
    """Return the directory of issue_files.sh."""
    return path_in_run_dir(target, "issued")


def mark_node(target: Target) -> list[Action]:
    """Wait for the host's Node, and give it the role and the taint of a control plane."""
    return [_upload_socket(target), _node_command(target, blank_host.MARK_NODE)]


def finalize_kubelet(target: Target) -> list[Action]:
    """Mark the host's Node as :func:`mark_node` does, and then let the kubelet rotate its certificate.

    The rotation needs the controllers.
    """
    rotates = _upload_setting(target, "/var/lib/kubelet/config.yaml", "rotateCertificates")
    return [_upload_socket(target), rotates, _node_command(target, blank_host.REGISTER_SCRIPT)]


def _upload_socket(target: Target) -> Upload:
    return _upload_setting(target, f"{work_directory(target)}/kubeadm.yaml", "nodeRegistration", "criSocket")


def _upload_setting(target: Target, path: str, *keys: str) -> Upload:
    """Put one value of a YAML file into the run's directory, under its key, where a script can read it."""
    timeout = target.plan.timeouts.command
    return Upload(
        *(path_in_run_dir(target, keys[-1]), "", f"{keys[-1]} of {path}"),
        timeout=timeout,
        source_command=script(IF_THERE, path, timeout=timeout, changes=False),
        transform=lambda text: kubelet.read_setting(text, *keys),
    )


def _node_command(target: Target, text: str) -> Command:
    timeout = target.plan.timeouts.api_server
    words = (
        work_directory(target),
        str(int(timeout)),
        target.name,
        *clients.kubectl_words(target, API_REQUEST_SECONDS),
    )
    return script(text, *words, timeout=timeout + target.plan.timeouts.command)


# Let an API server whose certificates kubeadm has just issued call the kubelets, for `kubectl logs` and `exec`. Older
# patch releases of kubeadm put ``apiserver-kubelet-client.crt`` into an administrators' group. Later ones issue it
# without a group, and bind its user in `kubeadm init` and `upgrade apply` (kubernetes/kubernetes#138957). A cluster
# that an older patch last upgraded lacks that binding, while a new machine usually gets the newest patch.
BINDING = "kubeadm:apiserver-kubelet-client"
GRANT_SCRIPT = load(__file__, "kubelet_access", "kubeadm.KUBELET_ACCESS")
_RBAC = "rbac.authorization.k8s.io"
_BINDING_OBJECT = {
    "apiVersion": f"{_RBAC}/v1",
    "kind": "ClusterRoleBinding",
    "metadata": {"name": BINDING},
    "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "system:kubelet-api-admin"},
    "subjects": [{"apiGroup": _RBAC, "kind": "User", "name": "kube-apiserver-kubelet-client"}],
}


def grant_kubelet_access(target: Target) -> Command:
    """Create kubeadm's binding if this run has issued the host's certificate, and that needs the binding."""
    _, pki, _ = repair_files.certificate_directories(target.node)
    timeout = target.plan.timeouts.api_server
    words = (
        path_in_run_dir(target, "issued"),
        f"{pki}/apiserver-kubelet-client.crt",
        str(int(timeout)),
        BINDING,
        json.dumps(_BINDING_OBJECT),
    )
    return script(
        GRANT_SCRIPT, *words, *clients.kubectl_words(target, 15), timeout=timeout + target.plan.timeouts.command
    )
