"""What a repair's verification has found, from the journal."""

from runbook.engine.runs.run_history import RunHistory
from runbook.operate import before_the_run
from runbook.plan.finding import CLUSTER_DOWN, Finding
from runbook.plan.step import Effect

STILL_DOWN = "the cluster is still down"


def last_verification(history: RunHistory) -> list[Finding]:
    """Return the findings of the newest verification."""
    verifying_step = history.step_with_effect(Effect.VERIFIES)
    return [result.finding for result in history.check_results if result.step == verifying_step]


def leaves_cluster_down(history: RunHistory) -> bool:
    """Return True if no host of a repair's plan serves clients after its last step."""
    if not history.repairs or not history.has_effect_begun(Effect.VERIFIES):
        return False
    if history.repairs[-1].verifies_hosts:
        return any(finding.has_mark(CLUSTER_DOWN) for finding in last_verification(history))
    voters = before_the_run.voters_before_repair(history)  # such a repair starts nothing
    return voters is not None and not voters.serving
