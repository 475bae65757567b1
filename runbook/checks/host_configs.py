"""The configuration that new machines will get."""

from __future__ import annotations

from runbook.base.untrusted import ParseError
from runbook.model.plan import Plan
from runbook.supervisors.kubeadm import control_plane
from runbook.supervisors.kubeadm.control_plane import ControlPlane


def plane_of(plan: Plan) -> ControlPlane | None:
    """Return what the bundle says; None if it was not fetched or is unusable, which other findings report."""
    try:
        return control_plane.of(bundle) if (bundle := plan.restore.snapshot.bundle) else None
    except ParseError:
        return None
