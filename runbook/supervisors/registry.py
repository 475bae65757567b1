"""Find the supervisor that a plan names."""

from __future__ import annotations

from dataclasses import replace

from runbook.model.step import Target
from runbook.supervisors.base import Editor, Supervisor
from runbook.supervisors.mixed import Mixed
from runbook.supervisors.static_pods.supervisor import StaticPods
from runbook.supervisors.systemd.supervisor import Units


def supervisor(n: Target) -> Supervisor:
    """Return the supervisor of this host's services."""
    units, pods = n.plan.units(n.node), n.plan.pods(n.node)
    if units and pods:
        etcd, clients = (replace(n, place=replace(n.node, services=own)) for own in (units, pods))
        return Mixed(n, Units(etcd), StaticPods(clients))
    return Units(n) if units else StaticPods(n)


def editor(n: Target) -> Editor:
    """Return the same for a step that edits etcd's settings. ``runbook.planfile.layout`` refuses that for a unit."""
    if not isinstance(found := supervisor(n), Editor):
        raise TypeError(f"the settings of etcd on {n.name} cannot be edited")
    return found
