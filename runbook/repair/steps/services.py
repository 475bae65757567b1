"""The steps that start what is stopped."""

from collections.abc import Iterator, Sequence

from runbook.control_plane.supervisors.registry import editor, editors, supervisor
from runbook.plan.services import COMPONENTS
from runbook.plan.step import EMPTY_PROBE, Action, Probe, Step, Target
from runbook.repair.steps import host
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.restore.actions import cluster


class MendManifest(RepairStep, id="MendManifest"):
    """Put moved manifests back, and remove force-new-cluster. The old etcd.yaml stays in the run's directory."""

    label = "Mend etcd's settings on {it}, if needed"
    changes_short = "--force-new-cluster goes"
    undo_short = "start it, without that flag"
    state_when_done = "etcd can start, without force-new-cluster"
    state_when_undone = "etcd can start again if the repair had stopped it, but without force-new-cluster"
    doing_text = "runbook was editing etcd's settings"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if target.node.is_member)

    def do(self, target: Target) -> Sequence[Action]:
        edits = (*editor(target).save_and_stop("etcd"), *editor(target).edit_etcd())
        starts = (*editor(target).return_moved(), supervisor(target).start("etcd"))
        return [host.only_with_data(target, action) for action in (*edits, *starts)]

    def done(self, target: Target) -> Probe:
        return editor(target).etcd_mended()

    def undo(self, target: Target) -> Sequence[Action]:
        return editor(target).put_back("etcd")

    def undone(self, target: Target) -> Probe:
        return editor(target).are_back("etcd")


class StartServices(RepairStep, id="StartServices"):
    """Start units, container runtime and kubelet, on all these hosts at once: alone, a member may have no quorum."""

    label = "Start what is stopped on {it}"
    changes_short = "the services run"
    state_when_done = "the container runtime and the kubelet were started"
    state_when_done_for_single_role = "the services that were stopped were started"
    state_when_undone = "the services that the repair has started keep running"
    doing_text = "runbook was starting what is stopped"

    def still_safe(self, target: Target) -> Probe:
        return editor(target).etcd_mended() if target.node.is_member else EMPTY_PROBE

    def do(self, target: Target) -> Sequence[Action]:
        starts = [
            action
            for service_editor in editors(target)
            for action in (*service_editor.start_runtime(), service_editor.wake(*COMPONENTS))
        ]
        starts += cluster.start_kubelet_beside_units(target)
        return [
            host.only_with_data(target, action) if target.node.is_member else action
            for action in (*starts, self.create_marker(target))
        ]


class MendForRestore(MendManifest, id="MendForRestore"):
    """As :class:`MendManifest`, also on a host without data. There, etcd is made to fail instead of starting empty.

    It is told to join a cluster that has no other member (``cannot fetch cluster info from peer urls``). Once the
    restore has given it a log, etcd ignores these flags.
    """

    changes_short = "how etcd may start"

    def do(self, target: Target) -> Sequence[Action]:
        return _mend_for_restore(target)

    def done(self, target: Target) -> Probe:
        return editor(target).etcd_mended(_single_member_cluster(target))


def _mend_for_restore(target: Target) -> list[Action]:
    return [
        *editor(target).save_and_stop("etcd"),
        *editor(target).edit_etcd(),
        *(
            host.only_without_data(target, action)
            for action in editor(target).edit_etcd(_single_member_cluster(target))
        ),
        *editor(target).return_moved(),
        supervisor(target).start("etcd"),
    ]


def _single_member_cluster(target: Target) -> str:
    return ",".join(f"{target.name}={url}" for url in target.node.peer_urls)


class StartKubelet(StartServices, id="StartKubelet"):
    """Start the container runtime and the kubelet, which a restore needs on every host."""

    def still_safe(self, target: Target) -> Probe:
        return editor(target).etcd_mended(_single_member_cluster(target))

    def do(self, target: Target) -> Sequence[Action]:
        return [*editor(target).start_runtime(), editor(target).wake(), self.create_marker(target)]


def build_restart_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps of restarts. The hosts start together, because they may need each other for a quorum."""
    yield from (MendManifest(*entry) for entry in group.entries)
    yield group.step_for_all(StartServices)


def build_prepare_restore_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps that prepare hosts for a restore."""
    yield from (group.step_for_all(MendForRestore), group.step_for_all(StartKubelet))
