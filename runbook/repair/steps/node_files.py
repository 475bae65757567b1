"""Give a blank host its files again. For a host that has them, all of this does nothing."""

from collections.abc import Sequence
from functools import partial

from runbook.control_plane.supervisors.kubeadm import capture, donation
from runbook.control_plane.supervisors.kubeadm.registration import work_directory
from runbook.control_plane.supervisors.static_pods import blank_host
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.commands import path_in_run_dir, script, script_probe
from runbook.plan.step import Action, Command, Probe, Target, Upload, probe
from runbook.repair.steps.base import RepairStep


def _donated_files_path(target: Target) -> str:
    return path_in_run_dir(target, "donated")


class IssueFiles(RepairStep, id="IssueFiles"):
    """Copy the CAs and the manifests from a serving member, and let kubeadm issue the certificates."""

    label = "Issue the files of {it}, if it has none"
    changes_short = "kubeadm's files"
    undo_short = "remove them again"
    state_when_done = "the host has kubeadm's files; its control plane is as it was"
    state_when_undone = "the files that the repair had issued are gone"
    doing_text = "runbook was issuing certificates"

    def do(self, target: Target) -> Sequence[Action]:
        timeout = target.plan.timeouts.command
        donor = Target(
            target.plan,
            target.inputs,
            target.plan.node(blank_host.find_donor(target.plan, target.inputs.absent) or target.name),
        )
        pack = partial(donation.pack, target.plan, self.repair_index, donor.node)
        return [
            Upload(
                _donated_files_path(target),
                "",
                "the CAs and manifests",
                donor.name,
                source_command=capture.bundle_question(donor),
                transform=pack,
            ),
            script(
                blank_host.ISSUE_FILES,
                *blank_host.script_directories(target.node),
                _donated_files_path(target),
                work_directory(target),
                timeout=3 * timeout,
            ),
        ]

    def done(self, target: Target) -> Probe:
        args = (*blank_host.script_directories(target.node), work_directory(target))
        return script_probe(
            "the host has kubeadm's files", blank_host.HAS_FILES, *args, timeout=target.plan.timeouts.command
        )

    def undo(self, target: Target) -> Sequence[Action]:
        args = (
            _donated_files_path(target),
            work_directory(target),
            path_in_run_dir(target, "manifests"),
            target.node.paths.manifests,
        )
        return [script(blank_host.UNISSUE, *args, timeout=target.plan.timeouts.command)]

    def undone(self, target: Target) -> Probe:
        query = Command(
            ("test", "!", "-e", work_directory(target), "-a", "!", "-e", _donated_files_path(target)),
            target.plan.timeouts.command,
        )
        return probe(
            "no issued file is left", query, lambda result: "" if result.ok else "the issued files are still there"
        )


def configure_kubelet(target: Target) -> Command:
    """Write the kubelet's settings, and start it."""
    return script(
        blank_host.CONFIGURE_KUBELET,
        work_directory(target),
        repair_files.kubelet_started_marker(target),
        timeout=target.plan.timeouts.command,
    )


def start_other_pods(target: Target) -> Command:
    """Start the donor's other static pods. The API server may need one of them, a KMS plugin."""
    return script(
        blank_host.START_OTHERS, *blank_host.script_directories(target.node), timeout=target.plan.timeouts.command
    )
