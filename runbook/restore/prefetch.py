"""Hash a large snapshot in parallel with other work: while connecting, or while the first checks wait for the hosts."""

from __future__ import annotations

from runbook.base import debug_log
from runbook.base.background import Beside
from runbook.checks.preflight.snapshot_content import begin_reading
from runbook.hosts.connecting import dial_ahead
from runbook.model.plan import Plan, RestorePlan
from runbook.model.step import RunInputs
from runbook.restore.binding import planned_binding, preview_binding


def bound_meanwhile(plan: Plan, *, agreed: bool = False) -> tuple[RunInputs, str]:
    """Return the preview's binding. Hashing releases the interpreter lock, so other work continues meanwhile.

    ``agreed``: the responder is not asked, and no digest is compared. Then connections are opened as well, and the
    snapshot's SHA-256 may still be unknown: the first checks compare it with the plan's value, or compute it from the
    plan's own file (see :func:`is_late`).
    """
    if not isinstance(plan, RestorePlan):
        return preview_binding(plan)
    bound = Beside(lambda: preview_binding(plan))
    if agreed:
        dial_ahead(plan)
    debug_log.load()
    planned = planned_binding(plan)
    if agreed and (plan.snapshot.sha256 or is_late(plan, planned)):
        return planned, ""
    known = bound.result()
    begin_reading(plan)  # only now: on two cores, hashing and logging in each need one
    return known


def is_late(plan: Plan, bound: RunInputs) -> bool:
    """Return True if a run that starts now gets the snapshot's SHA-256 only from its first checks."""
    if bound.known:
        return False
    source = plan.restore.snapshot
    return not source.node and not source.supplied and source.path.exists()
