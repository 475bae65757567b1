"""The steps of a restore on hosts with new addresses.

The peer URLs are in etcd's data, and only a quorum can change them. So if most members have moved, a restore gives them
a new member list. A rollback that restores the old data leaves the hosts at their new addresses.
"""

from collections.abc import Iterator, Sequence

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.programs.commands import path_in_generation_dir
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Action, Command, Phase, Probe, Step, Target, probe
from runbook.restore.actions import host
from runbook.restore.actions.member_probes import probe_planned_members
from runbook.restore.moving import actions
from runbook.restore.steps import ALL_STEPS, outage, prepare, verify


class SignAddresses(Step, id="SignAddresses"):
    """Add the new addresses to the certificates of etcd and the API server. They keep their keys and old names."""

    short_title = "Sign for the new addresses"
    changes_short = "3 certificates"
    undo_short = "put the old ones back"
    phase = Phase.PREPARE
    in_rollback = False
    state_when_done = "the {new} data is prepared, and the certificates have the new address too; nothing was stopped"
    doing_text = "runbook was signing certificates"

    def do(self, target: Target) -> Sequence[Action]:
        return [actions.sign_certificates(target), host.create_marker(target, self.id())]

    def done(self, target: Target) -> Probe:
        return host.probe_marker(target, self.id())

    def undo(self, target: Target) -> Sequence[Action]:
        return [actions.restore_certificates(target, host.marker_path(target, self.id()))]

    def undone(self, target: Target) -> Probe:
        return host.probe_marker(target, self.id(), exists=False)


class WriteAddresses(Step, id="WriteAddresses"):
    """Write the new addresses into the manifests, the kubeconfigs, the kubelet's flags and /etc/hosts."""

    short_title = "Write the new addresses"
    changes_short = "manifests, kubeconfigs"
    undo_short = "write the old ones"
    phase = Phase.OUTAGE
    in_rollback = False
    state_when_done = (
        "the control plane was stopped, and has the new address; etcd's data directory has the {kept} data"
    )
    doing_text = "runbook was writing the new addresses"
    undoing_text = "runbook was writing the old addresses"

    def do(self, target: Target) -> Sequence[Action]:
        return [*_stop_and_edit(target, undo=False), host.create_marker(target, self.id())]

    def done(self, target: Target) -> Probe:
        return host.probe_marker(target, self.id())

    def undo(self, target: Target) -> Sequence[Action]:
        return [
            *_stop_and_edit(target, undo=True),
            host.remove_files(target, f"{self.id()}.done", actions.OLD_FILES_DIR),
        ]

    def undone(self, target: Target) -> Probe:
        return host.probe_marker(target, self.id(), exists=False) & host.probe_files_absent(
            target, actions.OLD_FILES_DIR
        )


def _stop_and_edit(target: Target, *, undo: bool) -> list[Action]:
    """Return the actions that stop the control plane, edit the host's files, and reload the kubelet.

    The stop comes first because somebody may have put a manifest back while the run was halted. That manifest would
    then differ from its saved copy.
    """
    return [
        *supervisor(target).stop(*COMPONENTS),
        *actions.edit_host_files(target, stopped=True, undo=undo),
        actions.reload_kubelet(target),
    ]


class AnnounceAddresses(Step, id="AnnounceAddresses"):
    """Edit kubeadm-config, cluster-info and kube-proxy's ConfigMap where they have an old address or endpoint."""

    short_title = "Announce the new addresses"
    changes_short = "3 ConfigMaps, kube-proxy"
    phase = Phase.OUTAGE
    any_host_can_veto = True
    state_when_done = outage.StartApiServers.state_when_done
    doing_text = "runbook was editing the ConfigMaps"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in nodes[:1] if not target.inputs.returning_node)

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        return probe_planned_members(target).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *actions.edit_config_maps(target),
            Command(("touch", "--", path_in_generation_dir(target, "announced")), target.plan.timeouts.command),
        ]

    def done(self, target: Target) -> Probe:
        query = Command(("test", "-e", path_in_generation_dir(target, "announced")), target.plan.timeouts.command)
        return probe(
            "the ConfigMaps were edited", query, lambda result: "" if result.ok else "the ConfigMaps were not edited"
        )


class RedirectWorkers(verify.RestartWorkerKubelets, id="RedirectWorkers"):
    """Restart the kubelets of the workers, with the new address in kubelet.conf and /etc/hosts."""

    changes_short = "kubelet.conf, /etc/hosts"

    def do(self, target: Target) -> Sequence[Action]:
        *preparation, restart = super().do(target)
        return [*preparation, *actions.edit_host_files(target), restart]


def _steps_in_order() -> Iterator[Step]:
    inserted_after: dict[type[Step], Step] = {
        prepare.RestoreAside: SignAddresses(),
        outage.StopEtcd: WriteAddresses(),
        outage.StartApiServers: AnnounceAddresses(),
    }
    for step in ALL_STEPS:
        yield RedirectWorkers() if isinstance(step, verify.RestartWorkerKubelets) else step
        if type(step) in inserted_after:
            yield inserted_after[type(step)]


_ALL_STEPS = tuple(_steps_in_order())
STEPS = tuple(step for step in _ALL_STEPS if step.in_restore)
ROLLBACK_STEPS = tuple(step for step in _ALL_STEPS if step.in_rollback)
