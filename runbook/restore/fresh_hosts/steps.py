"""The steps of a restore on new machines. There is nothing to stop, so a rollback only undoes them in reverse order."""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from runbook.base.shell import Script, load
from runbook.control_plane.supervisors.kubeadm import new_machine, registration
from runbook.hosts.programs import address_edits, clients
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.file_edits import edit_file
from runbook.plan.check import CheckList
from runbook.plan.services import API_SERVER
from runbook.plan.step import Action, Command, Effect, Phase, Probe, Step, Target, Upload, probe
from runbook.restore.actions import cluster, data, host
from runbook.restore.actions.member_probes import probe_planned_members
from runbook.restore.fresh_hosts.api import PATIENTLY, api_script_command
from runbook.restore.fresh_hosts.quota import probe_within_quota
from runbook.restore.steps import outage, prepare, verify
lazy from runbook.restore.check_lists import ON_FRESH_HOSTS

MOVE_ENDPOINT = Script("fresh.MOVE_ENDPOINT", PATIENTLY + load(__file__, "move_endpoint"))
REMOVE_NODES = Script("fresh.REMOVE_NODES", PATIENTLY + load(__file__, "remove_nodes"))
READ_CONFIG_MAP = Script("fresh.READ_CONFIG_MAP", PATIENTLY + load(__file__, "read_config_map"))
KUBELET_CONF = "/etc/kubernetes/kubelet.conf"
UNPOINT_KUBELET = load(__file__, "unpoint_kubelet", "fresh.UNPOINT_KUBELET")
API_STARTED_TEXT = "etcd and the API server were started with the restored data"


class CheckMachines(prepare.CheckEverything, id="CheckMachines"):
    """Check the new machines, the snapshot and its bundle, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return ON_FRESH_HOSTS


class LockHosts(prepare.LockHosts, id="LockHosts"):  # noqa: D101
    __doc__ = prepare.LockHosts.__doc__
    state_when_done = "locked for this run"


class WriteFiles(Step, id="WriteFiles"):
    """Write the bundle's files, and let kubeadm issue the certificates for each host's name and address.

    A file that is in the way moves into the run's directory. The manifests stay hidden, so nothing starts.
    """

    short_title = "Write kubeadm's files"
    changes_short = "the files listed above"
    undo_short = "remove them"
    phase = Phase.PREPARE
    effects = (Effect.SAVES_CONFIG,)
    lasting_postconditions = ("undone",)
    state_when_done = "the host has kubeadm's files; nothing was started"
    doing_text = "runbook was writing kubeadm's files"

    def do(self, target: Target) -> Sequence[Action]:
        upload_plan = Upload(path_in_run_dir(target, "plan.yaml"), target.plan.text_sha256, content=target.plan.text)
        return [upload_plan, *new_machine.write_files(target)]

    def done(self, target: Target) -> Probe:
        return new_machine.has_files(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return new_machine.remove_files(target)

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, *new_machine.TRACES)


class StageSnapshot(prepare.StageSnapshot, id="StageSnapshot"):
    """Copy the snapshot to every host and verify its SHA-256. The tools are put next to it."""

    state_when_done = "the host has kubeadm's files and the snapshot; nothing was started"

    def do(self, target: Target) -> Sequence[Action]:
        return [*host.stage_tools(target), host.upload_snapshot(target), data.save_snapshot_stats(target)]


class RestoreAside(prepare.RestoreAside, id="RestoreAside"):
    """Restore the snapshot into a hidden child of the data directory, for members with the new names and addresses."""

    short_title = "Restore the snapshot"
    state_when_done = "the host has kubeadm's files and the restored data; nothing was started"


class PlaceData(outage.SwapData, id="PlaceData"):
    """Put the restored data where etcd reads it. Undo: rename it to `discarded`, which `finish` removes."""

    short_title = "Put the data in place"
    undo_short = "set it aside"
    state_when_done = "etcd's data directory has the restored data; nothing runs"
    doing_text = "runbook was putting the data in place"
    undoing_text = "runbook was setting the data aside"


class StartKubelets(Step, id="StartKubelets"):
    """Let kubeadm configure the kubelet, and start it. Undo: stop it, and remove its pods and its files."""

    short_title = "Start the kubelets"
    changes_short = "the kubelet runs"
    undo_short = "stop it, remove its pods"
    phase = Phase.OUTAGE
    state_when_done = "the kubelet was started; etcd's data directory has the restored data"
    doing_text = "runbook was starting the kubelet"
    undoing_text = "runbook was removing the kubelet's pods and files"

    def do(self, target: Target) -> Sequence[Action]:
        return new_machine.start_kubelet(target)

    def done(self, target: Target) -> Probe:
        return (new_machine.kubelet_configured(target) & cluster.probe_kubelet_active(target)).within(
            target.plan.timeouts.command
        )

    def undo(self, target: Target) -> Sequence[Action]:
        return [new_machine.empty_kubelet(target)]

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, new_machine.KUBELET_FOUND)


class StartEtcd(outage.StartEtcd, id="StartEtcd"):  # noqa: D101
    __doc__ = outage.StartEtcd.__doc__
    changes_short = "etcd.yaml is written"


class StartOtherPods(Step, id="StartOtherPods"):
    """Start the bundle's other static pods, which may hold the endpoint or a KMS plugin."""

    short_title = "Start the other static pods"
    changes_short = "manifests are written"
    undo_short = "remove them"
    phase = Phase.OUTAGE
    state_when_done = "etcd and the other static pods were started; the API server is stopped"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in nodes if new_machine.other_pods(target.plan))

    def do(self, target: Target) -> Sequence[Action]:
        return [new_machine.start_other_pods(target)]

    def done(self, target: Target) -> Probe:
        return new_machine.other_pods_enabled(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return [new_machine.remove_other_pods(target)]

    def undone(self, target: Target) -> Probe:
        paths = [f"{target.node.paths.manifests}/{name}.yaml" for name in new_machine.other_pods(target.plan)]
        return host.probe_paths_absent(target, "their manifests are removed", *paths)


class StartApiServers(outage.StartApiServers, id="StartApiServers"):
    """Start the API server on every host and wait until all are ready.

    From the first one on, the cluster takes writes. A rollback discards them, so it needs consent.
    """

    changes_short = "1 manifest is written"
    undo_short = "stop them (discards new writes)"
    effects = (Effect.EXPOSES_DATA,)

    def probe_failure_clue(self, target: Target) -> Probe:
        return probe_within_quota(target) & super().probe_failure_clue(target)


class _MarkerStep(Step, base=True):
    """A step that leaves no other sign on the host than a marker."""

    phase = Phase.OUTAGE
    any_host_can_veto = True

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        """Return a probe that, during the outage, passes if the restored cluster has the planned members.

        Changes through the API have no undo, and a member may have lost its data while the run was halted.
        """
        return (
            probe_planned_members(target).within(target.plan.timeouts.quorum) if self.phase is Phase.OUTAGE else Probe()
        )

    def probe_failure_clue(self, target: Target) -> Probe:
        return probe_within_quota(target)

    @abstractmethod
    def commands(self, target: Target) -> Sequence[Action]:
        """Return what the step does."""

    def do(self, target: Target) -> Sequence[Action]:
        return [*self.commands(target), host.create_marker(target, self.id())]

    def done(self, target: Target) -> Probe:
        return host.probe_marker(target, self.id())


class MoveEndpoint(_MarkerStep, id="MoveEndpoint"):
    """Write the new endpoint into kubeadm-config, cluster-info and kube-proxy's ConfigMap, and restart kube-proxy."""

    short_title = "Announce the new endpoint"
    changes_short = "3 ConfigMaps, kube-proxy"
    state_when_done = f"{API_STARTED_TEXT}; the ConfigMaps have the new endpoint"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in nodes[:1] if target.plan.required_fresh_hosts.changes_endpoint)

    def commands(self, target: Target) -> Sequence[Action]:
        rebuild = target.plan.required_fresh_hosts
        path_prefix = path_in_run_dir(target, "configmap-")
        edits = []
        for namespace, name, key in address_edits.CONFIG_MAPS:
            read_command = replace(api_script_command(target, READ_CONFIG_MAP, namespace, name), changes=False)
            change = partial(
                address_edits.edit_config_map_endpoint, key=key, old=rebuild.old_endpoint, new=rebuild.endpoint
            )
            description = f"the ConfigMap {name} with the endpoint {rebuild.endpoint}"
            edits.append(
                Upload(f"{path_prefix}{name}.json", "", description, source_command=read_command, transform=change)
            )
        return [*edits, api_script_command(target, MOVE_ENDPOINT, path_prefix)]


class RemoveOldNodes(_MarkerStep, id="RemoveOldNodes"):
    """Delete the Nodes of the lost control planes. The controllers then delete their pods."""

    short_title = "Delete the old Nodes"
    changes_short = "the Nodes listed above"
    state_when_done = f"{API_STARTED_TEXT}; the old Nodes were deleted"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in nodes[:1] if target.plan.required_fresh_hosts.remove_nodes)

    def commands(self, target: Target) -> Sequence[Action]:
        return [api_script_command(target, REMOVE_NODES, " ".join(target.plan.required_fresh_hosts.remove_nodes))]


class RegisterNodes(_MarkerStep, id="RegisterNodes"):
    """Let each kubelet register through the endpoint, and mark its Node as a control plane before a scheduler runs.

    A kubelet registers only once after its start, so it is restarted: the deleted Node may have had its name.
    If the new certificates need kubeadm's ClusterRoleBinding for `kubectl logs`, it is created.
    """

    short_title = "Register the new Nodes"
    changes_short = "a Node for each host"
    effects = (Effect.RESTARTS_WATCHERS,)
    state_when_done = f"{API_STARTED_TEXT}; the Node is registered; the controllers are stopped"

    def ready(self, target: Target) -> Probe:
        endpoint = target.plan.required_fresh_hosts.endpoint
        query = clients.kubectl_at_endpoint(target, "get", "--raw", "/readyz")
        advice = "point that address to the new machines"
        if new_machine.other_pods(target.plan):
            advice = f"correct the static pod that should serve that address and restart the kubelet, or {advice}"
        failure_text = f"no API server answers at {endpoint}; {advice}"
        endpoint_probe = probe(
            f"an {API_SERVER} answers at {endpoint}",
            query,
            lambda result: "" if result.ok else f"{failure_text}: {result.tail(1)}",
        )
        return (probe_within_quota(target) & endpoint_probe).within(target.plan.timeouts.api_server)

    def probe_unready_clue(self, target: Target) -> Probe:
        return new_machine.other_pods_exits(target)

    def commands(self, target: Target) -> Sequence[Action]:
        return [
            cluster.restart_kubelet(target),
            *registration.mark_node(target),
            registration.grant_kubelet_access(target),
        ]


class StartControllers(outage.StartControllers, id="StartControllers"):  # noqa: D101
    __doc__ = outage.StartControllers.__doc__
    changes_short = "2 manifests are written"
    kept_data_text = ""

    def probe_failure_clue(self, target: Target) -> Probe:
        return probe_within_quota(target) & super().probe_failure_clue(target)


class MoveWorkers(verify.RestartWorkerKubelets, id="MoveWorkers"):
    """Restart the kubelets of the workers, with the new endpoint if there is one. Their pods keep running."""

    changes_short = "kubelet.conf's server"
    undo_short = "name the old endpoint"

    def do(self, target: Target) -> Sequence[Action]:
        rebuild = target.plan.required_fresh_hosts
        if not rebuild.changes_endpoint:
            return super().do(target)
        *preparation, restart = super().do(target)
        require_file = Command(("ls", "-L", "--", KUBELET_CONF), target.plan.timeouts.command)
        change = partial(address_edits.edit_kubeconfig_endpoint, old=rebuild.old_endpoint, new=rebuild.endpoint)
        edit = edit_file(
            target,
            KUBELET_CONF,
            f"with the server {rebuild.endpoint}",
            change,
            keep=path_in_run_dir(target, "kubelet.conf"),
        )
        return [*preparation, require_file, *edit, restart]

    def undo(self, target: Target) -> Sequence[Action]:
        rebuild = target.plan.required_fresh_hosts
        backup_path = path_in_run_dir(target, "kubelet.conf")
        if not rebuild.changes_endpoint:
            return []
        change = partial(address_edits.edit_kubeconfig_endpoint, old=rebuild.endpoint, new=rebuild.old_endpoint)
        description = f"with the server {rebuild.old_endpoint}"
        edit = edit_file(target, KUBELET_CONF, description, change, keep=backup_path, only_if=("-e", backup_path))
        return [
            host.make_run_dir(target),
            *edit,
            script(UNPOINT_KUBELET, backup_path, timeout=target.plan.timeouts.command),
        ]

    def undone(self, target: Target) -> Probe:
        if not target.plan.required_fresh_hosts.changes_endpoint:
            return Probe()
        return host.probe_files_absent(target, "kubelet.conf")


class FinalizeKubelets(_MarkerStep, id="FinalizeKubelets"):
    """Let each new kubelet use the certificate that it rotates, as `kubeadm init` does at its end."""

    short_title = "Let the kubelets rotate certificates"
    changes_short = "kubelet.conf"
    phase = Phase.VERIFY
    state_when_done = "the control plane was started with the restored data, and the kubelet rotates its certificate"

    def commands(self, target: Target) -> Sequence[Action]:
        return registration.finalize_kubelet(target)


class VerifyCluster(verify.VerifyCluster, id="VerifyCluster"):  # noqa: D101
    __doc__ = verify.VerifyCluster.__doc__
    kept_data_text = ""


STEPS: tuple[Step, ...] = (
    *(CheckMachines(), LockHosts(), WriteFiles(), StageSnapshot(), RestoreAside()),
    *(PlaceData(), StartKubelets(), StartEtcd(), StartOtherPods(), StartApiServers()),
    *(MoveEndpoint(), RemoveOldNodes(), RegisterNodes(), StartControllers()),
    *(MoveWorkers(), FinalizeKubelets(), VerifyCluster()),
)
