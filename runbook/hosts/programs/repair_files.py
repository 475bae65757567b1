"""What the checks and the steps of a repair both know about a host's files."""

import posixpath

from runbook.base.pasting import format_command
from runbook.base.shell import Script, load
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.hosts.programs.kubeadm_certificates import KUBECONFIG, as_shell_function, kubeconfig_directory
from runbook.plan import repair_order
from runbook.plan.plan import Node, Plan
from runbook.plan.repair import Repair
from runbook.plan.step import Command, Target

SIGNING_TIMEOUT = 120.0
"""Seconds in which a busy host signs and verifies all its certificates."""
HISTORY_FILE = "history.db"
"""The copy of a database that ``keepHistory`` puts into the run's directory."""
CERTIFICATES = KUBECONFIG + as_shell_function() + load(__file__, "renewable")
UNRENEW_SCRIPT = Script("repair.UNRENEW", CERTIFICATES + load(__file__, "unrenew"))
RENEWAL_LACKS_SCRIPT = Script("repair.RENEWAL_LACKS", CERTIFICATES + load(__file__, "renewal_lacks"))


def members_to_join(plan: Plan, index: int) -> str:
    """Return the members that this repair writes into etcd's settings; "" if its node joins no cluster."""
    return repair_order.initial_cluster(plan, index) if plan.repair[index].adds_member else ""


def members_joined_by(plan: Plan, name: str) -> str:
    """Return the members that a node joins, whichever of its repairs makes it join; "" if none does."""
    for index, repair in enumerate(plan.repair):
        if repair.target == name and (members := members_to_join(plan, index)):
            return members
    return ""


def config_file(plan: Plan, name: str) -> str:
    """Return etcd's configuration file on a node, if one of its repairs names it."""
    return next((repair.config_file for repair in _repairs_of_node(plan, name) if repair.config_file), "")


def moved_manifest(plan: Plan, name: str) -> str:
    """Return where a node's etcd.yaml was moved, if one of its repairs says so."""
    return next((repair.manifest_from for repair in _repairs_of_node(plan, name) if repair.manifest_from), "")


def _repairs_of_node(plan: Plan, name: str) -> list[Repair]:
    return [repair for repair in plan.repair if repair.target == name]


def wal_directory(node: Node) -> str:
    """Return the directory of the member's write-ahead log. etcd decides by it whether the member has data."""
    return node.paths.wal_dir or f"{node.paths.data_dir}/member/wal"


def wal_question(target: Target) -> Command:
    """Return the question that prints something if the member has a write-ahead log."""
    return Command(("find", "-H", wal_directory(target.node), "-maxdepth", "1", "-name", "*.wal"), changes=False)


def certificate_directories(node: Node) -> tuple[str, str, str]:
    """Return the directories of etcd's certificates, of Kubernetes', and of the kubeconfigs, as kubeadm nests them."""
    etcd_pki = posixpath.dirname(node.paths.etcd_ca)
    pki = posixpath.dirname(etcd_pki)
    return etcd_pki, pki, posixpath.dirname(pki)


def renewal_directories(target: Target) -> tuple[str, str, str]:
    """Return the directories of etcd's certificates, of Kubernetes' certificates, and of the kubeconfigs.

    Unlike :func:`certificate_directories`, this fits any layout. Another installer keeps etcd's certificates apart from
    kubeadm's.
    """
    if target.plan.is_stacked:
        etcd_pki, pki, _ = certificate_directories(target.node)
        return etcd_pki, pki, kubeconfig_directory(target.node, pki)
    kubeconfig_dir = posixpath.dirname(target.node.paths.kubeconfig)
    return posixpath.dirname(target.node.paths.etcd_ca), f"{kubeconfig_dir}/pki", kubeconfig_dir


def kubelet_renewed_marker(target: Target) -> str:
    """Return the file that exists while the kubelet has not read its new certificate."""
    return path_in_run_dir(target, "kubelet-renewed")


def kubelet_started_marker(target: Target) -> str:
    """Return the file that exists if this run has found the kubelet stopped."""
    return path_in_run_dir(target, "kubelet-started")


def fenced_by_run(target: Target) -> str:
    """Return the directory that has a file for each manifest and each unit that this run has fenced."""
    return path_in_run_dir(target, "fenced")


def virtual_ips_file(target: Target) -> str:
    """Return the file that lists the addresses of a fenced host's kube-vip."""
    return path_in_run_dir(target, "vip-addresses")


def describe_reset(*data_dirs: str) -> str:
    """Return the command that saves a host's data and kubeadm's files, and then resets the host, with its effect.

    The archive is new each time, and only root can read it. It leaves out what a damaged disk has lost.
    """
    # With the final dot, tar follows a directory that is a link.
    saved = ["/etc/kubernetes/.", *(f"{directory}/." for directory in dict.fromkeys(data_dirs))]
    archive = "$(mktemp /root/reset-XXX.tar)"
    command = format_command(t"tar --ignore-failed-read -cf {archive:shell} {saved} && kubeadm reset")
    return f"`{command}` as root there, which saves etcd's data and kubeadm's files in /root, and then deletes them"
