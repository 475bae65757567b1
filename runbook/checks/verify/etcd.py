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
from runbook.hosts.commands import is_member, read_only_script, ssh_command
from runbook.model.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.services import ETCD
from runbook.model.step import Command, Result, RunInputs, Target
from runbook.supervisors.registry import supervisor


class EtcdHealthy(Check, id="EtcdHealthy"):
    """All members have the same data and no alarm."""

    advice = "Check etcd's log on the host."
    guards = UNVERIFIED_RESULT
    proves = "etcd is healthy"

    def retry_seconds(self, plan: Plan) -> float:
        """The members were healthy before the API servers started, so the time for a quorum is enough."""
        return plan.timeouts.quorum

    def final_check(self) -> Check:
        """Etcd raises NOSPACE only at a write, which may come while the other checks wait."""
        return _StillNoAlarm()

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Each member's view of the cluster; one of them also gets the hashes of all members."""
        if not is_member(target):
            return ()
        views = [
            etcdctl(target, "member", "list", "-w", "json"),
            etcdctl(target, "endpoint", "status", "-w", "json", timeout=15, everyone=True),
            etcdctl(target, "alarm", "list", "-w", "json"),
        ]
        return [*views, *([_hashes_of_all(target)] if target.name == target.present_members[0].name else [])]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Every host must see the same cluster, and it must be the planned one."""
        for node, results in hosts_that_answered(answers, plan.members):
            target = Target(plan, inputs, node)
            judges = (member_view.members, member_view.endpoints, member_view.alarms, _hashes)
            bad = [
                text for judge, one in zip(judges, results, strict=False) if (text := str(total(judge, target)(one)))
            ]
            if bad:
                do = f"check etcd's log: {ssh_command(node, *supervisor(target).show_log(ETCD))}"
                yield self.blocks(node.name, "; ".join(bad), do)
            else:
                yield self.ok(
                    node.name,
                    f"{plural(len(target.present_members), 'etcd member')} in one cluster, "
                    "with the same data and no alarm",
                )


class _StillNoAlarm(Check, id="EtcdHealthy"):
    """Etcd has no alarm after all other checks."""

    def host_commands(self, target: Target) -> Sequence[Command]:
        return [etcdctl(target, "alarm", "list", "-w", "json")] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """The list goes through Raft, so one member's answer is enough."""
        asked = [(node, result) for node, (result,) in hosts_that_answered(answers, plan.members)]
        for node, result in [(node, result) for node, result in asked if result.ok] or asked:
            if saw := str(total(member_view.alarms, Target(plan, inputs, node))(result)):
                yield self.blocks(node.name, saw, "type `runbook triage`")


def _hashes_of_all(target: Target) -> Command:
    """Return the command for the hashes of all members; with absent nodes, the others are listed by name."""
    asked = etcdctl(target, timeout=hashing(target), everyone=True).unmasked_argv()
    words = [word for word in asked if word != "--cluster"]
    return read_only_script(HASHES, "--cluster" if "--cluster" in asked else "", *words, timeout=hashing(target) + 20)


def _hashes(target: Target, result: Result) -> str:
    seen = member_view.told_hashes(target, result, result.out)
    if seen is None:
        return f"cannot compare the members' data: {result.tail(1)}"
    return member_view.hashes(target, seen, "their current revision")
