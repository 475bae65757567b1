"""After the restore, check that the members still hold the same data, in the planned cluster.

During the outage, the members are compared at the restored revision. The API servers compact that revision after five
minutes, so this check uses a current one.
"""

from collections.abc import Iterator, Sequence

from runbook.base.text import plural
from runbook.control_plane.checks.surveyed import Fact, Surveyed
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.commands import is_member, read_only_script, ssh_command
from runbook.hosts.programs import member_view
from runbook.hosts.programs.client_answers import ETCDCTL_ANSWERS
from runbook.hosts.programs.clients import HASHES_SCRIPT, etcdctl, hashing_timeout
from runbook.hosts.programs.member_view import bind_judge
from runbook.plan.check import UNVERIFIED_RESULT, Answers, Check, hosts_that_answered
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.services import ETCD
from runbook.plan.step import Command, Result, RunInputs, Target


def _is_first_member(visit: Visit) -> bool:
    return is_member(visit.target) and visit.target.name == visit.target.present_members[0].name


def _ask_for_hashes(visit: Visit) -> Collecting[Result]:
    return (yield {"hashes": _all_hashes_question(visit.target)})["hashes"]


ALL_HASHES = Fact(
    "all_hashes", "the members' hashes", Cost.EXPENSIVE, _ask_for_hashes, _is_first_member, keeps_failures=True
)


class EtcdHealthy(Surveyed, id="EtcdHealthy"):
    """All members have the same data and no alarm."""

    advice = "Check etcd's log on the host."
    guards = UNVERIFIED_RESULT
    proves = "etcd is healthy"
    collectors = (ALL_HASHES,)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the timeout for a quorum.

        That is enough, because the members were healthy before the API servers started.
        """
        return plan.timeouts.quorum

    def final_check(self) -> Check:
        """Return a last check of the alarms.

        Etcd raises NOSPACE only at a write, which may come while the other checks wait.
        """
        return _StillNoAlarm()

    def host_commands(self, target: Target) -> Sequence[Command]:
        """Ask for each member's view of the cluster."""
        if not is_member(target):
            return ()
        return [
            etcdctl(target, "member", "list", "-w", "json"),
            etcdctl(target, "endpoint", "status", "-w", "json", timeout=15, everyone=True),
            etcdctl(target, "alarm", "list", "-w", "json"),
        ]

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block unless every host sees the same cluster, and that cluster is the planned one."""
        for node, (members, statuses, alarms) in hosts_that_answered(answers, plan.members):
            target = Target(plan, inputs, node)
            verdicts = [
                bind_judge(member_view.judge_members, target)(members),
                bind_judge(member_view.judge_endpoints, target)(statuses),
                bind_judge(member_view.judge_alarms, target)(alarms),
            ]
            if hashes := ALL_HASHES.of(answers).get(node):
                verdicts.append(bind_judge(_compare_hashes, target)(hashes))
            if faults := [text for text in map(str, verdicts) if text]:
                do = f"check etcd's log: {ssh_command(node, *supervisor(target).show_log(ETCD))}"
                yield self.blocks(node.name, "; ".join(faults), do)
            else:
                count = plural(len(target.present_members), "etcd member")
                yield self.ok(node.name, f"{count} in one cluster, with the same data and no alarm")


class _StillNoAlarm(Check, id="EtcdHealthy"):
    """Etcd has no alarm after all other checks."""

    def host_commands(self, target: Target) -> Sequence[Command]:
        return [etcdctl(target, "alarm", "list", "-w", "json")] if is_member(target) else ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block on an alarm. The list of alarms goes through Raft, so one member's answer is enough."""
        asked = [(node, result) for node, (result,) in hosts_that_answered(answers, plan.members)]
        succeeded = [(node, result) for node, result in asked if result.ok]
        for node, result in succeeded or asked:
            if saw := str(bind_judge(member_view.judge_alarms, Target(plan, inputs, node))(result)):
                yield self.blocks(node.name, saw, "type `runbook triage`")


def _all_hashes_question(target: Target) -> Command:
    """Return the command for the hashes of all members; with absent nodes, the others are listed by name."""
    argv = etcdctl(target, timeout=hashing_timeout(target), everyone=True).unmasked_argv()
    words = [word for word in argv if word != "--cluster"]
    return read_only_script(
        HASHES_SCRIPT,
        "--cluster" if "--cluster" in argv else "",
        *words,
        timeout=hashing_timeout(target) + 20,
        answers=ETCDCTL_ANSWERS,
    )


def _compare_hashes(target: Target, result: Result) -> str:
    hashes = member_view.parse_hashes(target, result, result.out)
    if hashes is None:
        return f"cannot compare the members' data: {result.tail(1)}"
    return member_view.judge_hashes(target, hashes, "their current revision")
