"""Prepare: everything that is slow or may fail, while the old cluster still serves and is not touched."""

from collections.abc import Sequence

from runbook.control_plane.supervisors.registry import supervisor
from runbook.hosts.programs import kept_server
from runbook.hosts.programs.commands import path_in_run_dir
from runbook.plan.check import CheckList, CheckStep
from runbook.plan.services import API_SERVER, COMPONENTS, ETCD
from runbook.plan.step import EMPTY_PROBE, Action, Effect, Phase, Probe, Step, Target, Upload
from runbook.restore.actions import cluster, data, host, new_directory, old_data, source_snapshot
lazy from runbook.restore.check_lists import BEFORE_LATE_ROLLBACK, BEFORE_OUTAGE, PREFLIGHT

STAGED_FILES = ("snapshot.db", "snapshot.db.proven", "snapshot.json", "living.json", "tools", *kept_server.KEPT_FILES)
"""The files that `StageSnapshot` leaves on a host."""


class CheckEverything(CheckStep, id="CheckEverything"):
    """Check all hosts before anything is changed.

    Read-only. All hosts are asked at once, and all findings are reported together. A finding that blocks ends the run
    with no host changed.
    """

    short_title = "Check all hosts"
    phase = Phase.PREPARE
    in_rollback = False
    state_when_done = "checked, but not changed"

    @property
    def checks(self) -> CheckList:
        return PREFLIGHT


class LockHosts(Step, id="LockHosts"):
    """Lock all hosts against other runs, and create the run's directory.

    Each host has one lock, at a fixed path, which names the run and its holder. Either all hosts are locked or none.
    """

    short_title = "Lock the hosts"
    changes_short = "lock, run's directory"
    undo_short = "release the locks"
    phase = Phase.PREPARE
    effects = (Effect.LOCKS,)
    lasting_postconditions = ("undone",)
    state_when_done = "locked for this run; the old cluster is unchanged"

    def do(self, target: Target) -> Sequence[Action]:
        return [host.make_run_dir(target), host.lock(target)]

    def done(self, target: Target) -> Probe:
        return host.probe_locked(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return [host.unlock(target)]

    def undone(self, target: Target) -> Probe:
        return host.probe_unlocked(target)


class SaveManifests(Step, id="SaveManifests"):
    """Save the four static pod manifests and the plan on every host.

    The copies are durable before anything is stopped, and survive a reboot. Later, a manifest leaves the kubelet's
    directory only if its copy is identical. The plan stays on the host until `finish`, next to the journal: another
    machine needs it to take the run over, even at the very end of a rollback.
    """

    short_title = "Save the manifests"
    changes_short = "files in run's directory"
    undo_short = "remove the copies"
    phase = Phase.PREPARE
    effects = (Effect.SAVES_CONFIG,)
    lasting_postconditions = ("undone",)
    state_when_done = "the manifests were saved; the old cluster is unchanged"

    def do(self, target: Target) -> Sequence[Action]:
        # A member gets its tools with the snapshot.
        stage_crictl = [] if target.runs_service(ETCD) else host.stage_tools(target)
        upload_plan = Upload(path_in_run_dir(target, "plan.yaml"), target.plan.text_sha256, content=target.plan.text)
        return [*stage_crictl, upload_plan, supervisor(target).save_config()]

    def done(self, target: Target) -> Probe:
        plan_saved = host.probe_small_file(target, path_in_run_dir(target, "plan.yaml"), target.plan.text_sha256)
        return supervisor(target).enabled(*COMPONENTS) & plan_saved

    def undo(self, target: Target) -> Sequence[Action]:
        return [supervisor(target).unsave_config()]

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, *(f"manifests/{name}" for name in supervisor(target).config_files()))


class SnapshotKeptData(Step, id="SnapshotKeptData"):
    """Make a snapshot of the data that was set aside, on the host with the newest WAL.

    Only for a rollback after restored API servers were started. The set-aside data is copied with its WAL. A temporary
    etcd that no client can reach replays the copy and saves an ordinary snapshot. The original does not change. Every
    host gets this generation's directory.
    """

    short_title = "Make a snapshot of the data to restore"
    undo_short = "remove the snapshot"
    phase = Phase.PREPARE
    effects = (Effect.MAKES_SNAPSHOT,)
    in_restore = False
    state_when_done = "the {kept} cluster is unchanged; one host has a snapshot of the {new} data"
    doing_text = "runbook was making a snapshot of the {new} data"

    def ready(self, target: Target) -> Probe:
        # If an engine died before it locked the hosts again, another run may have changed them.
        return data.probe_not_replaced_before_swap(target) if target.runs_service(ETCD) else EMPTY_PROBE

    def do(self, target: Target) -> Sequence[Action]:
        return [host.make_generation_dir(target), *old_data.make_snapshot(target)]

    def done(self, target: Target) -> Probe:
        return host.probe_generation_dir(target) & old_data.probe_snapshot_made(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return old_data.remove_snapshot(target)

    def undone(self, target: Target) -> Probe:
        return old_data.probe_snapshot_removed(target)


class CheckWayBack(CheckStep, id="CheckWayBack"):
    """Check the hosts, disk space and encryption keys for the data to restore.

    Only for a rollback. Read-only. A finding that blocks ends the rollback and leaves the run unchanged. So does a
    running member outside the plan, which joined after the restore: it would keep serving the restored data next to the
    old.
    """

    short_title = "Check disk space and keys"
    phase = Phase.PREPARE
    in_restore = False
    state_when_done = "the {kept} cluster is unchanged; disk space and keys for the {new} data are checked"

    @property
    def checks(self) -> CheckList:
        return BEFORE_LATE_ROLLBACK


class StageSnapshot(Step, id="StageSnapshot"):
    """Copy the snapshot to every host and verify its SHA-256.

    The tools are put next to it: those in `tools.upload`, else the host's own etcdctl and etcdutl if they fit its etcd,
    else those of etcd's image. The running etcd's status is saved too, for the bump.
    """

    short_title = "Copy the snapshot to the hosts"
    changes_short = "files in run's directory"
    undo_short = "remove the snapshot"
    phase = Phase.PREPARE
    service = ETCD
    effects = (Effect.STAGES_SNAPSHOT,)
    lasting_postconditions = ("undone",)
    state_when_done = "the snapshot was copied; the {kept} cluster is unchanged"

    def do(self, target: Target) -> Sequence[Action]:
        # A rollback replays the old data with an etcd server, which must be kept before the old one is stopped.
        keep_server = [] if target.inputs.generation.is_rollback else [source_snapshot.keep_etcd_server(target)]
        return [*host.stage_tools(target), *keep_server, host.upload_snapshot(target), data.save_snapshot_stats(target)]

    def done(self, target: Target) -> Probe:
        return host.probe_large_file(target, "snapshot.db", target.inputs.sha256) & data.probe_snapshot_has_keys(target)

    def undo(self, target: Target) -> Sequence[Action]:
        return [host.remove_files(target, *_files_to_unstage(target))]

    def undone(self, target: Target) -> Probe:
        return host.probe_files_absent(target, *_files_to_unstage(target))


def _files_to_unstage(target: Target) -> tuple[str, ...]:
    keeps_snapshot = target.name == target.inputs.snapshot_keeper
    return tuple(name for name in STAGED_FILES if not (keeps_snapshot and name == "snapshot.db"))


class RestoreAside(Step, id="RestoreAside"):
    """Restore the snapshot into a hidden directory next to the current data.

    It is a child of the data directory, with the owner, mode and SELinux label of the old data. The restore runs with
    low priority. The marker is written last, after a sync: an interrupted restore has none, and is never put in place.
    With `strategy: new-directory`, the hidden directory is in the parent of the data directory.
    """

    short_title = "Restore next to the current data"
    changes_short = "a new hidden directory"
    undo_short = "remove the restored data"
    phase = Phase.PREPARE
    service = ETCD
    effects = (Effect.RESTORES_DATA,)
    lasting_postconditions = ("undone",)
    state_when_done = "the snapshot was restored next to the current data; the {kept} cluster is unchanged"
    doing_text = "runbook was restoring the snapshot"

    def ready(self, target: Target) -> Probe:
        return host.probe_large_file(target, "snapshot.db", target.inputs.sha256)

    def do(self, target: Target) -> Sequence[Action]:
        return new_directory.wrap_restore(target, data.restore(target))

    def done(self, target: Target) -> Probe:
        return data.probe_restored(target)

    def undo(self, target: Target) -> Sequence[Action]:
        actions: list[Action] = []
        # On a host with an API server, the undo of `StopApiServers` has done this.
        if not target.runs_service(API_SERVER):
            actions += [cluster.await_etcd(target), *cluster.remove_discarded_snapshot(target)]
        return [*actions, *new_directory.wrap_unrestore(target, data.remove_restored(target))]

    def undone(self, target: Target) -> Probe:
        return data.probe_restored_removed(target) & new_directory.probe_no_staging_dir(target)


class CheckPrepared(CheckStep, id="CheckPrepared"):
    """Check that each host has the etcd binary that a rollback needs.

    Read-only. It only warns: without this server, a rollback is impossible once API servers were started.
    """

    short_title = "Check that all hosts are prepared"
    phase = Phase.PREPARE
    in_rollback = False
    state_when_done = "the snapshot was restored next to the current data; the {kept} cluster is unchanged"

    @property
    def checks(self) -> CheckList:
        return BEFORE_OUTAGE


PREPARE: tuple[Step, ...] = (
    CheckEverything(),
    LockHosts(),
    SaveManifests(),
    SnapshotKeptData(),
    CheckWayBack(),
    StageSnapshot(),
    RestoreAside(),
    CheckPrepared(),
)
"""All steps of the preparation, in order."""
