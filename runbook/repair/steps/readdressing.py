"""The steps that move a member to another address, and that tell the other hosts.

The member list changes first: a member that is far behind gets its data only at the address that the leader knows. A
lone member has nobody to ask, so it starts with its new flags, and then changes the list itself.
"""

from collections.abc import Iterator, Sequence

from runbook.base.ip_versions import loopback_for, with_port
from runbook.control_plane.supervisors.mixed import in_turn
from runbook.control_plane.supervisors.registry import api_editor, editor, supervisor
from runbook.hosts.programs import clients, ports
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.plan import repair_order
from runbook.plan.network_address import normalize_host
from runbook.plan.repair import Repair
from runbook.plan.services import API_AND_CONTROLLERS, API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, Scope, Step, Target, probe
from runbook.repair import scripts
from runbook.repair.steps import etcd, host, members, renewal
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.restore.actions import cluster
from runbook.restore.actions.host import make_run_dir, probe_files_absent, remove_files
from runbook.restore.moving import actions, files
from runbook.restore.scripts import AWAIT

HAD_ADDRESS_MARKER = "etcd-answered"
"""A file that exists if the host was seen with its old address. await.sh takes the service from its name."""


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps. All hosts are signed for first, and then one is finished before the next one stops."""
    move_entries = [(entry_index, move) for entry_index, move in enumerate(group.repairs) if move.readdresses]
    if group.entries[0] == move_entries[0]:
        yield SignAddress(*move_entries[0], [move.target for _, move in move_entries])
    for entry_index, repair in group.entries:
        if repair.needs_quorum:
            yield UpdateMember(entry_index, repair)
        yield from (StopMoving(entry_index, repair), WriteAddress(entry_index, repair), StartMoved(entry_index, repair))
        if not repair.needs_quorum:
            yield UpdateOwnMember(entry_index, repair)
        yield StartMovedClients(entry_index, repair)


def build_last_steps(repairs: Sequence[Repair]) -> Iterator[Step]:
    """Return the steps that give the rest of the cluster the new addresses, or the plan's endpoint."""
    entries = [(entry_index, repair) for entry_index, repair in enumerate(repairs) if repair.redirects]
    if entries:
        yield from (step_class(*entries[-1]) for step_class in (FollowAddress, AnnounceAddress, PointWorkers))


class _MarkerStep(RepairStep, base=True):
    """A step that is done once it has left its marker."""

    stays_with_guarded_step = True

    def remove_marker_and_backup(self, target: Target, backup_dir: str) -> Command:
        """Return the last command of an undo, which removes the marker and the first versions."""
        return remove_files(target, f"{self.id()}.done", backup_dir)

    def probe_marker_and_backup_gone(self, target: Target, backup_dir: str) -> Probe:
        """Return a probe that passes if the step's marker file and the backup directory are both gone."""
        return self.probe_marker(target, exists=False) & probe_files_absent(target, backup_dir)


def _check_old_address_command(target: Target, *mode: str) -> Command:
    (move,) = (candidate for candidate in target.plan.readdress if candidate.node == target.name)
    args = (
        normalize_host(move.old_address),
        files.address_note_path(target, move),
        path_in_run_dir(target, HAD_ADDRESS_MARKER),
        *mode,
    )
    return script(scripts.OLD_ADDRESS, *args, timeout=target.plan.timeouts.command)


def _probe_can_spare(target: Target, name: str) -> Probe:
    def judge(result: Result) -> str:
        return etcd.why_needed_for_quorum(target, result.out, [name])

    if len(target.plan.members) == 1:
        return EMPTY_PROBE
    return probe(f"etcd can spare {name}", etcd.cluster_status_command(target), judge, slow=True).within(
        target.plan.timeouts.quorum
    )


class SignAddress(_MarkerStep, id="SignAddress"):
    """Add the new address to the certificates of etcd and the API server. They keep their keys and their old names."""

    label = "Sign for the new address of {it}"
    changes_short = "3 certificates"
    undo_short = "put the old ones back"
    state_when_done = "the certificates are valid for the old and the new address"
    state_when_undone = "the certificates and settings have the old address again"
    doing_text = "runbook was signing certificates"

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *files.record_old_address(target),
            _check_old_address_command(target, "note"),
            actions.sign_certificates(target),
            self.create_marker(target),
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        return [actions.restore_certificates(target, self.marker_path(target))]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker(target, exists=False)


class UpdateMember(RepairStep, id="UpdateMember"):
    """Give the member its new peer URL in etcd's list. No flag changes that."""

    label = "Update the member {it}"
    changes_short = "etcd's member list"
    on = Scope.WITNESS
    undo_short = "list the old address"
    stays_with_guarded_step = True
    state_when_done = "{it} got its new address in etcd's member list, through this host"
    state_when_undone = "etcd's member list has the old address again"
    doing_text = "runbook was updating a member"

    def still_safe(self, target: Target) -> Probe:
        return _probe_can_spare(target, self.repair.target)

    def do(self, target: Target) -> Sequence[Action]:
        return [self._update_command(target, "")]

    def done(self, target: Target) -> Probe:
        return etcd.probe_member_urls(target, target.plan.node(self.repair.target)).within(etcd.REQUEST_TIMEOUT)

    def undo(self, target: Target) -> Sequence[Action]:
        return [self._update_command(target, "back")]

    def undone(self, target: Target) -> Probe:
        return probe_files_absent(target, f"{self.id()}.urls")

    def _update_command(self, target: Target, direction: str) -> Command:
        old_urls_path = path_in_run_dir(target, f"{self.id()}.urls")
        return etcd.member_script_command(
            target, scripts.UPDATE_MEMBER, self.repair, target.plan.timeouts.quorum, "", old_urls_path, direction
        )


class UpdateOwnMember(UpdateMember, id="UpdateOwnMember"):
    """Let the only member list its new peer URL. Otherwise no other one could join it."""

    state_when_done = "etcd was started at its new address, and lists it; the API server is stopped"

    def witness(self, target: Target) -> str:
        return self.repair.target


class StopMoving(members.StopClients, id="StopMoving"):
    """Stop the node's API server and controllers. The undo also starts an etcd whose move was given up."""

    def undo(self, target: Target) -> Sequence[Action]:
        return editor(target).put_back(*COMPONENTS)

    def undone(self, target: Target) -> Probe:
        return editor(target).are_back(*COMPONENTS)


class WriteAddress(_MarkerStep, id="WriteAddress"):
    """Stop etcd, and write the new address into the manifests, the kubeconfigs, the kubelet's flags and /etc/hosts."""

    label = "Stop etcd on {it}, and edit its files"
    changes_short = "manifests, kubeconfigs"
    undo_short = "write the old address"
    state_when_done = "the control plane was stopped, and its settings have the new address; etcd's data is unchanged"
    state_when_undone = "the settings have the old address again"
    doing_text = "runbook was writing the new address"
    undoing_text = "runbook was writing the old address"

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        quorum_probe = (
            _probe_can_spare(target, self.repair.target) if target.name == self.witness(target) else EMPTY_PROBE
        )
        return super().probe_other_hosts_ready(target) & quorum_probe

    def may_undo(self, target: Target) -> Probe:
        """Return a probe that passes if the host can safely go back to its old address.

        A rollback must not stop a working member for good, or leave a worse failure than the run began with.
        """

        def judge(result: Result) -> str:
            address_line, _, etcd_output = result.out.partition("\n")
            address_state, _, old_address = address_line.partition(" ")
            if not address_state:
                return f"cannot list the host's addresses: {result.tail()}"
            if address_state == "has":
                return etcd.why_needed_for_quorum(target, etcd_output, [target.name])
            remedy = f"first give the host {old_address} back, next to {target.node.address}"
            if etcd_output.strip():
                return f"etcd serves here, and could not start at its old address, which the host lacks: {remedy}"
            if address_state == "lost":
                return f"the host has given up its old address, so etcd could not start there: {remedy}"
            return ""

        return probe(
            "the host can go back",
            in_turn(_check_old_address_command(target), etcd.cluster_status_command(target)),
            judge,
            slow=True,
        )

    def do(self, target: Target) -> Sequence[Action]:
        stop = (*editor(target).save_and_stop(*COMPONENTS), *editor(target).edit_etcd())
        return [
            *stop,
            *actions.edit_host_files(target, stopped=True),
            actions.reload_kubelet(target),
            self.create_marker(target),
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        stop = (*editor(target).save_and_stop(*API_AND_CONTROLLERS), *editor(target).save_and_stop(ETCD))
        undo_actions = (
            *stop,
            *actions.edit_host_files(target, stopped=True, undo=True),
            actions.reload_kubelet(target),
        )
        if_edited = renewal.only_if_file("exists", path_in_run_dir(target, actions.OLD_FILES_DIR), undo_actions)
        # The next host must not stop before this one votes again. Only its loopback address is known in advance.
        health_query = (
            *clients.etcdctl_words(target, 5),
            f"--endpoints=https://{with_port(loopback_for(target.node.address), ports.client_port(target))}",
            "endpoint",
            "health",
        )
        timeout = target.plan.timeouts.quorum
        await_etcd = script(
            AWAIT,
            path_in_run_dir(target, HAD_ADDRESS_MARKER),
            str(int(timeout)),
            *health_query,
            timeout=timeout + etcd.REQUEST_TIMEOUT,
            optional=True,
        )
        start = (_check_old_address_command(target, "note"), *editor(target).put_back(ETCD), await_etcd)
        return [*if_edited, self.remove_marker_and_backup(target, actions.OLD_FILES_DIR), *start]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker_and_backup_gone(target, actions.OLD_FILES_DIR) & editor(target).are_back(ETCD)


def _probe_has_joined(step: RepairStep, target: Target) -> Probe:
    return etcd.probe_has_joined(target, step.witness(target) or target.name)


class StartMoved(RepairStep, id="StartMoved"):
    """Start etcd at its new address, on its own data."""

    label = "Start etcd on {it}"
    changes_short = "etcd.yaml is back"
    state_when_done = "etcd was started at its new address; the API server is stopped"
    doing_text = "runbook was starting etcd"

    def do(self, target: Target) -> Sequence[Action]:
        starts = (*editor(target).start_runtime(), supervisor(target).start(ETCD), editor(target).wake())
        return [host.only_with_data(target, action) for action in starts]

    def done(self, target: Target) -> Probe:
        is_up = (
            supervisor(target).running(ETCD)
            & ports.listening_probe(target, ports.client_port(target))
            & _probe_has_joined(self, target)
        )
        return is_up.within(target.plan.timeouts.quorum + target.plan.timeouts.command)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail(ETCD)


class StartMovedClients(RepairStep, id="StartMovedClients"):
    """Start the node's API server and controllers, and wait until the API server is ready."""

    label = "Start the API server on {it}"
    changes_short = "3 manifests are back"
    state_when_done = "the control plane was started at its new address"
    doing_text = "runbook was starting the API server"

    def still_safe(self, target: Target) -> Probe:
        return _probe_has_joined(self, target).within(target.plan.timeouts.quorum)

    def do(self, target: Target) -> Sequence[Action]:
        return [supervisor(target).start(*API_AND_CONTROLLERS)]

    def done(self, target: Target) -> Probe:
        is_up = (
            supervisor(target).running(*API_AND_CONTROLLERS)
            & ports.api_listens(target)
            & cluster.probe_api_ready(target)
        )
        return is_up.within(target.plan.timeouts.api_server)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail(API_SERVER)


def _final_api_hosts(nodes: Sequence[Target]) -> list[Target]:
    """Return the hosts that are meant to have an API server at the end."""

    def is_stopped(target: Target) -> bool:
        has_left = target.node.is_member and target.node not in repair_order.members_before(
            target.plan, len(target.plan.repair)
        )
        return has_left or target.name in repair_order.fenced_nodes(target.plan.repair)

    return [target for target in nodes if target.node.is_api_host and not is_stopped(target)]


class FollowAddress(_MarkerStep, id="FollowAddress"):
    """Edit the other control planes' kubeconfigs and /etc/hosts, and sign their API servers for the plan's endpoint.

    Only what uses a changed file is restarted, on one host at a time.
    """

    label = "Tell the other control planes"
    changes_short = "kubeconfigs, /etc/hosts"
    undo_short = "edit them back"
    state_when_done = "the kubeconfigs and /etc/hosts have the new address or endpoint, where they had the old one"
    state_when_undone = "the kubeconfigs and /etc/hosts are as they were"
    doing_text = "runbook was editing the kubeconfigs"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in _final_api_hosts(nodes) if not target.plan.find_move(target.name))

    def probe_before_next_host(self, target: Target) -> Probe:
        return self.probe_marker(target)

    def do(self, target: Target) -> Sequence[Action]:
        old_certificates_dir = path_in_run_dir(target, actions.OLD_CERTIFICATES_DIR)
        sign = [
            actions.sign_certificates(target),
            *renewal.only_if_file(
                "exists", old_certificates_dir, renewal.restart_pods_using(target, old_certificates_dir)
            ),
        ]
        return [
            *(sign if target.plan.endpoint else []),
            *actions.edit_host_files(target),
            *_restart_users_of_edited_files(target),
            self.create_marker(target),
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        undo_actions = (*actions.edit_host_files(target, undo=True), *_restart_users_of_edited_files(target))
        return [
            *undo_actions,
            actions.restore_certificates(target, self.marker_path(target)),
            self.remove_marker_and_backup(target, actions.OLD_FILES_DIR),
        ]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker_and_backup_gone(target, actions.OLD_FILES_DIR)


def _restart_users_of_edited_files(target: Target) -> list[Action]:
    changed_dir = path_in_run_dir(target, actions.OLD_FILES_DIR)
    pod_restarts = api_editor(target).restart_mounting(changed_dir, ETCD) if target.runs_service(API_SERVER) else []
    return renewal.only_if_file("exists", changed_dir, [*pod_restarts, actions.reload_kubelet(target)])


class AnnounceAddress(_MarkerStep, id="AnnounceAddress"):
    """Edit kubeadm-config, cluster-info and kube-proxy's ConfigMap where they have an old address or endpoint."""

    label = "Announce the new address"
    changes_short = "3 ConfigMaps, kube-proxy"
    undo_short = "edit them back"
    on = Scope.WITNESS
    state_when_done = "the control plane was started, and the ConfigMaps have the new address or endpoint"
    doing_text = "runbook was editing the ConfigMaps"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(sorted(_final_api_hosts(nodes), key=lambda target: target.name not in self.nodes)[:1])

    def do(self, target: Target) -> Sequence[Action]:
        return [*actions.edit_config_maps(target), self.create_marker(target)]

    def undo(self, target: Target) -> Sequence[Action]:
        undo_actions = renewal.only_if_file(
            "exists", path_in_run_dir(target, actions.OLD_CONFIG_MAPS_DIR), actions.edit_config_maps(target, undo=True)
        )
        return [*undo_actions, self.remove_marker_and_backup(target, actions.OLD_CONFIG_MAPS_DIR)]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker_and_backup_gone(target, actions.OLD_CONFIG_MAPS_DIR)


class PointWorkers(_MarkerStep, id="PointWorkers"):
    """Edit kubelet.conf and /etc/hosts on the workers, and restart a kubelet whose files change. Pods keep running."""

    label = "Tell the workers"
    changes_short = "kubelet.conf, /etc/hosts"
    undo_short = "edit them back"
    on = Scope.WORKERS
    state_when_done = "kubelet.conf and /etc/hosts have the new address or endpoint, where they had the old one"
    state_when_undone = "kubelet.conf and /etc/hosts are as they were"
    doing_text = "runbook was editing kubelet.conf"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(workers)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            make_run_dir(target),
            *actions.edit_host_files(target),
            *_restart_users_of_edited_files(target),
            self.create_marker(target),
        ]

    def undo(self, target: Target) -> Sequence[Action]:
        return [
            make_run_dir(target),
            *actions.edit_host_files(target, undo=True),
            *_restart_users_of_edited_files(target),
            self.remove_marker_and_backup(target, actions.OLD_FILES_DIR),
        ]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker_and_backup_gone(target, actions.OLD_FILES_DIR)
