"""Find the supervisor that a plan names."""

from __future__ import annotations

from dataclasses import replace

from runbook.model.step import Target
from runbook.supervisors.base import Editor, Mover, Supervisor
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


def editors(n: Target) -> list[Editor]:
    """Return each supervisor of the host for a repair, etcd's first. Each knows only its own services."""
    parts = ((Units, n.plan.units(n.node)), (StaticPods, n.plan.pods(n.node)))
    return [kind(replace(n, place=replace(n.node, services=own))) for kind, own in parts if own]


def editor(n: Target) -> Editor:
    """Return that of etcd, or the only one of a host without etcd."""
    return editors(n)[0]


def mover(n: Target) -> Mover:
    """Return the same for ``new-directory``, which ``runbook.planfile.layout`` refuses for a unit."""
    if not isinstance(found := editor(n), Mover):
        raise TypeError(f"the data directory of etcd on {n.name} cannot be changed")
    return found
