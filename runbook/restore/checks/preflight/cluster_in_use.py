"""Keep an empty cluster's data, or another cluster's, from replacing a serving cluster that is in use."""

from collections.abc import Iterator, Sequence

from runbook.base.text import listed, plural
from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.unknown_answers import advise_on_unknown
from runbook.hosts.commands import is_member
from runbook.hosts.programs import identity
from runbook.hosts.programs.identity import Identity
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import Finding, Rank
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, Target
from runbook.plan.unknown_answer import UnknownAnswer, has_failed_on_host
from runbook.restore.checks.preflight.running_cluster import (
    RUNNING_CLUSTER,
    find_serving_members,
    is_empty_snapshot,
    parse_identities,
)
from runbook.restore.checks.preflight.running_keys import key_listing_question, parse_live_keys
from runbook.restore.checks.preflight.snapshot_content import ContentCheck, content_in, describe_snapshot
from runbook.snapshots.comparison.summary import count_and_name, format_names
from runbook.snapshots.etcd_files import usage
from runbook.snapshots.etcd_files.format.content import Content

_NAMED_OBJECTS = 3
_CORRECT_THE_PLAN = "correct spec.snapshot.from, or the hosts in the plan"


class ClusterInUse(ContentCheck, id="ClusterInUse"):
    """No cluster in use is replaced by an empty or different one."""

    rank = Rank.OTHER_CLUSTER
    reads_data = True
    advice = (
        "Correct `spec.snapshot.from`, or the hosts in the plan. To copy one cluster onto another on purpose, "
        "ignore this check."
    )
    if_ignored = "the restore replaces every object of the serving cluster, and its workloads stop"
    collectors = (STATUS, RUNNING_CLUSTER)

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """List a member's objects only if it serves another cluster than the snapshot's."""
        content = content_in(answers)
        if content and target.host in _find_replaced_members(answers, content):
            return [key_listing_question(target)]
        return ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the listing of a member's objects."""
        return [key_listing_question(target)] if is_member(target) else ()

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Block if the restore would replace a cluster that is in use, or if a failure on a host hides whether it does.

        A cluster that was only installed may be replaced. So may one that has lost its data and has started again.
        """
        unknown = _find_failed_identity(answers)
        if unknown is not None:
            saw = f"it is unknown which cluster etcd serves: {unknown.result.tail(1)}"
            yield self.blocks(unknown.host, saw, advise_on_unknown(plan, unknown))
            return
        replaced = _find_replaced_members(answers, content)
        if not replaced:
            yield self.ok("", "no member serves a different cluster than the snapshot's")
            return
        difference = "a different cluster (its namespace kube-system has another UID)"
        if is_empty_snapshot(content):
            difference = "an empty cluster"
        source = f"{describe_snapshot(plan)} contains {difference}"
        hosts = listed(node.name for node in replaced)

        # Of the members with the same data, only the first one lists its keys.
        listings = [parse_live_keys(listing) for _, (listing,) in hosts_that_answered(answers, replaced)]
        complete = [listing for listing in listings if listing and listing.is_complete]
        for listing in complete:
            has_lost_its_data = content.identity.kubeadm_config and not usage.was_installed(listing.keys)
            objects = usage.find_objects_of_users(listing.keys)
            if objects and not has_lost_its_data:
                names = format_names(count_and_name(objects), _NAMED_OBJECTS)
                saw = f"{source}, and the cluster on {hosts} is in use: it has {plural(len(objects), 'object')} "
                yield self.blocks("", f"{saw}that Kubernetes did not create ({names})", _CORRECT_THE_PLAN)
                return
        if complete:
            yield self.ok("", f"the cluster on {hosts} is new: it was only installed, or has restarted without data")
            return
        why = next((listing.why for listing in listings if listing and listing.why), "etcd did not list its objects")
        yield self.blocks("", f"{source}, and the cluster on {hosts} may be in use: {why}", _CORRECT_THE_PLAN)


def _find_replaced_members(answers: Answers, content: Content) -> list[Node]:
    """Return the serving members that would get an empty cluster, or another one."""
    serving = find_serving_members(answers)
    identities = parse_identities(answers)
    return [node for node, running in identities.items() if node in serving and _is_replaced(running, content)]


def _is_replaced(running: Identity, content: Content) -> bool:
    if not content.keys:  # it was not read, or another check refuses it
        return False
    if is_empty_snapshot(content):
        return running.kubeadm_config or not identity.is_same_cluster(running, content.identity)
    return bool(running.uid and content.identity.uid) and running.uid != content.identity.uid


def _find_failed_identity(answers: Answers) -> UnknownAnswer | None:
    """Return a question that has broken on a serving member, unless another one has said which cluster it serves."""
    serving = find_serving_members(answers)
    if not serving.isdisjoint(parse_identities(answers)):
        return None
    for node, results in RUNNING_CLUSTER.of(answers).items():
        for result in results:
            if node in serving and has_failed_on_host(result):
                return UnknownAnswer(node.name, result)
    return None
