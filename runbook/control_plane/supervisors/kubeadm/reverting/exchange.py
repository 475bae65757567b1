"""The commands that exchange a host's manifests. Only the host knows which of them differ, so its scripts choose.

The run's directory has the manifests that come back in ``former``, and those that were in place in ``replaced``.
"""

from collections.abc import Sequence

from runbook.base.shell import load
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm.reverting import rules
from runbook.control_plane.supervisors.kubeadm.reverting.change import Manifest, ManifestChange
from runbook.control_plane.supervisors.kubeadm.reverting.host import parse_files, read_files
from runbook.control_plane.supervisors.static_pods import manifest_edits, scripts
from runbook.control_plane.supervisors.static_pods.supervisor import StaticPods
from runbook.hosts.programs import etcd_config
from runbook.hosts.programs.commands import guarded, judge_no_output, path_in_run_dir, script, script_probe
from runbook.hosts.programs.file_edits import edit_and_check
from runbook.hosts.programs.tools import with_crictl
from runbook.plan.repairs import RevertManifests
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Action, Command, Probe, Result, Target, Upload, probe

STAGE_SCRIPT = load(__file__, "stage", "revert.STAGE")
IF_RESTARTS_SCRIPT = load(__file__, "if_restarts", "revert.IF_RESTARTS")
PUT_IN_PLACE_SCRIPT = load(__file__, "put_in_place", "revert.PUT_IN_PLACE")
UNCHANGED_SCRIPT = load(__file__, "unchanged", "revert.UNCHANGED")
FORMER = "former"
REPLACED = "replaced"
UNDONE = "undone"


def revertible_pods(target: Target) -> list[tuple[RevertManifests, str]]:
    """Return each static pod of the host that the plan may revert, with its entry."""
    entries = (
        entry for entry in target.plan.repair if isinstance(entry, RevertManifests) and entry.target == target.name
    )
    return [
        (entry, name)
        for entry in entries
        for name in entry.revertible_components
        if name in target.plan.pod_services(target.node)
    ]


def stage(target: Target) -> Sequence[Action]:
    """Copy the former manifests into the run's directory."""
    uploads = []
    words = [target.node.paths.manifests, target.run_dir, "stacked" if target.plan.is_stacked else ""]
    for entry, name in revertible_pods(target):
        if entry.local_file:
            uploads.append(Upload(path_in_run_dir(target, f"{name}.uploaded"), entry.sha256, entry.local_file))
        words += [uploads[-1].dest if entry.local_file else entry.source, name]
    return [*uploads, script(STAGE_SCRIPT, *words, timeout=target.plan.timeouts.command)]


def harmless_probe(target: Target) -> Probe:
    """Return a probe that passes if the staged manifests satisfy the rules about their texts.

    The rules are applied again here, because a staged or a present manifest may have changed since the checks.
    """
    staged = path_in_run_dir(target, FORMER)
    pairs = [(directory, name) for name in COMPONENTS for directory in (staged, target.node.paths.manifests)]

    def judge(answer: Result) -> str:
        try:
            files = parse_files(answer, len(pairs))
        except ParseError as error:
            return str(error)
        changes = (
            ManifestChange(name, staged, Manifest(present.text if present else ""), Manifest(former.text))
            for name, former, present in zip(COMPONENTS, files[::2], files[1::2], strict=True)
            if former
        )
        return "; ".join(objection.saw for change in changes for objection in rules.check_texts(change))

    return probe("the former manifests keep the data and its encryption", read_files(pairs), judge)


def stop(target: Target, into: str) -> list[Command]:
    """Save the manifests of the pods that restart in this directory of the run, and stop the pods, etcd last."""
    pods = StaticPods(target)
    directories = (target.node.paths.manifests, path_in_run_dir(target, into))
    commands = list(pods.start_runtime())
    for name in reversed(target.plan.pod_services(target.node)):
        for command in pods.stop_into(directories, [name]):
            commands.append(guarded(command, IF_RESTARTS_SCRIPT, scripts.SAVE, *directories, name))
    return commands


def start_former(target: Target) -> list[Action]:
    """Start the kubelet and the stopped pods. Those that do not change get their manifests again."""
    return [StaticPods(target).wake(), _put_in_place(target, FORMER, REPLACED)]


def start_replaced(target: Target) -> list[Action]:
    """Start the stopped pods as they were, but never with force-new-cluster."""

    def mend(text: str) -> str:
        return manifest_edits.mend_etcd(text) if Manifest(text).pod else text

    edit = edit_and_check(
        target, path_in_run_dir(target, f"{REPLACED}/etcd.yaml"), etcd_config.describe_mending(""), mend
    )
    return [*edit, _put_in_place(target, REPLACED)]


def _put_in_place(target: Target, *directories: str) -> Command:
    words = (scripts.START, target.node.paths.manifests, target.run_dir, *directories)
    return with_crictl(target, script(PUT_IN_PLACE_SCRIPT, *words, timeout=target.plan.timeouts.command + 15))


def unchanged_probe(target: Target) -> Probe:
    """Return a probe that passes if the manifests are as this run left them. Another upgrade would change them."""
    description = "the manifests are as this run has left them"
    timeout = target.plan.timeouts.command
    return script_probe(
        description,
        UNCHANGED_SCRIPT,
        target.node.paths.manifests,
        target.run_dir,
        timeout=timeout,
        judge=judge_no_output,
    )
