"""After the restore, check that the members still hold the same data, in the planned cluster.

During the outage, the members are compared at the restored revision. The API servers compact that revision after five
minutes, so this check uses a current one.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from runbook.base.text import plural
from runbook.cluster import member_view
from runbook.cluster.clients import HASHES, etcdctl, hashing
from runbook.cluster.member_view import total
from runbook.hosts.commands import is_member, script, ssh_command
from runbook.model.check import Answers, Check, heard
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.services import ETCD
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.registry import supervisor


class EtcdHealthy(Check, id="EtcdHealthy"):
    """All members have the same data and no alarm."""

    advice = "Check etcd's log on the host."
    proves = "etcd is healthy"

    def within(self, plan: Plan) -> float:
        """The members were healthy before the API servers started, so the time for a quorum is enough."""
        return plan.timeouts.quorum

    def afterwards(self) -> Check:
        """Etcd raises NOSPACE only at a write, which may come while the other checks wait."""
        return _StillNoAlarm()

    def asks(self, n: Target) -> Sequence[Command]:
        """Each member's view of the cluster; one of them also gets the hashes of all members."""
        if not is_member(n):
            return ()
        views = [
            etcdctl(n, "member", "list", "-w", "json"),
            etcdctl(n, "endpoint", "status", "-w", "json", timeout=15, everyone=True),
            etcdctl(n, "alarm", "list", "-w", "json"),
        ]
        return [*views, *([_hashes_of_all(n)] if n.name == n.present[0].name else [])]

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Every host must see the same cluster, and it must be the planned one."""
        for node, results in heard(answers, plan.members):
            n = Target(plan, bound, node)
            judges = (member_view.members, member_view.endpoints, member_view.alarms, _hashes)
            bad = [text for judge, one in zip(judges, results, strict=False) if (text := str(total(judge, n)(one)))]
            if bad:
                do = f"check etcd's log: {ssh_command(node, *supervisor(n).show_log(ETCD))}"
                yield self.blocks(node.name, "; ".join(bad), do)
            else:
                yield self.ok(
                    node.name,
                    f"{plural(len(n.present), 'etcd member')} in one cluster, with the same data and no alarm",
                )


class _StillNoAlarm(Check, id="EtcdHealthy"):
    """Etcd has no alarm after all other checks."""

    def asks(self, n: Target) -> Sequence[Command]:
        return [etcdctl(n, "alarm", "list", "-w", "json")] if is_member(n) else ()

    def judge(self, plan: Plan, bound: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The list goes through Raft, so one member's answer is enough."""
        asked = [(node, result) for node, (result,) in heard(answers, plan.members)]
        for node, result in [(node, result) for node, result in asked if result.ok] or asked:
            if saw := str(total(member_view.alarms, Target(plan, bound, node))(result)):
                yield self.blocks(node.name, saw, "type `runbook triage`")


def _hashes_of_all(n: Target) -> Command:
    """Return the command for the hashes of all members; with absent nodes, the others are listed by name."""
    asked = etcdctl(n, timeout=hashing(n), everyone=True).words()
    words = [word for word in asked if word != "--cluster"]
    return script(HASHES, "--cluster" if "--cluster" in asked else "", *words, timeout=hashing(n) + 20)


def _hashes(n: Target, result: Result) -> str:
    seen = member_view.told_hashes(n, result, result.out)
    if seen is None:
        return f"cannot compare the members' data: {result.tail(1)}"
    return member_view.hashes(n, seen, "their current revision")
