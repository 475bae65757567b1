"""Restart the static pods that mount a changed file.

A file that is mounted by itself keeps its old content in the container after a rename, and kube-vip reads it only once.
"""

import posixpath
from collections.abc import Collection, Iterator
from functools import partial

from runbook.base.shell import Script
from runbook.control_plane.supervisors.static_pods import crictl, manifest_files, repair_scripts
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.tools import with_crictl
from runbook.plan.step import Action, Target, Upload

LOOK = Script("repair.PODS", repair_scripts.LIST_RESTARTABLE + manifest_files.READ_SCRIPT)


def restart(target: Target, changed: str, spared: Collection[str]) -> list[Action]:
    """Return the actions that restart the static pods which mount a changed file, except the ``spared`` ones.

    This implements ``EditingSupervisor.restart_mounting``. The host compares the paths, because only the host can
    follow their links.
    """
    file = path_in_run_dir(target, "mounting-pods")
    timeouts = target.plan.timeouts
    question = script(LOOK, target.node.paths.manifests, timeout=timeouts.command, changes=False)
    words = (file, changed, str(int(timeouts.api_server)))
    timeout = timeouts.stop + timeouts.api_server
    return [
        Upload(
            file,
            "",
            "the static pods' mounts",
            source_command=with_crictl(target, question),
            transform=partial(list_mounts, spared),
        ),
        with_crictl(target, script(repair_scripts.RESTART_MOUNTING, *words, timeout=timeout)),
    ]


def list_mounts(spared: Collection[str], answer: str) -> str:
    """Return a line for each container and each host path of its pod, from :data:`LOOK`. Raises ParseError."""
    listed, _, manifests = answer.partition("\n----\n")
    containers = crictl.parse_containers(listed) if listed else ()
    pods = [file.pod for file in manifest_files.parse_files(manifests).values() if file.pod and not file.fenced]
    lines: list[str] = []
    for pod in pods:
        if pod.name in spared or pod.main.program in spared:
            continue
        for container in containers:
            if _belongs_to(container, pod):
                state = "running" if container.running else "exited"
                description = f"{container.id} {state} {container.namespace} {container.pod} {container.name}"
                lines += (f"{description} {path}" for path in _host_paths(pod))
    return "\n".join(filter(str.isprintable, lines)) + "\n"


def _belongs_to(container: crictl.RuntimeContainer, pod: StaticPod) -> bool:
    """Return True if the container is the pod's. The kubelet appends the node's name to the name in the manifest."""
    is_declared = container.name in (declared.name for declared in pod.containers)
    return is_declared and container.namespace == pod.namespace and container.pod.startswith(f"{pod.name}-")


def _host_paths(pod: StaticPod) -> Iterator[str]:
    mounts = (mount for container in pod.containers for mount in container.mounts)
    for mount in mounts:
        if mount.volume in pod.volumes:
            path, _ = pod.volumes[mount.volume]
            yield path if mount.unresolved else posixpath.normpath(posixpath.join(path, mount.sub_path))
