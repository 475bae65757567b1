"""The commands and probes that ``strategy: new-directory`` adds to the restore and the swap. ``swap`` adds none."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.cluster.commands import look, script
from runbook.model import data_places
from runbook.model.step import NOTHING, Action, Command, Probe, Target
from runbook.procedures.etcd import host, scripts
from runbook.supervisors.registry import mover

MARKERS = ("moving", "had-data", "from-new", "blocker")
"""What ``scripts.MOVE_DIRECTORY`` leaves after an undo. ``moving`` is removed first: the others mean nothing alone."""


def around_restore(n: Target, restore: Command) -> Sequence[Command]:
    """Create the staging directory before the restore."""
    return [_move(n, "stage"), restore] if n.plan.moves else [restore]


def around_unrestore(n: Target, unrestore: Command) -> Sequence[Command]:
    """Remove the staging directory afterwards, unless it has data on which etcd ran."""
    return [unrestore, _move(n, "unstage")] if n.plan.moves else [unrestore]


def around_swap(n: Target, swap: Command) -> Sequence[Action]:
    """Retire the old directory first, so that the old database is never in place together with a new WAL."""
    if not n.plan.moves:
        return [swap]
    return [_move(n, "retire"), swap, _move(n, "enter"), *mover(n).follow_data(data_places.after_swap(n))]


def around_swap_back(n: Target, swap_back: Command) -> Sequence[Action]:
    """Reverse :func:`around_swap`."""
    if not n.plan.moves:
        return [swap_back]
    return [*directories_back(n, swap_back), *mover(n).follow_data(), unmark(n)]


def directories_back(n: Target, swap_back: Command) -> Sequence[Command]:
    """Put the directories back, but leave etcd's configuration as it is."""
    return [_move(n, "leave"), swap_back, _move(n, "unretire")]


def unmark(n: Target) -> Command:
    """Remove the signs that directories were moved."""
    return host.remove(n, *MARKERS)


def moved(n: Target) -> Probe:
    """The data is in its directory, and etcd's saved configuration names that directory."""
    if not n.plan.moves:
        return NOTHING
    named = mover(n).has_data_in(data_places.after_swap(n))
    return _ask(n, "entered", "the data is in its directory") & named


def moved_back(n: Target) -> Probe:
    """The directories and etcd's saved configuration are as before the swap."""
    return host.absent(n, *MARKERS) if n.plan.moves else NOTHING


def unstaged(n: Target) -> Probe:
    """No empty staging directory is left."""
    return _ask(n, "unstaged", "no staging directory is left")


def kept(n: Target) -> Probe:
    """The retired directory still has its data."""
    return _ask(n, "kept", "the old directory is still on the host")


def _move(n: Target, action: str) -> Command:
    places = (n.node.paths.data_dir, data_places.new_directory(n), data_places.after_swap(n))
    words = (action, *places, n.data_tag, n.generation_dir)
    return script(scripts.MOVE_DIRECTORY, *words, timeout=n.plan.timeouts.command)


def _ask(n: Target, question: str, says: str) -> Probe:
    words = (question, data_places.hidden(n), n.data_tag, n.generation_dir)
    return look(says, scripts.MOVED_DIRECTORY, *words, timeout=n.plan.timeouts.command) if n.plan.moves else NOTHING
