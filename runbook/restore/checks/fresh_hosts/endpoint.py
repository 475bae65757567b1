"""Check that the old cluster answers no more, and that something will serve the endpoint for the new kubelets."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.base.text import listed, printable
from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.facts.collectors.certificates import is_issued
from runbook.control_plane.facts.virtual_ips import RESOLVE_SCRIPT
from runbook.control_plane.supervisors.kubeadm import new_machine
from runbook.control_plane.supervisors.kubeadm.control_plane import ControlPlane
from runbook.hosts.commands import is_node, read_only_script
from runbook.hosts.programs.outside_members import addresses_of
from runbook.hosts.programs.ports import CONNECT_TIMEOUT, REACH_SCRIPT
from runbook.plan.check import Answers, Check, hosts_that_answered, plan_hosts
from runbook.plan.finding import Finding, Severity
from runbook.plan.known_answers import ONLY_SUCCESS
from runbook.plan.network_address import Address, host_and_port, is_self_address, normalize_host
from runbook.plan.plan import Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.unknown_answer import OWN_QUESTION
from runbook.restore.checks.fresh_hosts.machines import absent_paths_question

SERVED_CERTIFICATE_SCRIPT = shell("served_certificate", "fresh.SERVED")


def _endpoint_address(plan: Plan) -> Address:
    return host_and_port(plan.required_fresh_hosts.endpoint, 0) or ("", 0)


def _interface_path(name: str) -> str:
    return f"/sys/class/net/{name}"


class EndpointServed(Check, id="EndpointServed"):
    """Something will serve the port of the endpoint.

    That is an API server, a static pod of the bundle, or a load balancer that listens already. If the static pod is
    kube-vip, the new machines must have the network interface that its manifest names.
    """

    advice = "Correct the port in `spec.restore.freshHosts.endpoint`, start the load balancer, or rename the interface."
    if_ignored = "kubelets and other clients do not reach the restored cluster"

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Resolve the endpoint's name, try to connect to it, and look for kube-vip's network interfaces."""
        host, port = _endpoint_address(target.plan)
        connect = replace(read_only_script(REACH_SCRIPT, str(CONNECT_TIMEOUT), host, str(port)), parallel=True)
        plane = bundled_control_plane(target.plan)
        absent = absent_paths_question(map(_interface_path, plane.interfaces if plane else ()))
        return [read_only_script(RESOLVE_SCRIPT, host), connect, absent] if is_node(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report whether anything will serve the endpoint.

        One host on which kube-vip works is enough. So a missing interface blocks only if all hosts lack it.
        """
        host, _ = _endpoint_address(plan)
        addresses = {host}
        attempts = []
        absent_paths = {}
        for node, (resolved, attempt, absent) in hosts_that_answered(answers, plan.nodes):
            addresses.update(map(normalize_host, resolved.out.split()))
            attempts.append(attempt.out)
            absent_paths[node.name] = absent.out.splitlines()
        plane = bundled_control_plane(plan)
        if not (plane and attempts):
            return
        is_listening = any(output.startswith("0 ") for output in attempts)
        is_unserved = False
        for interface, manifest in plane.interfaces.items():
            lacking = [name for name, paths in absent_paths.items() if _interface_path(interface) in paths]
            holds_endpoint = not is_listening and plane.has_address_in(manifest, sorted(addresses))
            is_blocking = holds_endpoint and len(lacking) == len(attempts)
            report = self.blocks if is_blocking else self.warns
            yield from (report(name, *_describe_missing_interface(plane, interface)) for name in lacking)
            is_unserved |= is_blocking
        if is_listening:
            yield self.ok("", f"something listens at {plan.required_fresh_hosts.endpoint} already")
            return
        verdict = self._judge_silent_endpoint(plan, plane, addresses, attempts)
        if not (is_unserved and verdict.severity is Severity.OK):
            yield verdict

    def _judge_silent_endpoint(
        self, plan: Plan, plane: ControlPlane, addresses: set[str], attempts: Sequence[str]
    ) -> Finding:
        """Judge an endpoint at which nothing listens yet.

        A load balancer without a healthy backend may be silent, so a silent address outside the new machines only
        warns.
        """
        endpoint = plan.required_fresh_hosts.endpoint
        _, port = _endpoint_address(plan)
        api_port = plane.api_address.secure_port

        def is_named_by_a_pod(*words: str) -> bool:
            return bool(new_machine.other_pods(plan) and plane.files_naming(words))

        is_machine = any(map(is_self_address, addresses)) or any(addresses & addresses_of(node) for node in plan.nodes)
        leads_to_new_machines = is_machine or is_named_by_a_pod(*addresses)
        is_served = port == api_port or is_named_by_a_pod(str(port))
        is_refused = all("refused" in output for output in attempts)
        if leads_to_new_machines and is_served:
            return self.ok("", f"the new machines will serve {endpoint}")
        if not is_served and (leads_to_new_machines or (is_refused and plan.required_fresh_hosts.changes_endpoint)):
            saw = f"nothing will serve port {port} of the endpoint {endpoint}: the API servers listen on {api_port}"
            do = f"use port {api_port} in spec.restore.freshHosts.endpoint, or start a load balancer at {endpoint}"
            return self.blocks("", saw, do)
        saw = (
            f"nothing answers at the endpoint {endpoint} yet; the run halts if there is still no answer once the "
            "API servers run"
        )
        return self.warns("", saw, f"make {endpoint} forward to port {api_port} of the new machines")


def _describe_missing_interface(plane: ControlPlane, interface: str) -> tuple[str, str]:
    """Return what it means that a host lacks this network interface, and what to do about it.

    A kubelet that has never reached an API server does not replace a static pod until it is restarted.
    """
    manifest = f"{plane.bundle.manifests}/{plane.bundle.pod_name(plane.interfaces[interface])}.yaml"
    saw = f"kube-vip needs the network interface {interface}, which the host does not have, so kube-vip would exit"
    do = (
        f"rename the host's interface to {interface}; or run the plan anyway, and when the run has halted or ended, "
        f"write the right name into {manifest} on the host, and restart the kubelet"
    )
    return printable(saw), printable(do)


def _old_api_addresses(plan: Plan) -> list[str]:
    return list(dict.fromkeys([plan.required_fresh_hosts.old_endpoint, *plan.required_fresh_hosts.old_servers]))


class OldClusterGone(Check, id="OldClusterGone"):
    """No API server of the old cluster answers.

    Two copies of a cluster would both act on its workers, volumes and load balancers, and both hold its virtual IP.
    """

    advice = "Turn the old control planes off, or repair them instead."
    guards = "two copies of the cluster would act on the same workers and volumes"
    cluster_facts = (OWN_QUESTION,)
    """All hosts ask the same addresses."""

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for the certificates at the old endpoint, and at each old API server's own address."""
        return [
            replace(read_only_script(SERVED_CERTIFICATE_SCRIPT, address, answers=ONLY_SUCCESS), parallel=True)
            for address in _old_api_addresses(target.plan)
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block if an old API server still answers.

        Only a certificate from the cluster's CA counts, because another cluster may have got the address since.
        """
        plane = bundled_control_plane(plan)
        if not plane:
            return
        ca = plane.bundle.content(f"{plane.pki}/ca.crt").decode(errors="replace")
        alive: list[str] = []
        could_ask = False
        for _, results in hosts_that_answered(answers, plan_hosts(plan)):
            certificates = dict(zip(_old_api_addresses(plan), results, strict=True))
            alive += [address for address, result in certificates.items() if is_issued(result.out, ca)]
            could_ask |= certificates[plan.required_fresh_hosts.old_endpoint].ok
        if alive:
            do = "type `runbook triage` with the old hosts, which may have newer data; or turn all of them off for good"
            yield self.blocks("", f"an API server of this cluster still answers at {listed(dict.fromkeys(alive))}", do)
        elif not could_ask:
            do = "make sure that the old control planes are off for good, or install openssl"
            yield self.warns("", "no host was able to test whether the old API servers still answer", do)
        else:
            yield self.ok("", f"no API server of this cluster answers at {listed(_old_api_addresses(plan))}")
