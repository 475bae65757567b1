"""Check that every running member and every control-plane node is in the plan.

If one of three members is restored alone, there are two clusters that both accept writes. So all running members must
take part.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from shlex import quote

from runbook.base import untrusted
from runbook.base.text import listed, plural
from runbook.cluster import clients, etcd, kubernetes
from runbook.hosts.commands import is_api_host, is_member
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import SETTLED, Finding
from runbook.model.plan import Node, Plan
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.model.timeouts import longer

LISTING = 10.0
"""Seconds to list nodes in a large cluster."""
CONTROL_PLANES = "/api/v1/nodes?labelSelector=node-role.kubernetes.io/control-plane"
DOWN = (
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
REFUSED = re.compile(r"x509: [^\"\\]{1,120}|tls: [^\"\\]{1,120}|etcdserver: permission denied")
"""etcdctl errors if the server rejects the client's certificate, or the client rejects the server's."""
LEAVES = (
    "on that host, move etcd.yaml and kube-apiserver.yaml out of the manifests directory and keep both stopped; "
    "then repeat this rollback; afterwards, join the host to the cluster again"
)
ADD_MEMBER = "add the member to spec.nodes; otherwise there would be two clusters after the restore"
COMPARE_MEMBERS = "compare the plan's hosts with your own list of control planes and etcd hosts: none may be missing"
NEVER_START = "this member must never start with its old data: keep its host off, or move etcd's data directory away"
QUICK = 5.0
"""Seconds for one query to etcd: a running member answers at once, and a dead cluster must not delay the checks."""


def take_in(plan: Plan, bound: RunInputs, add: str) -> str:
    """Return the advice for a running member outside the plan: ``add``, or in a rollback, to stop the member."""
    if bound.back.number and (unit := plan.runs_as.etcd_unit):
        return f"on that host, type `systemctl disable --now {unit}` and stop its API server; then repeat this rollback"
    return LEAVES if bound.back.number else add


def own_status(n: Target) -> Command:
    """Return the status command for the host's own member. It needs no quorum, and runs before tools are uploaded."""
    asked = clients.etcdctl(n, "endpoint", "status", "-w", "json", timeout=QUICK, early=True)
    return replace(asked, decides=True)


def members_listing(n: Target) -> Command:
    """Return the command for the member list, which needs a quorum."""
    return clients.of_quorum(n, clients.etcdctl(n, "member", "list", "-w", "json", timeout=QUICK, early=True))


def all_statuses(n: Target) -> Command:
    """Return the command for the status of every listed member."""
    asked = clients.etcdctl(n, "endpoint", "status", "--cluster", "-w", "json", timeout=15, early=True)
    return clients.of_quorum(n, asked)


def statuses(result: Result) -> tuple[etcd.EndpointStatus, ...]:
    """Return the endpoints that answered; none if the output cannot be read."""
    try:
        return etcd.endpoint_status(result.out) if result.out.strip() else ()
    except untrusted.ParseError:
        return ()


class Members(Check, id="Members"):
    """Every running member of the cluster is in the plan."""

    advice = "Add the member to `spec.nodes`, or make sure that it never starts again."
    skip_on_catch_up = True

    def asks(self, n: Target) -> Sequence[Command]:
        """The member list, which needs a quorum, and the status of each member, which does not."""
        if not is_member(n):
            return ()
        return [own_status(n), members_listing(n), all_statuses(n)]

    def follow(self, n: Target, results: Sequence[Result]) -> Sequence[Command]:
        """Ask again with more time if a member outside the plan may only be slow: it would block, and not just warn."""
        own, members, everyone = results
        if (seen := listed_members(members)) is None:
            in_doubt = any(status.leader for status in statuses(own))
        else:
            living = {status.member_id for status in statuses(everyone)}
            in_doubt = any(m.id not in living and not _planned(n.plan, m) for m in seen.members)
        return self.may_follow(n) if in_doubt else ()

    def may_follow(self, n: Target) -> Sequence[Command]:
        """The member list and the statuses, with more time."""
        return [longer(members_listing(n)), longer(all_statuses(n))] if is_member(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A listed member outside the plan blocks if it answers; otherwise it is a warning."""
        answered = list(heard(answers, plan.members))
        no_tool = [node.name for node, results in answered if results[0].code in (126, 127)]
        living: dict[int, str] = {}
        clusters: set[int] = set()
        in_lists: dict[int, etcd.Member] = {}
        for _, results in answered:  # statuses and member lists alternate
            for status in (status for result in results[::2] for status in statuses(result)):
                living[status.member_id] = status.endpoint
                clusters.add(status.cluster_id)
            for seen in filter(None, map(listed_members, results[1::2])):
                in_lists |= {m.id: m for m in seen.members}
        if len(no_tool) == len(answered):
            if answered:
                do = COMPARE_MEMBERS
                saw = (
                    "cannot query any etcd member: no host has etcdctl, installed or in the image of its etcd container"
                )
                yield self.warns("", saw, do)
            return
        if not living:
            refused = [f"{node.name}: {found[0]}" for node, (own, *_) in answered if (found := REFUSED.search(own.err))]
            if refused:
                saw = f"etcdctl cannot log in to etcd: {listed(refused)}"
                do = (
                    "correct spec.paths.etcdCA, etcdCert and etcdKey in the plan, so that runbook can find out whether "
                    "an etcd member outside the plan is running"
                )
                yield self.warns("", saw, do)
            else:
                yield self.ok("", "no etcd answers, so there is no member list to compare with the plan")
            return
        yield from self._listed(plan, bound, in_lists, living, clusters)

    def _listed(
        self,
        plan: Plan,
        bound: RunInputs,
        members: dict[int, etcd.Member],
        living: dict[int, str],
        clusters: set[int],
    ) -> Iterator[Finding]:
        strangers = {i: m for i, m in members.items() if not _planned(plan, m)}
        for id_, m in strangers.items():
            who = f"the etcd member {m.name or '(never started)'} at {listed(m.peer_urls)}"
            if id_ in living:
                yield self.blocks("", f"{who} is running, but not in the plan", take_in(plan, bound, ADD_MEMBER))
            else:
                saw = f"{who} does not answer, and is not in the plan, but is still in etcd's member list"
                yield self.warns("", saw, NEVER_START)
        if not members:
            do = COMPARE_MEMBERS
            saw = "etcd answers, but cannot list the cluster's members; it probably has no quorum"
            yield self.warns("", saw, do, SETTLED)
        if len(clusters) > 1:
            saw = f"the etcd members belong to different clusters: {listed(f'{c:x}' for c in sorted(clusters))}"
            do = (
                "check the addresses in the plan: a member with another cluster ID belongs to another cluster, or was "
                "restored alone; `etcdctl endpoint status -w json` on a host shows its ID"
            )
            yield self.warns("", saw, do, SETTLED)
        learners = [node.name for m in members.values() if m.is_learner and (node := _planned(plan, m))]
        if learners:
            saw = f"these etcd members are learners, and will be voting members after the restore: {listed(learners)}"
            yield self.warns("", saw, "if you do not want that, remove these members after the restore")
        if members and not strangers:
            yield self.ok("", f"{len(living)} of {plural(len(members), 'member')} answered; all are in the plan")


def listed_members(result: Result) -> etcd.MemberList | None:
    """Parse the answer to :func:`members_listing`; None if there is no list."""
    try:
        return etcd.member_list(result.out) if result.ok else None
    except untrusted.ParseError:
        return None


def _planned(plan: Plan, member: etcd.Member) -> Node | None:
    """Return the plan's node of a member: by peer URL, or by name if the host's address has changed."""
    at = (n for n in plan.members if set(n.peer_urls) & set(member.peer_urls))
    return next(at, None) or next((n for n in plan.members if n.name == member.name), None)


def control_planes_listing(n: Target) -> Command:
    """Return the command that lists the control-plane Nodes. Its answer is small, however many workers there are."""
    return replace(clients.early_nodes(n, CONTROL_PLANES, LISTING), large=True)


def is_down(said: str) -> bool:
    """Return True if kubectl's error means that no server listens, or that the server has no working etcd."""
    return any(words.lower() in said.lower() for words in DOWN)


class ControlPlaneNodes(Check, id="ControlPlaneNodes"):
    """Every control-plane node in Kubernetes is in the plan."""

    advice = "Add the node to `spec.nodes`, or delete it from Kubernetes."
    skip_on_catch_up = True

    def asks(self, n: Target) -> Sequence[Command]:
        """The nodes, from each host's own API server; one answer is enough."""
        if not is_api_host(n):
            return ()
        return [control_planes_listing(n)]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Match nodes by name (kubeadm gives node and member the same name) or by address."""
        known: dict[str, kubernetes.KubeNode] = {}
        odd: dict[str, str] = {}
        for node, (result,) in heard(answers, plan.api_hosts):
            try:
                known |= {n.name: n for n in (kubernetes.nodes(result.out) if result.ok else ())}
                said = "" if result.ok else result.tail(1)
            except untrusted.ParseError as error:
                said = str(error)
            if said and not is_down(said):
                odd[node.name] = said
        if not known:
            if odd:
                saw = f"cannot list the Kubernetes nodes: {'; '.join(f'{host}: {said}' for host, said in odd.items())}"
                yield self.warns("", saw, COMPARE_MEMBERS, SETTLED)
            else:
                yield self.ok("", "no API server lists a control-plane node to compare with the plan")
            return
        control_planes = [n for n in known.values() if n.control_plane]
        strangers = [n for n in control_planes if not any(one.is_node(n.name, n.addresses) for one in plan.api_hosts)]
        for who in strangers:
            ready = "Ready" if who.ready else f"not Ready: {who.why}"
            key = "spec.nodes" if plan.is_stacked else "spec.nodes, or to spec.controlPlane.hosts if it has no member"
            do = f"add the node to {key}; if its host no longer exists: kubectl delete node {quote(who.name)}"
            yield self.blocks("", f"the control-plane node {who.name} ({ready}) is not in the plan", do)
        if not strangers:
            yield self.ok("", f"{len(control_planes)} control-plane nodes, all in the plan")
