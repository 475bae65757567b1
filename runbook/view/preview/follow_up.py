"""The work by hand after a restore. An item has ``why``, ``on`` (hosts), ``command`` and ``when`` (a condition)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed
from runbook.cluster import add_ons, api_leases
from runbook.cluster.api_leases import list_addresses
from runbook.cluster.clients import etcdctl
from runbook.hosts.commands import as_root
from runbook.model import data_directories
from runbook.model.finding import CNI, GITOPS, KUBE_PROXY, OLD_ADDRESSES
from runbook.model.login_options import effective_login
from runbook.model.plan import Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.view.preview.quoting import quote

Found = Mapping[str, Sequence[str]]
"""The data of the check ``WorkByHand``."""
_Work = Iterator[tuple[str, str, str]]
"""Condition, reason and command."""


def follow_up(plan: Plan, inputs: RunInputs, found: Found | None = None) -> list[dict[str, str]]:
    """Return the work for what was found in the cluster. What nobody has looked for is listed with a condition."""
    if plan.repair:
        return []
    member = Target(plan, inputs, next(node for node in plan.members if node.name not in inputs.absent))
    api = Target(plan, inputs, next(node for node in plan.api_hosts if node.name not in inputs.absent))
    parts = ((member, _data_directory), (api, _network), (api, _gitops), (member, _addresses))
    return [
        {"why": why, "on": target.name, "command": command, "when": when}
        for target, part in parts
        for when, why, command in part(target, found or {})
    ]


def sentence(todo: Mapping[str, str]) -> str:
    """Return an item with its condition and its hosts, as every screen and page shows it above the command."""
    said = f"{todo['when']}: {todo['why']}" if todo["when"] else todo["why"]
    return f"{said} (on {todo['on']})" if todo["on"] else said


def _kubectl(target: Target, *words: str) -> str:
    command = ("kubectl", "--kubeconfig", target.node.paths.kubeconfig, *words)
    return " ".join(map(quote, as_root(effective_login(target.node), command)))


def _typed(command: Command) -> str:
    return " ".join(map(quote, command.argv))


def _restart(target: Target, daemon_set: str) -> str:
    namespace, _, name = daemon_set.partition("/")
    return _kubectl(target, "-n", namespace, "rollout", "restart", "daemonset", name)


def _data_directory(target: Target, _: Found) -> _Work:
    directory = data_directories.data_dir_after_swap(target)
    if directory == target.node.paths.data_dir:
        return
    if target.plan.api_only_hosts:
        why = f"set etcd.local.dataDir to {directory} in the file from which kubeadm writes etcd.yaml on each member"
        yield "", f"{why}, and update your plans; this command shows the directory", f"ls -ld {quote(directory)}"
    else:
        why = f"set etcd.local.dataDir to {directory}, or etcd will not start after `kubeadm upgrade`"
        why += "; update your plans too"
        yield "", why, _kubectl(target, "-n", "kube-system", "edit", "configmap", "kubeadm-config")


def _network(target: Target, found: Found) -> _Work:
    stale = "restart kube-proxy, whose rules may be stale"
    if KUBE_PROXY not in found:
        yield "only if the cluster has kube-proxy", stale, _restart(target, "kube-system/kube-proxy")
    for name in found.get(KUBE_PROXY, ()):
        yield "", stale, _restart(target, name)
    if CNI not in found:
        why = "restart it; this command lists the DaemonSets"
        yield "only if the network plugin (CNI) is a DaemonSet", why, _kubectl(target, "get", "daemonsets", "-A")
    for name in found.get(CNI, ()):
        yield "", "restart the network plugin, whose state may be stale", _restart(target, name)


def _gitops(target: Target, found: Found) -> _Work:
    danger = "applying Git again may repeat the accident; this command lists its controllers"
    controllers = ("get", "deployments,statefulsets")
    if GITOPS not in found:
        command = _kubectl(target, *controllers, "-A", "-l", f"{add_ons.PART_OF} in ({','.join(add_ons.GITOPS)})")
        yield f"only if you use GitOps ({listed(add_ons.GITOPS.values())})", f"check what it syncs: {danger}", command
    for name in found.get(GITOPS, ()):
        namespace, _, tool = name.partition("/")
        command = _kubectl(target, "-n", namespace, *controllers, "-l", f"{add_ons.PART_OF}={tool}")
        yield "", f"check what {add_ons.GITOPS.get(tool, tool)} in the namespace {namespace} syncs: {danger}", command


def _addresses(target: Target, found: Found) -> _Work:
    dead = "so that the Service default/kubernetes stops pointing to a dead API server"
    if OLD_ADDRESSES not in found:
        why = f"delete the key of each old address with `etcdctl del KEY`, {dead}; this command lists the keys"
        yield "only if the address of an API server changed since the snapshot", why, _typed(list_addresses(target))
    for address in found.get(OLD_ADDRESSES, ()):
        command = _typed(etcdctl(target, "del", f"{api_leases.PREFIX}{address}"))
        yield f"only if no API server runs at {address}", f"delete the key of that address, {dead}", command
