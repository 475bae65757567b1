"""After a move, check that the cluster reaches the hosts, and that clients and workers reach the cluster."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from urllib.parse import quote

from runbook.base.text import listed, plural
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.host import MACHINE
from runbook.control_plane.checks.surveyed import Fact
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.records.machine import MachineFacts
from runbook.hosts.programs import clients, node_listing
from runbook.plan.check import UNVERIFIED_RESULT, Answers
from runbook.plan.finding import ADVICE_FOR_LATER, Finding
from runbook.plan.network_address import host_of, is_self_address, normalize_host, parse_ip_address
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import describe_failure
from runbook.restore.checks.preflight.node_names import find_node_name, match_workers
from runbook.restore.checks.preflight.snapshot_content import format_names as some
from runbook.restore.checks.preflight.workers import WorkerNodes, find_renewed_leases, now_and_later, parse_nodes
from runbook.restore.checks.verify.workloads import CHECK_API_SERVERS, GRACE_SECONDS, LISTING_SECONDS, ClusterCheck

SERVICE_ENDPOINTS_PATH = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"
_VARIABLE = "KUBERNETES_SERVICE_HOST"
_VARIABLE_BY_WORKLOAD = (
    'jsonpath={range .items[*]}{.kind}/{.metadata.namespace}/{.metadata.name}{" "}'
    '{.spec.template.spec..env[?(@.name=="' + _VARIABLE + '")].value}{"\\n"}{end}'
)


def _hosts_to_ask(target: Target) -> list[str]:
    """Return the hosts that have moved, or else the first one with an API server."""
    present = [node.name for node in target.plan.api_hosts if node.name not in target.inputs.absent]
    return list(filter(target.plan.find_move, present)) or present[:1]


def _kubelet_question(target: Target, name: str) -> Command:
    return clients.kubectl(target, "get", "--raw", f"/api/v1/nodes/{name}/proxy/healthz")


@dataclass(frozen=True)
class Reachability:
    """One host's requests: for the Nodes, through the endpoint, for the Service's addresses, and to its kubelet."""

    listing: Result
    endpoint: Result
    service: Result
    kubelet: Result


def _try_routes(visit: Visit) -> Collecting[Reachability]:
    """Send a host's requests. The request to the kubelet takes the same route as `kubectl logs`."""
    target = visit.target
    answers = yield {
        "listing": node_listing.nodes_question(target, LISTING_SECONDS),
        "endpoint": clients.kubectl_at_endpoint(target, "get", "--raw", "/readyz"),
        "service": clients.kubectl(target, "get", "--raw", SERVICE_ENDPOINTS_PATH),
    }
    node_name = find_node_name(target.node, parse_nodes(answers["listing"]))
    kubelet = (yield {"kubelet": _kubelet_question(target, quote(node_name, ""))})["kubelet"]
    return Reachability(**answers, kubelet=kubelet)


def _is_first_to_ask(visit: Visit) -> bool:
    return visit.target.name in _hosts_to_ask(visit.target)[:1]


def _list_pinned_workloads(visit: Visit) -> Collecting[Result]:
    words = ("get", "daemonsets,deployments,statefulsets", "--all-namespaces", "-o", _VARIABLE_BY_WORKLOAD)
    question = replace(clients.kubectl(visit.target, *words, timeout=LISTING_SECONDS), large_output=True)
    return (yield {"workloads": question})["workloads"]


REACHABILITY = Fact(
    "reachability",
    "the routes to the host",
    Cost.REQUEST,
    _try_routes,
    lambda visit: visit.target.name in _hosts_to_ask(visit.target),
    lambda target: [_kubelet_question(target, "$NODE")],
    keeps_failures=True,
)
PINNED_WORKLOADS = Fact(
    "pinned_workloads", "the workloads", Cost.CLUSTER, _list_pinned_workloads, _is_first_to_ask, keeps_failures=True
)
"""Each workload with the API server's address, if it has one in its variables."""


def _find_stale_workloads(plan: Plan, listing: str) -> Iterator[str]:
    """Yield the workloads with an old address. If the plan lacks that, any address that it does not have may be one."""
    old_addresses = {normalize_host(move.old_address) for move in plan.readdress}
    lacks_old_address = "" in old_addresses
    planned = {*(node.address for node in plan.nodes), host_of(plan.endpoint)}
    for workload, *values in filter(None, map(str.split, listing.splitlines())):
        for address in dict.fromkeys(map(normalize_host, values)):
            may_be_old = lacks_old_address and parse_ip_address(address) and not is_self_address(address)
            if address not in planned and (address in old_addresses or may_be_old):
                yield f"{workload.lower()} ({address})"


class Moved(ClusterCheck, id="Moved"):
    """The endpoint, the Service `kubernetes` and the Nodes point to the new addresses."""

    advice = "Give the load balancer or the DNS name the new addresses, and look for `--node-ip` in the kubelet's unit."
    guards = UNVERIFIED_RESULT
    collectors = (MACHINE, REACHABILITY, PINNED_WORKLOADS)

    def applies(self, plan: Plan) -> bool:
        """Apply only if addresses or the endpoint have changed."""
        return bool(plan.readdress or plan.endpoint)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report whatever still points to an old address.

        A cluster that no client reaches is not repaired, even if only a person can correct its load balancer.
        """
        for node, requests in REACHABILITY.of(answers).items():
            machine = MACHINE.of(answers).get(node, MachineFacts())
            findings = list(self._judge_host(node, machine.own_addresses, requests))
            if workloads := PINNED_WORKLOADS.of(answers).get(node):
                findings += self._judge_workloads(plan, workloads)
            yield from findings or [self.ok(node.name, "the endpoint answers, and the Node has the host's address")]

    def _judge_workloads(self, plan: Plan, listing: Result) -> Iterator[Finding]:
        """Warn of workloads that have an old address.

        A network plugin that replaces kube-proxy has the API server's own address.
        """
        if not listing.ok:
            saw = f"cannot list the workloads: {listing.tail(1)}"
            yield self.warns("", saw, f"look for an old address in each workload's {_VARIABLE}", ADVICE_FOR_LATER)
        elif stale := list(_find_stale_workloads(plan, listing.out)):
            saw = f"{_VARIABLE} in these workloads is not an address of the plan's hosts: {some(stale)}"
            yield self.warns(
                "",
                saw,
                f"if that is an old address, correct it in {some(stale)} with `kubectl set env`",
                ADVICE_FOR_LATER,
            )

    def _judge_host(self, node: Node, addresses: Sequence[str], requests: Reachability) -> Iterator[Finding]:
        if not requests.listing.ok:
            yield self.blocks(node.name, f"cannot list the nodes: {requests.listing.tail(1)}", CHECK_API_SERVERS)
            return
        if not requests.endpoint.ok:
            saw = f"the endpoint in {node.paths.kubeconfig} does not answer: {requests.endpoint.tail(1)}"
            yield self.blocks(node.name, saw, "give the load balancer or the DNS name the new addresses")
        kube_nodes = parse_nodes(requests.listing)
        node_name = find_node_name(node, kube_nodes)
        node_address = next((kube_node.internal for kube_node in kube_nodes if kube_node.name == node_name), "")
        if addresses and node_address and node_address not in addresses:
            saw = f"the Node still has the address {node_address}, so `kubectl logs` fails"
            yield self.blocks(node.name, saw, "look for --node-ip in `systemctl cat kubelet`, and read its log")
        elif not requests.kubelet.ok and "(NotFound)" not in requests.kubelet.err:
            saw = f"`kubectl logs` fails, because the API server cannot reach this kubelet: {requests.kubelet.tail(1)}"
            do = (
                "open the kubelet's port at the new address; approve the kubelet's certificate request if `kubectl "
                "get csr` shows one"
            )
            yield replace(self.warns(node.name, saw, do, ADVICE_FOR_LATER), retry_seconds=GRACE_SECONDS)
        is_in_service = any(f'"{address}"' in requests.service.out for address in addresses)
        if requests.service.ok and addresses and not is_in_service:
            saw = f"the Service `kubernetes` points to none of {listed(addresses[:5])}"
            warning = self.warns(node.name, saw, "check --advertise-address of the API server")
            yield replace(warning, retry_seconds=GRACE_SECONDS)


def _lease_questions(target: Target) -> dict[str, Command]:
    return now_and_later(node_listing.all_heartbeats_question(target))


def _watch_workers(visit: Visit) -> Collecting[WorkerNodes]:
    """Watch one heartbeat, if there are workers: a Node that has lost the API stays Ready for a while."""
    listing = (yield {"listing": node_listing.nodes_question(visit.target, LISTING_SECONDS)})["listing"]
    if not listing.ok:
        raise ParseError(describe_failure(listing))
    workers = [node for node in parse_nodes(listing) if not node.control_plane]
    if not workers:
        return WorkerNodes()
    leases = yield _lease_questions(visit.target)
    return WorkerNodes(workers, find_renewed_leases(**leases))


WORKERS_AFTER_MOVE = Fact(
    "workers_after_move",
    "the workers",
    Cost.CLUSTER,
    _watch_workers,
    _is_first_to_ask,
    lambda target: list(_lease_questions(target).values()),
    keeps_failures=True,
)


class WorkersFollow(ClusterCheck, id="WorkersFollow"):
    """The workers renew their Leases, and are Ready."""

    advice = "On the worker, correct the server in /etc/kubernetes/kubelet.conf, and restart the kubelet."
    guards = UNVERIFIED_RESULT
    collectors = (WORKERS_AFTER_MOVE,)

    def applies(self, plan: Plan) -> bool:
        """Apply only if addresses or the endpoint have changed."""
        return bool(plan.readdress or plan.endpoint) and plan.verify.nodes_ready

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the workers that have not followed. Only those that the run could log in to block."""
        for workers in WORKERS_AFTER_MOVE.of(answers).values():
            redirected = [
                name for name, host in match_workers(plan, workers.nodes).items() if host not in inputs.workers.unfit
            ]
            if silent := [name for name in redirected if name not in workers.renewing]:
                saw = f"these workers do not reach the API: {some(silent)}"
                yield self.blocks("", saw, "read their kubelets' logs")
            elif late := [node.name for node in workers.nodes if not (node.ready and node.name in workers.renewing)]:
                do = f"on {some(late)}, check the server in /etc/kubernetes/kubelet.conf, and restart the kubelet"
                warning = self.warns("", f"these workers are not Ready: {some(late)}", do, ADVICE_FOR_LATER)
                yield replace(warning, retry_seconds=GRACE_SECONDS)
            else:
                yield self.ok("", f"{plural(len(workers.nodes), 'worker')} Ready")
