"""After the restore, check that the cluster works. Checks are repeated until they pass or their time is over."""

from abc import abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from urllib.parse import quote

from runbook.base import untrusted
from runbook.base.text import listed, plural
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors.static_pods import crictl
from runbook.engine.runs.local_checks import WITHHELD, approval_digest
from runbook.hosts.commands import (
    is_api_host,
    read_only_command,
    read_only_script,
    runtime_command,
    ssh_command,
)
from runbook.hosts.programs import etcd, kubernetes, node_listing
from runbook.hosts.programs.clients import kubectl, kubectl_words
from runbook.hosts.programs.kubernetes import GOES_WITH_A_NODE, format_node_deletion
from runbook.hosts.programs.tools import with_crictl
from runbook.plan import repair_order
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.plan.finding import ADVICE_FOR_LATER, Finding, Severity
from runbook.plan.known_answers import ANY_EXIT_CODE, ONLY_SUCCESS
from runbook.plan.network_address import host_and_port, parse_ip_address
from runbook.plan.plan import Node, Plan
from runbook.plan.services import COMPONENTS, KUBE_SYSTEM
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION
from runbook.restore.checks.local_scripts import directory_of_check
from runbook.restore.checks.preflight.node_names import find_node_name, has_any_address, match_workers, parse_node_name
from runbook.restore.checks.preflight.snapshot_content import format_names as some

REQUEST_SECONDS = 10.0
RBAC_LOAD_SECONDS = 5.0
"""Seconds during which an API server may answer 403 after it becomes ready; observed: two, on a busy machine."""
CHECK_API_SERVERS = "check the API servers' containers and logs on the control-plane hosts"


class ClusterCheck(Surveyed):
    """A check of the serving cluster."""

    def retry_seconds(self, plan: Plan) -> float:
        """Return the timeout for Nodes, because controllers need some time with a restored cluster."""
        return plan.timeouts.nodes_ready


LISTING_SECONDS = 30.0
"""Seconds for one page of a list."""


OUTSIDE_PLAN_KEY = "outside"
"""In a finding's data: the address of each control plane that the restore has left out, by the name of its Node."""
GRACE_SECONDS = 20.0
"""Seconds to wait for a Node that need not come back: two heartbeats."""
NODES_PER_SECOND = 50
"""Sets the pause between two listings, so that waiting loads neither a large cluster nor a slow line."""


def _read_snapshot_status(visit: Visit) -> Collecting[Result]:
    question = Command(("cat", "--", f"{visit.target.generation_dir}/snapshot.json"), REQUEST_SECONDS, changes=False)
    return (yield {"status": question})["status"]


RESTORED_SNAPSHOT = Fact(
    "restored_snapshot", "the restored snapshot", Cost.LOCAL, _read_snapshot_status, on_members, keeps_failures=True
)
"""What `etcdutl snapshot status` has said of it."""


class NodesReady(ClusterCheck, id="NodesReady"):
    """All nodes are Ready, with a heartbeat since the restore.

    The snapshot records a node as Ready if it was ready when the snapshot was taken. A heartbeat since the restore is a
    Lease written at a revision above the snapshot's; the clocks of hosts are not compared.
    """

    advice = "Check the kubelet's log on the node."
    guards = UNVERIFIED_RESULT
    proves = "{saw}"
    collectors = (RESTORED_SNAPSHOT,)
    cluster_facts = (RESTORED_SNAPSHOT.field, OWN_QUESTION)

    def applies(self, plan: Plan) -> bool:
        """Apply unless the plan turns this check off."""
        return plan.verify.nodes_ready

    def host_commands(self, target: Target) -> Sequence[Command]:
        """List the API's nodes and their Leases."""
        if not is_api_host(target):
            return ()
        return [
            node_listing.nodes_question(target, LISTING_SECONDS),
            node_listing.heartbeats_question(target, LISTING_SECONDS),
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on Nodes that are not ready, and give the reason. Absent nodes are ignored.

        Control planes outside the plan only warn: after a restore on the survivors, the dead ones never become ready.
        So do workers that were not seen to work before the run, and those outside the plan that have lost their Node.
        """
        try:
            reasons = _explain_nodes(plan, answers)
        except untrusted.ParseError as error:
            yield self.blocks("", f"cannot list the nodes: {error}", CHECK_API_SERVERS)
            return
        if not reasons:
            do = "go back with `runbook rollback`, then type `runbook triage`"
            yield self.blocks("", "the restored cluster has no nodes", do)
            return
        kube_nodes = tuple(reasons)
        absent = {find_node_name(node, kube_nodes) for node in plan.nodes if node.name in inputs.absent}
        outside = _find_unplanned_control_planes(plan, kube_nodes)
        planned = {find_node_name(node, kube_nodes) for node in plan.nodes}
        late = [node for node in kube_nodes if reasons[node] and node.name not in absent | outside]
        expected = planned | _find_expected_nodes(plan, inputs, late)
        awaited = {node.name: reasons[node] for node in late if node.name in expected}
        missing = sorted(set(inputs.workers.working) - {node.name for node in kube_nodes})
        awaited |= {name: "it has no Node" for name in missing if _must_register_again(name, inputs)}
        pause = min(GRACE_SECONDS, len(kube_nodes) / NODES_PER_SECOND)
        if awaited:
            host = next((node for node in plan.api_hosts if find_node_name(node, kube_nodes) in awaited), None)
            command = f": {ssh_command(host, 'journalctl', '-u', 'kubelet', '-n', '50')}" if host else ""
            saw = f"nodes not Ready: {some([f'{name} ({why})' for name, why in awaited.items()])}"
            yield replace(self.blocks("", saw, f"check their kubelets' logs{command}"), retry_pause=pause)
        else:
            without = f" while the run went on without {listed(inputs.absent)}" if inputs.absent else ""
            yield self.ok("", f"{plural(sum(not why for why in reasons.values()), 'node')} Ready{without}")
        if gone := [node.name for node in kube_nodes if reasons[node] and node.name in outside]:
            yield self._warn_of_gone_control_planes(plan, gone, kube_nodes)
        if unregistered := some([name for name in missing if name not in awaited]):
            saw = f"these workers were Ready before the run, and have no Node now: {unregistered}"
            do = f"restart the kubelet on these workers, because they have no Node until then: {unregistered}"
            yield self.warns("", saw, do, ADVICE_FOR_LATER)
        if excused := some([node.name for node in late if node.name not in awaited]):
            saw = f"these nodes are not Ready, and runbook did not see them working before the run either: {excused}"
            do = (
                f"check the nodes that are not Ready: {excused}; if a node comes back, restart its kubelet; "
                f"if it is gone for good, `{format_node_deletion(['NAME'])}` deletes it, with {GOES_WITH_A_NODE}"
            )
            yield replace(self.warns("", saw, do, ADVICE_FOR_LATER), retry_seconds=GRACE_SECONDS, retry_pause=pause)

    def _warn_of_gone_control_planes(
        self, plan: Plan, gone: Sequence[str], nodes: Sequence[kubernetes.KubeNode]
    ) -> Finding:
        saw = f"control planes outside the plan have not reported Ready since the restore: {listed(gone)}"
        kubeconfig = plan.api_hosts[0].paths.kubeconfig
        delete = format_node_deletion(gone, kubeconfig)
        join = "with the cluster's installer" if plan.runs_as.etcd_unit else "kubeadm join --control-plane"
        do = (
            f"if {listed(gone)} will not be back, delete each Node, with {GOES_WITH_A_NODE}: {delete}; "
            f"then join new ones: {join}"
        )
        addresses = {
            node.name: node.internal for node in nodes if node.name in gone and parse_ip_address(node.internal)
        }
        return self.warns("", saw, do, {**ADVICE_FOR_LATER, OUTSIDE_PLAN_KEY: addresses})


def _explain_nodes(plan: Plan, answers: Answers) -> dict[kubernetes.KubeNode, str]:
    """Return why each node is not ready, "" if it is. Raises ParseError if no host has a usable list."""
    statuses = [status for status in RESTORED_SNAPSHOT.of(answers).values() if status.ok]
    restored_revision = max((etcd.parse_snapshot_status(status.out).revision for status in statuses), default=None)
    errors = []
    for host, (listing, leases) in hosts_that_answered(answers, plan.api_hosts):
        if listing.ok and leases.ok:
            lease_revisions = node_listing.parse_heartbeats(leases.out)
            return {
                node: _why_not_ready(node, lease_revisions.get(node.name, 0), restored_revision)
                for node in node_listing.parse_nodes(listing.out)
            }
        failure = leases if listing.ok else listing
        errors.append(f"{host.name}: {failure.tail(1)}")
    raise untrusted.ParseError(listed(errors) or "no host was queried")


def _why_not_ready(node: kubernetes.KubeNode, lease_revision: int, restored_revision: int | None) -> str:
    if not node.ready:
        return node.why
    if restored_revision is None:  # a Lease may be as old as the snapshot
        return "its last heartbeat may be older than the restore"
    return "" if lease_revision > restored_revision else "no heartbeat since the restore"


def _find_expected_nodes(plan: Plan, inputs: RunInputs, nodes: Sequence[kubernetes.KubeNode]) -> set[str]:
    """Return the names of the control planes, and of the workers that worked before the run."""
    before = inputs.workers
    workers = match_workers(plan, nodes)
    unfit = set(before.unfit)
    not_ready = set(before.not_ready)
    working = set(before.working)

    def has_worked(node: kubernetes.KubeNode) -> bool:
        if workers.get(node.name) in unfit or node.name in not_ready:
            return False
        was_down_in_snapshot = not node.ready and node.since < before.began_at
        return node.name in working or (node.name in workers and not was_down_in_snapshot)

    return {node.name for node in nodes if node.control_plane or has_worked(node)}


def _must_register_again(node_name: str, inputs: RunInputs) -> bool:
    """Return True for the Node of a worker whose kubelet the run restarts. A kubelet registers once for each start."""
    worker = inputs.workers.planned.get(node_name)
    return worker is not None and worker not in (*inputs.workers.unfit, *inputs.absent)


def _find_unplanned_control_planes(plan: Plan, nodes: Sequence[kubernetes.KubeNode]) -> set[str]:
    """Return the control planes that are not in the plan; none if a planned node cannot be told from them."""
    planned = {find_node_name(node, nodes) for node in plan.api_hosts}
    control_planes = {node.name for node in nodes if node.control_plane}
    return control_planes - planned if planned <= control_planes else set()


@dataclass(frozen=True)
class ControlPlanePods:
    """A host's containers, its pods in kube-system, and the URLs of the probes that runbook has seen to pass."""

    containers: Result
    listing: Result
    passed_probes: frozenset[str] = frozenset()


def _has_static_pods(visit: Visit) -> bool:
    return is_api_host(visit.target) and bool(visit.target.plan.pod_services(visit.target.node))


def _probe_question(*urls: str) -> Command:
    return read_only_script(PROBES_SCRIPT, *urls, timeout=LISTING_SECONDS)


def _look_at_pods(visit: Visit) -> Collecting[ControlPlanePods]:
    """List the host's control-plane pods, and run the probes of those that are not ready yet.

    The containers' names contain the kubelet's name for this node. Without that name, list the pods that kubeadm has
    labelled.
    """
    target = visit.target
    crictl_ps = with_crictl(target, read_only_command("crictl", "ps", "-a", "-o", "json", answers=ONLY_SUCCESS))
    containers = (yield {"containers": crictl_ps})["containers"]
    node_name = parse_node_name(containers, COMPONENTS)
    selector = f"{NODE_SELECTOR}{quote(node_name)}" if node_name else "labelSelector=tier=control-plane"
    listing = (yield {"listing": _system_pods_question(target, selector)})["listing"]
    urls = [url for pod in _find_unprobed_pods(target.node, containers, listing) for url in pod.probes]
    if not urls:
        return ControlPlanePods(containers, listing)
    probes = (yield {"probes": _probe_question(*urls)})["probes"]
    return ControlPlanePods(containers, listing, frozenset(probes.out.splitlines()))


CONTROL_PLANE_PODS = Fact(
    "control_plane_pods",
    "the control-plane pods",
    Cost.REQUEST,
    _look_at_pods,
    _has_static_pods,
    lambda target: [_system_pods_question(target, f"{NODE_SELECTOR}$NODE"), _probe_question("$URLS")],
    keeps_failures=True,
)


class Pods(ClusterCheck, id="Pods"):
    """The control-plane pods of every node are ready.

    A kubelet that has just started takes up to 20 s to probe them. So a running pod also counts as ready if it passes
    its own probes, and has not crashed.
    """

    advice = "Check the containers on the host."
    guards = UNVERIFIED_RESULT
    proves = "control-plane pods are ready"
    collectors = (CONTROL_PLANE_PODS,)

    def applies(self, plan: Plan) -> bool:
        """Apply unless the plan turns this check off."""
        return plan.verify.pods

    def final_check(self) -> Check:
        """Return the check of all other pods, which are listed only once."""
        return _OtherPods()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block unless each host's own API server lists the host's pods as ready."""
        for node, state in CONTROL_PLANE_PODS.of(answers).items():
            try:
                pods = kubernetes.parse_pods(state.listing.out)
            except untrusted.ParseError as error:
                why = str(error) if state.listing.ok else state.listing.tail(1)
                yield self.blocks(node.name, f"cannot list the pods: {why}", CHECK_API_SERVERS)
                continue
            node_name = _find_node_name_in_pods(node, state.containers, pods)
            pods_by_name = {pod.name: pod for pod in pods}
            unprobed = _find_unprobed_pods(node, state.containers, state.listing)
            proven = [pod for pod in unprobed if state.passed_probes.issuperset(pod.probes)]
            faults = []
            for component in plan.pod_services(node):
                pod = pods_by_name.get(f"{component}-{node_name}")
                if pod is None:
                    faults.append(f"the pod {component}-{node_name} is missing")
                elif pod.phase != "Running" or not (pod.ready or pod in proven) or pod.waiting:
                    faults.append(f"the pod {pod.name} is {pod.waiting or pod.phase or 'not started'}, not ready")
            if faults:
                do = f"check the containers on this host: {runtime_command(node, 'crictl', 'ps', '-a')}"
                yield self.blocks(node.name, "; ".join(faults), do)
            else:
                yield self.ok(node.name, "the control-plane pods on this host are ready")


NODE_SELECTOR = "fieldSelector=spec.nodeName="
UNHEALTHY_PODS_SCRIPT = shell("unwell_pods", "verify.UNWELL")
PROBES_SCRIPT = shell("own_probes", "verify.PROBES")


def _find_unprobed_pods(node: Node, runtime: Result, listing: Result) -> list[kubernetes.KubePod]:
    """Return the control-plane pods that are not reported as ready, have never exited, and have probes on this host."""
    try:
        pods = kubernetes.parse_pods(listing.out)
        containers = crictl.parse_containers(runtime.out)
    except untrusted.ParseError:
        return []
    control_plane = [
        container for container in containers if container.namespace == KUBE_SYSTEM and container.name in COMPONENTS
    ]
    steady = {container.pod for container in control_plane} - {
        container.pod for container in control_plane if not container.running
    }

    def is_on_host(url: str) -> bool:
        host, _ = host_and_port(url, 0) or ("", 0)
        return host in ("127.0.0.1", "::1") or has_any_address(node, [host])

    waiting = (pod for pod in pods if not pod.ready and not pod.waiting and pod.name in steady)
    return [pod for pod in waiting if pod.probes and all(map(is_on_host, pod.probes))]


def _system_pods_question(target: Target, selector: str) -> Command:
    path = f"/api/v1/namespaces/{KUBE_SYSTEM}/pods?{selector}"
    return replace(kubectl(target, "get", "--raw", path, timeout=LISTING_SECONDS), large_output=True)


class _OtherPods(Check, id="Pods"):
    """The other pods only warn: they may have been unhealthy before."""

    severity = Severity.WARNS

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask one host to count the unhealthy pods."""
        first = next((node.name for node in target.plan.api_hosts if node.name not in target.inputs.absent), "")
        if target.name != first:
            return ()
        all_pages = max(LISTING_SECONDS, target.plan.timeouts.nodes_ready)
        return [read_only_script(UNHEALTHY_PODS_SCRIPT, *kubectl_words(target, LISTING_SECONDS), timeout=all_pages)]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Name the first unhealthy pods."""
        for _, (result,) in hosts_that_answered(answers, plan.api_hosts):
            *unwell, last = [line.removeprefix("unwell ") for line in result.out.splitlines()] or [""]
            match last.split():
                case ["counted", "0", total]:
                    yield self.ok("", f"none of {total} pods is unhealthy")
                case ["counted", count, total]:
                    saw = f"{count} of {total} pods are unhealthy, such as {listed(unwell)}"
                    do = "check whether they were unhealthy before the restore; if not, look at their events and logs"
                    yield self.warns("", saw, do)
                case _:
                    saw = f"cannot list the pods outside the control plane: {result.tail(1)}"
                    yield self.warns("", saw, "look at them yourself: kubectl get pods -A")


def _find_node_name_in_pods(node: Node, runtime: Result | None, pods: Sequence[kubernetes.KubePod]) -> str:
    """Return the node's name in its static pods: from the runtime, else by address, else the member's name."""
    if runtime and (name := parse_node_name(runtime, COMPONENTS)):
        return name
    return next((pod.node for pod in pods if pod.node and has_any_address(node, pod.host_ips)), node.name)


OBJECT_EXISTS_SCRIPT = shell("object_exists", "verify.THERE")


class _ReadableObjects(ClusterCheck):
    """Objects that must be readable through every host's own API server."""

    @abstractmethod
    def object_paths(self, plan: Plan) -> Mapping[str, str]:
        """Return the plan's name for each object, and its path in the API."""

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan names objects."""
        return bool(self.object_paths(plan))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Send one request per object. The host reports only whether the object could be read."""
        if not is_api_host(target) or target.name in repair_order.fenced_nodes(target.plan.repair):
            return ()
        gets = (
            kubectl(target, "get", "--raw", path, timeout=REQUEST_SECONDS)
            for path in self.object_paths(target.plan).values()
        )
        return [
            read_only_script(OBJECT_EXISTS_SCRIPT, *get.unmasked_argv(), timeout=REQUEST_SECONDS + 2) for get in gets
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge each host separately: its API server may use other keys than the next one."""
        names = list(self.object_paths(plan))
        for node, results in hosts_that_answered(answers, plan.api_hosts):
            errors = [
                f"{name}: {_describe_error(result)}"
                for name, result in zip(names, results, strict=True)
                if not result.ok
            ]
            if errors:
                do = (
                    "correct spec.verify in the plan if it names a wrong object; if a Secret cannot be decrypted, put "
                    "back the encryption configuration from the time of the snapshot; if access is forbidden, set "
                    "spec.paths.kubeconfig to an administrator's file, or repair its ClusterRoleBinding"
                )
                yield self.blocks(node.name, f"the API server on this host cannot read {'; '.join(errors)}", do)
            else:
                yield self.ok(node.name, listed(names))


def _describe_error(result: Result) -> str:
    """Return kubectl's error text, which contains no object."""
    return result.timeout_text or " ".join(result.err.split())[-200:] or f"exit code {result.code}"


class Secrets(_ReadableObjects, id="Secrets"):
    """Every API server can read the Secrets in the plan."""

    advice = "Check the encryption configuration of the API server on the host."
    guards = UNVERIFIED_RESULT
    proves = "the plan's Secrets can be read"

    def object_paths(self, plan: Plan) -> Mapping[str, str]:
        """Return the API path of each Secret. Names are ``namespace/name``."""
        paths = {}
        for secret in plan.verify.secrets:
            namespace, _, name = secret.partition("/")
            paths[secret] = f"/api/v1/namespaces/{namespace}/secrets/{name}"
        return paths


_RBAC = "/apis/rbac.authorization.k8s.io/v1"


class Rbac(_ReadableObjects, id="Rbac"):
    """Every API server can read the roles and bindings in the plan."""

    advice = "Check that the snapshot contains the object."
    guards = UNVERIFIED_RESULT
    proves = "the expected RBAC roles exist"

    def object_paths(self, plan: Plan) -> Mapping[str, str]:
        """Return the API path of each role and binding.

        Names are ``clusterrole/name`` or ``role/namespace/name``, and the same for bindings.
        """
        return {text: api_path(text) for text in plan.verify.rbac}


def api_path(text: str) -> str:
    """Return the API path of one entry in ``spec.verify.rbac``."""
    kind, *rest = text.split("/")
    plural = f"{kind.lower()}s"
    if len(rest) == 1:
        return f"{_RBAC}/{plural}/{quote(rest[0], safe=':')}"
    namespace, name, *_ = rest
    return f"{_RBAC}/namespaces/{namespace}/{plural}/{quote(name, safe=':')}"


class OwnChecks(ClusterCheck, id="OwnChecks"):
    """The plan's own checks pass."""

    advice = "Run the check manually; it is in `spec.verify.checks` of the plan."
    guards = UNVERIFIED_RESULT
    proves = "passed: {saw}"

    def applies(self, plan: Plan) -> bool:
        """Apply only if the plan has checks."""
        return bool(plan.verify.checks)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the longest time of the plan's checks; all are repeated until all pass.

        At least a few seconds: an API server that has just become ready answers 403 until its RBAC caches are loaded.
        """
        return max(RBAC_LOAD_SECONDS, *(check.within for check in plan.verify.checks))

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Return the plan's shell commands, on the hosts that it names; ``all`` means the control-plane hosts."""
        return [
            _shell_command(check.run, check.within)
            for check in target.plan.verify.checks
            if _runs_on(check.on, target.host)
        ]

    def local_commands(self, plan: Plan, inputs: RunInputs) -> Sequence[Command]:
        """Return the plan's checks for the responder's machine."""
        checks = (check for check in plan.verify.checks if check.on == "local")
        return [
            replace(_shell_command(check.run, check.within), directory=str(directory_of_check(plan, check.run)))
            for check in checks
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge by the exit code."""
        yield from self._judge_results(
            "", [check.name for check in plan.verify.checks if check.on == "local"], answers.get("", ())
        )
        for node, results in hosts_that_answered(answers, plan.nodes):
            yield from self._judge_results(
                node.name, [check.name for check in plan.verify.checks if _runs_on(check.on, node)], results
            )

    def _judge_results(self, host: str, names: Sequence[str], results: Sequence[Result]) -> Iterator[Finding]:
        for name, result in zip(names, results, strict=True):
            if result.ok:
                yield self.ok(host, name)
            else:
                output = result.tail() if result.timeout_text or f"{result.out}{result.err}".strip() else "no output"
                saw = f"your check `{name}` failed with exit code {result.code}: {output}"
                do = f"run the check manually on {host or 'this machine'}; it is in spec.verify.checks of the plan"
                yield self.blocks(host, saw, do)


class HeldBack(ClusterCheck, id="HeldBack"):
    """No local check is waiting for approval."""

    advice = "Read the check, then approve it with the command in the message."
    guards = UNVERIFIED_RESULT

    def applies(self, plan: Plan) -> bool:
        """Apply only after an adoption that brought in local checks."""
        return any(check.on == WITHHELD for check in plan.verify.checks)

    def retry_seconds(self, plan: Plan) -> float:
        """Do not repeat: waiting does not approve a check."""
        return 0.0

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on each local check until a person approves it."""
        command = f"runbook resume {inputs.run} --approve-local {approval_digest(plan)}"
        for check in plan.verify.checks:
            if check.on == WITHHELD:
                saw = f"the check `{check.name}` was not run: its command came from a host, and needs your approval"
                yield self.blocks("", saw, f"read the command in the run's plan, then approve it: {command}")


def _shell_command(text: str, within: float) -> Command:
    timeout = max(1.0, min(within, 60.0)) if within else 60.0
    return Command(("sh", "-c", text), timeout, changes=False, may_leave_processes=True, answers=ANY_EXIT_CODE)


def _runs_on(where: str, host: object) -> bool:
    return isinstance(host, Node) and where in ("all", host.name)
