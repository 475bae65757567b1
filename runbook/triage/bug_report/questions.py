"""The questions to each host, as pure data: the guide's "when to escalate" list, and the likely next questions.

The order matters: first the questions that a half-dead host still answers at once, last those that may hang.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from runbook.hosts.programs.clients import kubectl_words
from runbook.hosts.programs.tools import FIND, staged_path, tools_directory
from runbook.plan import data_directories
from runbook.plan.plan import Node
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Command, Target
from runbook.plan.transport import HOST_LOCK_PATH
from runbook.triage.bug_report import scripts

MAX_LOG_BYTES = 2_000_000
"""Maximum bytes of the newest container's log, and of the kubelet's."""
MAX_OLD_LOG_BYTES = 250_000
"""Maximum bytes of each older container's log."""
MAX_OUTPUT_BYTES = 200_000
"""Maximum bytes of any other command's output."""
COMMAND_TIMEOUT = 3.0
"""Seconds for each command. A healthy host needs a fraction of one, and a command that hangs must not delay the rest.
"""
LOG_TIMEOUT = 6.0
"""The same for reading a log."""


@dataclass(frozen=True)
class Topic:
    """One file of the archive: its name, its subject, the commands as shown to the reader, and the question."""

    name: str
    about: str
    shown: str
    command: Command


def list_topics(target: Target) -> tuple[Topic, ...]:
    """Return all questions to one host; the first shows whether it answers at all."""
    is_node = isinstance(target.host, Node)
    pods = target.plan.pod_services(target.node) if is_node else ()
    chosen = list(_host_topics(target))
    if is_node:
        chosen += _node_topics(target)
    chosen += _runtime_topics()
    if ETCD in pods:
        chosen.append(_log_topic(target, "etcd-log", ETCD))
    if API_SERVER in pods:
        chosen.append(_log_topic(target, "apiserver-log", API_SERVER))
    if is_node:
        chosen += _unit_topics(target)
    if target.runs_service(ETCD):
        chosen += _etcd_topics(target)
    if target.runs_service(API_SERVER):
        chosen.append(_kubernetes_topic(target))
    return tuple(chosen)


def _topic(
    name: str,
    about: str,
    shown: str,
    text: str,
    *words: str,
    timeout: float = COMMAND_TIMEOUT,
    max_bytes: int = MAX_OUTPUT_BYTES,
    commands: int = 2,
) -> Topic:
    """Return a topic. ``commands``: how many commands may use their full time before the host ends the script."""
    argv = ("sh", "-c", scripts.SAY + text + scripts.END, "runbook", f"{timeout:g}", str(max_bytes), *words)
    return Topic(name, about, shown, Command(argv, timeout * commands + 2, changes=False))


def _run_id(target: Target) -> str:
    """Return the run's id; "" if this machine knows none."""
    return "" if target.inputs.run.startswith("$") else target.inputs.run


def _host_topics(target: Target) -> Sequence[Topic]:
    restore = (target.host.paths.workspace, HOST_LOCK_PATH, _run_id(target))
    dirs: tuple[str, ...] = (target.node.paths.data_dir, target.node.paths.wal_dir) if target.runs_service(ETCD) else ()
    if dirs and target.plan.uses_new_directory and _run_id(target):
        dirs += (data_directories.restored_data_dir(target),)
    tools = ("kubelet", "kubeadm", "kubectl", "crictl", "containerd", "crio")
    staged_tools = (staged_path(target, "etcdctl"), staged_path(target, "etcdutl")) if target.runs_service(ETCD) else ()
    run = f"the run {_run_id(target)}" if _run_id(target) else "the newest runs"
    about = f"output of the commands that {run} started on this host"
    programs = "etcdctl version; etcdutl version; kubelet --version; …"
    return (
        _topic("host", "system, uptime and memory", "uname -a; id; os-release; uptime; free", scripts.HOST),
        _topic("time", "clock and time synchronization", "date; timedatectl; chronyc tracking; ntpq -pn", scripts.TIME),
        _topic("restore", about, "ls WORKSPACE; cat LOCK; cat WORKSPACE/RUN/commands/*", scripts.RESTORE, *restore),
        _topic(
            "disk",
            "free space, inodes, and names and sizes of etcd's files",
            "ls -la; df -h; df -i",
            scripts.DISK,
            *dirs,
        ),
        _topic("listeners", "listening ports and open connections", "ss -lntp; ss -tn", scripts.LISTENERS),
        _topic(
            "versions",
            "versions of the etcd, Kubernetes and container tools",
            programs,
            scripts.VERSIONS,
            *staged_tools,
            *tools,
        ),
        _topic("kubelet", "the kubelet's state and settings", "systemctl status kubelet; cat …", scripts.KUBELET),
        _topic(
            "kubelet-log",
            "the kubelet's log",
            "journalctl -u kubelet",
            scripts.KUBELET_LOG,
            timeout=LOG_TIMEOUT,
            max_bytes=MAX_LOG_BYTES,
        ),
        _topic("processes", "running processes with their flags", "ps -o pid,lstart,args", scripts.PROCESSES),
    )


def _node_topics(target: Target) -> Sequence[Topic]:
    paths = target.node.paths
    pki = "/etc/kubernetes/pki"
    copies = f"{target.run_dir}/manifests" if _run_id(target) else ""
    certificates = (paths.etcd_ca, paths.etcd_cert, f"{pki}/ca.crt", f"{pki}/apiserver.crt")
    directories = [paths.manifests, copies] if copies else [paths.manifests]
    providers = (paths.manifests, copies)
    about = "kinds and names of the encryption providers, never their keys"
    return (
        _topic("manifests", "manifests of the static pods", "ls -la; cat …", scripts.MANIFESTS, *directories),
        _topic("encryption", about, "kubectl patch --local -o go-template=…", scripts.ENCRYPTION, *providers),
        _topic(
            "certificates",
            "names and dates of the certificates",
            "openssl x509 -noout -dates …",
            scripts.CERTIFICATES,
            *certificates,
        ),
    )


def _unit_topics(target: Target) -> Sequence[Topic]:
    """The state and the log of each unit."""
    topics = []
    for unit in map(target.plan.runs_as.unit_of, target.plan.unit_services(target.node)):
        name = unit.removesuffix(".service")
        state = ("systemctl", "status", "--no-pager", "--lines=0", unit)
        log = ("journalctl", "-u", unit, "-n", "20000", "--no-pager", "-o", "short-iso")
        topics += [
            _topic(f"unit-{name}", f"the state of {unit}", " ".join(state), scripts.ONE, *state),
            _topic(
                f"unit-{name}-log",
                f"the log of {unit}",
                " ".join(log),
                scripts.ONE,
                *log,
                timeout=LOG_TIMEOUT,
                max_bytes=MAX_LOG_BYTES,
            ),
        ]
    return topics


def _runtime_topics() -> Sequence[Topic]:
    return (
        _topic(
            "containers", "all containers, including exited ones", "crictl ps -a", scripts.ONE, "crictl", "ps", "-a"
        ),
        _topic("pods", "the pods", "crictl pods", scripts.ONE, "crictl", "pods"),
    )


def _etcd_topics(target: Target) -> Sequence[Topic]:
    member_urls = target.node.client_urls
    all_urls = [url for node in target.plan.members for url in node.client_urls]
    about_members = "members of the etcd cluster, according to this host's etcd"
    return (
        _etcdctl_topic(
            target,
            "etcd-status",
            "status of all etcd members, seen from this host",
            all_urls,
            "endpoint",
            "status",
            "-w",
            "table",
        ),
        _etcdctl_topic(
            target,
            "etcd-health",
            "health of all etcd members, seen from this host",
            all_urls,
            "endpoint",
            "health",
            "-w",
            "table",
        ),
        _etcdctl_topic(target, "etcd-members", about_members, member_urls, "member", "list", "-w", "table"),
        _etcdctl_topic(target, "etcd-alarms", "alarms that this host's etcd reports", member_urls, "alarm", "list"),
    )


def _kubernetes_topic(target: Target) -> Topic:
    return _topic(
        "kubernetes",
        "answers of this host's own API server",
        "kubectl get --raw /version; /readyz; nodes; pods",
        scripts.KUBERNETES,
        *kubectl_words(target, COMMAND_TIMEOUT + 1),
        timeout=COMMAND_TIMEOUT + 1,
    )


def _log_topic(target: Target, name: str, service: str) -> Topic:
    shown = f"crictl logs of each {service}; tail WORKSPACE/RUN/logs/{service}.*.log"
    words = (service, f"{COMMAND_TIMEOUT:g}", str(MAX_OLD_LOG_BYTES), target.host.paths.workspace, _run_id(target))
    return _topic(name, f"logs of {service}", shown, scripts.LOG, *words, timeout=LOG_TIMEOUT, max_bytes=MAX_LOG_BYTES)


def _etcdctl_topic(target: Target, name: str, about: str, urls: Sequence[str], *args: str) -> Topic:
    """Ask etcd at the planned URLs. ``--cluster`` asks the members for their list, which needs a quorum."""
    paths = target.node.paths
    milliseconds_per_url = int((COMMAND_TIMEOUT + 2) * 1000 / max(1, len(urls)))
    timeout_ms = max(1000, min(3000, milliseconds_per_url))
    flags = (
        f"--endpoints={','.join(urls)}",
        f"--cacert={paths.etcd_ca}",
        f"--cert={paths.etcd_cert}",
        f"--key={paths.etcd_key}",
        f"--dial-timeout={min(2000, timeout_ms)}ms",
        f"--command-timeout={timeout_ms}ms",
    )
    words = (f"{tools_directory(target)}/etcdctl", target.plan.tools.etcdctl, paths.manifests, *flags, *args)
    text = scripts.ETCDCTL
    commands = 1
    if args[:2] == ("member", "list") and target.node.peer_urls:
        text = scripts.MEMBERS
        commands = 2
        words = (target.node.peer_urls[0], paths.etcd_ca, paths.etcd_cert, paths.etcd_key, *words)
    return _topic(
        name, about, f"etcdctl {' '.join(args)}", FIND + text, *words, timeout=COMMAND_TIMEOUT + 3, commands=commands
    )
