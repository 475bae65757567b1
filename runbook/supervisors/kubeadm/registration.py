"""The last actions on a host that kubeadm has set up in this run. On any other host, they do nothing."""

from __future__ import annotations

from runbook.cluster import clients
from runbook.cluster.commands import in_run, script
from runbook.cluster.file_edits import IF_THERE
from runbook.model.step import Action, Command, Target, Upload
from runbook.supervisors.kubeadm import kubelet
from runbook.supervisors.kubeadm.capture import ASKING
from runbook.supervisors.static_pods import blank_host


def work(n: Target) -> str:
    """Return the directory of issue_files.sh."""
    return in_run(n, "issued")


def mark_node(n: Target) -> list[Action]:
    """Wait for the host's Node, and give it the role and the taint of a control plane."""
    return [_socket(n), _of_node(n, blank_host.MARK_NODE)]


def finalize_kubelet(n: Target) -> list[Action]:
    """The same, and then let the kubelet rotate its certificate. That needs the controllers."""
    rotates = _setting(n, "/var/lib/kubelet/config.yaml", "rotateCertificates")
    return [_socket(n), rotates, _of_node(n, blank_host.REGISTER)]


def _socket(n: Target) -> Upload:
    return _setting(n, f"{work(n)}/kubeadm.yaml", "nodeRegistration", "criSocket")


def _setting(n: Target, path: str, *keys: str) -> Upload:
    """Put one value of a YAML file into the run's directory, under its key, where a script can read it."""
    wait = n.plan.timeouts.command
    return Upload(
        *(in_run(n, keys[-1]), "", f"{keys[-1]} of {path}"),
        timeout=wait,
        printed_by=script(IF_THERE, path, timeout=wait, changes=False),
        through=lambda text: kubelet.setting(text, *keys),
    )


def _of_node(n: Target, text: str) -> Command:
    wait = n.plan.timeouts.api_server
    words = (work(n), str(int(wait)), n.name, *clients.kubectl_words(n, ASKING))
    return script(text, *words, timeout=wait + n.plan.timeouts.command)
