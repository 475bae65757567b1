"""The steps that renew certificates, and restart what uses them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from runbook.control_plane.supervisors.registry import api_editor, editors, supervisor
from runbook.hosts.programs import clients, repair_files
from runbook.hosts.programs.commands import guarded, path_in_run_dir, script
from runbook.plan import repair_order
from runbook.plan.repair import Repair
from runbook.plan.repairs import Renew
from runbook.plan.services import API_AND_CONTROLLERS, ETCD
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Result, Step, Target, Upload
from runbook.repair import scripts
from runbook.repair.steps import etcd, host
from runbook.repair.steps.base import RepairGroup, RepairStep
from runbook.repair.steps.services import MendForRestore, MendManifest
from runbook.restore.actions.host import probe_files_absent, remove_files

OLD_CERTIFICATES_DIR = "old-certificates"
PUT_BACK_DIR = f"{OLD_CERTIFICATES_DIR}.back"
"""Directories of the run, with the files that were renewed, and those that an undo has put back."""
RECONNECT_SECONDS = 30
"""Seconds in which a member with new certificates finds its peers, if they are there."""


def build_steps(group: RepairGroup) -> Iterator[Step]:
    """Return the steps of neighbouring renewals.

    A host that works is finished before the next one's files change, so a renewal that fails costs one host.
    """
    yield from (MendBeforeKey(*entry) for entry in group.entries)
    yield from (RenewIfDown(*entry) for entry in group.entries[1:])
    for entry_index, repair in group.entries:
        yield RenewCertificates(entry_index, repair)
        if restarts_services(group.repairs, entry_index):
            yield from (MendManifest(entry_index, repair), RestartClients(entry_index, repair))


def build_last_steps(repairs: Sequence[Repair]) -> Iterator[Step]:
    """Return the steps that end the renewals which restart no API server. Newcomers have joined by then."""
    for entry_index, repair in enumerate(repairs):
        if isinstance(repair, Renew) and not restarts_services(repairs, entry_index):
            yield RestartOtherPods(entry_index, repair)


def _joins_later(repairs: Sequence[Repair], entry_index: int) -> bool:
    return any(later.adds_member and later.target == repairs[entry_index].target for later in repairs[entry_index:])


def restarts_services(repairs: Sequence[Repair], entry_index: int) -> bool:
    """Whether this renewal restarts its host. A newcomer's old data could form the old cluster again, if it started."""
    is_fenced = repairs[entry_index].target in repair_order.fenced_nodes(repairs)
    return not (repairs[entry_index].leaves_stopped or is_fenced or _joins_later(repairs, entry_index))


class MendBeforeKey(MendForRestore, id="MendBeforeKey"):
    """As :class:`MendForRestore`, only on a host whose etcd has lost a key: with its new one, it starts at once."""

    label = "Mend etcd's settings on {it}, if a key is lost"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if target.plan.is_stacked)

    def do(self, target: Target) -> Sequence[Action]:
        return [host.only_if_key_lost(target, action) for action in super().do(target)]

    def done(self, target: Target) -> Probe:
        questions = [
            replace(question, command=host.only_if_key_lost(target, question.command))
            for question in super().done(target).questions
        ]
        return Probe(tuple(questions))


class RenewCertificates(RepairStep, id="RenewCertificates"):
    """Sign the certificates of kubeadm again, and the kubelet's if it is due. The old files stay until `finish`."""

    label = "Renew the certificates on {it}"
    changes_short = "certificates, kubeconfigs"
    undo_short = "put valid old ones back"
    state_when_done = "the certificates were renewed; the old files are in the run's directory"
    state_when_undone = "the old certificates are back, except those that have expired"
    doing_text = "runbook was renewing the certificates"

    def do(self, target: Target) -> Sequence[Action]:
        """Return the actions that record whether the API server is ready, and then renew the files.

        An API server that is ready with the old files must become ready with the new ones.
        """
        return [*record_api_readiness(target), *_renew_files(target), self.create_marker(target)]

    def undo(self, target: Target) -> Sequence[Action]:
        """Return the actions that put the old certificates back, and restart the pods that use them.

        An API server that stays down does not delay the rollback, because it may have been down before the repair.
        """
        unrenew = script(
            repair_files.UNRENEW_SCRIPT,
            path_in_run_dir(target, OLD_CERTIFICATES_DIR),
            self.marker_path(target),
            timeout=target.plan.timeouts.command,
        )
        put_back_dir = path_in_run_dir(target, PUT_BACK_DIR)
        if restarts_services(target.plan.repair, self.repair_index):
            restarts = restart_pods_using(target, put_back_dir)
        else:
            restarts = _restart_other_pods(target, PUT_BACK_DIR)
        return [unrenew, *only_if_file("exists", put_back_dir, restarts), remove_files(target, PUT_BACK_DIR)]

    def undone(self, target: Target) -> Probe:
        return self.probe_marker(target, exists=False) & probe_files_absent(target, PUT_BACK_DIR)


class RenewIfDown(RenewCertificates, id="RenewIfDown"):
    """Renew a member's files ahead of its turn, if nothing serves on its host: the hosts before it need its vote."""

    label = "Renew {it} first, if it is down"
    state_when_done = "the certificates were renewed if neither etcd nor the API server answered here"

    def select_targets(self, nodes: Sequence[Target], workers: Sequence[Target]) -> tuple[Target, ...]:
        return tuple(target for target in super().select_targets(nodes, workers) if target.node.is_member)

    def do(self, target: Target) -> Sequence[Action]:
        served_marker = path_in_run_dir(target, "served")
        queries: list[Sequence[str]] = [_etcd_health_argv(target)]
        if target.node.is_api_host:
            queries.append(_api_readyz_argv(target))
        mark_if_serving = [_mark_if_succeeds(target, served_marker, query) for query in queries]
        renew = [*_renew_files(target), RenewCertificates(self.repair_index, self.repair).create_marker(target)]
        return [*only_if_file("missing", served_marker, [*mark_if_serving, *renew]), self.create_marker(target)]


def _renew_files(target: Target) -> list[Action]:
    """Return the actions that renew the files. Only kubeadm's stacked etcd gets a new key for a lost one."""

    def list_tls_files(answer: str) -> str:
        member = supervisor(target).parse_config(Result(0, answer)).member
        return "\n".join(member.tls_files if member else ()) + "\n"

    tls_list_path = path_in_run_dir(target, "etcd-tls-files") if target.plan.is_stacked else ""
    args = (
        *repair_files.renewal_directories(target),
        path_in_run_dir(target, OLD_CERTIFICATES_DIR),
        repair_files.kubelet_renewed_marker(target),
        tls_list_path,
    )
    renew = script(scripts.RENEW, *args, timeout=target.plan.timeouts.command + repair_files.SIGNING_TIMEOUT)
    if not tls_list_path:
        return [renew]
    upload_list = Upload(
        tls_list_path,
        "",
        "the names of etcd's keys",
        source_command=supervisor(target).read_config(),
        transform=list_tls_files,
    )
    return [upload_list, renew]


def only_if_file(state: str, file: str, actions: Sequence[Action]) -> list[Action]:
    """Return the actions so that their commands run only if the file `exists`, or is `missing`."""
    return [guarded(action, scripts.IF_FILE, state, file) for action in actions]


def _skip_without_data(target: Target, actions: Sequence[Action]) -> list[Action]:
    """Return the actions so that their commands skip a host whose stacked etcd has no write-ahead log."""
    if not target.plan.is_stacked:
        return list(actions)
    return [host.only_with_data(target, action, otherwise="skip") for action in actions]


class RestartClients(RepairStep, id="RestartClients"):
    """Restart the API server and the controllers, other pods that mount a renewed file, and a renewed kubelet.

    etcd keeps running: it reads its certificates for each new connection (``transport.TLSInfo``). With stacked etcd, a
    host without a write-ahead log is left alone.
    """

    label = "Restart the API server on {it}"
    changes_short = "pods restart, not etcd"
    undo_short = "start it again"
    state_when_done = "the certificates were renewed, and what uses them was restarted if the member has data"
    state_when_done_for_single_role = (
        "the certificates were renewed, and the API server was restarted if the host has one"
    )
    state_when_undone = "the manifests that the repair had removed are back"
    doing_text = "runbook was restarting the API server and the controllers"

    def do(self, target: Target) -> Sequence[Action]:
        wakes = [service_editor.wake("etcd") for service_editor in editors(target)]
        if target.node.is_member and not target.plan.is_stacked:
            wakes[0] = host.only_with_data(target, wakes[0], otherwise="skip")
        actions: list[Action] = [*wakes]
        if target.node.is_api_host:
            actions = [
                *record_api_readiness(target),
                *api_editor(target).save_and_stop(*API_AND_CONTROLLERS),
                api_editor(target).start(*API_AND_CONTROLLERS),
                *wakes,
                _await_api(target),
            ]
        return [*_skip_without_data(target, [*actions, *_restart_other_pods(target)]), self.create_marker(target)]

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail("kube-apiserver") if target.node.is_api_host else EMPTY_PROBE

    def undo(self, target: Target) -> Sequence[Action]:
        return api_editor(target).put_back(*API_AND_CONTROLLERS) if target.node.is_api_host else []

    def undone(self, target: Target) -> Probe:
        return api_editor(target).are_back(*API_AND_CONTROLLERS) if target.node.is_api_host else EMPTY_PROBE


class RestartOtherPods(RepairStep, id="RestartOtherPods"):
    """Restart the other static pods that mount a renewed file, such as kube-vip, if the kubelet runs."""

    label = "Restart other pods on {it}, if needed"
    changes_short = "such as kube-vip"
    state_when_done = "the other pods that use the renewed certificates were restarted, if the kubelet runs"

    def do(self, target: Target) -> Sequence[Action]:
        spares_api = self.repair.leaves_stopped or not _joins_later(target.plan.repair, self.repair_index)
        if spares_api or target.plan.is_stacked or not target.node.is_api_host:
            return [*_restart_other_pods(target), self.create_marker(target)]
        # A unit joins under a running API server, which still has the old files.
        return [
            *api_editor(target).restart_mounting(path_in_run_dir(target, OLD_CERTIFICATES_DIR), ETCD),
            _await_api(target),
            self.create_marker(target),
        ]


def record_api_readiness(target: Target) -> list[Action]:
    """Note whether the API server is ready, before its files change."""
    if not target.node.is_api_host:
        return []
    return [_mark_if_succeeds(target, _api_was_ready_marker(target), _api_readyz_argv(target))]


def restart_pods_using(target: Target, changed_dir: str) -> list[Action]:
    """Restart the pods, apart from etcd, that mount a file in this directory of copies. No API server has to return."""
    restarts = api_editor(target).restart_mounting(changed_dir, ETCD)
    if target.node.is_api_host:
        restarts.append(replace(_await_api(target), optional=True))
    return _skip_without_data(target, restarts)


def _restart_other_pods(target: Target, changed_dir: str = OLD_CERTIFICATES_DIR) -> list[Action]:
    return api_editor(target).restart_mounting(path_in_run_dir(target, changed_dir), ETCD, *API_AND_CONTROLLERS)


def _mark_if_succeeds(target: Target, marker: str, query: Sequence[str]) -> Command:
    return script(scripts.NOTE_READY, marker, *query, timeout=target.plan.timeouts.command)


def _etcd_health_argv(target: Target) -> tuple[str, ...]:
    return (*etcd.etcdctl_argv(target, 5), "endpoint", "health")


def _api_was_ready_marker(target: Target) -> str:
    return path_in_run_dir(target, "api-was-ready")


def _api_readyz_argv(target: Target) -> Sequence[str]:
    return clients.kubectl(target, "get", "--raw", "/readyz", timeout=5).unmasked_argv()


def _await_api(target: Target) -> Command:
    """Wait for the API server if it has an etcd. One that uses all members shows that itself, or has been ready."""
    api_timeout = int(target.plan.timeouts.api_server)
    if target.plan.is_stacked:
        health_query = _etcd_health_argv(target)
        etcd_timeout = RECONNECT_SECONDS
    else:
        health_query = tuple(clients.kubectl(target, "get", "--raw", "/readyz/etcd", timeout=5).unmasked_argv())
        etcd_timeout = api_timeout
    args = (
        _api_was_ready_marker(target),
        str(etcd_timeout),
        str(api_timeout),
        str(len(health_query)),
        *health_query,
        *_api_readyz_argv(target),
    )
    return replace(
        script(scripts.AWAIT_API, *args, timeout=api_timeout + etcd_timeout + RECONNECT_SECONDS),
        waits_for="the API server",
    )
