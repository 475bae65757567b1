"""List the Nodes, and watch the Leases that may have stopped.

A Lease's time is by its holder's clock. So that time only spares the wait if it agrees with the asking host's clock,
and a Lease is stale only if it has not changed while it was watched.
"""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from urllib.parse import quote

from runbook.base.redaction import redact
from runbook.base.text import printable
from runbook.base.untrusted import ParseError, brief, parse_digits
from runbook.control_plane.facts.collecting import Collecting, Collector, Cost, NamedAnswers, Visit
from runbook.control_plane.facts.error_quotes import error_of
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.certificates import ADMIN, KUBELET_CONFIG
from runbook.control_plane.facts.records.nodes import LeaderLease, LeaseState, Nodes, NodeState
from runbook.control_plane.facts.requests import PATIENT_TIMEOUT, QUICK_TIMEOUT, kubectl, may_run, speaks_for_cluster
from runbook.hosts.commands import read_only_command
from runbook.hosts.programs import node_listing
from runbook.hosts.programs.kubernetes import KubeNode
from runbook.plan.services import CONTROLLERS, KUBE_SYSTEM
from runbook.plan.step import Command, Result, Target
from runbook.plan.timeouts import has_timed_out

NODE_LEASE_NAMESPACE = "kube-node-lease"
PAUSES = (2, 2, 2, 3, 3, 4, 3, 3, 3, 5, 6)
"""Seconds between the readings."""
RENEWAL_INTERVAL = {NODE_LEASE_NAMESPACE: 12, KUBE_SYSTEM: 5}
"""Seconds in which a Lease is renewed: by a kubelet every 10, and by a leader every 2."""
RECONNECT_WAIT = 12
"""Seconds to wait for a kubelet that tries again every 7."""
HEARTBEAT_WAIT = 22
"""Seconds to wait for a kubelet that counts as Ready."""
ELECTION_WAIT = 36
"""Seconds to wait for a new leader."""
TAKEOVER_WAIT = 25
"""Seconds to wait instead if the candidates have long been running."""
FAILING_LEADER_WAIT = 6
"""Seconds to wait instead if each candidate is seen to fail."""
LEASE_DURATION = {NODE_LEASE_NAMESPACE: 40, KUBE_SYSTEM: 15}
"""The usual seconds for which a Lease holds. One that holds longer is renewed less often."""
FIRST_STATUS_SECONDS = 30
"""Seconds in which a kubelet reports on a new pod. It does that before it mounts a volume or pulls an image."""

# Only a few words of each object travel, because a cluster may have 5,000 Nodes.
_LEASES = (
    '{{range .items}}{{if eq .metadata.namespace "kube-node-lease" "kube-system"}}'
    "{{.metadata.namespace}}/{{.metadata.name}} {{.spec.renewTime}}"
    '{{"\\t"}}{{.spec.leaseDurationSeconds}}{{"\\n"}}{{end}}{{end}}'
)
_WITHOUT_STATUS = (
    "{{range .items}}{{if and .spec.nodeName (not .status.startTime) (not .status.containerStatuses) "
    "(not .metadata.deletionTimestamp)}}{{.spec.nodeName}} {{.metadata.namespace}}/{{.metadata.name}} "
    '{{range .metadata.ownerReferences}}{{if eq .kind "Node"}}mirror {{end}}{{end}}{{.metadata.creationTimestamp}}'
    '{{range .status.conditions}}{{if eq .type "PodScheduled"}} {{.lastTransitionTime}}{{end}}{{end}}'
    '{{"\\n"}}{{end}}{{end}}'
)
_PRESSURES = ("DiskPressure", "MemoryPressure", "PIDPressure", "NetworkUnavailable")
_STARTING = ("status check may not have completed yet", "has yet to be successful", "CSINode is not yet initialized")
"""Why a kubelet is not ready in its first seconds."""


@dataclass(frozen=True)
class _LeaseReading:
    """The time of each Lease's last renewal, by NAMESPACE/NAME, and the host's own time before it asked."""

    now: int
    renewed: Mapping[str, str]
    took: float
    durations: Mapping[str, int]

    def stretch(self, lease: str) -> float:
        """Return how many times longer than usual its holder may take."""
        return max(1, self.durations.get(lease, 0) / LEASE_DURATION[lease.partition("/")[0]])

    def looks_fresh(self, lease: str) -> bool:
        with contextlib.suppress(ValueError, KeyError):
            age = self.now - datetime.fromisoformat(self.renewed[lease]).timestamp()
            return -self.took - 2 <= age <= RENEWAL_INTERVAL[lease.partition("/")[0]] * self.stretch(lease)
        return False


@dataclass(frozen=True)
class _LeaseWatch:
    """The Leases that were renewed, the seconds that each was worth waiting for, and the seconds that have passed."""

    fresh: set[str]
    waits: Mapping[str, float]
    seconds: int

    def pulse_of(self, lease: str) -> LeaseState:
        if lease in self.fresh:
            return LeaseState.FRESH
        if lease in self.waits and self.waits[lease] <= self.seconds:
            return LeaseState.STALE
        return LeaseState.UNKNOWN


def _parse_renewals(answer: Result) -> dict[str, str]:
    if not answer.ok:
        return {}
    rows = (line.partition("\t")[0].partition(" ") for line in answer.out.splitlines())
    return {lease: renewed_at for lease, _, renewed_at in rows if renewed_at}


def _parse_durations(answer: Result) -> dict[str, int]:
    return {line.partition(" ")[0]: parse_digits(line.partition("\t")[2]) or 0 for line in answer.out.splitlines()}


def _collect(visit: Visit) -> Collecting[Nodes]:
    target = visit.target
    facts = visit.known
    listed_nodes = _find_recent_listing(visit)
    answers = yield from _ask_first_questions(target, needs_nodes=not listed_nodes)
    nodes = Nodes(tuple(_make_node_states(listed_nodes or node_listing.parse_nodes(answers["nodes"].out), facts)))
    first_reading = _LeaseReading(
        now=parse_digits(answers["now"].out.strip()) or 0,
        renewed=_parse_renewals(answers["leases"]),
        took=answers["leases"].seconds,
        durations=_parse_durations(answers["leases"]),
    )
    elected = [service for service in CONTROLLERS if service[:15] not in answers["alone"].out]

    watch = yield from _watch_leases(visit, nodes, elected, first_reading)
    if watch.seconds and any(node.ready == "False" for node in nodes.nodes):
        listing = (yield {"nodes": node_listing.nodes_question(target, node_listing.PAGE_TIMEOUT)})["nodes"]
        if listing.ok:
            nodes = Nodes(tuple(_make_node_states(node_listing.parse_nodes(listing.out), facts)))

    ignored_pods = dict(_parse_ignored_pods(answers["pods"].out, first_reading.now))
    if ignored_pods and watch.seconds:  # a kubelet may have come back meanwhile
        pods = (yield {"pods": _pending_pods_question(target)})["pods"]
        ignored_pods = dict(_parse_ignored_pods(pods.out, first_reading.now))

    node_states = tuple(
        replace(node, lease=watch.pulse_of(_lease_of(node)), ignored_pod=ignored_pods.get(node.name, ""))
        for node in nodes.nodes
    )
    leaders = tuple(_make_leader(service, watch, first_reading) for service in elected)
    return Nodes(node_states, leaders, watch.seconds, error_of(answers["pods"]))


def _leases_question(target: Target) -> Command:
    words = ("get", "leases", "--all-namespaces", f"--output=go-template={_LEASES}")
    return replace(kubectl(target, node_listing.ALL_PAGES_TIMEOUT, *words), large_output=True)


def _pending_pods_question(target: Target) -> Command:
    words = ("get", "pods", "--all-namespaces", "--field-selector=status.phase=Pending")
    question = kubectl(target, PATIENT_TIMEOUT, *words, f"--output=go-template={_WITHOUT_STATUS}")
    return replace(question, large_output=True)


def _ask_first_questions(target: Target, *, needs_nodes: bool) -> Collecting[NamedAnswers]:
    """Ask for the Nodes a second time if that fails at once. Raises ParseError if they are needed, and not listed."""
    listing = node_listing.nodes_question(target, node_listing.PAGE_TIMEOUT)
    questions = {
        "now": read_only_command("date", "+%s"),
        "leases": _leases_question(target),
        "alone": read_only_command("pgrep", "-l", "-f", "^[^ ]*kube-.* --leader-elect(=false|-resource-name)"),
        "pods": _pending_pods_question(target),
    }
    if not needs_nodes:
        return (yield questions)
    answers = dict((yield questions | {"nodes": listing}))
    if not (answers["nodes"].ok or has_timed_out(answers["nodes"])):
        answers |= yield {"nodes": listing}
    if not answers["nodes"].ok:
        raise ParseError(error_of(answers["nodes"]))
    return answers


def _watch_leases(
    visit: Visit, nodes: Nodes, elected: list[str], first_reading: _LeaseReading
) -> Collecting[_LeaseWatch]:
    """Read the Leases until each that is worth a wait has been renewed, or has had its time."""
    facts = visit.known
    fresh = {lease for lease in first_reading.renewed if first_reading.looks_fresh(lease)}
    fresh -= {_lease_of(node) for node in nodes.nodes if _is_doubted(node, facts)}
    waits = {
        lease: wait
        for lease, wait in _choose_waits(nodes, elected, facts, first_reading)
        if lease in first_reading.renewed
    }
    seconds = 0
    for pause in PAUSES:
        awaits_kubelet = seconds < RECONNECT_WAIT and any(map(_is_kubelet_starting, nodes.nodes))
        if not awaits_kubelet and all(lease in fresh or wait <= seconds for lease, wait in waits.items()):
            break
        if not seconds and (yield from _are_lists_outdated(visit.target, nodes)):
            break
        yield {"pause": read_only_command("sleep", str(pause))}
        answers = yield {"leases": _leases_question(visit.target)}
        renewals = _parse_renewals(answers["leases"])
        if not renewals:
            break
        seconds += pause
        fresh |= {lease for lease, renewed_at in renewals.items() if renewed_at != first_reading.renewed.get(lease)}
    return _LeaseWatch(fresh, waits, seconds)


def _are_lists_outdated(target: Target, nodes: Nodes) -> Collecting[bool]:
    """Return True if etcd lacks a listed Node. Then the Leases cannot change, so they are not worth a wait.

    An API server whose etcd has started again empty still lists the old objects from its cache. It only asks etcd for
    a single object.
    """
    if not nodes.nodes:
        return False
    path = f"/api/v1/nodes/{quote(nodes.nodes[0].name, '')}"
    answers = yield {"node": kubectl(target, QUICK_TIMEOUT, "get", "--raw", path)}
    return f'nodes "{nodes.nodes[0].name}" not found' in answers["node"].err


def _is_kubelet_starting(node: NodeState) -> bool:
    return any(reason in node.why for reason in _STARTING)


def _make_leader(service: str, watch: _LeaseWatch, first_reading: _LeaseReading) -> LeaderLease:
    lease = f"{KUBE_SYSTEM}/{service}"
    return LeaderLease(service, watch.pulse_of(lease), printable(first_reading.renewed.get(lease, "")))


def _parse_ignored_pods(text: str, now: int) -> Iterator[tuple[str, str]]:
    """Yield Node and name of the pods whose status is overdue. The mirror of a static pod may lack one for good."""
    for line in text.splitlines():
        with contextlib.suppress(ValueError):
            node, pod, *markers, scheduled_at = printable(line).split()
            if (
                "mirror" not in markers
                and now - datetime.fromisoformat(scheduled_at).timestamp() > FIRST_STATUS_SECONDS
            ):
                yield node, pod


def _lease_of(node: NodeState) -> str:
    return f"{NODE_LEASE_NAMESPACE}/{node.name}"


def _is_doubted(node: NodeState, facts: Facts) -> bool:
    """Return True if a recent renewal proves nothing, because the kubelet's way may have failed just after it."""
    node_host = facts.host(node.host)
    routes = (*node_host.routes.direct, *node_host.routes.proxied) if node_host and node_host.routes else ()
    if any(route.error for route in routes if route.role == KUBELET_CONFIG):
        return True
    admin_routes = (host.routes.with_role(ADMIN) for host in facts.hosts if host.routes and host.api and host.api.ready)
    return not node.control_plane and any(route and route.error for route in admin_routes)


def _choose_waits(
    nodes: Nodes, elected: list[str], facts: Facts, first_reading: _LeaseReading
) -> Iterator[tuple[str, float]]:
    """Yield the Leases that are worth a wait, with its seconds. None is whose holder is known not to work."""
    if any(status.alarms for host in facts.hosts for status in host.statuses):
        return
    ready_hosts = [host for host in facts.hosts if host.api and host.api.ready]
    for service in elected:
        if candidates := [host for host in ready_hosts if may_run(host, service)]:
            lease = f"{KUBE_SYSTEM}/{service}"
            yield lease, min(ELECTION_WAIT, _election_wait(candidates, service) * first_reading.stretch(lease))
    yield from _choose_kubelet_waits(nodes, ready_hosts, facts, first_reading)


def _choose_kubelet_waits(
    nodes: Nodes, ready_hosts: list[HostFacts], facts: Facts, first_reading: _LeaseReading
) -> Iterator[tuple[str, float]]:
    silent_workers = [node for node in nodes.workers if node.ready == "Unknown"]
    most_are_silent = 2 * len(silent_workers) > len(nodes.workers)
    for node in nodes.nodes:
        host = facts.host(node.host)
        lacks_kubelet = host and _has_no_kubelet(host)
        if node.control_plane and (host not in ready_hosts or lacks_kubelet):
            continue
        if node.ready != "Unknown":
            wait = HEARTBEAT_WAIT * first_reading.stretch(_lease_of(node))
            if wait <= sum(PAUSES):  # or its condition must do
                yield _lease_of(node), wait
        elif (node.control_plane or most_are_silent) and not lacks_kubelet:
            yield _lease_of(node), RECONNECT_WAIT


def _election_wait(candidates: list[HostFacts], service: str) -> int:
    """Return the seconds in which one of these hosts would renew a controller's Lease."""
    if all(_keeps_logging_errors(host, service) for host in candidates):
        return FAILING_LEADER_WAIT
    ages = (process.age or 0 for host in candidates if host.services for process in host.services.services)
    return TAKEOVER_WAIT if min(ages, default=0) > 2 * ELECTION_WAIT else ELECTION_WAIT


def _keeps_logging_errors(host: HostFacts, service: str) -> bool:
    return any(error.service == service and error.goes_on for error in host.logged or ())


def _has_no_kubelet(host: HostFacts) -> bool:
    return bool(host.kubelet and not host.kubelet.daemon.is_active)


def _find_recent_listing(visit: Visit) -> Sequence[KubeNode]:
    """Return the Nodes that a host of the same cluster has listed, if all were ready."""
    cluster_ids = {status.cluster_id for status in visit.host_facts.statuses}
    for host in visit.known.hosts:
        nodes = host.registered.nodes
        is_same_cluster = any(status.cluster_id in cluster_ids for status in host.statuses)
        if is_same_cluster and nodes and all(node.ready for node in nodes):
            return nodes
    return ()


def _make_node_states(kube_nodes: Sequence[KubeNode], facts: Facts) -> Iterator[NodeState]:
    addresses = {node.name: list(map(printable, node.internals)) for node in kube_nodes}
    hosts = {_find_node_name(host, addresses): host for host in facts.hosts}
    reasons = {message: brief(redact(printable(message)), 200) for message in {node.message for node in kube_nodes}}
    for node in kube_nodes:
        host = hosts.get(node.name)
        yield NodeState(
            printable(node.name),
            host=host.name if host else "",
            control_plane=bool(node.control_plane or (host and host.api)),
            ready=printable(node.status) or "Unknown",
            since="" if node.ready else printable(node.since),
            why="" if node.ready else reasons[node.message],
            pressures=tuple(condition for condition in node.conditions if condition in _PRESSURES),
            addresses=tuple(addresses[node.name]) if node.control_plane else (),
            placeholder=node.placeholder,
        )


def _find_node_name(host: HostFacts, node_addresses: Mapping[str, list[str]]) -> str:
    """Return the name of a host's Node. Names come first, because a former Node may have had the same address."""
    certified_name = host.certificates.node_name if host.certificates else ""
    for name in (certified_name, host.hostname, host.name):
        if name.lower() in node_addresses:
            return name.lower()
    host_addresses = {host.place.host, *(host.machine.addresses if host.machine else ())}
    return next((name for name, addresses in node_addresses.items() if host_addresses.intersection(addresses)), "")


NODES = Collector("nodes", "the Nodes and their Leases", Cost.CLUSTER, _collect, speaks_for_cluster, asks_server=True)
