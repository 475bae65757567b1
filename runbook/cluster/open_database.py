"""Save a database that exists only in a running etcd. Every command that stops etcd passes :func:`saving_first`."""

from __future__ import annotations

from dataclasses import replace

from runbook.base.shell import HIDDEN_DIRECTORIES, Script, load
from runbook.cluster.commands import guarded
from runbook.cluster.data_location import OPEN_DATABASES
from runbook.cluster.ports import peer_port
from runbook.model import data_directories
from runbook.model.hidden_directories import open_database_prefix
from runbook.model.ignoring import ignores_any
from runbook.model.step import Command, Target

CHECK = "open-database"
"""The check that `--ignore-check` names to stop etcd although its database cannot be saved."""
SAVE = Script("open_database.SAVE", OPEN_DATABASES + HIDDEN_DIRECTORIES + load(__file__, "save_open_database"))
UNLESS_ONLY_OPEN = Script("open_database.UNLESS_ONLY_OPEN", OPEN_DATABASES + load(__file__, "unless_only_open"))


def saving_first(target: Target, stop: Command) -> Command:
    """Return the command that stops etcd, behind the script that saves a database which would end with the process."""
    data_dir = data_directories.data_dir_before_swap(target)
    words = (
        data_dir,
        data_directories.data_dir_after_swap(target),
        target.node.paths.wal_dir or f"{data_dir}/member/wal",
        f"{data_directories.hidden_dirs_parent(target)}/{open_database_prefix(target.inputs.run)}",
        str(peer_port(target)),
        "optional" if ignores_any(target.plan, target.inputs, CHECK) else "",
    )
    return guarded(replace(stop, timeout=max(stop.timeout, target.plan.timeouts.restore)), SAVE, *words)


def unless_only_open(target: Target, snapshot: Command) -> Command:
    """Return the command that takes a snapshot, so that it is skipped if etcd's database has no file any more.

    etcd opens that file again by its name for a snapshot. If that fails, the client waits until its timeout.
    """
    return guarded(snapshot, UNLESS_ONLY_OPEN, data_directories.data_dir_before_swap(target), str(peer_port(target)))
