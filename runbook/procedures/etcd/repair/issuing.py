"""Give a blank host its files again. For a host that has them, all of this does nothing."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from runbook.cluster import repair_files
from runbook.cluster.commands import in_run, look, script
from runbook.model.step import Action, Command, Probe, Target, Upload, probe
from runbook.procedures.etcd.repair.base import RepairStep
from runbook.supervisors.kubeadm import capture, donation
from runbook.supervisors.kubeadm.registration import work
from runbook.supervisors.static_pods import blank_host


def _pack(n: Target) -> str:
    return in_run(n, "donated")


class IssueFiles(RepairStep, id="IssueFiles"):
    """Copy the CAs and the manifests from a serving member, and let kubeadm issue the certificates."""

    label, changes_short, undo_short = "Issue the files of {it}, if it has none", "kubeadm's files", "remove them again"
    after = "the host has kubeadm's files; its control plane is as it was"
    after_undo = "the files that the repair had issued are gone"
    doing = "runbook was issuing certificates"

    def do(self, n: Target) -> Sequence[Action]:
        wait = n.plan.timeouts.command
        giver = Target(n.plan, n.bound, n.plan.node(blank_host.donor(n.plan, n.bound.absent) or n.name))
        pack = partial(donation.pack, n.plan, self.at, giver.node)
        return [
            Upload(_pack(n), "", "the CAs and manifests", giver.name, printed_by=capture.question(giver), through=pack),
            script(blank_host.ISSUE_FILES, *blank_host.places(n.node), _pack(n), work(n), timeout=3 * wait),
        ]

    def done(self, n: Target) -> Probe:
        words = (*blank_host.places(n.node), work(n))
        return look("the host has kubeadm's files", blank_host.HAS_FILES, *words, timeout=n.plan.timeouts.command)

    def undo(self, n: Target) -> Sequence[Action]:
        words = (_pack(n), work(n), in_run(n, "manifests"), n.node.paths.manifests)
        return [script(blank_host.UNISSUE, *words, timeout=n.plan.timeouts.command)]

    def undone(self, n: Target) -> Probe:
        ask = Command(("test", "!", "-e", work(n), "-a", "!", "-e", _pack(n)), n.plan.timeouts.command)
        return probe("no issued file is left", ask, lambda r: "" if r.ok else "the issued files are still there")


def configure_kubelet(n: Target) -> Command:
    """Write the kubelet's settings, and start it."""
    return script(
        blank_host.CONFIGURE_KUBELET, work(n), repair_files.kubelet_started(n), timeout=n.plan.timeouts.command
    )


def start_other_pods(n: Target) -> Command:
    """Start the donor's other static pods. The API server may need one of them, a KMS plugin."""
    return script(blank_host.START_OTHERS, *blank_host.places(n.node), timeout=n.plan.timeouts.command)
