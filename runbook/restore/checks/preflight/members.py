"""Check that every running member and every control-plane node is in the plan.

If one of three members is restored alone, there are two clusters that both accept writes. So all running members must
take part.
"""

import re
from collections.abc import Iterator, Mapping, Sequence

from runbook.base.text import listed, plural
from runbook.control_plane.checks.facts.cluster import (
    CONTROL_PLANE_NODES,
    MEMBER_LIST,
    STATUS,
    member_statuses,
    view_questions,
)
from runbook.control_plane.checks.surveyed import Surveyed
from runbook.control_plane.facts.records.member import MemberState
from runbook.control_plane.facts.requests import parse_roster
from runbook.hosts.commands import is_member
from runbook.hosts.programs import etcd
from runbook.hosts.programs.etcd import answering_endpoints
from runbook.hosts.programs.kubernetes import GOES_WITH_A_NODE, KubeNode, format_node_deletion
from runbook.hosts.programs.member_questions import all_statuses_question
from runbook.plan import check_ids
from runbook.plan.check import Answers, hosts_that_answered
from runbook.plan.finding import SETTLED_BY_RESTORE, Finding, Rank, TriageAdvice
from runbook.plan.plan import Node, Plan
from runbook.plan.step import Command, RunInputs, Target
from runbook.plan.timeouts import with_longer_timeout
from runbook.plan.unknown_answer import UnknownAnswer

DOWN_ERRORS = (
    "connection refused",
    "was refused",
    "timeout",
    "Client.Timeout",
    "timed out",
    "EOF",
    "deadline exceeded",
    "unavailable",
    "leader",
)
REFUSED_LOGIN = re.compile(r"x509: [^\"\\]{1,120}|tls: [^\"\\]{1,120}|etcdserver: permission denied")
"""etcdctl errors if the server rejects the client's certificate, or the client rejects the server's."""
COMPARE_FIRST = (
    "that member may have newer data than this rollback brings back, so first type `runbook triage` with all hosts; "
    "only if you do not need its data"
)
STOP_MEMBER = (
    "on that host, move etcd.yaml and kube-apiserver.yaml out of the manifests directory and keep both stopped; "
    "then repeat this rollback; afterwards, join the host to the cluster again"
)
ADD_MEMBER = "add the member to spec.nodes; otherwise there would be two clusters after the restore"
COMPARE_MEMBERS = (
    "compare the plan's hosts with your own list of control-plane and etcd hosts, and make sure that none is missing"
)
NEVER_START = "this member must never start with its old data: keep its host off, or move etcd's data directory away"


def advise_on_unplanned_member(plan: Plan, inputs: RunInputs, add: str) -> str:
    """Return the advice for a running member outside the plan: ``add``, or in a rollback, to compare and stop it."""
    if not inputs.generation.is_rollback:
        return add
    stop = STOP_MEMBER
    if unit := plan.runs_as.etcd_unit:
        stop = f"on that host, type `systemctl disable --now {unit}` and stop its API server; then repeat this rollback"
    return f"{COMPARE_FIRST}: {stop}"


class Members(Surveyed, id=check_ids.MEMBERS):
    """Every running member of the cluster is in the plan."""

    rank = Rank.OUTSIDE_PLAN
    advice = "Add the member to `spec.nodes`, or make sure that it never starts again."
    guards = "a member outside the plan could go on serving the old data: a split brain"
    skip_on_catch_up = True
    collectors = (STATUS, MEMBER_LIST)

    def can_do_without(self, plan: Plan, answers: Answers, unknown: UnknownAnswer) -> bool:
        """Return True if another member has given the member list.

        A host that has the list must also say who is running.
        """
        has_list = {node.name for node, roster in MEMBER_LIST.of(answers).items() if roster.members}
        return unknown.is_answered_elsewhere or bool(has_list and unknown.host not in has_list)

    def follow_up_commands(self, target: Target, answers: Answers) -> Sequence[Command]:
        """Ask about members whose own hosts do not show them. One outside the plan gets more time, as it may block."""
        members = MEMBER_LIST.of(answers)[target.node].members
        if not members:
            return view_questions(target) if STATUS.of(answers)[target.node].has_leader else ()
        running_ids = {status.member_id for status in member_statuses(answers).values()}
        unseen = [member for member in members if member.id not in running_ids]
        if any(not _find_planned_node(target.plan, member) for member in unseen):
            return [with_longer_timeout(all_statuses_question(target))]
        return [all_statuses_question(target)] if unseen else ()

    def possible_follow_ups(self, target: Target) -> Sequence[Command]:
        """Return the commands for the member list and the statuses, with more time."""
        return view_questions(target) if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Report the listed members that are not in the plan. One that answers blocks, and any other is a warning."""
        states = STATUS.of(answers)
        rosters = MEMBER_LIST.of(answers)
        known_statuses = list(member_statuses(answers).values())
        members = {member.id: member for roster in rosters.values() for member in roster.members}
        for node, follow_ups in hosts_that_answered(answers, plan.members):
            if rosters[node].members:
                (everyone,) = follow_ups
            else:
                listing, everyone = follow_ups
                members |= {member.id: member for member in parse_roster(listing).members}
            known_statuses += answering_endpoints(everyone)
        if not states:
            return
        if all(state.answer.code in (126, 127) for state in states.values()):
            saw = "cannot query any etcd member: no host has etcdctl, installed or in the image of its etcd container"
            yield self.warns("", saw, COMPARE_MEMBERS)
        elif not known_statuses:
            yield self._judge_silence(states)
        else:
            running_ids = {status.member_id for status in known_statuses}
            cluster_ids = {status.cluster_id for status in known_statuses}
            yield from self._judge_member_list(plan, inputs, members, running_ids, cluster_ids)

    def _judge_silence(self, states: Mapping[Node, MemberState]) -> Finding:
        refusals = []
        for node, state in states.items():
            if refusal := REFUSED_LOGIN.search(state.answer.err):
                refusals.append(f"{node.name}: {refusal[0]}")
        if not refusals:
            return self.ok("", "no etcd answers, so there is no member list to compare with the plan")
        do = (
            "correct spec.paths.etcdCA, etcdCert and etcdKey in the plan, so that runbook can find out whether "
            "an etcd member outside the plan is running"
        )
        return self.warns("", f"etcdctl cannot log in to etcd: {listed(refusals)}", do)

    def _judge_member_list(
        self,
        plan: Plan,
        inputs: RunInputs,
        members: dict[int, etcd.Member],
        running_ids: set[int],
        cluster_ids: set[int],
    ) -> Iterator[Finding]:
        unplanned = {member_id: member for member_id, member in members.items() if not _find_planned_node(plan, member)}
        for member_id, member in unplanned.items():
            subject = f"the etcd member {member.name or '(never started)'} at {listed(member.peer_urls)}"
            if member_id in running_ids:
                yield self.blocks(
                    "",
                    f"{subject} is running, but not in the plan",
                    advise_on_unplanned_member(plan, inputs, ADD_MEMBER),
                )
            else:
                saw = f"{subject} does not answer, and is not in the plan, but is still in etcd's member list"
                yield self.warns("", saw, NEVER_START)
        if not members:
            do = COMPARE_MEMBERS
            saw = "etcd answers, but cannot list the cluster's members; it probably has no quorum"
            yield self.warns("", saw, do, SETTLED_BY_RESTORE)
        if len(cluster_ids) > 1:
            clusters = listed(f"{cluster_id:x}" for cluster_id in sorted(cluster_ids))
            saw = f"the etcd members belong to different clusters: {clusters}"
            do = (
                "check the addresses in the plan: a member with another cluster ID belongs to another cluster, or was "
                "restored alone; `etcdctl endpoint status -w json` on a host shows its ID"
            )
            yield self.warns("", saw, do, SETTLED_BY_RESTORE, rank=Rank.OTHER_CLUSTER)
        learners = [
            node.name for member in members.values() if member.is_learner and (node := _find_planned_node(plan, member))
        ]
        if learners:
            saw = f"these etcd members are learners, and will be voting members after the restore: {listed(learners)}"
            yield self.warns(
                "", saw, "if you do not want that, remove these members after the restore", rank=Rank.MINOR
            )
        if members and not unplanned:
            yield self.ok("", f"{len(running_ids)} of {plural(len(members), 'member')} answered; all are in the plan")


def _find_planned_node(plan: Plan, member: etcd.Member) -> Node | None:
    """Return the plan's node of a member: by peer URL, or by name if the host's address has changed."""
    at_same_url = (node for node in plan.members if set(node.peer_urls) & set(member.peer_urls))
    return next(at_same_url, None) or next((node for node in plan.members if node.name == member.name), None)


def is_down(error: str) -> bool:
    """Return True if kubectl's error means that no server listens, or that the server has no working etcd."""
    return any(words.lower() in error.lower() for words in DOWN_ERRORS)


def _is_planned_node(plan: Plan, node: KubeNode) -> bool:
    return any(host.hosts_kubernetes_node(node.name, node.addresses) for host in plan.api_hosts)


class ControlPlaneNodes(Surveyed, id="ControlPlaneNodes"):
    """Every control-plane node in Kubernetes is in the plan."""

    rank = Rank.OUTSIDE_PLAN
    advice = "Add the node to `spec.nodes`, or delete it from Kubernetes."
    if_ignored = "that host comes back with its old data, and its clients get errors or outdated answers"
    guards = "a running control plane could go on working with the old data"
    skip_on_catch_up = True
    collectors = (CONTROL_PLANE_NODES,)
    cluster_facts = (CONTROL_PLANE_NODES.field,)

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Match nodes by name (kubeadm gives node and member the same name) or by address."""
        listings = CONTROL_PLANE_NODES.of(answers)
        kube_nodes = {node.name: node for listing in listings.values() for node in listing.nodes}
        errors = {
            node.name: listing.error
            for node, listing in listings.items()
            if listing.error and not is_down(listing.error)
        }
        if not kube_nodes:
            if errors:
                details = "; ".join(f"{host}: {error}" for host, error in errors.items())
                saw = f"cannot list the Kubernetes nodes: {details}"
                yield self.warns("", saw, COMPARE_MEMBERS, SETTLED_BY_RESTORE)
            else:
                yield self.ok("", "no API server lists a control-plane node to compare with the plan")
            return
        control_planes = [node for node in kube_nodes.values() if node.control_plane]
        unplanned = [node for node in control_planes if not _is_planned_node(plan, node)]
        for stranger in unplanned:
            readiness = "Ready" if stranger.ready else f"not Ready: {stranger.why}"
            key = "spec.nodes" if plan.is_stacked else "spec.nodes, or to spec.controlPlane.hosts if it has no member"
            delete = format_node_deletion([stranger.name])
            do = TriageAdvice(
                f"add the node to {key}; delete it, with {GOES_WITH_A_NODE}, "
                f"only if its host no longer exists: {delete}",
                f"bring it back, and name it with --host; delete it, with {GOES_WITH_A_NODE}, "
                f"only if it is gone or was reset: {delete}",
            )
            report = self.blocks if stranger.ready else self.predicts
            yield report("", f"the control-plane node {stranger.name} ({readiness}) is not in the plan", do)
        if not unplanned:
            yield self.ok("", f"{plural(len(control_planes), 'control-plane node')}, all in the plan")
