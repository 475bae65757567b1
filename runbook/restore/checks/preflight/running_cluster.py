"""Which Kubernetes cluster each running etcd holds, and whether that is the snapshot's cluster."""

from collections.abc import Sequence

from runbook.control_plane.checks.facts.cluster import STATUS, member_statuses
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.surveyed import Fact, on_members
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.programs import below_prefix, identity
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import ClusterProfile, Identity, SetupStage
from runbook.plan.check import Answers
from runbook.plan.plan import Node
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight.running_keys import ask_identity, cluster_identity_questions
from runbook.snapshots.etcd_files.format import identity_keys
from runbook.snapshots.etcd_files.format.content import Content


def _questions_at_any_prefix(target: Target) -> list[Command]:
    """Return the questions for ``identity_keys.parse_identity`` to a member whose prefix is unknown."""
    namespace, config = cluster_identity_questions(target, ETCD_PREFIX)
    at_any_prefix = below_prefix.keys_question(
        target, below_prefix.UNKNOWN, f"{identity.KUBE_SYSTEM} {identity.KUBEADM_CONFIG}", "-w json"
    )
    return [below_prefix.or_else(namespace, at_any_prefix), config]


def _ask_running_etcd(visit: Visit) -> Collecting[Sequence[Result]]:
    """Ask an etcd that answers which Kubernetes cluster it holds. Only the API server's manifest has the prefix."""
    member = yield from STATUS.collect(visit)
    if not member.status:
        return ()
    api = (yield from CONFIG.collect(visit)).api
    if not api:
        return (yield from ask_identity(_questions_at_any_prefix(visit.target)))
    return (yield from ask_identity(cluster_identity_questions(visit.target, api.etcd_prefix)))


def _list_later_questions(target: Target) -> list[Command]:
    """Return what follows the question for the status, for the preview."""
    config_questions = next(CONFIG.collect(Visit(target))).values()
    return [*config_questions, *CONFIG.may_ask(target), *cluster_identity_questions(target, "$PREFIX")]


RUNNING_CLUSTER = Fact(
    "running_cluster",
    "the cluster in etcd",
    Cost.REQUEST,
    _ask_running_etcd,
    on_members,
    _list_later_questions,
    keeps_failures=True,
)


def parse_identities(answers: Answers) -> dict[Node, Identity]:
    """Return the cluster of each member that has said which one it holds. The check needs ``RUNNING_CLUSTER``."""
    parsed = {node: identity_keys.parse_identity(results) for node, results in RUNNING_CLUSTER.of(answers).items()}
    return {node: running for node, running in parsed.items() if running}


def find_serving_members(answers: Answers) -> set[Node]:
    """Return the members that have a leader. The check needs ``STATUS``."""
    return {node for node, status in member_statuses(answers).items() if status.leader}


def is_empty_snapshot(content: Content) -> bool:
    """Return True if the snapshot has no Kubernetes cluster that was set up."""
    return ClusterProfile(content.identity, content.kinds).stage is not SetupStage.SET_UP


def find_foreign_members(answers: Answers, content: Content) -> set[Node]:
    """Return the members that run an empty cluster, or another one than the snapshot's.

    Their quorum and their revision say nothing about the cluster that is restored. An empty snapshot gives nothing to
    compare with. The check needs ``RUNNING_CLUSTER``.
    """
    if is_empty_snapshot(content):
        return set()
    snapshot = ClusterProfile(content.identity, content.kinds)
    identities = parse_identities(answers)
    return {node for node, running in identities.items() if identity.find_running_mismatch(running, snapshot)}
