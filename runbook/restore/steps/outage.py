"""Outage: stop all, swap all, start all."""

from collections.abc import Sequence
from typing import ClassVar

from runbook.control_plane.supervisors import fence
from runbook.control_plane.supervisors.registry import editor, supervisor
from runbook.hosts.programs import ports
from runbook.plan.reason import RESTORED_ALARM
from runbook.plan.services import API_SERVER, COMPONENTS, CONTROLLERS, ETCD
from runbook.plan.step import EMPTY_PROBE, Action, Effect, Phase, Probe, Step, Target
from runbook.restore.actions import cluster, data, host, new_directory, restored_alarms
from runbook.restore.actions.member_probes import (
    probe_bump_is_enough,
    probe_planned_members,
    probe_same_data_everywhere,
)


def _probe_api_server_stopped(target: Target) -> Probe:
    if not target.runs_service(API_SERVER):
        return EMPTY_PROBE
    return supervisor(target).stopped(API_SERVER) & ports.api_closed(target)


def _probe_etcd_stopped(target: Target) -> Probe:
    return supervisor(target).stopped(ETCD) & ports.closed_probe(target, *ports.etcd_ports(target))


def _probe_members_still_agree(target: Target) -> Probe:
    if not target.runs_service(ETCD):
        return EMPTY_PROBE
    return probe_same_data_everywhere(target, brief=True).within(target.plan.timeouts.quorum)


def _may_stop_dead_etcd_early(target: Target) -> bool:
    """Return True if `StopApiServers` may stop this host's member. Only the first generation does so."""
    pods = target.plan.pod_services(target.node)
    return ETCD in pods and API_SERVER in pods and not target.inputs.generation.is_rollback


class StopApiServers(Step, id="StopApiServers"):
    """Stop API servers, schedulers and controller-managers on every host.

    Each container must be gone and the API server's port closed, so that nothing writes to etcd any more. Undo: start
    the API server, wait for it if it was ready before, start the other two, then restart the kubelet. Otherwise the
    kubelet may take over a minute to reconnect, and starts no new pods until then. If a rollback is undone, its
    snapshot of the data in use is removed once etcd serves that data.

    A dead member has no last revision to read, so its manifest is parked here too, and the undo puts it back. If all
    members are dead, `StopEtcd` only has to confirm that they are stopped.
    """

    short_title = "Stop API servers and controllers"
    changes_short = "their manifests go"
    undo_short = "start them again"
    phase = Phase.OUTAGE
    service = API_SERVER
    effects = (Effect.BEGINS_OUTAGE,)
    state_when_done = "the controllers and the API server were stopped; etcd still has the {kept} data"
    state_when_done_for_single_role = "the controllers and the API server were stopped"
    doing_text = "runbook was stopping the API server and the controllers"
    undoing_text = "runbook was starting the API server and the controllers with the {kept} data"

    def ready(self, target: Target) -> Probe:
        restored = data.probe_restored(target) if target.runs_service(ETCD) else EMPTY_PROBE
        prepared = restored & host.probe_locked(target)
        # A rollback may begin while the components are being started: this run has then parked some of the manifests.
        if target.inputs.generation.is_rollback:
            not_replaced = data.probe_not_replaced_before_swap(target) if target.runs_service(ETCD) else EMPTY_PROBE
            return prepared & not_replaced & supervisor(target).config_unchanged()
        return prepared & supervisor(target).enabled(*COMPONENTS)

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        # After a revival, the step is repeated, and a member may have swapped its restored data in already.
        return host.probe_locked(target) if target.inputs.was_revived else self.ready(target)

    def do(self, target: Target) -> Sequence[Action]:
        # After a revival, this step may be repeated behind `StartEtcd`, and nothing would start the member again.
        if _may_stop_dead_etcd_early(target) and not target.inputs.was_revived:
            stop = supervisor(target).stop_with_dead_etcd(API_SERVER, *CONTROLLERS)
        else:
            stop = supervisor(target).stop(API_SERVER, *CONTROLLERS)
        return [cluster.record_api_readiness(target), *stop]

    def done(self, target: Target) -> Probe:
        return (supervisor(target).stopped(API_SERVER, *CONTROLLERS) & ports.api_closed(target)).within(10)

    def undo(self, target: Target) -> Sequence[Action]:
        start_etcd = [supervisor(target).undo_stop(ETCD)] if _may_stop_dead_etcd_early(target) else []
        await_local_etcd = [cluster.await_etcd(target)] if target.runs_service(ETCD) else []
        start_api = [
            *start_etcd,
            *await_local_etcd,
            supervisor(target).undo_stop(API_SERVER),
            cluster.await_api(target),
        ]
        # Before the controllers start, because their manifests are what `undone` looks for.
        start_controllers = supervisor(target).undo_stop(*CONTROLLERS)
        return [*start_api, *cluster.remove_discarded_snapshot(target), start_controllers, cluster.wake_kubelet(target)]

    def undone(self, target: Target) -> Probe:
        member = [ETCD] if _may_stop_dead_etcd_early(target) else []
        return supervisor(target).enabled(*member, API_SERVER, *CONTROLLERS)


class StopEtcd(Step, id="StopEtcd"):
    """Stop etcd on every host.

    First, with every API server down, the last revision is read: the restored one must be above it. Then each etcd
    container must be gone, and its ports closed. A kubelet that has just booted may start an API server late, so the
    other pods are kept stopped too. A member that does not answer gets a short grace period. Undo: start the members
    one shortly after the other, as in `StartEtcd`; the API servers wait for them.
    """

    short_title = "Stop etcd"
    changes_short = "etcd.yaml is removed"
    undo_short = "start etcd again"
    phase = Phase.OUTAGE
    service = ETCD
    effects = (Effect.STOPS_ETCD,)
    state_when_done = "the control plane was stopped; etcd's data directory has the {kept} data"
    state_when_done_for_single_role = "etcd was stopped; its data directory has the {kept} data"
    doing_text = "runbook was stopping etcd"
    undoing_text = "runbook was starting etcd with the {kept} data"

    def ready(self, target: Target) -> Probe:
        return _probe_api_server_stopped(target) & probe_bump_is_enough(target)

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        return _probe_api_server_stopped(target)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *cluster.save_discarded_data(target),
            cluster.await_followers_stopped(target, record_serving=True),
            *supervisor(target).stop(*COMPONENTS),
        ]

    def done(self, target: Target) -> Probe:
        return _probe_etcd_stopped(target).within(10)

    def undo(self, target: Target) -> Sequence[Action]:
        return [supervisor(target).undo_stop(ETCD)]

    def probe_before_next_undo(self, target: Target) -> Probe:
        return supervisor(target).etcd_serves_peers().within(5)

    def undone(self, target: Target) -> Probe:
        return supervisor(target).enabled(ETCD)


class SwapData(Step, id="SwapData"):
    """Swap the data on every host by renaming directories.

    The old data is set aside, the restored data takes its place, and a sync follows. The script recognises three
    states: old data in place, in between, new data in place. The old data is kept until `finish`. Undo: rename
    the data in place to `discarded`, and never remove it. If a person or a tool has put the manifest of etcd or the API
    server back, it is parked again first: data never moves while either may run.

    With `strategy: new-directory`, the whole old directory is set aside, and a file blocks its path. The restored data
    goes to a new directory, and the hostPath in the saved etcd.yaml is edited. Undo reverses all three.
    """

    short_title = "Swap the data"
    changes_short = "etcd's data is replaced"
    undo_short = "swap the data back"
    phase = Phase.OUTAGE
    service = ETCD
    effects = (Effect.REPLACES_DATA,)
    lasting_postconditions = ("done",)
    state_when_done = "the control plane was stopped; etcd's data directory has the {new} data; {aside}"
    state_when_done_for_single_role = "etcd was stopped; its data directory has the {new} data; {aside}"
    doing_text = "runbook was swapping the data"
    undoing_text = "runbook was swapping the data back"

    def ready(self, target: Target) -> Probe:
        # This step also stops an API server that came back: without etcd it cannot have written anything.
        return _probe_etcd_stopped(target)

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        return _probe_api_server_stopped(target)

    def do(self, target: Target) -> Sequence[Action]:
        return [
            *supervisor(target).stop(ETCD, API_SERVER),
            *data.change_owner(target),
            *new_directory.wrap_swap(target, data.swap(target)),
        ]

    def done(self, target: Target) -> Probe:
        return data.probe_swapped(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return [
            *supervisor(target).stop(ETCD, API_SERVER),
            *new_directory.wrap_swap_back(target, data.swap_back(target)),
            *data.change_owner(target, undo=True),
        ]

    def undone(self, target: Target) -> Probe:
        return (
            data.probe_swapped_back(target)
            & new_directory.probe_moved_back(target)
            & data.probe_owners_reverted(target)
        )


class StartEtcd(Step, id="StartEtcd"):
    """Start etcd on every host and verify that all members have the restored data.

    The members start one shortly after the other. kubeadm's etcd compares its data with its peers' before it serves,
    and members that start at the same moment wait seven seconds for each other. No API server may run yet: it would
    write before the members are verified. An alarm that has come back with the snapshot is cleared first; for NOSPACE,
    the members are compacted and defragmented.
    """

    short_title = "Start etcd"
    changes_short = "etcd.yaml is back"
    undo_short = "stop etcd"
    phase = Phase.OUTAGE
    service = ETCD
    effects = (Effect.STARTS_ETCD,)
    mendable_reason = RESTORED_ALARM
    lasting_postconditions = ("done",)
    state_when_done = "etcd was started with the {new} data and verified on all members; the API server is stopped"
    state_when_done_for_single_role = "etcd was started with the {new} data and verified on all members; {aside}"
    doing_text = "runbook was starting etcd with the {new} data"
    undoing_text = "runbook was stopping etcd"

    def ready(self, target: Target) -> Probe:
        if target.inputs.was_revived:  # what somebody else has started on this data may go on running
            return data.probe_swapped(target)
        api_port_closed = ports.api_closed(target) if target.runs_service(API_SERVER) else EMPTY_PROBE
        return data.probe_swapped(target) & supervisor(target).stopped(ETCD, API_SERVER) & api_port_closed

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        return EMPTY_PROBE if target.inputs.was_revived else _probe_api_server_stopped(target)

    def do(self, target: Target) -> Sequence[Action]:
        wake_kubelet = [editor(target).wake()] if target.plan.as_restore.start_kubelet else []
        must_be_stopped = "" if target.inputs.was_revived else API_SERVER
        return [supervisor(target).start(ETCD, unless=must_be_stopped, lift=True), *wake_kubelet]

    def probe_before_next_host(self, target: Target) -> Probe:
        return supervisor(target).etcd_serves_peers().within(5)

    def done(self, target: Target) -> Probe:
        is_up = (
            supervisor(target).enabled(ETCD)
            & supervisor(target).running(ETCD)
            & ports.listening_probe(target, ports.client_port(target))
        )
        return (is_up & probe_same_data_everywhere(target)).within(target.plan.timeouts.quorum)

    def mend(self, target: Target) -> Sequence[Action]:
        return restored_alarms.clear_alarms(target)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail(ETCD)

    def undo(self, target: Target) -> Sequence[Action]:
        return [cluster.await_followers_stopped(target, record_serving=False), *supervisor(target).stop(ETCD)]

    def undone(self, target: Target) -> Probe:
        return _probe_etcd_stopped(target).within(10)


class StartApiServers(Step, id="StartApiServers"):
    """Start the API server on every host and wait until all are ready.

    From the first one on, clients see the restored revisions, and the cluster takes writes. This cannot be undone: a
    rollback restores the old data above those revisions. That discards the writes, so it needs consent, and it saves
    them first: after all API servers have stopped, and before etcd does, the first node saves `discarded.db`.
    """

    short_title = "Start the API servers"
    changes_short = "1 manifest is back"
    undo_short = "restore the old data (discards new writes)"
    phase = Phase.OUTAGE
    service = API_SERVER
    effects: ClassVar[tuple[Effect, ...]] = (Effect.EXPOSES_DATA, Effect.ENDS_OUTAGE)
    any_host_can_veto = True  # a member may have lost its data during a halt
    lasting_postconditions = ("done",)
    state_when_done = "etcd and the API server were started with the {new} data; the controllers are stopped"
    state_when_done_for_single_role = "the API server was started; the controllers are stopped"
    doing_text = "runbook was starting the API server"
    undoing_text = "runbook was stopping the API server"

    def ready(self, target: Target) -> Probe:
        return _probe_members_still_agree(target)

    def probe_other_hosts_ready(self, target: Target) -> Probe:
        if target.runs_service(ETCD) and target.runs_service(API_SERVER):
            return probe_planned_members(target).within(target.plan.timeouts.quorum)
        return _probe_members_still_agree(target)

    def do(self, target: Target) -> Sequence[Action]:
        must_wake_kubelet = target.plan.as_restore.start_kubelet and not target.runs_service(ETCD)
        wake_kubelet = [editor(target).wake()] if must_wake_kubelet else []
        return [supervisor(target).start(API_SERVER, lift=True), *wake_kubelet]

    def done(self, target: Target) -> Probe:
        is_up = (
            supervisor(target).enabled(API_SERVER)
            & supervisor(target).running(API_SERVER)
            & ports.api_listens(target)
            & cluster.probe_api_ready(target)
        )
        return is_up.within(target.plan.timeouts.api_server)

    def probe_failure_clue(self, target: Target) -> Probe:
        return supervisor(target).log_tail(API_SERVER)

    def undo(self, target: Target) -> Sequence[Action]:
        return supervisor(target).stop(API_SERVER)

    def undone(self, target: Target) -> Probe:
        return (supervisor(target).stopped(API_SERVER) & ports.api_closed(target)).within(10)


class StartControllers(Step, id="StartControllers"):
    """Check that the Secrets in spec.verify.secrets can be read, then start schedulers and controller-managers."""

    short_title = "Start the controllers"
    changes_short = "2 manifests are back"
    undo_short = "stop them"
    phase = Phase.OUTAGE
    service = API_SERVER
    effects = (Effect.STARTS_CONTROLLERS,)
    lasting_postconditions = ("done",)
    state_when_done = "the control plane was started with the {new} data"
    state_when_done_for_single_role = "the API server and the controllers were started"
    kept_data_text = "{aside}"
    doing_text = "runbook was starting the controllers"
    undoing_text = "runbook was stopping the controllers"

    def ready(self, target: Target) -> Probe:
        return (cluster.probe_api_ready(target) & cluster.probe_secrets_readable(target)).within(30)

    def do(self, target: Target) -> Sequence[Action]:
        return [supervisor(target).start(*CONTROLLERS, lift=True), fence.lift(target)]

    def done(self, target: Target) -> Probe:
        is_up = supervisor(target).enabled(*CONTROLLERS) & supervisor(target).running(*CONTROLLERS)
        return (is_up & fence.lifted_probe(target)).within(target.plan.timeouts.stop)

    def undo(self, target: Target) -> Sequence[Action]:
        return supervisor(target).stop(*CONTROLLERS)

    def undone(self, target: Target) -> Probe:
        return supervisor(target).stopped(*CONTROLLERS).within(5)


OUTAGE: tuple[Step, ...] = (
    StopApiServers(),
    StopEtcd(),
    SwapData(),
    StartEtcd(),
    StartApiServers(),
    StartControllers(),
)
"""All steps of the outage, in order."""
