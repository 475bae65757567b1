"""The commands and probes that ``strategy: new-directory`` adds to the restore and the swap. ``swap`` adds none."""

from collections.abc import Sequence

from runbook.control_plane.supervisors.registry import mover
from runbook.hosts.programs.commands import script, script_probe
from runbook.plan import data_directories
from runbook.plan.step import EMPTY_PROBE, Action, Command, Probe, Target
from runbook.restore import scripts
from runbook.restore.actions import host

MARKERS = ("moving", "had-data", "from-new", "blocker")
"""What ``scripts.MOVE_DIRECTORY`` leaves after an undo. ``moving`` is removed first: the others mean nothing alone."""


def wrap_restore(target: Target, restore: Command) -> Sequence[Command]:
    """Create the staging directory before the restore."""
    return [_move_command(target, "stage"), restore] if target.plan.uses_new_directory else [restore]


def wrap_unrestore(target: Target, unrestore: Command) -> Sequence[Command]:
    """Remove the staging directory afterwards, unless it has data on which etcd ran."""
    return [unrestore, _move_command(target, "unstage")] if target.plan.uses_new_directory else [unrestore]


def wrap_swap(target: Target, swap: Command) -> Sequence[Action]:
    """Return the swap, with the actions that move etcd to a new data directory if the plan uses one.

    The old directory is retired first, so that the old database is never in place together with a new WAL.
    """
    if not target.plan.uses_new_directory:
        return [swap]
    return [
        _move_command(target, "retire"),
        swap,
        _move_command(target, "enter"),
        *mover(target).follow_data(data_directories.data_dir_after_swap(target)),
    ]


def wrap_swap_back(target: Target, swap_back: Command) -> Sequence[Action]:
    """Reverse :func:`wrap_swap`."""
    if not target.plan.uses_new_directory:
        return [swap_back]
    return [*move_directories_back(target, swap_back), *mover(target).follow_data(), remove_markers(target)]


def move_directories_back(target: Target, swap_back: Command) -> Sequence[Command]:
    """Put the directories back, but leave etcd's configuration as it is."""
    return [_move_command(target, "leave"), swap_back, _move_command(target, "unretire")]


def remove_markers(target: Target) -> Command:
    """Remove the signs that directories were moved."""
    return host.remove_files(target, *MARKERS)


def probe_moved(target: Target) -> Probe:
    """Return a probe that passes if the data is in its directory, and etcd's saved configuration points there."""
    if not target.plan.uses_new_directory:
        return EMPTY_PROBE
    config_probe = mover(target).has_data_in(data_directories.data_dir_after_swap(target))
    return _probe_directory(target, "entered", "the data is in its directory") & config_probe


def probe_moved_back(target: Target) -> Probe:
    """Return a probe that passes if the directories and etcd's saved configuration are as before the swap."""
    return host.probe_files_absent(target, *MARKERS) if target.plan.uses_new_directory else EMPTY_PROBE


def probe_no_staging_dir(target: Target) -> Probe:
    """Return a probe that passes if no empty staging directory is left."""
    return _probe_directory(target, "unstaged", "no staging directory is left")


def probe_old_directory_kept(target: Target) -> Probe:
    """Return a probe that passes if the retired directory still has its data."""
    return _probe_directory(target, "kept", "the old directory is still on the host")


def _move_command(target: Target, action: str) -> Command:
    directories = (
        target.node.paths.data_dir,
        data_directories.restored_data_dir(target),
        data_directories.data_dir_after_swap(target),
    )
    args = (action, *directories, target.data_tag, target.generation_dir)
    return script(scripts.MOVE_DIRECTORY, *args, timeout=target.plan.timeouts.command)


def _probe_directory(target: Target, question: str, description: str) -> Probe:
    args = (question, data_directories.hidden_dirs_parent(target), target.data_tag, target.generation_dir)
    if not target.plan.uses_new_directory:
        return EMPTY_PROBE
    return script_probe(description, scripts.MOVED_DIRECTORY, *args, timeout=target.plan.timeouts.command)
