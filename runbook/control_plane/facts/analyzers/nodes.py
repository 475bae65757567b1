"""Judge the Nodes, and the controllers' Leases."""

import re
from collections.abc import Iterator, Sequence

from runbook.base.errors import NextStep
from runbook.base.text import format_timestamp, listed
from runbook.control_plane.facts import logs
from runbook.control_plane.facts.analyzing import Analyzer
from runbook.control_plane.facts.cause import InspectionStep, Problem, ProblemSeverity
from runbook.control_plane.facts.causes import nodes as causes
from runbook.control_plane.facts.records import Facts, HostFacts, NotChecked
from runbook.control_plane.facts.records.certificates import ADMIN, KUBELET_CONFIG
from runbook.control_plane.facts.records.kubelet import KUBELET
from runbook.control_plane.facts.records.nodes import LeaseState, NodeState
from runbook.control_plane.facts.requests import may_run, steps_to_show_log
from runbook.hosts.commands import ssh_command

MAX_NAMED_NODES = 5
"""How many Nodes a sentence names."""


@Analyzer
def not_ready(facts: Facts) -> Iterator[Problem]:
    """Report the Nodes that are not Ready.

    Each host that was surveyed gets a problem of its own. The other Nodes share one problem, however many they are.
    """
    most_workers_are_down = facts.nodes.most_workers_are_down
    down = [node for node in facts.nodes.nodes if node.is_down]
    if without_network := [node for node in down if _lacks_network(node)]:
        is_fault = any(bool(node.host) if node.control_plane else most_workers_are_down for node in without_network)
        severity = ProblemSeverity.FAULT if is_fault else ProblemSeverity.RISK
        yield causes.NETWORK_NOT_READY.report("", _describe_nodes(facts, without_network), severity=severity)
    down = [node for node in down if not _lacks_network(node)]
    workers = [node for node in down if not node.control_plane]
    if most_workers_are_down and workers:
        yield _report_workers(facts, workers)
        down = [node for node in down if node.control_plane]
    for node in down:
        if host := facts.host(node.host):
            yield _report_node(facts, host, node)
    if unsurveyed := [node for node in down if not facts.host(node.host)]:
        yield causes.NODES_NOT_READY.report("", _describe_nodes(facts, unsurveyed))


def _report_workers(facts: Facts, workers: Sequence[NodeState]) -> Problem:
    evidence = f"{len(workers)} of {len(facts.nodes.workers)} workers do not work: {_describe_nodes(facts, workers)}"
    for node in workers:
        if host := facts.host(node.host):
            return causes.WORKERS_NOT_READY.report(
                "", evidence, remedy=_advise_reading_log(host), steps=_steps_to_show_log(host)
            )
    return causes.WORKERS_NOT_READY.report("", evidence)


def _report_node(facts: Facts, host: HostFacts, node: NodeState) -> Problem:
    is_fault = node.control_plane and not _is_behind_endpoint(facts, host)
    return causes.NODE_NOT_READY.report(
        host.name,
        _describe_nodes(facts, [node]),
        service=KUBELET,
        remedy=_advise_reading_log(host),
        severity=ProblemSeverity.FAULT if is_fault else ProblemSeverity.RISK,
        steps=_steps_to_show_log(host),
    )


@Analyzer
def idle_kubelets(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report the kubelets whose Node is Ready, but which do not take up new pods.

    After a restore to a lower revision, a kubelet waits for a revision that is yet to come, and logs nothing.
    """
    if facts.nodes.pods_error:
        yield NotChecked("pods", "", f"whether the kubelets take new pods: {facts.nodes.pods_error}")
    starting = {host.name for host in facts.hosts if host.kubelet and not host.kubelet.daemon.has_settled}
    idle = [node for node in facts.nodes.nodes if node.is_idle and node.host not in starting]
    for host in dict.fromkeys(node.host for node in idle):
        host_nodes = [node for node in idle if node.host == host]
        first, *others = host_nodes
        evidence = (
            f"the Node {first.name} is Ready, but its kubelet has not taken up the Pending pod {first.ignored_pod}"
        )
        if others:
            evidence += f"; likewise {_list_names([node.name for node in others])}"
        is_fault = facts.most_workers_fail or any(node.control_plane for node in host_nodes)
        yield causes.KUBELET_IDLE.report(
            host, evidence, service=KUBELET, severity=None if is_fault else ProblemSeverity.RISK
        )


@Analyzer
def placeholders(facts: Facts) -> Iterator[Problem]:
    """Report the Nodes that a salvage has replaced by placeholders.

    Such a Node is Ready, but only a person knows which settings the lost Node had.
    """
    if names := [node.name for node in facts.nodes.nodes if node.placeholder]:
        evidence = f"a salvage has put a cordoned placeholder in the place of the Node {_list_names(names)}"
        yield causes.NODE_IS_PLACEHOLDER.report("", evidence)


def _lacks_network(node: NodeState) -> bool:
    return node.lease is not LeaseState.STALE and bool(re.search(causes.NETWORK_NOT_READY.pattern, node.why))


def _is_behind_endpoint(facts: Facts, host: HostFacts) -> bool:
    """Return True if its kubelet only lacks an endpoint that works for the other hosts."""
    if not host.routes:
        return False
    admin = host.routes.with_role(ADMIN)
    kubelet = host.routes.with_role(KUBELET_CONFIG)
    return bool(
        admin and kubelet and admin.error and admin.server == kubelet.server and facts.is_api_reachable(kubelet.server)
    )


def _advise_reading_log(host: HostFacts) -> str:
    return f"correct what the kubelet's log on {host.name} names"


def _steps_to_show_log(host: HostFacts) -> tuple[NextStep, ...]:
    return (
        InspectionStep(ssh_command(host.place, "journalctl", "-u", KUBELET, "-n", "50"), "shows the kubelet's log"),
    )


def _list_names(names: Sequence[str]) -> str:
    return listed(names[:MAX_NAMED_NODES]) + (
        f" and {len(names) - MAX_NAMED_NODES} more" if names[MAX_NAMED_NODES:] else ""
    )


def _describe_nodes(facts: Facts, nodes: Sequence[NodeState]) -> str:
    first, *others = sorted(nodes, key=lambda node: (not node.since, node.since))
    if first.ready == "True":
        evidence = f"the Node {first.name} will be NotReady: its kubelet renewed no Lease in {facts.nodes.watched} s"
    else:
        since = f" since {format_timestamp(first.since)}" if first.since else ""
        evidence = f"the Node {first.name} is NotReady{since}: {first.why.rstrip('.') or 'it has never reported'}"
    return f"{evidence}; likewise {_list_names([node.name for node in others])}" if others else evidence


@Analyzer
def conditions(facts: Facts) -> Iterator[Problem]:
    """Name the Nodes under pressure, and the kubelets without a Node."""
    if under_pressure := [f"{node.name} ({listed(node.pressures)})" for node in facts.nodes.nodes if node.pressures]:
        yield causes.NODE_PRESSURE.report("", f"these Nodes are under pressure: {_list_names(under_pressure)}")
    if not any(host.nodes for host in facts.hosts):
        return
    registered = {node.host for node in facts.nodes.nodes}
    for host in facts.hosts:
        name = host.certificates.node_name if host.certificates else ""
        if name and host.kubelet and host.kubelet.daemon.is_active and host.name not in registered:
            evidence = f"the kubelet on {host.name} runs, but the cluster has no Node {name}"
            if error := logs.quote_decisive_line(host.kubelet.current_errors):
                evidence += f"; it logs: {error}"
            runs_no_pod = error and host.kubelet.daemon.has_settled and not facts.nodes.nodes
            severity = ProblemSeverity.FAULT if runs_no_pod else ProblemSeverity.RISK
            yield causes.NODE_MISSING.report(host.name, evidence, service=KUBELET, severity=severity).with_quote(error)


@Analyzer
def leaders(facts: Facts) -> Iterator[Problem | NotChecked]:
    """Report the controllers whose leader Lease is not renewed. A controller without its Lease does nothing."""
    for leader in facts.nodes.leaders:
        service = leader.service
        if leader.lease is LeaseState.STALE:
            host = next(
                (
                    candidate
                    for candidate in facts.hosts
                    if candidate.api and candidate.api.ready and may_run(candidate, service)
                ),
                None,
            )
            evidence = f"no {service} has renewed its Lease in {facts.nodes.watched} s; the last renewal is of "
            steps = steps_to_show_log(host, service) if host else ()
            yield causes.LEASES_STALE.report(
                "", evidence + format_timestamp(leader.renewed), service=service, steps=steps
            )
        elif not leader.renewed:
            yield NotChecked("leases", "", f"whether a {service} leads: its Lease was not found")
