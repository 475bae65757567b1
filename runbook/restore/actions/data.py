"""Commands and probes for the data: the snapshot's figures, the restored data, and the swap."""

from collections.abc import Sequence
from dataclasses import replace

from runbook.base import untrusted
from runbook.hosts.programs import etcd, tools
from runbook.hosts.programs.clients import client_port, etcdctl
from runbook.hosts.programs.commands import (
    data_words,
    judge_no_output,
    path_in_generation_dir,
    restore_words,
    script,
    script_probe,
    swap_words,
)
from runbook.plan import data_directories
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.services import ETCD
from runbook.plan.step import EMPTY_PROBE, Command, Probe, Result, Target, probe
from runbook.restore import scripts
from runbook.restore.actions import new_directory
lazy from runbook.snapshots.stores import fork_records

DATA_OUTPUT_DIR, WAL_OUTPUT_DIR = "/proc/self/fd/7/data", "/proc/self/fd/8/data"
"""Output directories of etcdutl. ``scripts.RESTORE`` holds them open, so that replacing them by name has no effect."""


def etcdutl_path(target: Target) -> str:
    """The path of this run's etcdutl on the host."""
    return tools.staged_path(target, "etcdutl")


def save_snapshot_stats(target: Target) -> Command:
    """Save the snapshot's revision and size, as etcdutl reads them, next to it; and the running etcd's status."""
    status_query = etcdctl(target, "endpoint", "status", "-w", "json", timeout=5).unmasked_argv()
    guarded_query = ("sh", "-c", scripts.IF_OPEN, "runbook", str(client_port(target.node)), *status_query)
    return script(
        scripts.FIGURES,
        etcdutl_path(target),
        target.generation_dir,
        *guarded_query,
        timeout=target.plan.timeouts.restore,
    )


def probe_snapshot_has_keys(target: Target) -> Probe:
    """Return a probe that passes if the snapshot's status was recorded, and shows at least one key."""

    def judge(result: Result) -> str:
        if not result.ok:
            return result.tail()
        try:
            status = etcd.parse_snapshot_status(result.out)
        except untrusted.ParseError as error:
            return str(error)
        return "" if status.total_key > 0 else "the snapshot has no keys"

    query = Command(("cat", "--", path_in_generation_dir(target, "snapshot.json")), target.plan.timeouts.command)
    return probe("the snapshot has keys", query, judge)


def restore(target: Target) -> Command:
    """Restore the staged snapshot next to the data in place, gently, as a new cluster of the plan's members."""
    cluster = target.plan.as_restore.cluster
    etcdutl_argv = [
        *("nice", "-n", "10", "ionice", "-c", "2", "-n", "7"),
        *(etcdutl_path(target), "snapshot", "restore", path_in_generation_dir(target, "snapshot.db")),
        *("--name", target.node.name, "--data-dir", DATA_OUTPUT_DIR),
        *("--initial-cluster", target.plan.initial_cluster, "--initial-cluster-token", target.cluster_token),
        *("--initial-advertise-peer-urls", ",".join(target.node.peer_urls)),
    ]
    if target.node.paths.wal_dir:
        etcdutl_argv += ["--wal-dir", WAL_OUTPUT_DIR]
    if cluster.bump_revision:
        etcdutl_argv += ["--bump-revision", str(cluster.bump_revision), "--mark-compacted"]
    if target.plan.as_restore.snapshot.allow_missing_trailer:
        etcdutl_argv += ["--skip-hash-check"]
    script_args = (*restore_words(target), target.inputs.sha256, target.plan.as_restore.owner)
    _, data_dir, _, tag = restore_words(target)
    restoring = HiddenDirectory.RESTORING.path_in(data_dir, tag)
    copies = path_in_generation_dir(target, "snapshot.db"), f"{restoring}/data/member/snap/db"
    return replace(
        script(scripts.RESTORE, *script_args, *etcdutl_argv, timeout=target.plan.timeouts.restore), copied_files=copies
    )


def probe_restored(target: Target) -> Probe:
    """Return a probe that passes if the marker file says that the restored data is complete."""
    args = (*restore_words(target), target.inputs.sha256)
    return script_probe("the restored data is complete", scripts.RESTORED, *args, timeout=target.plan.timeouts.command)


def probe_swapped(target: Target) -> Probe:
    """Return a probe that passes if the restored data is in the place that etcd reads."""
    return script_probe(
        "etcd's data directory has the restored data",
        scripts.SWAPPED,
        *swap_words(target, data_directories.data_dir_after_swap(target)),
        timeout=target.plan.timeouts.command,
    ) & new_directory.probe_moved(target)


def remove_restored(target: Target) -> Command:
    """Remove the restored data that is not in place, complete or not."""
    return script(scripts.UNRESTORE, *restore_words(target), timeout=target.plan.timeouts.restore)


def probe_restored_removed(target: Target) -> Probe:
    """Return a probe that passes if no restored data is left next to the data in place."""
    data_dir, wal_dir, tag = data_words(target)
    kinds = (HiddenDirectory.RESTORED, HiddenDirectory.RESTORING)
    hidden_dirs = [kind.path_in(directory, tag) for directory in (data_dir, wal_dir) if directory for kind in kinds]
    description = "no restored data is left next to the current data"
    return script_probe(
        description,
        scripts.ABSENT,
        f"{target.generation_dir}/restored",
        *hidden_dirs,
        timeout=target.plan.timeouts.command,
    )


def _owner_records(target: Target) -> dict[str, str]:
    """Return the directories that get the plan's owner, each with the file that records the former one."""
    if target.plan.as_restore.owner == "keep":
        return {}
    records = {}
    if not target.plan.uses_new_directory:  # a new directory has the owner of its data
        records[target.node.paths.data_dir] = path_in_generation_dir(target, "data-owner")
    if target.node.paths.wal_dir:
        records[target.node.paths.wal_dir] = path_in_generation_dir(target, "wal-owner")
    return records


def change_owner(target: Target, *, undo: bool = False) -> list[Command]:
    """Give etcd's directories to the plan's owner. Any earlier, that could let etcd start on the wrong data."""
    owner = "" if undo else target.plan.as_restore.owner
    return [
        script(scripts.HAND_OVER, directory, owner, record, timeout=target.plan.timeouts.command)
        for directory, record in _owner_records(target).items()
    ]


def probe_owners_reverted(target: Target) -> Probe:
    """Return a probe that passes if etcd's directories have their former owners."""
    if not (records := _owner_records(target)):
        return EMPTY_PROBE
    description = "etcd's directories have their former owners"
    return script_probe(description, scripts.ABSENT, *records.values(), timeout=target.plan.timeouts.command)


def swap(target: Target) -> Command:
    """Set the data in place aside, and put the restored data there."""
    return script(scripts.SWAP, *swap_words(target), timeout=target.plan.timeouts.command)


def swap_back(target: Target) -> Command:
    """Set the data in place aside and keep it, then put the old data back."""
    return script(scripts.SWAP_BACK, *swap_words(target), timeout=target.plan.timeouts.command)


def probe_swapped_back(target: Target) -> Probe:
    """Return a probe that passes if the old data is in the place that etcd reads."""
    return script_probe(
        "etcd's data directory has the old data",
        scripts.UNSWAPPED,
        *swap_words(target),
        timeout=target.plan.timeouts.command,
    )


def probe_not_replaced_since_swap(target: Target) -> Probe:
    """Return a probe that passes if the data in place does not come from a later run."""
    return _probe_no_later_run(
        target, data_directories.data_dir_after_swap(target), target.data_tag, target.generation_dir
    )


def probe_not_replaced_before_swap(target: Target) -> Probe:
    """Return a probe that passes if the data that this run put in place earlier is still there.

    It is for a generation that has not swapped yet.
    """
    data_dir = data_directories.data_dir_before_swap(target)
    return _probe_no_later_run(target, data_dir, target.previous_data_tag, target.previous_generation_dir)


def _probe_no_later_run(target: Target, data_dir: str, tag: str, directory: str) -> Probe:
    description = "no later run has replaced this run's data"
    marker = "entered" if target.plan.uses_new_directory else "swapped"
    args = (data_dir, tag, directory, marker)
    return script_probe(
        description, scripts.DATA_REPLACED, *args, timeout=target.plan.timeouts.command, judge=judge_no_output
    )


def probe_old_data_kept(target: Target) -> Probe:
    """Return a probe that passes if the old data is still in the directory to which this run moved it."""
    return script_probe(
        "the old data is still on the host",
        scripts.KEPT,
        *swap_words(target),
        timeout=target.plan.timeouts.command,
        judge=judge_no_output,
    ) & new_directory.probe_old_directory_kept(target)


def probe_has_restored_data(target: Target) -> Probe:
    """Return a probe that passes if the data in place is the directory that this run put there."""
    return script_probe(
        "etcd's data directory has this run's data",
        scripts.DATA_IS_RESTORED,
        *swap_words(target, data_directories.data_dir_after_swap(target)),
        timeout=target.plan.timeouts.command,
    )


def probe_has_old_data(target: Target) -> Probe:
    """Return a probe that passes if the data in place is older than the run."""
    description = "etcd's data directory has the data from before the run"
    return script_probe(
        description,
        scripts.DATA_IS_OLD,
        *swap_words(target, data_directories.data_dir_before_swap(target)),
        timeout=target.plan.timeouts.command,
    )


def probe_no_run_files(target: Target) -> Probe:
    """Return a probe that passes if the run's directory and its hidden data directories are gone from the host."""
    return _probe_cleaned(target, "no files of the run are left", target.run_dir)


def probe_no_data_copies(target: Target) -> Probe:
    """Return a probe that passes if the run has no copy of the data on the host.

    The run's directory may still exist.
    """
    return _probe_cleaned(target, "no copy of the data is left", "")


def _probe_cleaned(target: Target, description: str, run_dir: str) -> Probe:
    args = (run_dir, *_data_and_wal_dirs(target), target.inputs.run, _hidden_parent_dir(target))
    return script_probe(description, scripts.SWEPT, *args, timeout=target.plan.timeouts.command)


def _data_and_wal_dirs(target: Target) -> tuple[str, str]:
    """The directories of the data and the WAL; "" on a host without etcd."""
    return (target.node.paths.data_dir, target.node.paths.wal_dir) if target.runs_service(ETCD) else ("", "")


def _hidden_parent_dir(target: Target) -> str:
    """The parent of the data directory, if the run has hidden directories there; else ""."""
    if target.plan.uses_new_directory and target.runs_service(ETCD):
        return data_directories.hidden_dirs_parent(target)
    return ""


def list_swaps(target: Target) -> Command:
    """Return the question for the runs that have put data in place. Each line is a path that ends with a run's ID."""
    args = (target.node.paths.workspace, fork_records.host_directory(target.node))
    return script(scripts.LATER_RUNS, *args, timeout=target.plan.timeouts.command, changes=False)


def remove_run_files(target: Target, names_to_remove: Sequence[str] = ()) -> Sequence[Command]:
    """Return the commands of `finish`, which remove the run's directory, and the data directories that are named.

    The last command prints the paths of the directories that it has kept.
    """
    args = (*_data_and_wal_dirs(target), target.inputs.run, target.run_dir, _hidden_parent_dir(target))
    names = (" ".join(names_to_remove),) if names_to_remove else ()
    argv = ("sh", "-c", scripts.SWEEP, "runbook", *args, *names)
    return [Command(argv, target.plan.timeouts.restore, skips_wrapper=True)]
