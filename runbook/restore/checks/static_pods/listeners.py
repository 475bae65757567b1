"""Check that the processes on the ports of etcd and the API server are the containers that the steps stop.

The steps remove the manifests, then wait until crictl's runtime has no such container and the ports are closed. A
process of another runtime, or of systemd, would keep its port, and the run would halt halfway.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.base.shell import load
from runbook.base.text import listed, printable
from runbook.control_plane.checks import concerns
from runbook.control_plane.checks.facts.host import CONFIG, member_configs
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.hosts.commands import has_pods, read_only_script, ssh_command
from runbook.hosts.programs import tools
from runbook.hosts.programs.host_config import MemberConfig
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.network_address import host_and_port
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, RunInputs, Target
from runbook.restore.checks.static_pods.kubelets import Runtime

ETCD = "etcd"
API = "kube-apiserver"
METRICS_PORT = 2381
"""kubeadm's port for etcd's metrics. The steps do not wait for it, but etcd cannot start if another process uses it."""
RESTART_SECONDS = 15.0
"""Seconds for a container to restart: its process may change between two queries."""

LISTENERS_SCRIPT = load(__file__, "listening_processes", "listeners.LOOK")

RUNTIMES = (
    "containerd.service",
    "docker.service",
    "crio.service",
    "cri-docker.service",
    "cri-dockerd.service",
    "kubelet.service",
)

_PROCESS = re.compile(r'\("([^"]*)",pid=(\d+),')
_UNIT = re.compile(r"/([^/ ]+\.service)(?=[/ ]|$)")
_CONTAINER = re.compile(r"[0-9a-f]{64}")


@dataclass(frozen=True)
class Socket:
    """A listening socket, with its processes as (name, ID)."""

    address: str
    port: int
    processes: tuple[tuple[str, int], ...]


@dataclass
class ListeningSockets:
    """The parsed output of :data:`LISTENERS_SCRIPT`. ``parents`` and ``groups`` are keyed by process ID."""

    sockets: list[Socket] = field(default_factory=list)
    containers: dict[str, list[tuple[str, int]]] = field(default_factory=dict)
    parents: dict[int, set[int]] = field(default_factory=dict)
    groups: dict[int, str] = field(default_factory=dict)
    has_runtime: bool = True

    def is_container(self, pid: int, name: str) -> bool:
        """Return True if the process belongs to a container of that name, by its ancestors or its control group."""
        containers = self.containers.get(name, [])
        ancestors = self.parents.get(pid, {pid})
        return any(
            first_pid in ancestors or container_id in self.groups.get(pid, "") for container_id, first_pid in containers
        )

    def describe_process(self, name: str, pid: int) -> str:
        """Describe a process, with its unit and container, for a message."""
        group = self.groups.get(pid, "")
        facts = [f"process {pid}"]
        if units := _UNIT.findall(group):
            facts.append(f"unit {units[-1]}")
        if container := _CONTAINER.search(group):
            facts.append(f"container {container[0][:13]}")
        return f"{printable(name)} ({', '.join(facts)})"

    def stoppable_unit(self, pid: int) -> str:
        """Return the systemd service that can be stopped to end the process; "" if there is no safe one.

        The service of a container runtime runs all containers, and a user's services do not belong to the system.
        """
        units = _UNIT.findall(self.groups.get(pid, ""))
        is_stoppable = units and units[-1] not in RUNTIMES and not any(unit.startswith("user@") for unit in units)
        return units[-1] if is_stoppable else ""


def _is_pid(word: str) -> bool:
    return word.isdecimal() and len(word) < 10


def parse_listening_sockets(text: str) -> ListeningSockets:
    """Parse the output of :data:`LISTENERS_SCRIPT`; unknown lines are skipped."""
    listening = ListeningSockets()
    for line in text.splitlines():
        kind, _, rest = line.partition(" ")
        match kind, rest.split():
            case "listen", [_, _, _, local_address, *_]:
                address, _, port = local_address.rpartition(":")
                processes = tuple((name, int(pid)) for name, pid in _PROCESS.findall(rest) if len(pid) < 10)
                if port.isdecimal() and len(port) < 6:
                    listening.sockets.append(Socket(address, int(port), processes))
            case "runtime", _:
                listening.has_runtime = False
            case "container", [name, container_id, pid] if _is_pid(pid):
                listening.containers.setdefault(name, []).append((container_id, int(pid)))
            case "container", [name, container_id, *_]:  # some runtimes return "<no value>"
                listening.containers.setdefault(name, []).append((container_id, -1))
            case "process", [pid, ancestors, *groups] if _is_pid(pid):
                listening.parents[int(pid)] = {int(parent) for parent in ancestors.split(",") if _is_pid(parent)}
                listening.groups[int(pid)] = " ".join(groups)
    return listening


def service_ports(node: Node) -> Mapping[int, str]:
    """Return the ports that the steps wait for, each with its container."""
    urls = [*((url, 2379) for url in node.client_urls), *((url, 2380) for url in node.peer_urls)]
    etcd = {address[1]: ETCD for url, default_port in urls if (address := host_and_port(url, default_port))}
    return {**etcd, node.api_server.secure_port: API} if node.is_api_host else etcd


def _concerned_services(plan: Plan, node: Node) -> set[str]:
    """Return the services whose ports must close, or open, for this plan."""
    if concerns.is_only_fenced(plan, node):
        return set()
    return concerns.stopped_services(plan, node) | ({ETCD} if concerns.needs_etcd(plan, node) else set())


class Listeners(Surveyed, id="Listeners"):
    """Only etcd and the API server use their ports."""

    advice = "Stop the other process on the port."
    if_ignored = "the port stays taken, and the run halts after it has stopped services"
    collectors = (CONFIG,)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the time for retries, because a container may be restarting."""
        return RESTART_SECONDS

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts on which a port must close or open."""
        return isinstance(host, Node) and bool(_concerned_services(plan, host))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the listening sockets and the runtime's containers, both with their processes."""
        if not self.concerns(target.plan, target.host):
            return ()
        pods = [name for name in (ETCD, API) if has_pods(target) and not target.plan.runs_as.unit_of(name)]
        units = [
            target.plan.runs_as.unit_of(name) for name in target.plan.unit_services(target.node) if name in (ETCD, API)
        ]
        return [
            read_only_script(
                LISTENERS_SCRIPT, "|".join(map(str, [*service_ports(target.node), METRICS_PORT])), *units, *pods
            )
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each socket separately: programs may share a port on different addresses. A dead cluster has none."""
        configs = member_configs(answers)
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            if not result.ok:
                do = f"correct the error, so that this command works: {ssh_command(node, 'ss', '-ltnp')}"
                saw = f"cannot list the processes that use the ports of etcd and the API server: {result.tail()}"
                yield self.blocks(node.name, saw, do)
                continue
            listening = parse_listening_sockets(result.out)
            if listening.has_runtime or plan.repair:  # otherwise, the check of the runtime reports that
                yield from self._judge_sockets(plan, node, listening, configs.get(node))

    def _judge_sockets(
        self, plan: Plan, node: Node, listening: ListeningSockets, member: MemberConfig | None
    ) -> Iterator[Finding]:
        api = node.api_server
        sockets = [
            socket
            for socket in listening.sockets
            if socket.port != api.secure_port or api.collides_with(socket.address)
        ]
        service_by_port = service_ports(node)
        if member and _serves_metrics_on_usual_port(member):
            service_by_port = {METRICS_PORT: ETCD, **service_by_port}
        foreign = []
        for socket in sockets:
            service = service_by_port.get(socket.port, "")
            if service in _concerned_services(plan, node) and _is_foreign(
                listening, socket, service, plan.runs_as.unit_of(service)
            ):
                foreign.append((socket, service))
        if foreign:
            yield from self._report_foreign_sockets(plan, node, listening, foreign)
        elif sockets:
            owners = "the planned services" if plan.unit_services(node) else "kubeadm's containers"
            used_ports = listed(sorted({socket.port for socket in sockets}))
            yield self.ok(node.name, f"only {owners} use the ports {used_ports}")
        else:
            yield self.ok(node.name, "nothing listens on the ports of etcd and the API server")

    def _report_foreign_sockets(
        self, plan: Plan, node: Node, listening: ListeningSockets, foreign: Sequence[tuple[Socket, str]]
    ) -> Iterator[Finding]:
        descriptions = []
        operation = "repair" if plan.repair else "restore"
        for socket, name in foreign:
            users = (
                listed(listening.describe_process(*process) for process in socket.processes)
                or "an unknown process (not shown by ss)"
            )
            state = "is not running" if name not in listening.containers else "is also running"
            owner = plan.runs_as.unit_of(name) or f"kubeadm's container {name}, which {state} according to crictl"
            descriptions.append(f"{socket.address}:{socket.port} is used by {users}, not by {owner}")
        processes = [process for socket, _ in foreign for process in socket.processes]
        units = [listening.stoppable_unit(pid) for _, pid in processes if listening.stoppable_unit(pid)]
        pids = ",".join(dict.fromkeys(str(pid) for _, pid in processes))
        command = ssh_command(node, "ps", "-fp", pids) if pids else ssh_command(node, "ss", "-ltnp")
        do = (
            "stop the other process, or set its container runtime in the kubelet's settings; to see the process: "
            f"{command}"
        )
        if plan.unit_services(node):
            do = f"correct spec.etcd and spec.controlPlane in the plan, or stop the other process: {command}"
        elif units:
            stop = ssh_command(node, "systemctl", "disable", "--now", units[0])
            do = f"stop the other process, then check whether the cluster works again without a {operation}: {stop}"
        yield self.blocks(
            node.name,
            "; ".join(descriptions),
            f"a {operation} does not free the port; {do}{concerns.suggest_leaving_out(plan, node)}",
        )


def _serves_metrics_on_usual_port(member: MemberConfig) -> bool:
    addresses = filter(None, (host_and_port(url, 0) for url in member.urls("listen-metrics-urls")))
    return any(port == METRICS_PORT for _, port in addresses)


def _is_foreign(listening: ListeningSockets, socket: Socket, name: str, unit: str) -> bool:
    """Return True if no process of the socket belongs to the unit or container; without one, if no container runs."""
    if unit:
        return not any(
            listening.stoppable_unit(pid) == unit or listening.is_container(pid, unit) for _, pid in socket.processes
        )
    if not listening.has_runtime:  # a repair starts the runtime, whose containers may have outlived it
        return any(process != name for process, _ in socket.processes)
    if not socket.processes:
        return name not in listening.containers
    return not any(listening.is_container(pid, name) for _, pid in socket.processes)


class RuntimeAfterUpload(Runtime, id="RuntimeAfterUpload"):
    """The container runtime answers the uploaded crictl."""

    after_upload = True

    def applies(self, plan: Plan) -> bool:
        """Apply only to a plan that uploads tools.

        This check runs after all preparations, before anything is stopped.
        """
        return bool(plan.tools.upload)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask the same questions, if crictl is among the uploads."""
        return _with_uploaded_crictl(Runtime(), target)


class ListenersAfterUpload(Listeners, id="ListenersAfterUpload"):
    """The uploaded crictl shows only kubeadm's containers on the ports."""

    def applies(self, plan: Plan) -> bool:
        """Apply only to a plan that uploads tools."""
        return bool(plan.tools.upload)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask the same questions, if crictl is among the uploads."""
        return _with_uploaded_crictl(Listeners(), target)


def _with_uploaded_crictl(check: Check, target: Target) -> Sequence[Command]:
    if "crictl" not in tools.uploaded_tools(target.plan, target.inputs):
        return ()
    return [tools.with_crictl(target, command) for command in check.host_commands(target)]
