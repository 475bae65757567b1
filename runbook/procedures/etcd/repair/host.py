"""Commands for the data of a host under repair."""

from __future__ import annotations

from dataclasses import replace

from runbook.cluster import repair_files
from runbook.cluster.commands import script
from runbook.model.step import Command, Target
from runbook.procedures.etcd.repair import scripts


def with_data(n: Target, command: Command, *, otherwise: str = "fail") -> Command:
    """Return the command so that it runs only if the member has a write-ahead log."""
    guard = ("sh", "-c", scripts.WITH_DATA, "runbook", repair_files.wal(n.node), otherwise)
    return replace(command, argv=(*guard, *command.argv))


def without_data(n: Target, command: Command) -> Command:
    """Return the command so that it runs only if the member has no write-ahead log."""
    return replace(command, argv=("sh", "-c", scripts.WITHOUT_DATA, "runbook", repair_files.wal(n.node), *command.argv))


def without_key(n: Target, command: Command) -> Command:
    """Return the command so that it runs only if etcd has lost one of its keys."""
    of_etcd, *_ = repair_files.certificate_places(n.node)
    return replace(command, argv=("sh", "-c", scripts.WITHOUT_KEY, "runbook", of_etcd, *command.argv))


def aside(n: Target, at: int) -> str:
    """Return the hidden directory for the data that this repair sets aside. `finish` removes it."""
    return f"{n.node.paths.data_dir}/.{n.bound.run}.{at + 1}.old"


def move_data(n: Target, text: str, at: int, marker: str) -> Command:
    """Return one of the two scripts that move the member's data."""
    paths = n.node.paths
    return script(text, paths.data_dir, paths.wal_dir, aside(n, at), marker, timeout=n.plan.timeouts.restore)
