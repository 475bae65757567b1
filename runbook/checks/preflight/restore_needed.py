"""Check whether the cluster works. Then a restore may be the wrong remedy."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.checks.base import Answers, Check, heard
from runbook.checks.preflight.members import members_listing, nodes_listing, own_status, statuses
from runbook.checks.words import is_node
from runbook.model.finding import Finding, Severity
from runbook.model.plan import Plan
from runbook.model.step import Binding, Command, Target


class RestoreNeeded(Check):
    """The cluster needs a restore."""

    advice = (
        "Restore only to undo a mistake, such as deleted objects. To get one object back, use "
        "`runbook snapshot extract`. To replace one member, join it to the cluster again."
    )
    at_first = True
    severity, order = Severity.WARNS, 29

    def asks(self, n: Target) -> Sequence[Command]:
        """The commands of two other checks, which run only once."""
        return [own_status(n), members_listing(n), nodes_listing(n)] if is_node(n) else ()

    def judge(self, plan: Plan, bound: Binding, answers: Answers) -> Iterator[Finding]:
        """Warn if every member has a leader and no alarm, and every API server reads from etcd. Never block."""
        answered = list(heard(answers, plan.nodes))
        failing = [node.name for node in plan.nodes if node.name not in {each.name for each, _ in answered}]
        for node, (own, members, nodes) in answered:
            if not (any(status.leader for status in statuses(own)) and members.ok and nodes.ok):
                failing.append(node.name)
        if failing:
            yield self.ok("", f"etcd or the API server does not answer on {', '.join(failing)}")
            return
        errors = (error for _, (own, *_) in answered for status in statuses(own) for error in status.errors)
        if reported := list(dict.fromkeys(errors)):
            yield self.ok("", f"etcd reports: {'; '.join(reported)}")
            return
        saw = (
            "the cluster is healthy: etcd and the API server answer on every control-plane host. A restore discards "
            f"all changes since the {'restored revision' if plan.snapshot.recovery else 'snapshot'}"
        )
        do = (
            "restore only to undo a mistake, such as deleted objects. To get one object back without an outage: "
            "`runbook snapshot extract`. To replace one member instead: "
            "`etcdctl member remove`, then `kubeadm join --control-plane`"
        )
        yield self.warns("", saw, do)
