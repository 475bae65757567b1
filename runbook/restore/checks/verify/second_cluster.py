"""After the restore, look once more for members outside the plan: their hosts may have booted during the outage."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.checks.facts.cluster import STATUS
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.hosts.programs.etcd import Member
from runbook.plan import check_ids
from runbook.plan.check import UNVERIFIED_RESULT, Answers
from runbook.plan.finding import UNKNOWN_ANSWER, Finding
from runbook.plan.plan import Plan
from runbook.plan.step import RunInputs, Target
from runbook.restore.checks.preflight.unlisted_members import MEMBERS_IN_DATA, Peers

STOP_ONE = (
    "that cluster may have newer data: type `runbook triage` with all hosts; to keep the restored cluster, "
    "stop etcd and the API server on that host for good, then type `runbook resume`"
)


class NoSecondCluster(Peers, id=check_ids.NO_SECOND_CLUSTER):
    """No member of the old cluster runs beside the restored one."""

    advice = (
        "Run `runbook triage` with all hosts, which shows what each cluster contains. Stop one cluster, "
        "then resume the run."
    )
    guards = UNVERIFIED_RESULT
    slow = False
    fetches_snapshot = False
    collectors = (CONFIG, STATUS, MEMBERS_IN_DATA)

    def look(self, plan: Plan, inputs: RunInputs) -> None:
        """Read nothing: the journal has the members that the snapshot and the old data have named."""

    def listed_members(self, target: Target, answers: Answers) -> Sequence[Member]:
        """Return no members: ``EtcdHealthy`` compares the restored cluster's list with the plan."""
        return ()

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block where ``Peers`` would. Its warnings, of silent hosts and of a copy's original, were given before."""
        findings = list(super().judge(plan, inputs, answers))
        blocking = [finding for finding in findings if finding.is_blocking]
        search_gaps = [finding for finding in findings if finding.host and not finding.is_blocking]
        yield from search_gaps
        for finding in blocking:
            if finding.has_mark(UNKNOWN_ANSWER):
                yield finding
                continue
            saw = f"there may be two clusters now: {finding.saw}"
            yield replace(finding, saw=saw, do=STOP_ONE, data={}, for_triage=None)
        if not (blocking or search_gaps):
            yield self.ok("", "no member of the old cluster runs outside the plan")
