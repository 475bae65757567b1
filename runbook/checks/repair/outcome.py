"""After a repair, check that it has achieved what it was for."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base.untrusted import ParseError
from runbook.checks import concerns
from runbook.checks.preflight.members import own_status, statuses
from runbook.checks.preflight.node_names import kube_name
from runbook.checks.repair.quorum import TRIAGE
from runbook.cluster import clients, node_listing
from runbook.hosts.commands import ask
from runbook.model import repair_order
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.services import CLIENTS
from runbook.model.step import Command, Question, Result, RunInputs, Target
from runbook.supervisors.registry import supervisor

READY = "the API server is ready"


class Repaired(Check, id="Repaired"):
    """Etcd, the API server and the controllers work on each repaired host, and its node is Ready.

    If a plan only renews a host's certificates, an etcd that does not serve there has another fault, and only warns.
    The same holds for a control plane that does not work while its etcd is down, is a learner, or has an alarm.
    """

    advice = "Type `runbook triage`, which names what is left."
    proves = "on {hosts}, {saw}"

    def within(self, plan: Plan) -> float:
        """After a restart, the members need a quorum before the API servers start."""
        return plan.timeouts.quorum + plan.timeouts.api_server

    def asks(self, n: Target) -> Sequence[Command]:
        """The member's status. On a repaired host also the API server's, the containers, and the nodes."""
        if not n.plan.repair[-1].verifies_hosts:
            return ()
        status = own_status(n) if n.node.is_member else ask("true")
        if not _has_clients(n):
            return [status]
        nodes = node_listing.ask(n, 30, early=True)
        ready = clients.kubectl(n, "get", "--raw", "/readyz", early=True)
        return [status, ready, _clients_run(n).ask, nodes]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """A witness must still serve. Other hosts are only compared."""
        asked = list(heard(answers, plan.nodes))
        serving = {node.name: s for node, results in asked for s in statuses(results[0]) if s.leader}
        witnesses = repair_order.witnesses(plan, bound.absent)
        ours = {serving[name].cluster_id for name in witnesses if name in serving}
        only_renewed = {r.target for r in plan.repair if r.renews or r.reissues}
        only_renewed -= {r.target for r in plan.repair if r.revives or not (r.renews or r.reissues)}
        for node, (status, *more) in asked:
            if node.name not in (*witnesses, *_subjects(plan)):
                continue
            own = serving.get(node.name)
            if not node.is_member:
                amiss = list(_amiss(Target(plan, bound, node), *more))
                if amiss and node.name in only_renewed and not serving:
                    yield self.warns(node.name, "; ".join((*amiss, "no member of the plan serves")), TRIAGE)
                else:
                    yield self.blocks(node.name, "; ".join(amiss), TRIAGE) if amiss else self.ok(node.name, READY)
            elif not own:
                saw = "etcd has no leader" if statuses(status) else f"etcd does not answer: {status.tail(1)}"
                yield (self.warns if node.name in only_renewed else self.blocks)(node.name, saw, TRIAGE)
            elif node.name not in only_renewed and (own.is_learner or ours - {own.cluster_id}):
                yield self.blocks(node.name, "etcd here is no voter of the repaired cluster", TRIAGE)
            elif more and (amiss := list(_amiss(Target(plan, bound, node), *more))):
                # While an alarm refuses all writes, no controller keeps its lease and no node becomes Ready.
                waits = any("alarm:" in error for error in own.errors) or (own.is_learner and plan.is_stacked)
                yield (self.warns if waits else self.blocks)(node.name, "; ".join((*amiss, *own.errors)), TRIAGE)
            elif own.errors:
                yield self.warns(node.name, f"etcd reports {'; '.join(own.errors)}", TRIAGE)
            else:
                yield self.ok(node.name, f"etcd serves, and {READY}" if more else "etcd serves")


def _subjects(plan: Plan) -> list[str]:
    started = repair_order.subjects([repair for repair in plan.repair if not repair.leaves_stopped])
    return [name for name in started if name not in repair_order.fenced(plan.repair)]


def _has_clients(n: Target) -> bool:
    """Whether the repair has started the host's API server."""
    restarted = concerns.is_tended(n.plan, n.node)
    return n.name in _subjects(n.plan) and n.node.is_api_host and (n.plan.is_stacked or restarted)


def _clients_run(n: Target) -> Question:
    (question,) = supervisor(n).running(*CLIENTS).questions
    return question


def _amiss(n: Target, ready: Result, running: Result, nodes: Result) -> Iterator[str]:
    if not ready.ok:
        yield f"the API server is not ready: {ready.tail(1)}"
        return
    plan, node = n.plan, n.node
    if stopped := _clients_run(n).judge(running):
        yield str(stopped)
    if not plan.pods(node):  # a control plane of units may have no kubelet, and so no Node
        return
    try:
        known = node_listing.nodes(nodes.out) if plan.verify.nodes_ready else ()
    except ParseError as error:
        yield str(error)
        return
    own = next((one for one in known if one.name == kube_name(node, known)), None)
    if plan.verify.nodes_ready and not (own and own.ready):
        yield f"the node is not Ready: {own.why if own else 'it is not registered'}"
