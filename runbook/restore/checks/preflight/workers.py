"""Name the workers that the plan lacks, and note which workers work, so that the final checks wait only for those."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from runbook.base.text import plural
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES, LISTING_SECONDS
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_api_hosts
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import is_api_host, read_only_script
from runbook.hosts.programs import clients, kubernetes, node_listing
from runbook.plan import check_ids
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.plan.workers import MAX_PARALLEL_WORKERS, NOT_READY, PLANNED, WORKING, workers_beyond_limit
from runbook.restore.checks.hazard_findings import warn_of_hazard
from runbook.restore.checks.preflight.node_names import find_node_name, match_workers
from runbook.snapshots.comparison.hazards import WORKERS_UNPLANNED

LEASES_PATH = node_listing.HEARTBEATS.partition("?")[0]
HEARTBEAT_SECONDS = 11
"""Seconds within which a kubelet renews its Lease."""
AFTER_A_PAUSE_SCRIPT = shell("after_a_pause", "workers.PAUSE")


@dataclass(frozen=True)
class WorkerNodes:
    """The workers' Nodes as one API server lists them, and the names of those that renewed their Lease meanwhile."""

    nodes: Sequence[kubernetes.KubeNode] = ()
    renewing: frozenset[str] = frozenset()


def _lists_nodes(visit: Visit) -> bool:
    return is_api_host(visit.target) and visit.target.plan.verify.nodes_ready


def _lease_questions(target: Target) -> dict[str, Command]:
    return now_and_later(clients.kubectl(target, "get", "--raw", LEASES_PATH, timeout=LISTING_SECONDS))


def _shared_lease_questions(target: Target, cluster: str) -> dict[str, Command]:
    """Return the questions for the Leases. Of the hosts that show the same cluster, only one is asked."""
    questions = now_and_later(node_listing.all_heartbeats_question(target))
    return {
        name: replace(command, shared_key=f"heartbeat {number} of {cluster}")
        for number, (name, command) in enumerate(questions.items())
    }


def _watch_workers(visit: Visit) -> Collecting[WorkerNodes]:
    """Watch one heartbeat if there are workers without a login: a dead Node stays Ready for a while."""
    target = visit.target
    listing = (yield {"listing": _nodes_question(target)})["listing"]
    nodes = _parse_workers(target.plan, listing)
    ready_nodes = [node for node in nodes if node.ready]
    if len(match_workers(target.plan, ready_nodes)) == len(ready_nodes):
        return WorkerNodes(nodes)
    cluster = node_listing.fingerprint(listing.out)
    leases = yield _shared_lease_questions(target, cluster) if cluster else _lease_questions(target)
    return WorkerNodes(nodes, find_renewed_leases(**leases))


WORKER_NODES = Fact(
    "worker_nodes",
    "the workers",
    Cost.REQUEST,
    _watch_workers,
    _lists_nodes,
    lambda target: list(_lease_questions(target).values()),
    keeps_failures=True,
)


class Workers(Surveyed, id=check_ids.WORKERS):
    """State of the workers before the outage."""

    advice = "Once the worker is back, restart its kubelet. If it is gone for good, delete its Node."
    severity = Severity.WARNS
    skip_on_catch_up = True
    collectors = (WORKER_NODES,)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Record which workers work.

        The longest list of Nodes counts, because a wiped host may serve an empty cluster.
        """
        longest = max(WORKER_NODES.of(answers).values(), key=lambda view: len(view.nodes), default=WorkerNodes())
        nodes = longest.nodes
        if unasked := len(workers_beyond_limit(plan)):
            saw = (
                f"only the first {MAX_PARALLEL_WORKERS} workers are checked now; "
                f"runbook connects to the other {unasked} after the outage"
            )
            yield self.ok("", saw)
        if nodes:
            planned = match_workers(plan, nodes)
            alive = {*longest.renewing, *planned}
            working = [node.name for node in nodes if node.ready and node.name in alive]
            not_ready = [node.name for node in nodes if not node.ready]
            data = {WORKING: working, NOT_READY: not_ready, PLANNED: planned}
            ready_count = sum(node.ready for node in nodes)
            yield self.ok("", f"Ready before the outage: {ready_count} of {plural(len(nodes), 'worker')}", data)


def _nodes_question(target: Target) -> Command:
    return node_listing.nodes_question(target, LISTING_SECONDS, early=True)


def _list_workers(visit: Visit) -> Collecting[Sequence[kubernetes.KubeNode]]:
    """List the workers, but do not wait a second time for an API server that has not listed the control planes.

    API servers that show the same versions of the same control planes serve one cluster, so only one of them is asked.
    """
    control_planes = yield from CONTROL_PLANE_NODES.collect(visit)
    if control_planes.error:
        return ()
    question = replace(
        _nodes_question(visit.target), shared_key=node_listing.object_versions(control_planes.answer.out)
    )
    listing = (yield {"listing": question})["listing"]
    return _parse_workers(visit.target.plan, listing)


LISTED_WORKERS = Fact(
    "listed_workers",
    "the workers",
    Cost.REQUEST,
    _list_workers,
    on_api_hosts,
    lambda target: [_nodes_question(target)],
    keeps_failures=True,
)


class WorkersInPlan(Surveyed, id="WorkersInPlan"):
    """Every worker that is Ready is in the plan."""

    advice = "Add the workers to `spec.workers`, or restart their kubelets after the run."
    severity = Severity.WARNS
    skip_on_catch_up = True
    collectors = (LISTED_WORKERS,)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Judge the longest list, because a wiped host may serve an empty cluster."""
        ready = [node for node in max(LISTED_WORKERS.of(answers).values(), key=len, default=()) if node.ready]
        planned = match_workers(plan, ready)
        if unplanned := [node.name for node in ready if node.name not in planned]:
            yield warn_of_hazard(self, WORKERS_UNPLANNED, unplanned)
        else:
            yield self.ok("", "no API server lists a Ready worker that the plan lacks")


def now_and_later(now: Command) -> dict[str, Command]:
    """Return the question, and the same one heartbeat later, for :func:`find_renewed_leases`."""
    later = read_only_script(
        AFTER_A_PAUSE_SCRIPT, str(HEARTBEAT_SECONDS), *now.unmasked_argv(), timeout=HEARTBEAT_SECONDS + now.timeout
    )
    return {
        "now": replace(now, large_output=True, parallel=True),
        "later": replace(later, large_output=True, parallel=True),
    }


def parse_nodes(listing: Result) -> Sequence[kubernetes.KubeNode]:
    """Return the Nodes in an answer; none if it has no list."""
    try:
        return node_listing.parse_nodes(listing.out) if listing.ok else ()
    except ParseError:
        return ()


def _parse_workers(plan: Plan, listing: Result) -> list[kubernetes.KubeNode]:
    nodes = parse_nodes(listing)
    planned = {find_node_name(node, nodes) for node in plan.nodes}
    return [node for node in nodes if not node.control_plane and node.name not in planned]


def find_renewed_leases(now: Result, later: Result) -> frozenset[str]:
    """Return the names of the Leases that were written between two listings."""
    try:
        revisions_before = node_listing.parse_heartbeats(now.out)
        revisions_after = node_listing.parse_heartbeats(later.out)
    except ParseError:
        return frozenset()
    return frozenset(name for name, revision in revisions_after.items() if revision > revisions_before.get(name, 0))
