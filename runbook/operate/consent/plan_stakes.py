"""What a restore puts at stake, by its plan and by the checks that have just run."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.operate.journalled_stakes import stakes_from_findings
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.stakes import RollbackProspect, Stakes
from runbook.plan.step import RunInputs


def stakes_of_plan(plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> Stakes:
    """Return the stakes of a restore, from the findings of its first checks."""
    members = [node.name for node in plan.members]
    hosts = tuple(name for name in members if name not in inputs.absent)
    stakes = replace(
        stakes_from_findings(findings, members), hosts=hosts, source=inputs.sha256 if inputs.is_sha256_known else ""
    )
    return replace(stakes, rollback=RollbackProspect.NO_DATA) if plan.fresh_hosts else stakes
