"""Give a blank host its files again. For a host that has them, all of this does nothing."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.cluster import clients, repair_files
from runbook.cluster.commands import in_run, look, script
from runbook.model.step import Action, Command, Probe, Target, Upload, probe
from runbook.procedures.etcd.repair.base import RepairStep
from runbook.supervisors.static_pods import blank_host

ASKING = 15.0
"""Seconds for one request to the API server."""


def _pack(n: Target) -> str:
    return in_run(n, "donated")


def _work(n: Target) -> str:
    return in_run(n, "issued")


class IssueFiles(RepairStep, id="IssueFiles"):
    """Copy the CAs and the manifests from a serving member, and let kubeadm issue the certificates."""

    label, changes_short, undo_short = "Issue the files of {it}, if it has none", "kubeadm's files", "remove them again"
    after = "the host has kubeadm's files; its control plane is as it was"
    after_undo = "the files that the repair had issued are gone"
    doing = "runbook was issuing certificates"

    def do(self, n: Target) -> Sequence[Action]:
        wait = n.plan.timeouts.command
        giver = Target(n.plan, n.bound, n.plan.node(blank_host.donor(n.plan, n.bound.absent) or n.name))
        words = (*blank_host.places(giver.node), *blank_host.adapting(n.plan, giver.node, self.at))
        pack = script(blank_host.PACK_FILES, *words, *clients.kubectl_words(giver, ASKING), timeout=wait, changes=False)
        return [
            Upload(_pack(n), "", "the CAs and manifests", giver.name, printed_by=pack),
            script(blank_host.ISSUE_FILES, *blank_host.places(n.node), _pack(n), _work(n), timeout=3 * wait),
        ]

    def done(self, n: Target) -> Probe:
        words = (*blank_host.places(n.node), _work(n))
        return look("the host has kubeadm's files", blank_host.HAS_FILES, *words, timeout=n.plan.timeouts.command)

    def undo(self, n: Target) -> Sequence[Action]:
        words = (_pack(n), _work(n), in_run(n, "manifests"), n.node.paths.manifests)
        return [script(blank_host.UNISSUE, *words, timeout=n.plan.timeouts.command)]

    def undone(self, n: Target) -> Probe:
        ask = Command(("test", "!", "-e", _work(n), "-a", "!", "-e", _pack(n)), n.plan.timeouts.command)
        return probe("no issued file is left", ask, lambda r: "" if r.ok else "the issued files are still there")


def configure_kubelet(n: Target) -> Command:
    """Write the kubelet's settings, and start it."""
    return script(
        blank_host.CONFIGURE_KUBELET, _work(n), repair_files.kubelet_started(n), timeout=n.plan.timeouts.command
    )


def register(n: Target) -> Command:
    """Give the Node its role, and let the kubelet rotate its certificate."""
    wait = n.plan.timeouts.api_server
    words = (_work(n), str(int(wait)), n.name, *clients.kubectl_words(n, ASKING))
    return script(blank_host.REGISTER, *words, timeout=wait + n.plan.timeouts.command)
