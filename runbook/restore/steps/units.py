"""The same steps for a cluster in which etcd is a unit of systemd. Little more than their descriptions differs."""

from runbook.plan.step import Step
from runbook.restore.steps import outage, prepare, verify


class SaveManifests(prepare.SaveManifests, id="SaveManifests"):
    """Save the services' configuration and the plan on every host.

    That is the manifest of a static pod, and all files of a unit. The copies are durable before anything is stopped. A
    service is stopped, and a unit is started, only while its copy is identical.
    """

    short_title = "Save the configuration"
    state_when_done = "the configuration was saved; the old cluster is unchanged"


class StopApiServers(outage.StopApiServers, id="StopApiServers"):
    """Stop API servers, schedulers and controller-managers on every host.

    A static pod's manifest is removed, and a unit is held by a drop-in. The API server's port must be closed, so that
    nothing writes to etcd any more. Undo: start what was running, the API server first.
    """

    changes_short = "3 services are stopped"


class StopEtcd(outage.StopEtcd, id="StopEtcd"):
    """Stop etcd on every host.

    First, with every API server down, the last revision is read: the restored one must be above it. Then the unit gets
    a drop-in that keeps it from starting, also after a reboot. Undo: remove the drop-in, and start etcd unless it was
    down before.
    """

    changes_short = "a drop-in holds the unit"


class SwapData(outage.SwapData, id="SwapData"):
    """Swap the data on every host by renaming directories.

    The old data is set aside, the restored data takes its place, and a sync follows. The old data is kept
    until `finish`. Undo: rename the data in place to `discarded`, and never remove it. Data never moves while etcd or
    the API server may run.
    """


class StartEtcd(outage.StartEtcd, id="StartEtcd"):
    """Start etcd on every host and verify that all members have the restored data.

    No API server may run yet: it would write before the members are verified.
    """

    changes_short = "the drop-in is removed"
    any_host_can_veto = True  # an API server beside one member uses the others too


class StartApiServers(outage.StartApiServers, id="StartApiServers"):  # noqa: D101
    __doc__ = outage.StartApiServers.__doc__
    changes_short = "1 service is started"


class StartControllers(outage.StartControllers, id="StartControllers"):  # noqa: D101
    __doc__ = outage.StartControllers.__doc__
    changes_short = "2 services are started"


class RestartKubelets(verify.RestartKubelets, id="RestartKubelets"):
    """Restart the kubelet on every host that has one.

    Their view of the pods is from before the restore. A member's host may be a worker too.
    """

    service = ""
    state_when_done = "the services were started with the {new} data, and a running kubelet was restarted"


_UNIT_VARIANTS = (
    SaveManifests(),
    StopApiServers(),
    StopEtcd(),
    SwapData(),
    StartEtcd(),
    StartApiServers(),
    StartControllers(),
    RestartKubelets(),
)


def adapt_for_units(steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Return the steps as they are for units."""
    variants_by_id = {step.id(): step for step in _UNIT_VARIANTS}
    return tuple(variants_by_id.get(step.id(), step) for step in steps)
