"""Build a snapshot from the members' own data, or from an older snapshot and a member's log."""

from __future__ import annotations

import copy
from collections.abc import Iterator, Sequence
from typing import IO

from runbook.base.errors import Refused
from runbook.hosts.upload import SourceTrouble
from runbook.model.plan import Recovery
from runbook.model.recovery_url import FRESHEST
from runbook.snapshots import scratch
from runbook.snapshots.format.bolt import NotBolt
from runbook.snapshots.recovery.account import Account
from runbook.snapshots.recovery.disks import Disk, in_parallel
from runbook.snapshots.recovery.election import Election, choose, note_damage
from runbook.snapshots.recovery.rebuild import Replay, opened, rebuild
from runbook.snapshots.wal.remote_reader import Unreadable
from runbook.snapshots.wal.summary import Tail


def from_members(disks: Sequence[Disk], how: Recovery, out: IO[bytes]) -> Account:
    """Write the snapshot to ``out``. The disks' positions were read. Raises Refused and OSError."""
    in_parallel(disks, Disk.read_log)
    elected = Account()
    chosen = choose(disks, how.member or FRESHEST, elected)
    if not (how.until or how.force) and any(in_parallel(chosen.cluster, lambda disk: disk.has_quorum())):
        raise Refused("the cluster has quorum, and serves this data already", reference="restore-needless")
    failures = []
    for disk in _databases(chosen, how):
        account = copy.deepcopy(elected)
        if disk is not chosen.winner:
            account.note("database", f"the log is applied to the database of {disk.name}", name=disk.name)
        try:
            with scratch.room(0) as base:
                disk.copy_database(base)
                out.truncate(out.seek(0))
                witnesses = chosen.cluster if how.member == FRESHEST else ()
                rebuild(base, Replay(chosen.winner.entries, chosen.committed, _landmarks(witnesses)), how, out, account)
            return account
        except (Unreadable, SourceTrouble, NotBolt) as error:
            failures.append(f"{disk.name}: {'the database ' if isinstance(error, NotBolt) else ''}{error}")
        except Refused as error:
            if error.reference not in ("member-data-unreadable", "wal-gap"):
                raise
            failures.append(f"{disk.name}: {error.message}")
    raise Refused("; ".join(failures), reference="member-data-unreadable")


def _databases(chosen: Election, how: Recovery) -> list[Disk]:
    """Any member's database fits the log. One that is ahead of a damaged log comes first, then the winner's."""
    last = chosen.winner.entries.last
    disks = chosen.cluster if how.member == FRESHEST else [chosen.winner]
    return sorted(disks, key=lambda disk: (-max(disk.applied, last), disk is not chosen.winner, -disk.applied))


def from_snapshot(base: IO[bytes], disks: Sequence[Disk], how: Recovery, out: IO[bytes]) -> Account:
    """Like :func:`from_members`, for a verified snapshot. One log is enough, so the others are read only if needed."""
    database = opened(base)
    members = {key for key, *_ in database.newest_first(b"members")}
    failures = []
    for disk in _intact_first(disks, database.applied()):
        try:
            if not disk.log:
                raise Refused(disk.why, reference="member-data-unreadable")
            term = int.from_bytes(database.value(b"meta", b"term") or b"", "big")
            known = any(b"%x" % member in members for member in (disk.log.node_id, *(disk.log.voters or ())))
            if not known or disk.log.last_term < term or disk.log.last_index < database.applied():
                raise Refused("its log does not continue this snapshot", reference="wal-of-other-cluster")
            account = Account(disk.name, complete=disk.log.tail is not Tail.CORRUPT)
            note_damage(disk, account)
            account.note("log", f"applies the log of {disk.name} to the snapshot of revision {database.revision()}")
            committed = min(max(disk.applied, disk.log.known_commit), disk.log.last_index)
            out.truncate(out.seek(0))
            rebuild(base, Replay(disk.entries, committed, _landmarks([disk])), how, out, account)
            return account
        except Refused as error:
            error.message = f"{disk.name}: {error.message}"
            failures.append(error)
    raise min(failures, key=lambda error: error.reference == "member-data-unreadable")


def _intact_first(disks: Sequence[Disk], after: int) -> Iterator[Disk]:
    """Read one log after the other, the newest first. Yield damaged ones last."""
    damaged = []
    for disk in sorted(disks, key=lambda disk: -disk.applied):
        disk.read_log(after)
        if disk.log and disk.log.tail is Tail.CORRUPT:
            damaged.append(disk)
        else:
            yield disk
    yield from sorted(damaged, key=lambda disk: -disk.entries.last)


def _landmarks(disks: Sequence[Disk]) -> tuple[tuple[int, int], ...]:
    return tuple((disk.applied, disk.revision) for disk in disks if disk.settled)
