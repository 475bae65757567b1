"""After a move, check that the cluster reaches the hosts, and that clients and workers reach the cluster."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from urllib.parse import quote

from runbook.base.text import listed, plural
from runbook.checks.facts.host import MACHINE
from runbook.checks.preflight.node_names import kube_name, workers_of
from runbook.checks.preflight.snapshot_content import names as some
from runbook.checks.preflight.workers import nodes_of, now_and_later, renewed
from runbook.checks.verify.workloads import CHECK_API_SERVERS, GRACE, LISTING, OnCluster
from runbook.cluster import clients, node_listing
from runbook.model.check import UNVERIFIED_RESULT, Answers, hosts_that_answered
from runbook.model.finding import ADVICE_FOR_LATER, Finding
from runbook.model.network_address import host_of, is_self_address, normalize_host, parse_ip_address
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.survey.facts.machine import Machine

SERVICE = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"
_VARIABLE = "KUBERNETES_SERVICE_HOST"
_PINNED = (
    'jsonpath={range .items[*]}{.kind}/{.metadata.namespace}/{.metadata.name}{" "}'
    '{.spec.template.spec..env[?(@.name=="' + _VARIABLE + '")].value}{"\\n"}{end}'
)


def _askers(target: Target) -> list[str]:
    """Return the hosts that have moved, or else the first one with an API server."""
    present = [node.name for node in target.plan.api_hosts if node.name not in target.inputs.absent]
    return list(filter(target.plan.find_move, present)) or present[:1]


def _to_kubelet(target: Target, name: str) -> Command:
    return clients.kubectl(target, "get", "--raw", f"/api/v1/nodes/{name}/proxy/healthz")


def _pinned(target: Target) -> list[Command]:
    words = ("get", "daemonsets,deployments,statefulsets", "--all-namespaces", "-o", _PINNED)
    return (
        [replace(clients.kubectl(target, *words, timeout=LISTING), large_output=True)]
        if target.name in _askers(target)[:1]
        else []
    )


def _left_behind(plan: Plan, listing: str) -> Iterator[str]:
    """Yield the workloads with an old address. If the plan lacks that, any address that it does not have may be one."""
    olds = {normalize_host(one.old_address) for one in plan.readdress}
    known = {*(node.address for node in plan.nodes), host_of(plan.endpoint)}
    for name, *values in filter(None, map(str.split, listing.splitlines())):
        for value in dict.fromkeys(map(normalize_host, values)):
            if value not in known and (
                value in olds or ("" in olds and parse_ip_address(value) and not is_self_address(value))
            ):
                yield f"{name.lower()} ({value})"


class Moved(OnCluster, id="Moved"):
    """The endpoint, the Service `kubernetes` and the Nodes lead to the new addresses."""

    advice = "Give the load balancer or the DNS name the new addresses, and look for `--node-ip` in the kubelet's unit."
    guards = UNVERIFIED_RESULT
    collectors = (MACHINE,)

    def applies(self, plan: Plan) -> bool:
        """Only if addresses or the endpoint have changed."""
        return bool(plan.readdress or plan.endpoint)

    def of(self, target: Target) -> Sequence[Command]:
        """The Nodes, a request through the endpoint, and the Service's addresses."""
        if target.name not in _askers(target):
            return ()
        endpoint, service = (
            clients.kubectl_at_endpoint(target, "get", "--raw", "/readyz"),
            clients.kubectl(target, "get", "--raw", SERVICE),
        )
        return [node_listing.ask(target, LISTING), endpoint, service]

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """A request to the kubelet, on the way that `kubectl logs` takes, and the workloads' API servers."""
        if target.name not in answers:
            return ()
        return [
            _to_kubelet(target, quote(kube_name(target.node, nodes_of(answers[target.name][0])), "")),
            *_pinned(target),
        ]

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """The same, for the preview."""
        return [_to_kubelet(target, "$NODE"), *_pinned(target)] if self.host_commands(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A cluster that no client reaches is not repaired, even if only a person can correct its load balancer."""
        for node, results in hosts_that_answered(answers, plan.api_hosts):
            machine = MACHINE.of(answers).get(node, Machine())
            found = list(self._of_host(node, machine, *results[:4]))
            for workloads in results[4:]:
                found += self._of_workloads(plan, workloads)
            yield from found or [self.ok(node.name, "the endpoint answers, and the Node has the host's address")]

    def _of_workloads(self, plan: Plan, listing: Result) -> Iterator[Finding]:
        """A network plugin that replaces kube-proxy has the API server's own address."""
        if not listing.ok:
            saw = f"cannot list the workloads: {listing.tail(1)}"
            yield self.warns("", saw, f"look for an old address in each workload's {_VARIABLE}", ADVICE_FOR_LATER)
        elif stale := list(_left_behind(plan, listing.out)):
            saw = f"the {_VARIABLE} of these is no address of the plan's hosts: {some(stale)}"
            yield self.warns(
                "", saw, f"correct an old address in {some(stale)} with `kubectl set env`", ADVICE_FOR_LATER
            )

    def _of_host(
        self, node: Node, own: Machine, listing: Result, endpoint: Result, service: Result, kubelet: Result
    ) -> Iterator[Finding]:
        nodes, has = nodes_of(listing), own.own_addresses
        if not listing.ok:
            yield self.blocks(node.name, f"cannot list the nodes: {listing.tail(1)}", CHECK_API_SERVERS)
            return
        if not endpoint.ok:
            saw = f"the endpoint in {node.paths.kubeconfig} does not answer: {endpoint.tail(1)}"
            yield self.blocks(node.name, saw, "give the load balancer or the DNS name the new addresses")
        internal = next((one.internal for one in nodes if one.name == kube_name(node, nodes)), "")
        if has and internal and internal not in has:
            saw = f"the Node still has the address {internal}, so `kubectl logs` fails"
            yield self.blocks(node.name, saw, "look for --node-ip in `systemctl cat kubelet`, and read its log")
        elif not kubelet.ok and "(NotFound)" not in kubelet.err:
            saw = f"`kubectl logs` fails, because the API server cannot ask this kubelet: {kubelet.tail(1)}"
            do = "open the kubelet's port at the new address; approve its request if `kubectl get csr` shows one"
            yield replace(self.warns(node.name, saw, do, ADVICE_FOR_LATER), retry_seconds=GRACE)
        if service.ok and has and not any(f'"{address}"' in service.out for address in has):
            saw = f"the Service `kubernetes` leads to none of {listed(has[:5])}"
            yield replace(
                self.warns(node.name, saw, "check --advertise-address of the API server"), retry_seconds=GRACE
            )


class WorkersFollow(OnCluster, id="WorkersFollow"):
    """The workers renew their Leases, and are Ready."""

    advice = "On the worker, correct the server in /etc/kubernetes/kubelet.conf, and restart the kubelet."
    guards = UNVERIFIED_RESULT

    def applies(self, plan: Plan) -> bool:
        """Only if addresses or the endpoint have changed."""
        return bool(plan.readdress or plan.endpoint) and plan.verify.nodes_ready

    def of(self, target: Target) -> Sequence[Command]:
        """The Nodes, from one host."""
        return [node_listing.ask(target, LISTING)] if target.name in _askers(target)[:1] else ()

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """One heartbeat, if there are workers: a Node that has lost the API stays Ready for a while."""
        return (
            self.possible_follow_ups(target)
            if any(not one.control_plane for one in nodes_of(answers[target.name][0]))
            else ()
        )

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """The Leases, now and one heartbeat later."""
        return now_and_later(node_listing.all_heartbeats(target)) if self.host_commands(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The run answers only for the workers that it could log in to. The other check reports a missing list."""
        for _, (listing, *leases) in hosts_that_answered(answers, plan.api_hosts):
            workers, alive = [one for one in nodes_of(listing) if not one.control_plane], renewed(leases)
            told = [name for name, host in workers_of(plan, workers).items() if host not in inputs.workers.unfit]
            if silent := [name for name in told if name not in alive]:
                yield self.blocks(
                    "", f"these workers do not reach the API: {some(silent)}", "read their kubelets' logs"
                )
            elif late := [one.name for one in workers if not (one.ready and one.name in alive)]:
                do = f"on {some(late)}, check the server in /etc/kubernetes/kubelet.conf, and restart the kubelet"
                yield replace(
                    self.warns("", f"these workers are not Ready: {some(late)}", do, ADVICE_FOR_LATER),
                    retry_seconds=GRACE,
                )
            else:
                yield self.ok("", f"{plural(len(workers), 'worker')} Ready")
