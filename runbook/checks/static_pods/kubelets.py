"""Check the kubelet and the container runtime of each host, and the owner that the plan names."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from runbook.base import untrusted
from runbook.base.text import listed, plural
from runbook.checks.preflight.members import control_planes_listing, is_down
from runbook.checks.preflight.peer_network import api_address
from runbook.checks.scripts import shell
from runbook.cluster import tools
from runbook.hosts.commands import ask, has_pods, is_api_host, is_member, is_node, script, ssh_command
from runbook.model.check import Answers, Check, heard, places
from runbook.model.finding import NO_ACTION, Finding, Severity
from runbook.model.network_address import host_and_port, loops_back
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, RunInputs, Target
from runbook.supervisors.static_pods import crictl


class KubeletActive(Check, id="KubeletActive"):
    """The kubelet is active on every host."""

    advice = "Start the kubelet."

    def asks(self, n: Target) -> Sequence[Command]:
        """The state of the kubelet's systemd unit."""
        return [ask("systemctl", "is-active", "kubelet")] if has_pods(n) or not is_node(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """An inactive kubelet does not stop or start pods."""
        for place, (result,) in heard(answers, places(plan)):
            state = result.out.strip()
            if result.ok and state == "active":
                yield self.ok(place.name, "active")
            elif state == "inactive" and isinstance(place, Node) and plan.restore.start_kubelet:
                yield self.ok(place.name, "stopped; the run starts it once the restored data is in place")
            else:
                do = f"start the kubelet: {ssh_command(place, 'systemctl', 'start', 'kubelet')}"
                yield self.blocks(place.name, f"the kubelet is {state or result.tail() or 'not active'}", do)


class Runtime(Check, id="Runtime"):
    """The container runtime answers on every control-plane host."""

    advice = "Start the container runtime, or set its endpoint in `/etc/crictl.yaml`."
    after_upload = False

    def asks(self, n: Target) -> Sequence[Command]:
        """The same command as in the steps."""
        return [ask("crictl", "ps", "-a", "-o", "json")] if has_pods(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Without crictl, the steps cannot confirm that a container is gone."""
        for node, (result,) in heard(answers, plan.nodes):
            try:
                found = crictl.containers(result.out) if result.ok else None
            except untrusted.ParseError:
                found = None
            if result.code == 127 and not self.after_upload:  # the check of all tools reports a missing crictl
                if "crictl" in tools.uploaded(plan, bound):
                    saw = "the host has no crictl, so its runtime and its ports are checked only after the upload"
                    yield self.warns(node.name, saw, "no action needed: the run checks them before it stops anything")
            elif found is None:
                saw = f"`crictl ps` fails: {result.tail()}"
                do = (
                    "start the container runtime, or set its endpoint in /etc/crictl.yaml (runbook ignores "
                    f"CONTAINER_RUNTIME_ENDPOINT from the login); to test it: {ssh_command(node, 'crictl', 'info')}"
                )
                yield self.blocks(node.name, saw, do)
            else:
                yield self.ok(node.name, f"{plural(sum(c.running for c in found), 'running container')}")


class KubeletObeys(Check, id="KubeletObeys"):
    """Every kubelet can reach an API server."""

    advice = "No action needed."
    skip_on_catch_up = True
    severity = Severity.WARNS

    def asks(self, n: Target) -> Sequence[Command]:
        """The commands of three other checks, which run only once."""
        if not (is_api_host(n) and has_pods(n)):
            return ()
        return [ask("crictl", "ps", "-a", "-o", "json"), control_planes_listing(n), api_address(n)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A kubelet that started while its API server was down deletes no pod until it has reached that server.

        That server is the one in its kubelet.conf (the kubelet's "sources are ready").
        """
        serving: dict[str, bool] = {}
        through: dict[str, str] = {}
        for node, (result, nodes, address) in heard(answers, plan.api_hosts):
            try:
                found = crictl.containers(result.out) if result.ok else None
            except untrusted.ParseError:
                found = None
            if found is None:
                continue
            down = not nodes.ok and is_down(nodes.tail(1))  # a crash-looping container may run at this moment
            serving[node.name] = any(c.running and c.name == "kube-apiserver" for c in found) and not down
            through[node.name] = next(iter(address.out.split()), "")
        cut_off = [name for name in serving if not _reached(plan, through[name], name, serving)]
        if cut_off:
            who = listed(cut_off)
            saw = (
                f"the kubelets on {who} cannot reach an API server; a kubelet that has started since the API server "
                "went down does not stop pods"
            )
            do = "no action needed: runbook restarts such a kubelet, and stops the pods itself"
            yield self.warns("", saw, do, NO_ACTION)
        elif serving:
            yield self.ok("", "every kubelet can reach an API server")


def _reached(plan: Plan, server: str, name: str, serving: Mapping[str, bool]) -> bool:
    """Return True if the API server at this URL works, as seen from the node ``name``.

    An address outside the plan is a load balancer or a virtual IP, which leads to any working API server.
    """
    address = host_and_port(server, 0)
    host = address[0] if address else ""
    if loops_back(server) and host:
        return serving[name]
    for node in plan.api_hosts:
        urls = (*node.peer_urls, *node.client_urls)
        if host in {node.name, node.host.lower(), *(a[0] for url in urls if (a := host_and_port(url, 0)))}:
            return serving.get(node.name, False)
    return any(serving.values())


OWNER = shell("missing_owner", "kubelets.OWNER")


class OwnerExists(Check, id="OwnerExists"):
    """The data owner in the plan exists on every control-plane host."""

    advice = "Set `spec.restore.owner: keep`."

    def applies(self, plan: Plan) -> bool:
        """Not for ``keep``, the default: the new data gets the old data's owner."""
        return plan.restore.owner != "keep"

    def asks(self, n: Target) -> Sequence[Command]:
        """The names that the host does not know."""
        user, _, group = n.plan.restore.owner.partition(":")
        return [script(OWNER, user, group or user)] if is_member(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Numeric IDs need no name."""
        for node, (result,) in heard(answers, plan.members):
            unknown = [line for line in result.out.splitlines() if line.strip() and not line.split()[-1].isdigit()]
            if unknown or not result.ok:
                do = "set spec.restore.owner: keep; if etcd.yaml runs etcd as another user, set that user's numeric ID"
                missing = f"the host has no {' and no '.join(unknown)}"
                yield self.blocks(node.name, missing if unknown else f"cannot look up the owner: {result.tail()}", do)
            else:
                yield self.ok(node.name, plan.restore.owner)
