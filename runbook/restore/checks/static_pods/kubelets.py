"""Check the kubelet and the container runtime of each host, and the owner that the plan names."""

from collections.abc import Iterator, Mapping, Sequence

from runbook.base import untrusted
from runbook.base.text import listed, plural
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES
from runbook.control_plane.checks.facts.host import API_URLS, KUBELET_UNIT
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.supervisors.static_pods import crictl
from runbook.hosts.commands import (
    has_pods,
    is_api_host,
    is_member,
    read_only_command,
    read_only_script,
    runtime_command,
    ssh_command,
)
from runbook.hosts.programs import tools
from runbook.plan import check_ids
from runbook.plan.check import Answers, Check, hosts_that_answered
from runbook.plan.finding import NO_ACTION, Finding, Rank, Severity
from runbook.plan.network_address import host_of, is_self_url
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.preflight.members import is_down
from runbook.restore.checks.preflight.node_names import node_addresses

LIST_CONTAINERS = read_only_command("crictl", "ps", "-a", "-o", "json")


def _parse_containers(result: Result) -> Sequence[crictl.RuntimeContainer] | None:
    try:
        return crictl.parse_containers(result.out) if result.ok else None
    except untrusted.ParseError:
        return None


class KubeletActive(Surveyed, id="KubeletActive"):
    """The kubelet is active on every host."""

    advice = "Start the kubelet."
    if_ignored = "no static pod stops or starts on that host, and the run halts with the cluster down"
    collectors = (KUBELET_UNIT,)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select all hosts, including the workers."""
        return True

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on an inactive kubelet, because it does not stop or start pods."""
        for host, state in KUBELET_UNIT.with_workers(answers).items():
            if state == "active":
                yield self.ok(host.name, "active")
            elif state == "inactive" and isinstance(host, Node) and plan.as_restore.start_kubelet:
                yield self.ok(host.name, "stopped; the run starts it once the restored data is in place")
            else:
                do = f"start the kubelet: {ssh_command(host, 'systemctl', 'start', 'kubelet')}"
                has_stacked_member = host in plan.members and plan.is_stacked
                if state == "inactive" and has_stacked_member and not inputs.generation.is_rollback:
                    why = "an etcd that has lost its data would start as an empty cluster"
                    do = f"if the cluster is down, set spec.restore.startKubelet: true, because {why}. Otherwise {do}"
                yield self.blocks(host.name, f"the kubelet is {state or 'not active'}", do)


class Runtime(Check, id=check_ids.RUNTIME):
    """The container runtime answers on every control-plane host."""

    advice = "Start the container runtime, or correct its endpoint in the kubelet's settings."
    if_ignored = "the run cannot see the host's containers, and halts, possibly with the cluster down"
    after_upload = False

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the containers, with the same command as the steps."""
        return [LIST_CONTAINERS] if has_pods(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if crictl cannot list the containers.

        Without crictl, the steps cannot confirm that a container is gone.
        """
        for node, (result,) in hosts_that_answered(answers, plan.nodes):
            containers = _parse_containers(result)
            if result.code == 127 and not self.after_upload:  # the check of all tools reports a missing crictl
                if "crictl" in tools.uploaded_tools(plan, inputs):
                    saw = "the host has no crictl, so its runtime and its ports are checked only after the upload"
                    yield self.warns(
                        node.name,
                        saw,
                        "no action needed: the run checks them before it stops anything",
                        rank=Rank.MINOR,
                    )
            elif containers is None:
                saw = f"`crictl ps` fails: {result.tail()}"
                do = (
                    "start the container runtime, or correct its endpoint in the kubelet's settings (or in "
                    "/etc/crictl.yaml, if the kubelet's settings have no endpoint); to test it: "
                    f"{runtime_command(node, 'crictl', 'info')}"
                )
                yield self.blocks(node.name, saw, do)
            else:
                yield self.ok(
                    node.name, f"{plural(sum(container.running for container in containers), 'running container')}"
                )


class KubeletObeys(Surveyed, id=check_ids.KUBELET_OBEYS):
    """Every kubelet can reach an API server."""

    advice = "No action needed."
    skip_on_catch_up = True
    severity = Severity.WARNS
    collectors = (CONTROL_PLANE_NODES, API_URLS)

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the containers, as the check of the runtime does."""
        return [LIST_CONTAINERS] if is_api_host(target) and has_pods(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of kubelets that cannot reach an API server.

        A kubelet that started while its API server was down deletes no pod until it has reached that server. That
        server is the one in its kubelet.conf (the kubelet's "sources are ready").
        """
        serving: dict[str, bool] = {}
        server_by_node: dict[str, str] = {}
        for node, (result,) in hosts_that_answered(answers, plan.api_hosts):
            containers = _parse_containers(result)
            if containers is None:
                continue
            is_api_down = is_down(
                CONTROL_PLANE_NODES.of(answers)[node].error
            )  # a crash-looping container may run just now
            serving[node.name] = (
                any(container.running and container.name == "kube-apiserver" for container in containers)
                and not is_api_down
            )
            server_by_node[node.name] = next(iter(API_URLS.of(answers)[node]), "")
        cut_off = [name for name in serving if not _is_server_reachable(plan, server_by_node[name], name, serving)]
        if cut_off:
            names = listed(cut_off)
            saw = (
                f"the kubelets on {names} cannot reach an API server; a kubelet that was started after the API server "
                "went down does not stop pods"
            )
            do = "no action needed: runbook restarts such a kubelet, and stops the pods itself"
            yield self.warns("", saw, do, NO_ACTION)
        elif serving:
            yield self.ok("", "every kubelet can reach an API server")


def _is_server_reachable(plan: Plan, server: str, name: str, serving: Mapping[str, bool]) -> bool:
    """Return True if the API server at this URL works, as seen from the node ``name``.

    An address outside the plan is a load balancer or a virtual IP, which leads to any working API server.
    """
    host = host_of(server)
    if is_self_url(server) and host:
        return serving[name]
    for node in plan.api_hosts:
        if host in {node.name, *node_addresses(node)}:
            return serving.get(node.name, False)
    return any(serving.values())


MISSING_OWNER_SCRIPT = shell("missing_owner", "kubelets.OWNER")


class OwnerExists(Check, id="OwnerExists"):
    """The data owner in the plan exists on every control-plane host."""

    advice = "Set `spec.restore.owner: keep`."
    if_ignored = "the preparation fails, and is undone"

    def applies(self, plan: Plan) -> bool:
        """Apply unless the owner is ``keep``, the default, which gives the new data the old data's owner."""
        return plan.as_restore.owner != "keep"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the names that the host does not know."""
        user, _, group = target.plan.as_restore.owner.partition(":")
        return [read_only_script(MISSING_OWNER_SCRIPT, user, group or user)] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on a user or group that the host does not know. Numeric IDs need no name."""
        for node, (result,) in hosts_that_answered(answers, plan.members):
            unknown = [line for line in result.out.splitlines() if line.strip() and not line.split()[-1].isdigit()]
            if unknown or not result.ok:
                do = "set spec.restore.owner: keep; if etcd.yaml runs etcd as another user, set that user's numeric ID"
                missing = f"the host has no {' and no '.join(unknown)}"
                yield self.blocks(node.name, missing if unknown else f"cannot look up the owner: {result.tail()}", do)
            else:
                yield self.ok(node.name, plan.as_restore.owner)
