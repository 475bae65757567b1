"""Check what ``strategy: new-directory`` needs: one hostPath to edit, and a data directory that can be set aside."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import astuple

from runbook.base.text import listed
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.supervisors.static_pods import host_paths, pod_manifest
from runbook.control_plane.supervisors.static_pods.manifest_files import ManifestFile, find_manifest
from runbook.hosts.commands import is_member, read_only_script
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Node, Plan
from runbook.plan.services import ETCD
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.checks.static_pods.manifests import ManifestCheck

CONTENT_SCRIPT = shell("directory_content", "new_directory.CONTENT")
USE_SWAP = "set spec.restore.strategy to swap"


class HostPath(ManifestCheck, id="HostPath"):
    """One volume of etcd.yaml is the data directory (new-directory only)."""

    advice = "Use `strategy: swap`."
    guards = "etcd could start on different data than the run has put in place"

    def applies(self, plan: Plan) -> bool:
        """Apply only if the run edits the manifest."""
        return plan.uses_new_directory

    def judge_host(self, plan: Plan, node: Node, files: Mapping[str, ManifestFile]) -> Iterator[Finding]:
        """Make the edit that the swap will make, and parse the result."""
        file = find_manifest(files, ETCD)
        data_dir = node.paths.data_dir
        if file is None or file.pod is None or file.pod.data_dir != data_dir:
            return  # reported by the checks of the manifests
        if parent_mounts := [path for _, path in file.pod.host_mounts() if data_dir.startswith(f"{path.rstrip('/')}/")]:
            saw = (
                f"etcd's container mounts {listed(parent_mounts)}, so it would see the file that the run puts in "
                f"place of {data_dir}"
            )
            yield self.blocks(node.name, saw, USE_SWAP)
        elif (config := file.pod.config_file) and config.startswith(f"{data_dir}/"):
            saw = f"etcd's configuration file {config} is in the data directory, so the new directory would lack it"
            yield self.blocks(node.name, saw, USE_SWAP)
        elif _can_move(file.text, file.pod, data_dir):
            yield self.ok(node.name, f"one volume of {file.name} has the hostPath {data_dir}")
        else:
            saw = f"exactly one volume of {file.name} must have the hostPath {data_dir}, and hold --data-dir"
            yield self.blocks(node.name, saw, USE_SWAP)


def _can_move(text: str, pod: pod_manifest.StaticPod, data_dir: str) -> bool:
    new_dir = f"{data_dir}-new"
    try:
        return (
            pod_manifest.parse_manifest(
                host_paths.with_host_path(text, data_dir, new_dir), pod.main.referenced
            ).data_dir
            == new_dir
        )
    except ParseError:
        return False


class OldDirectory(Check, id="OldDirectory"):
    """The whole data directory can be set aside (new-directory only)."""

    advice = "Move other files out of the data directory, or use `strategy: swap`."
    guards = "files that do not belong to etcd would be moved with the old data, and removed with it"

    def applies(self, plan: Plan) -> bool:
        """Apply only if the run renames the directory."""
        return plan.uses_new_directory

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the entries of the data directory, and the mount points in it."""
        return [read_only_script(CONTENT_SCRIPT, target.node.paths.data_dir)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report whatever is in the directory besides etcd's data.

        Everything in the directory moves with it, and `finish` removes it.
        """
        for node, (result,) in hosts_that_answered(answers, plan.members):
            data_dir = node.paths.data_dir
            lines = [line.partition(" ") for line in result.out.splitlines()]
            needed = [path for path in astuple(node.paths) if path.startswith(f"{data_dir}/")]
            needed += [path for word, _, path in lines if word == "mount"]
            others = [path for word, _, path in lines if word == "entry"]
            if not result.ok:
                yield self.blocks(node.name, f"cannot examine {data_dir}: {result.tail()}", USE_SWAP)
            elif needed:
                yield self.blocks(node.name, f"{data_dir} cannot be set aside: it contains {listed(needed)}", USE_SWAP)
            elif result.out.strip() == "fixed":
                saw = f"{data_dir} is a mount point or a link: the new directory will be on the disk of its parent"
                yield self.warns(node.name, saw, f"to keep etcd on its own disk, {USE_SWAP}")
            elif others:
                saw = f"`runbook finish` would remove these together with the old data: {listed(others)}"
                yield self.blocks(node.name, saw, f"finish earlier runs and move other files away, or {USE_SWAP}")
            else:
                yield self.ok(node.name, f"{data_dir} has only etcd's data")
