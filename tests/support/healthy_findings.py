"""The findings of one check on a healthy cluster, after some changes."""

from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from tests.support.healthy_cluster import Change, findings


def findings_of_check(check: str, plan: Plan, *changes: Change) -> list[Finding]:
    return [f for f in findings(*changes, plan=plan) if f.check == check]
