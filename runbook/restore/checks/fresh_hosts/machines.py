"""Check that the hosts are new machines, with the programs and the images that a control plane needs."""

import contextlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_nodes
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors.kubeadm import kubelet, mounted_paths, new_machine
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.control_plane.supervisors.kubeadm.mounted_paths import MountedPath, PathKind
from runbook.hosts.commands import is_node, read_only_command, read_only_script
from runbook.hosts.programs import ports, tools
from runbook.hosts.programs.repair_files import describe_reset
from runbook.plan.check import Answers, Check, hosts_that_answered, plan_hosts
from runbook.plan.finding import Finding
from runbook.plan.known_answers import ONLY_SUCCESS
from runbook.plan.plan import Node, Plan
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight import etcd_tools, kubeadm_hosts

ABSENT_PATHS_SCRIPT = shell("absent_paths", "fresh.ABSENT")
_PROVIDE_RESOLV_CONF = (
    "create the file, for example by starting systemd-resolved; or add --resolv-conf=/etc/resolv.conf to "
    "KUBELET_EXTRA_ARGS in /etc/default/kubelet (on Red Hat's systems, /etc/sysconfig/kubelet)"
)


def absent_paths_question(paths: Iterable[str]) -> Command:
    """Return the question that prints those of the paths that the host lacks."""
    return read_only_script(ABSENT_PATHS_SCRIPT, *paths, answers=ONLY_SUCCESS)


class NewMachines(Check, id="NewMachines"):
    """Each host is empty, and has the files that the manifests mount."""

    advice = "Use a new machine, or empty this one with the command in the finding, which saves its files first."
    if_ignored = "the pod that needs the path does not start, and the run halts"
    guards = "the run could overwrite another cluster's files, and its rollback could remove that cluster's pods"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the files of a cluster, pods, open ports, and missing volumes."""
        if not is_node(target):
            return ()
        return [
            new_machine.leftovers_question(target),
            new_machine.ready_pods_question(),
            read_only_command("ss", "-Hltn", answers=ONLY_SUCCESS),
            absent_paths_question(_find_expected_paths(target.plan)),
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a host that is in use, and report the paths that it lacks.

        A rollback removes all pods, so the host must have none of its own.
        """
        expected = _find_expected_paths(plan)
        for node, (files, pods, sockets, absent) in hosts_that_answered(answers, plan.nodes):
            findings = [
                self.blocks(node.name, *fault)
                for fault in _find_signs_of_use(Target(plan, inputs, node), files, pods, sockets)
            ]
            missing = [expected[path] for path in absent.out.splitlines() if path in expected]
            findings += self._judge_missing(plan, node, missing)
            yield from findings or [self.ok(node.name, "the host has no file and no pod of a cluster")]

    def _judge_missing(self, plan: Plan, node: Node, missing: Sequence[MountedPath]) -> Iterator[Finding]:
        """Report the mounted paths that the host lacks.

        Only a file of etcd or of the API server blocks. One finding names all of a pod's paths of the same kind.
        """
        groups: dict[tuple[str, PathKind, bool], list[str]] = {}
        for mounted in missing:
            groups.setdefault((mounted.pod or "kubeadm", mounted.kind, mounted.is_vital), []).append(mounted.path)
        for (pod, kind, is_vital), paths in groups.items():
            shown = printable(listed(paths))
            if kind is PathKind.SOCKET:
                saw = f"{pod} uses the socket {shown}, which the host does not have yet"
                do = "install and start the program that creates the socket, unless it is one of the plan's static pods"
                yield self.warns(node.name, saw, do)
                continue
            saw = f"{pod} needs {shown}, which neither the host nor the backup has"
            if kind is PathKind.SETTINGS:
                saw = f"{pod} mounts the directory {shown}, which will be empty: neither the host nor the backup has it"
            elif pod in COMPONENTS and not is_vital:
                saw = f"{saw}; the run halts if {pod} does not start"
            do = mounted_paths.say_where_to_put(paths, is_bundle=not plan.required_fresh_hosts.new_manifests)
            yield self.predicts(node.name, saw, do) if is_vital else self.warns(node.name, saw, do)


def _find_expected_paths(plan: Plan) -> dict[str, MountedPath]:
    plane = bundled_control_plane(plan)
    return {mounted.path: mounted for mounted in mounted_paths.find_expected(plane)} if plane else {}


def _find_signs_of_use(target: Target, files: Result, pods: Result, sockets: Result) -> Iterator[tuple[str, str]]:
    earlier_look = target.inputs.earlier_look
    has_own_files = bool(earlier_look and earlier_look.has_own_files)
    if (names := files.out.splitlines()) and not has_own_files:
        reset = describe_reset(*filter(None, (target.node.paths.data_dir, target.node.paths.wal_dir)))
        do = (
            "if the cluster's hosts still exist, type `runbook triage`; "
            f"to empty this machine and remove its pods, type {reset}"
        )
        if data := next((name for name in names if name.endswith("/member")), None):
            do = (
                f"{printable(data)} may have newer data than the snapshot, and `kubeadm reset` would delete it: "
                "move it to a safe place, or use another machine"
            )
        more = " and more" if len(names) > 3 else ""
        yield f"this is not a new machine: it has {printable(listed(names[:3]))}{more}", do
    elif not files.ok:
        yield f"cannot look at the files: {files.tail()}", "check the host"
    elif pods.ok and pods.out.strip():
        yield "the container runtime has pods", "remove them, or use another machine"
    elif not pods.ok and pods.code != 127:  # another check reports a missing crictl
        yield (
            f"the container runtime does not answer: {pods.tail(1)}",
            "start the container runtime, and enable it at boot",
        )
    needed_ports = {*map(str, ports.etcd_ports(target)), str(target.node.api_server.secure_port)}
    rows = (line.split() for line in sockets.out.splitlines())
    if taken_ports := sorted(needed_ports & {row[3].rpartition(":")[2] for row in rows if row[3:]}):
        yield f"another program listens on port {listed(taken_ports)}", "stop that program"


@dataclass(frozen=True)
class MachineAnswers(kubeadm_hosts.KubeadmAnswers):
    """Also the runtime's images. A run takes etcd's tools from its image."""

    images: Result
    missing_resolv_conf: Result


def _ask_new_machine(visit: Visit) -> Collecting[MachineAnswers]:
    plane = bundled_control_plane(visit.target.plan)
    resolv_conf = kubelet.resolv_conf(plane.bundle, plane.address) if plane else ""
    answers = yield {
        **kubeadm_hosts.KUBEADM_QUESTIONS,
        "images": new_machine.images_question(),
        "missing_resolv_conf": absent_paths_question(filter(None, [resolv_conf])),
    }
    return MachineAnswers(**answers)


MACHINE_ANSWERS = Fact(
    "machine_answers", "kubeadm's programs", Cost.LOCAL, _ask_new_machine, on_nodes, keeps_failures=True
)


class MachinePrograms(Surveyed, id="MachinePrograms"):
    """Each host has the cluster's version of kubeadm and the kubelet, other programs, the images, and `resolvConf`."""

    advice = "Install what the message names."
    if_ignored = "a step fails on that host, or its control plane does not start"
    collectors = (MACHINE_ANSWERS,)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask which of the programs that every restore needs are missing."""
        return etcd_tools.system_program_questions(target)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on missing programs. A missing image only warns, because the kubelet may be able to pull it."""
        plane = bundled_control_plane(plan)
        for host, (missing_programs, missing_options) in hosts_that_answered(answers, plan_hosts(plan)):
            findings = []
            if lack := etcd_tools.find_missing_programs(
                (missing_programs, missing_options), tools.uploaded_tools(plan, inputs)
            ):
                findings.append(self.blocks(host.name, f"missing on the host: {listed(lack.programs)}", lack.do))
            if isinstance(host, Node) and plane:
                findings += self._judge_node(host, MACHINE_ANSWERS.of(answers)[host], plane)
            yield from findings or [self.ok(host.name, "all programs are installed")]

    def _judge_node(self, node: Node, answers: MachineAnswers, plane: ControlPlane) -> Iterator[Finding]:
        for saw, do in kubeadm_hosts.find_new_machine_faults(node, answers, plane.api.version, plane.bundle):
            yield self.blocks(node.name, saw, do)
        has_own_flag = "--resolv-conf" in answers.kernel.out.split()
        if (resolv_conf := printable(answers.missing_resolv_conf.out)) and not has_own_flag:
            saw = f"the cluster's kubelet configuration has resolvConf: {resolv_conf}, but the host lacks that file"
            yield self.blocks(node.name, f"{saw}, so its kubelet would start no pod", _PROVIDE_RESOLV_CONF)
        if lacking := _find_missing_images(plane.images, answers.images):
            do = "pull them with `crictl pull IMAGE`: the run takes etcdctl and etcdutl from etcd's image"
            yield self.warns(node.name, f"the host lacks the images {printable(listed(lacking))}", do)


def _find_missing_images(wanted: Sequence[str], images: Result) -> list[str]:
    """Return the wanted images that the runtime does not list.

    The runtime lists an image with its registry, and by its tag or by its digest.
    """
    with contextlib.suppress(ParseError):
        entries = Untrusted(from_json(images.out, "images"), "images").children("images")
        names = [name for image in entries for key in ("repoTags", "repoDigests") for name in image.texts(key)]
        return [image for image in wanted if not any(name.endswith(image.rpartition("@")[2]) for name in names)]
    return []
