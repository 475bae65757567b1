"""Find the supervisor that a plan names."""

from __future__ import annotations

from runbook.model.services import ETCD, STATIC_POD
from runbook.model.step import Target
from runbook.supervisors.base import Supervisor
from runbook.supervisors.static_pods.supervisor import StaticPods

SUPERVISORS: dict[str, type[Supervisor]] = {STATIC_POD: StaticPods}
"""By the value of ``runsAs``. ``runbook.planfile.layout`` refuses a plan with another one."""


def supervisor(n: Target) -> Supervisor:
    """Return the supervisor of this host's services."""
    runs_as = n.plan.runs_as
    return SUPERVISORS[runs_as.etcd if n.runs(ETCD) else runs_as.control_plane](n)
