"""The work by hand after a restore. An item has ``why``, ``on`` (hosts), ``command`` and ``when`` (a condition)."""

from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed
from runbook.hosts.commands import as_root
from runbook.hosts.programs import add_ons, api_leases
from runbook.hosts.programs.api_leases import list_addresses
from runbook.hosts.programs.clients import etcdctl
from runbook.operate.view.preview.quoting import quote
from runbook.plan import data_directories
from runbook.plan.finding import CNI, GITOPS, KUBE_PROXY, OLD_ADDRESSES
from runbook.plan.login_options import effective_login
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target

ClusterAddOns = Mapping[str, Sequence[str]]
"""The data of the check ``WorkByHand``."""
_Tasks = Iterator[tuple[str, str, str]]
"""Condition, reason and command."""


def list_follow_up_tasks(
    plan: Plan, inputs: RunInputs, discovered: ClusterAddOns | None = None
) -> list[dict[str, str]]:
    """Return the work for what was found in the cluster. What nobody has looked for is listed with a condition."""
    if plan.repair:
        return []
    member = Target(plan, inputs, next(node for node in plan.members if node.name not in inputs.absent))
    api = find_api_host(plan, inputs)
    task_sources = (
        (member, _data_directory_tasks),
        (api, _network_tasks),
        (api, _gitops_tasks),
        (member, _address_tasks),
    )
    return [
        {"why": why, "on": target.name, "command": command, "when": when}
        for target, list_tasks in task_sources
        for when, why, command in list_tasks(target, discovered or {})
    ]


def find_api_host(plan: Plan, inputs: RunInputs) -> Target:
    """Return the host on which a person types the kubectl commands of the tasks."""
    return Target(plan, inputs, next(node for node in plan.api_hosts if node.name not in inputs.absent))


def describe_task(task: Mapping[str, str]) -> str:
    """Return an item with its condition and its hosts, as every screen and page shows it above the command."""
    text = f"{task['when']}: {task['why']}" if task["when"] else task["why"]
    return f"{text} (on {task['on']})" if task["on"] else text


def format_kubectl_command(target: Target, *words: str) -> str:
    """Return the command as a person types it on this host."""
    command = ("kubectl", "--kubeconfig", target.node.paths.kubeconfig, *words)
    return " ".join(map(quote, as_root(effective_login(target.node), command)))


def _format_command(command: Command) -> str:
    return " ".join(map(quote, command.argv))


def _restart_command(target: Target, daemon_set: str) -> str:
    namespace, _, name = daemon_set.partition("/")
    return format_kubectl_command(target, "-n", namespace, "rollout", "restart", "daemonset", name)


def _data_directory_tasks(target: Target, _: ClusterAddOns) -> _Tasks:
    directory = data_directories.data_dir_after_swap(target)
    if directory == target.node.paths.data_dir:
        return
    if target.plan.api_only_hosts:
        why = f"set etcd.local.dataDir to {directory} in the file from which kubeadm writes etcd.yaml on each member"
        yield "", f"{why}, and update your plans; this command shows the directory", f"ls -ld {quote(directory)}"
    else:
        why = f"set etcd.local.dataDir to {directory}, or etcd will not start after `kubeadm upgrade`"
        why += "; update your plans too"
        yield "", why, format_kubectl_command(target, "-n", "kube-system", "edit", "configmap", "kubeadm-config")


def _network_tasks(target: Target, discovered: ClusterAddOns) -> _Tasks:
    stale = "restart kube-proxy, whose rules may be stale"
    if KUBE_PROXY not in discovered:
        yield "only if the cluster has kube-proxy", stale, _restart_command(target, "kube-system/kube-proxy")
    for name in discovered.get(KUBE_PROXY, ()):
        yield "", stale, _restart_command(target, name)
    if CNI not in discovered:
        why = "restart it; this command lists the DaemonSets"
        yield (
            "only if the network plugin (CNI) is a DaemonSet",
            why,
            format_kubectl_command(target, "get", "daemonsets", "-A"),
        )
    for name in discovered.get(CNI, ()):
        yield "", "restart the network plugin, whose state may be stale", _restart_command(target, name)


def _gitops_tasks(target: Target, discovered: ClusterAddOns) -> _Tasks:
    danger = "applying Git again may repeat the accident; this command lists its controllers"
    controllers = ("get", "deployments,statefulsets")
    if GITOPS not in discovered:
        command = format_kubectl_command(
            target, *controllers, "-A", "-l", f"{add_ons.PART_OF} in ({','.join(add_ons.GITOPS)})"
        )
        yield f"only if you use GitOps ({listed(add_ons.GITOPS.values())})", f"check what it syncs: {danger}", command
    for name in discovered.get(GITOPS, ()):
        namespace, _, tool = name.partition("/")
        command = format_kubectl_command(target, "-n", namespace, *controllers, "-l", f"{add_ons.PART_OF}={tool}")
        yield "", f"check what {add_ons.GITOPS.get(tool, tool)} in the namespace {namespace} syncs: {danger}", command


def _address_tasks(target: Target, discovered: ClusterAddOns) -> _Tasks:
    dead = "so that the Service default/kubernetes stops pointing to a dead API server"
    if OLD_ADDRESSES not in discovered:
        why = f"delete the key of each old address with `etcdctl del KEY`, {dead}; this command lists the keys"
        yield (
            "only if the address of an API server changed since the snapshot",
            why,
            _format_command(list_addresses(target)),
        )
    for address in discovered.get(OLD_ADDRESSES, ()):
        command = _format_command(etcdctl(target, "del", f"{api_leases.PREFIX}{address}"))
        yield f"only if no API server runs at {address}", f"delete the key of that address, {dead}", command
