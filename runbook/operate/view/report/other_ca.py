"""The work by hand after a snapshot with another CA than the hosts' was restored."""

from collections.abc import Iterator

from runbook.base.pasting import format_command
from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.run_history import RunHistory
from runbook.hosts.commands import as_root
from runbook.plan.finding import OLD_CLUSTER_INFO, OTHER_CA
from runbook.plan.generation import RESTORED_DATA
from runbook.plan.plan import Node, Plan


def list_tasks(history: RunHistory, plan: Plan | None) -> Iterator[dict[str, str]]:
    """Yield the tasks, as long as the snapshot's data is in place."""
    findings = [result.finding for result in history.entries(CheckResult) if result.finding.has_mark(OTHER_CA)]
    if not findings or not plan or history.generation.data_to_restore != RESTORED_DATA:
        return
    node = next(host for host in plan.api_hosts if host.name not in history.absent)
    kubeconfig = ("--kubeconfig", node.paths.kubeconfig)
    if findings[-1].has_mark(OLD_CLUSTER_INFO):
        why = "write the hosts' CA and address into kube-public/cluster-info; otherwise kubeadm join fails"
        command = ("kubeadm", "init", "phase", "bootstrap-token", "--skip-token-print", *kubeconfig)
        yield _task("publish-ca", why, node, command)
        why = "reset each node that still has the snapshot's CA, and join it again with the command that this prints"
        yield _task("join-again", why, node, ("kubeadm", "token", "create", "--print-join-command", *kubeconfig))
    why = (
        "recreate the Secrets that contain old service account tokens, and restart the pods that use them; this "
        "command lists the Secrets"
    )
    tokens = ("get", "secrets", "-A", "--field-selector", "type=kubernetes.io/service-account-token")
    yield _task("replace-tokens", why, node, ("kubectl", *kubeconfig, *tokens))


def _task(task_id: str, why: str, node: Node, words: tuple[str, ...]) -> dict[str, str]:
    command = format_command(t"{as_root(node.ssh, words)}")
    return {"id": task_id, "why": why, "on": node.name, "command": command, "when": ""}
