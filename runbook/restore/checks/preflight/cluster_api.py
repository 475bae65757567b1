"""Check for Cluster API, whose health checks replace a machine while its Node is missing or not Ready."""

import contextlib
from collections.abc import Iterable, Iterator

from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES
from runbook.control_plane.checks.surveyed import LookingCheck, Surveyed
from runbook.hosts.programs import kubernetes
from runbook.hosts.programs.cluster_api import MANAGEMENT_CLUSTER, ClusterApiCluster
from runbook.plan.check import Answers
from runbook.plan.finding import SETTLED_BY_RESTORE, Finding, Rank, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import RunInputs
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.snapshot_content import UnreadSnapshot
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.etcd_files.objects.kept import kept_objects

DANGER = "Cluster API may replace machines during the run, and the data on a replaced control-plane machine is lost"


class ClusterApi(Surveyed, id="ClusterApi"):
    """Cluster API does not manage the control planes."""

    rank = Rank.DATA
    advice = "Pause the Cluster with the command in the message. The run's result has the command that resumes it."
    severity = Severity.WARNS
    skip_on_catch_up = True
    collectors = (CONTROL_PLANE_NODES,)

    def applies(self, plan: Plan) -> bool:
        """Apply to restores, and to repairs that stop a service or change the members."""
        return not plan.repair or any(
            repair.fences_host or (repair.may_interrupt_api and repair.names_node) for repair in plan.repair
        )

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the nodes, unless they are new machines, which have no API server yet."""
        return isinstance(host, Node) and not plan.fresh_hosts

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn of each Cluster that the Nodes belong to.

        Only the management cluster knows whether the Cluster is paused already.
        """
        live_clusters = _list_clusters(
            node for listing in CONTROL_PLANE_NODES.of(answers).values() for node in listing.nodes
        )
        clusters = live_clusters or _list_clusters(_read_stored_nodes(snapshot_content.content_in(answers)))
        source = "the Nodes" if live_clusters else "the snapshot's Nodes"
        for cluster in clusters:
            saw = f"{source} belong to the Cluster {cluster.namespace}/{cluster.name}: unless it is paused, {DANGER}"
            yield self.warns(
                "",
                saw,
                advise_pausing(cluster, restores=not plan.repair),
                {**SETTLED_BY_RESTORE, "cluster_api": cluster._asdict()},
            )
        if not clusters:
            yield self.ok("", "no Node that runbook could read belongs to Cluster API")


class ClusterApiRestore(ClusterApi, LookingCheck[Content | UnreadSnapshot], id="ClusterApiRestore"):
    """No live or restored Node belongs to Cluster API."""

    slow = True
    fetches_snapshot = True

    def look(self, plan: Plan, inputs: RunInputs) -> Content | UnreadSnapshot:
        """Return the snapshot's content, read once for all checks."""
        return snapshot_content.read_snapshot_content(plan, inputs)


def advise_pausing(cluster: ClusterApiCluster, *, restores: bool) -> str:
    """Return the advice. A cluster that manages itself has the pause in the data that a restore replaces."""
    again = " (if this cluster manages itself, pause it again as soon as the API is back)" if restores else ""
    undo = "and remember to resume it even if you do not run the plan"
    return f"first pause the Cluster on {MANAGEMENT_CLUSTER}{again}, {undo}: {cluster.pause_command(paused=True)}"


def _list_clusters(nodes: Iterable[kubernetes.KubeNode]) -> list[ClusterApiCluster]:
    return sorted({node.cluster_api for node in nodes if node.cluster_api})


def _read_stored_nodes(content: Content | None) -> Iterator[kubernetes.KubeNode]:
    if content:
        for item in kept_objects(content, "Node"):
            with contextlib.suppress(ParseError):
                yield kubernetes.parse_node(item)
