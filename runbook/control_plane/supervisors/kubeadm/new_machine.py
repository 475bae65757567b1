"""Commands and probes that make a control-plane host of a new machine, and that empty it again."""

import posixpath
from dataclasses import replace
from functools import partial

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import control_plane, kubelet, mounted_paths, scripts
from runbook.control_plane.supervisors.kubeadm.capture import API_REQUEST_SECONDS
from runbook.control_plane.supervisors.kubeadm.newcomer import Newcomer
from runbook.control_plane.supervisors.kubeadm.registration import work_directory
from runbook.control_plane.supervisors.static_pods import blank_host, container_logs, repair_scripts
from runbook.control_plane.supervisors.static_pods import scripts as pods
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.commands import path_in_run_dir, script, script_probe
from runbook.hosts.programs.tools import with_crictl
from runbook.plan.plan import Plan
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Action, Command, Probe, Target, Upload, probe


def other_pods(plan: Plan) -> list[str]:
    """Return the names of the static pods besides kubeadm's four, such as kube-vip."""
    directory = plan.nodes[0].paths.manifests
    paths = (path for path in _listed_files(plan) if posixpath.dirname(path) == directory)
    return [posixpath.basename(path).removesuffix(".yaml") for path in paths]


def _listed_files(plan: Plan) -> list[str]:
    """Return the files from the backup and the manifests from mirror pods, without kubeadm's four manifests."""
    fresh_hosts = plan.required_fresh_hosts
    mirrored = (entry.manifest for entry in fresh_hosts.from_mirror_pods or () if not entry.is_component)
    return list(dict.fromkeys([*fresh_hosts.files, *mirrored]))


def written_files(plan: Plan) -> list[str]:
    """Return every file that the run writes on a new machine, besides etcd's data and the run's own files."""
    node = plan.nodes[0]
    manifests = (f"{node.paths.manifests}/{name}.yaml" for name in COMPONENTS)
    _, pki, _ = repair_files.certificate_directories(node)
    issued = blank_host.issued_files(pki)
    if other_pods(plan):  # one of them may mount it
        issued.append(blank_host.SUPER_ADMIN)
    return sorted({*_listed_files(plan), *manifests, *issued, *blank_host.KUBELET_FILES})


def leftovers_question(target: Target) -> Command:
    """Return the question for the files that show that the machine is not new."""
    words = (*blank_host.script_directories(target.node), target.node.paths.data_dir, target.node.paths.wal_dir)
    return script(scripts.IN_THE_WAY, *words, timeout=target.plan.timeouts.command, changes=False)


def ready_pods_question() -> Command:
    """Return the question for the IDs of the runtime's pods."""
    return Command(("crictl", "pods", "-q", "--state", "ready"), API_REQUEST_SECONDS, changes=False)


def images_question() -> Command:
    """Return the question for the runtime's images, as JSON."""
    return Command(("crictl", "images", "-o", "json"), API_REQUEST_SECONDS, changes=False)


def _manifest_directories(target: Target) -> tuple[str, str]:
    return target.node.paths.manifests, path_in_run_dir(target, "manifests")


def _manifest_names(target: Target) -> list[str]:
    return [f"{name}.yaml" for name in (*COMPONENTS, *other_pods(target.plan))]


def write_files(target: Target) -> list[Action]:
    """Write the bundle's files, and let kubeadm issue the rest. The manifests stay out of the kubelet's sight."""
    timeout = target.plan.timeouts.command
    pack = path_in_run_dir(target, "bundle")
    directories = blank_host.script_directories(target.node)
    description = f"the snapshot's bundle for {target.name} at {target.node.address} and its container runtime"
    runtime = script(scripts.FIND_RUNTIME, timeout=timeout, changes=False)
    return [
        Upload(pack, "", description, source_command=runtime, transform=partial(_pack, target)),
        script(
            scripts.MAKE_WAY,
            *directories,
            pack,
            work_directory(target),
            path_in_run_dir(target, "in-the-way"),
            *_listed_files(target.plan),
            timeout=timeout,
        ),
        script(blank_host.ISSUE_FILES, *directories, pack, work_directory(target), timeout=3 * timeout),
        Command(
            ("test", "-e", f"{work_directory(target)}/done"), timeout
        ),  # on a host that is not new any more, nothing was issued
        script(repair_scripts.KEEP, *_manifest_directories(target), "", *_manifest_names(target), timeout=timeout),
    ]


def _pack(target: Target, runtime: str) -> str:
    bundle = target.plan.as_restore.snapshot.bundle
    if not bundle:
        raise ParseError("the bundle was not fetched")
    fresh_hosts = target.plan.required_fresh_hosts
    plane = control_plane.parse_as_planned(bundle, fresh_hosts)
    port = target.node.api_server.secure_port
    given = plane.with_endpoint(fresh_hosts.endpoint)
    newcomer = Newcomer(
        given,
        plane.address,
        target.node,
        target.plan.initial_cluster,
        port,
        parse_runtime_socket(runtime),
        fresh_hosts.taint,
        tuple(mounted_paths.find_directories(plane)),
    )
    return newcomer.pack()


def parse_runtime_socket(answer: str) -> str:
    """Return the endpoint that crictl uses, from the output of find_runtime.sh. The kubelet must use the same one."""
    default_socket, _, configuration = answer.partition("\n")
    endpoint = kubelet.read_setting(configuration, "runtime-endpoint") or default_socket
    return f"unix://{endpoint}" if endpoint.startswith("/") else endpoint


def has_files(target: Target) -> Probe:
    """Return a probe that passes if this run has written kubeadm's files. It looks for the last saved manifest."""
    _, saved = _manifest_directories(target)
    command = Command(("test", "-e", f"{saved}/{_manifest_names(target)[-1]}"), target.plan.timeouts.command)
    return probe(
        "the host has kubeadm's files",
        command,
        lambda result: "" if result.ok else "this run has not written the files",
    )


def remove_files(target: Target) -> list[Action]:
    """Undo :func:`write_files`."""
    timeout = target.plan.timeouts.command
    manifests, saved = _manifest_directories(target)
    return [
        script(
            blank_host.UNISSUE,
            path_in_run_dir(target, "adapted"),
            work_directory(target),
            saved,
            manifests,
            timeout=timeout,
        ),
        script(
            scripts.PUT_BACK, path_in_run_dir(target, "bundle"), path_in_run_dir(target, "in-the-way"), timeout=timeout
        ),
    ]


TRACES = ("bundle", "adapted", "issued", "in-the-way")
"""What :func:`write_files` leaves in the run's directory. ``runs.migrations`` explains ``adapted``."""
KUBELET_FOUND = "kubelet-found"
"""Exists there from before the kubelet's first start until it is emptied again."""


def start_kubelet(target: Target) -> list[Action]:
    """Let kubeadm write the kubelet's settings, and start it, now and after each reboot."""
    timeout = target.plan.timeouts.command
    return [
        script(scripts.NOTE_KUBELET, path_in_run_dir(target, KUBELET_FOUND), timeout=timeout),
        script(
            blank_host.CONFIGURE_KUBELET,
            work_directory(target),
            repair_files.kubelet_started_marker(target),
            timeout=timeout,
        ),
        Command(("systemctl", "enable", "kubelet"), timeout),
        Command(("systemctl", "start", "kubelet"), timeout),
    ]


def kubelet_configured(target: Target) -> Probe:
    """Return a probe that passes if kubeadm has written the kubelet's settings."""
    command = Command(("test", "-e", f"{work_directory(target)}/kubelet"), target.plan.timeouts.command)
    return probe(
        "the kubelet has its settings", command, lambda result: "" if result.ok else "the kubelet has no settings"
    )


def empty_kubelet(target: Target) -> Command:
    """Undo :func:`start_kubelet`, and all that the kubelet has done since. The unit stays enabled."""
    return with_crictl(
        target,
        script(scripts.EMPTY_KUBELET, path_in_run_dir(target, KUBELET_FOUND), timeout=target.plan.timeouts.restore),
    )


def start_other_pods(target: Target) -> Command:
    """Return the command that starts the static pods besides kubeadm's four, by putting their manifests in place."""
    return script(
        pods.START,
        *_manifest_directories(target),
        target.inputs.run,
        "",
        "",
        *other_pods(target.plan),
        timeout=target.plan.timeouts.command,
    )


def other_pods_enabled(target: Target) -> Probe:
    """Return a probe that passes if the manifests of the static pods besides kubeadm's four are in place."""
    files = _manifest_names(target)[len(COMPONENTS) :]
    description = f"{', '.join(files)} in the kubelet's directory"
    return script_probe(
        description, pods.IN_PLACE, *_manifest_directories(target), *files, timeout=target.plan.timeouts.command
    )


def other_pods_exits(target: Target) -> Probe:
    """Return a probe that reports why containers besides kubeadm's four have exited, with the ends of their logs.

    Until its Node is registered, a new machine runs only static pods.
    """
    if not other_pods(target.plan):
        return Probe()
    return probe(
        "no container of the other static pods has exited",
        with_crictl(target, script(pods.EXITED_CONTAINERS, timeout=target.plan.timeouts.command, changes=False)),
        lambda result: container_logs.describe_exits(result.out, skipped_names=COMPONENTS),
    )


def remove_other_pods(target: Target) -> Command:
    """Return the command that removes the manifests of the static pods besides kubeadm's four.

    :func:`empty_kubelet` ends the pods.
    """
    return script(
        pods.PARK, *_manifest_directories(target), "", *other_pods(target.plan), timeout=target.plan.timeouts.command
    )


def remove_hidden(target: Target) -> Command:
    """Return the command with which `finish` removes the hidden copies of the manifests."""
    words = (work_directory(target), target.node.paths.manifests)
    return replace(script(scripts.REMOVE_HIDDEN, *words, timeout=target.plan.timeouts.command), skips_wrapper=True)
