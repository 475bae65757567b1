"""The revision bump of a plan that names none, as a run's checks have journalled it."""

from dataclasses import replace

from runbook.engine.runs.entries import CheckResult
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.generation import MAX_REVISION
from runbook.plan.plan import Cluster, Plan, RestorePlan
from runbook.plan.step import Effect

GROWN = "grown_bump"
"""In a finding's data: the bump that the run takes instead of the default."""


def journalled_numbers(history: RunHistory, key: str) -> list[int]:
    """Return the revisions or bumps that a run's findings have under this key."""
    values = (result.data.get(key) for result in history.entries(CheckResult))
    return [value for value in values if isinstance(value, int) and value <= MAX_REVISION]


def with_grown_bump(plan: Plan, history: RunHistory, *, final: bool = False) -> Plan:
    """Return a run's plan with the bump that its checks have journalled.

    The bump is ``final`` once the snapshot goes to the hosts, because all of them must restore it with the same number.
    """
    if not isinstance(plan, RestorePlan) or not plan.cluster.bump_may_grow:
        return plan
    bump = max([Cluster.bump_revision, *journalled_numbers(history, GROWN)])
    final = final or history.generation.is_rollback or history.has_effect_begun(Effect.STAGES_SNAPSHOT)
    return replace(plan, cluster=replace(plan.cluster, bump_revision=bump, bump_may_grow=not final))
