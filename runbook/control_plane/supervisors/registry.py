"""Find the supervisor that a plan names.

The supervisors are imported when one is asked for: `status` and `report` need the steps, but none of their commands.
"""

from dataclasses import replace

from runbook.control_plane.supervisors.base import DataMovingSupervisor, EditingSupervisor, Supervisor
from runbook.plan.step import Target
lazy from runbook.control_plane.supervisors.mixed import MixedSupervisor
lazy from runbook.control_plane.supervisors.static_pods.supervisor import StaticPods
lazy from runbook.control_plane.supervisors.systemd.supervisor import Units


def supervisor(target: Target) -> Supervisor:
    """Return the supervisor of this host's services."""
    units = target.plan.unit_services(target.node)
    pods = target.plan.pod_services(target.node)
    if units and pods:
        return MixedSupervisor(target, Units(_with_only(target, units)), StaticPods(_with_only(target, pods)))
    return Units(target) if units else StaticPods(target)


def editors(target: Target) -> list[EditingSupervisor]:
    """Return each supervisor of the host for a repair, etcd's first. Each knows only its own services."""
    supervisors: list[EditingSupervisor] = []
    if units := target.plan.unit_services(target.node):
        supervisors.append(Units(_with_only(target, units)))
    if pods := target.plan.pod_services(target.node):
        supervisors.append(StaticPods(_with_only(target, pods)))
    return supervisors


def _with_only(target: Target, services: tuple[str, ...]) -> Target:
    return replace(target, host=replace(target.node, services=services))


def editor(target: Target) -> EditingSupervisor:
    """Return the supervisor through which a repair edits etcd; on a host without etcd, its only supervisor."""
    return editors(target)[0]


def api_editor(target: Target) -> EditingSupervisor:
    """Return the supervisor through which a repair edits the API server; on a host without one, its only supervisor."""
    return editors(target)[-1]


def mover(target: Target) -> DataMovingSupervisor:
    """Return etcd's supervisor as one that can move the data, for ``strategy: new-directory``.

    Raises TypeError for a unit, for which ``runbook.plan.file.supervisor_rules`` refuses that strategy.
    """
    supervisor = editor(target)
    if not isinstance(supervisor, DataMovingSupervisor):
        raise TypeError(f"the data directory of etcd on {target.name} cannot be changed")
    return supervisor
