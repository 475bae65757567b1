"""Read-only kubectl and etcdctl commands: each host asks its own API server and its own etcd member.

None uses the load balancer in front of the API servers, which is down when they are.
"""

from collections.abc import Callable
from dataclasses import replace

from runbook.base.pasting import format_command
from runbook.base.shell import Script, load
from runbook.hosts.programs import tools
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS, KUBECTL_ANSWERS
from runbook.plan.known_answers import KnownAnswers
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node
from runbook.plan.step import RETRY_TIMEOUT_FACTOR, Command, Target

API_SERVER_NAME = "kubernetes"
"""kubeadm's API server certificate contains this DNS name, but not every address of the host."""


ONCE_ALLOWED_SCRIPT = load(__file__, "once_allowed", "kube.ONCE_ALLOWED")
FORBIDDEN_RETRY_SECONDS = 5.0
"""Maximum seconds for these retries; never more than a part of the command's own time."""


HASHES_SCRIPT = load(__file__, "hashes_of_members", "etcd.HASHES")
_ASK_BRIEFLY = load(__file__, "ask_briefly")
WITHOUT_ETCD_SCRIPT = Script("kube.WITHOUT_ETCD", _ASK_BRIEFLY + load(__file__, "without_etcd"))
CUT_OFF_SCRIPT = Script("kube.CUT_OFF", _ASK_BRIEFLY + load(__file__, "cut_off"))
FIND_PREFIX_SCRIPT = load(__file__, "find_prefix", "kube.FIND_PREFIX")
WITHOUT_LEADER_SCRIPT = Script(
    "kube.WITHOUT_LEADER", _ASK_BRIEFLY + FIND_PREFIX_SCRIPT + load(__file__, "without_leader")
)
LEADER_CHECK_SECONDS = 2.0
"""Seconds that this script may take before it asks the question."""


def kubectl(target: Target, *args: str, timeout: float = 10.0, early: bool = False) -> Command:
    """Return a read-only kubectl command for the host's own API server. The host ends it after ``timeout`` seconds.

    It retries forbidden requests briefly, see :data:`ONCE_ALLOWED_SCRIPT`. ``early``: the cluster may be dead, and an
    API server that has no etcd is not waited for.
    """
    api_port = str(target.node.api_server.secure_port)
    wrapper = ("sh", "-c", WITHOUT_ETCD_SCRIPT, "runbook", etcd_socket_filter(target), api_port) if early else ()

    def argv_for(seconds: float) -> tuple[str, ...]:
        retry_seconds = str(int(min(FORBIDDEN_RETRY_SECONDS, seconds * 0.6)))
        return (
            *wrapper,
            "sh",
            "-c",
            ONCE_ALLOWED_SCRIPT,
            "runbook",
            retry_seconds,
            *kubectl_words(target, seconds),
            *args,
        )

    return _timed_question(argv_for, timeout, KUBECTL_ANSWERS)


def etcd_socket_filter(target: Target) -> str:
    """Return the filter of ``ss`` for the sockets that have a member's client port at either end."""
    ports = dict.fromkeys(client_port(node) for node in (target.node, *target.plan.members))
    conditions = " or ".join(f"sport = :{port} or dport = :{port}" for port in ports)
    return f"( {conditions} )"


def kubectl_words(target: Target, seconds: float) -> tuple[str, ...]:
    """Return kubectl with its flags for the host's own API server."""
    server = ("--server", f"https://{target.node.api_server.socket}", "--tls-server-name", API_SERVER_NAME)
    return with_kubeconfig(target.node.paths.kubeconfig, seconds, *server)


def with_kubeconfig(path: str, seconds: float, *flags: str) -> tuple[str, ...]:
    """Return kubectl with its flags for the server that a kubeconfig names.

    The cache is off, because kubectl would write it to root's home directory on the host.
    """
    limit = ("--request-timeout", _go_duration(max(1.0, seconds - 2)))
    return ("kubectl", "--kubeconfig", path, "--cache-dir", "/dev/null", *flags, *limit)


def kubectl_at_endpoint(target: Target, *args: str) -> Command:
    """Return a read-only kubectl command for the server that the kubeconfig names, to see whether that server answers.

    This is an exception: the other commands ask the host's own API server.
    """
    argv = (*with_kubeconfig(target.node.paths.kubeconfig, 10.0), *args)
    return Command(argv, 10.0, changes=False, answers=KUBECTL_ANSWERS)


def _timed_question(argv_for: Callable[[float], tuple[str, ...]], timeout: float, answers: KnownAnswers) -> Command:
    """Return a command that has its own time limit. ``argv_for`` returns its arguments for a limit in seconds."""
    retry_timeout = timeout * RETRY_TIMEOUT_FACTOR
    retry = Command(argv_for(retry_timeout), retry_timeout, changes=False, parallel=True, answers=answers)
    return Command(argv_for(timeout), timeout, changes=False, retry_variant=retry, parallel=True, answers=answers)


def client_port(node: Node) -> int:
    """Return the port on which a node's member listens for clients."""
    address = host_and_port("".join(node.client_urls[:1]), 2379)
    return address[1] if address else 2379


def peer_port(node: Node) -> int:
    """Return the port on which a node's member listens for peers."""
    address = host_and_port("".join(node.peer_urls[:1]), 2380)
    return address[1] if address else 2380


def requiring_quorum(target: Target, question: Command) -> Command:
    """Return an early etcdctl question that needs a quorum, so that it does not wait for a lone member."""
    return _unless_hopeless(target, question, "etcd")


def requiring_leader(target: Target, question: Command) -> Command:
    """Return an early kubectl question, so that it does not wait for the API server of a lone member."""
    return _unless_hopeless(target, question, "api")


def early_nodes_question(target: Target, path: str, timeout: float) -> Command:
    """Return the request for a list of Nodes. It waits only for an API server that may have some to show."""
    question = replace(kubectl(target, "get", "--raw", path, timeout=timeout, early=True), awaits="nodes")
    if retry := question.retry_variant:
        argv = ("sh", "-c", CUT_OFF_SCRIPT, "runbook", *retry.argv)
        question = replace(question, retry_variant=replace(retry, argv=argv))
    return _unless_hopeless(target, question, "nodes") if target.node.is_member else question


def _unless_hopeless(target: Target, question: Command, subject: str) -> Command:
    """Wrap a question that needs a quorum, so that it fails quickly if this host's member has no leader or no data.

    Only etcd's own answer proves a quorum, because an API server has a cache.
    """
    ports = dict.fromkeys(
        str(port(node)) for node in (target.node, *target.plan.members) for port in (client_port, peer_port)
    )
    etcdctl_argv = etcdctl(target, timeout=LEADER_CHECK_SECONDS, early=True).argv
    argv = (
        "sh",
        "-c",
        WITHOUT_LEADER_SCRIPT,
        "runbook",
        " ".join(ports),
        subject,
        str(len(etcdctl_argv)),
        *etcdctl_argv,
        *question.argv,
    )
    retry = question.retry_variant and _unless_hopeless(target, question.retry_variant, subject)
    return replace(
        question,
        argv=argv,
        timeout=question.timeout + LEADER_CHECK_SECONDS,
        retry_variant=retry,
        needs_quorum=subject == "etcd",
    )


def etcdctl(target: Target, *args: str, timeout: float = 10.0, early: bool = False, everyone: bool = False) -> Command:
    """Return a read-only etcdctl command for the host's own member. The host ends it after ``timeout`` seconds.

    ``everyone`` asks each participating member, with ``--cluster``. If nodes are absent, the others are named instead,
    because ``--cluster`` would also ask former members. So is an only member, which may advertise any URL.
    After a revival they are named too: a script then adds the subcommand, which ``--cluster`` may only follow.

    etcdctl then asks the members in turn, each with its own time limit. The limit is reduced so that one dead member
    does not use up the time of the others. ``early``: run without the run's tools, and do not wait for a member whose
    port is closed.
    """
    calls = _calls_for_all_members(target) if everyone or "--cluster" in args else 1
    inputs = target.inputs
    has_usual_members = not (inputs.absent or inputs.returning_node or inputs.was_revived)
    by_name = everyone and not (has_usual_members and len(target.plan.members) > 1)
    nodes = target.present_members if by_name else (target.node,)
    endpoints = ",".join(url for node in nodes for url in node.client_urls[:1])  # etcdctl would ask each URL separately
    if everyone and not by_name:
        args = (*args, "--cluster")
    if early:
        port = None if by_name else client_port(target.node)
        tool = tools.early_argv(target, "etcdctl", port)
    else:
        tool = (tools.staged_path(target, "etcdctl"),)

    def argv_for(seconds: float) -> tuple[str, ...]:
        command_timeout = max(1.0, (seconds - 1) / calls)
        dial_timeout = min(2.0 * seconds / timeout, command_timeout)
        return (*tool, f"--endpoints={endpoints}", *_etcdctl_flags(target, dial_timeout, command_timeout), *args)

    return _timed_question(argv_for, timeout, ETCDCTL_ANSWERS)


def hashing_timeout(target: Target) -> float:
    """Return the seconds for all members to hash their data in turn: half of ``timeouts.quorum`` each.

    etcd takes about 5 s for 8 GB in memory (etcd-io/etcd#8910), and as long as the disk needs for what is not.
    """
    return max(15.0, target.plan.timeouts.quorum / 2) * _calls_for_all_members(target)


def _calls_for_all_members(target: Target) -> int:
    """Return how many calls etcdctl makes to ask all members: one for the member list, and one for each client URL."""
    return 1 + sum(len(node.client_urls) for node in target.plan.members)


def etcdctl_words(target: Target, timeout: float, *, early: bool = True) -> tuple[str, ...]:
    """Return etcdctl with its flags, for a script that adds the endpoints. ``early``: without the run's tools."""
    command_timeout = max(1.0, timeout - 1)
    tool = tools.early_argv(target, "etcdctl") if early else (tools.staged_path(target, "etcdctl"),)
    return (*tool, *_etcdctl_flags(target, min(2.0, command_timeout), command_timeout))


def etcdctl_by_hand(target: Target, *args: str) -> str:
    """Return a command for a person to type on the host, as long as the run has its tools there."""
    sudo = () if target.node.ssh.user == "root" or target.node.ssh.sudo == "never" else ("sudo",)
    return format_command(t"{[*sudo, *etcdctl(target, *args, timeout=61).unmasked_argv()]}")


def _etcdctl_flags(target: Target, dial_timeout: float, command_timeout: float) -> tuple[str, ...]:
    paths = target.node.paths
    timeouts = (f"--dial-timeout={_go_duration(dial_timeout)}", f"--command-timeout={_go_duration(command_timeout)}")
    if not target.node.has_tls:
        return timeouts
    return (f"--cacert={paths.etcd_ca}", f"--cert={paths.etcd_cert}", f"--key={paths.etcd_key}", *timeouts)


def _go_duration(seconds: float) -> str:
    return f"{int(seconds * 1000)}ms" if seconds != int(seconds) else f"{int(seconds)}s"
