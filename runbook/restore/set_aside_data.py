"""Data that was set aside for the data in place: where it is, where its log ends, and which revisions are known.

Only etcd matters here. Which commands ask a host depends on the distribution (``Procedure``).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from runbook.base import untrusted
from runbook.hosts.programs import etcd
from runbook.plan import data_directories
from runbook.plan.generation import MAX_REVISION
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.step import Command, Result, Target
from runbook.snapshots.etcd_files.wal.source import source_of

if TYPE_CHECKING:
    from runbook.plan.generation import Generation
    from runbook.plan.transport import Hosts
    from runbook.snapshots.etcd_files.format.position import Position
    from runbook.snapshots.etcd_files.wal.summary import Log

JOURNALLED_CUT_FIELDS = ("index", "file", "offset", "record", "beyond", "gently")
"""The fields of a source that depend on the log and the moment; the others follow from plan and run."""
SERIES_KEY = "series"
"""Another journal field: the series of etcd that wrote the data ("3.5"), or "" if unknown."""


def set_aside_wal_dir(target: Target) -> str:
    """The directory with the log of the data that was set aside for the data in place."""
    tag = target.previous_data_tag
    if target.node.paths.wal_dir:
        return HiddenDirectory.OLD.path_in(target.node.paths.wal_dir, tag)
    return f"{set_aside_data_dir(target)}/member/wal"


def current_wal_dir(target: Target) -> str:
    """The directory with the log of the data in place."""
    return target.node.paths.wal_dir or f"{data_directories.data_dir_before_swap(target)}/member/wal"


def set_aside_data_dir(target: Target) -> str:
    """The directory with the data (``member``) that was set aside for the data in place."""
    tag = target.previous_data_tag
    return HiddenDirectory.OLD.path_in(data_directories.hidden_dirs_parent(target), tag)


def build_log_cut(log: Log, database: Position, *, gently: bool) -> dict[str, Any]:
    """Return where a copy of this log must end, for the journal; ``gently``: the cluster serves meanwhile."""
    source = source_of(log, applied=database.applied, data="", wal="", work="", out="", server="", gently=gently)
    cut = {}
    for key in JOURNALLED_CUT_FIELDS:
        value = getattr(source, key)
        cut[key] = list(value) if isinstance(value, tuple) else value
    return {**cut, SERIES_KEY: database.series}


def read_running_revisions(
    hosts: Hosts, members: Sequence[Target], status_command: Callable[[Target], Command]
) -> dict[str, int]:
    """Return each member's revision, without members that do not answer or report an impossible one."""
    commands = {target.name: [status_command(target)] for target in members}
    revisions = {}
    for name, (result,) in hosts.ask(commands).items():
        try:
            statuses = etcd.parse_endpoint_status(result.out) if result.ok else ()
        except untrusted.ParseError:
            statuses = ()
        if statuses and (revision := max(status.revision for status in statuses)) <= MAX_REVISION:
            revisions[name] = revision
    return revisions


def read_restored_revision(hosts: Hosts, members: Sequence[Target], generation: Generation, bump: int) -> int:
    """The revision of the data in place when this run put it there; 0 if no host knows.

    ``generation`` is the generation that put it there; ``bump`` is the plan's, for the original restore.
    """
    if generation.is_rollback:
        return generation.revision + generation.bump
    commands = {
        target.name: [Command(("cat", "--", f"{target.run_dir}/snapshot.json"), target.plan.timeouts.command)]
        for target in members
    }
    revisions = [_parse_snapshot_revision(answers[0]) for answers in hosts.ask(commands).values()]
    return max(revisions) + bump if any(revisions) else 0


def _parse_snapshot_revision(result: Result) -> int:
    try:
        return etcd.parse_snapshot_status(result.out).revision if result.ok else 0
    except untrusted.ParseError:
        return 0


@dataclass(frozen=True)
class SnapshotStats:
    """A snapshot's SHA-256 in hex, its size in bytes, its revision, and how many keys it holds."""

    sha256: str
    size: int
    revision: int
    key_count: int


def parse_snapshot_stats(result: Result) -> SnapshotStats:
    """Parse a host's answer to ``Procedure.snapshot_stats``. Raises ParseError."""
    lines = result.out.strip().split("\n", 2)
    sha256 = lines[0].split(" ")[0] if result.ok else ""
    if len(lines) != 3 or len(sha256) != 64 or not lines[1].isdecimal() or len(lines[1]) > 18:
        raise untrusted.ParseError(f"the host did not report the snapshot's sha256, size and revision: {result.tail()}")
    status = etcd.parse_snapshot_status(lines[2])
    return SnapshotStats(sha256, int(lines[1]), status.revision, status.total_key)
