"""After the restore, look once more for members outside the plan: their hosts may have booted during the outage."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.checks.preflight.unlisted_members import Peers
from runbook.hosts.commands import is_member, read_only_command
from runbook.model.check import UNVERIFIED_RESULT, Answers
from runbook.model.finding import Finding
from runbook.model.plan import Plan
from runbook.model.step import Command, RunInputs, Target

STOP_ONE = (
    "that cluster may have newer data: type `runbook triage` with all hosts; to keep the restored one, stop etcd and "
    "the API server on that host for good, then type `runbook resume`"
)


class NoSecondCluster(Peers, id="NoSecondCluster"):
    """No member of the old cluster runs beside the restored one."""

    advice = "Ask `runbook triage` with all hosts, which shows what each cluster has. Stop one, then resume the run."
    guards = UNVERIFIED_RESULT
    slow = fetches_snapshot = False

    def host_commands(self, target: Target) -> Sequence[Command]:
        """The old data is gone, but the journal has the members that it named."""
        return [read_only_command("true")] if is_member(target) else ()

    def look(self, plan: Plan, inputs: RunInputs) -> None:
        """The journal also has those of the snapshot."""

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Block where ``Peers`` would. Its warnings, of silent hosts and of a copy's original, were given before."""
        blocking = [finding for finding in super().judge(plan, inputs, answers) if finding.is_blocking]
        for finding in blocking:
            saw = f"there may be two clusters now: {finding.saw}"
            yield replace(finding, saw=saw, do=STOP_ONE, data={}, for_triage=None)
        if not blocking:
            yield self.ok("", "no member of the old cluster runs outside the plan")
