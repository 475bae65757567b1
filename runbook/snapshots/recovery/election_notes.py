"""Tell the responder what the election saw, and what its choice may lose."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.model.recovery_url import FRESHEST
from runbook.snapshots.recovery import passed_over
from runbook.snapshots.recovery.account import RecoveryReport
from runbook.snapshots.recovery.databases import Choice
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.election import Election, Standing, elect
from runbook.snapshots.wal.summary import Tail

_ANOTHER_DISK = "if another member's disk can be brought back, do that first"


def note(chosen: Election, database: Choice, disks: Sequence[Disk], member: str, account: RecoveryReport) -> None:
    """Note each disk's figures, the data that is used, and what is left out. ``member``: a name, or ``freshest``."""
    for disk in disks:
        _note_disk(disk, chosen.standing[disk.name], account)
    winner = next(disk for disk in disks if disk.name == chosen.winner)
    note_damage(winner, account)
    for disk in disks:
        if chosen.standing[disk.name] in (Standing.EMPTY, Standing.OTHER):
            saw = f"{disk.name} has another history, up to revision {disk.revision}; its writes are not restored"
            account.note("other-history", saw, "no action needed if it started with an empty disk", name=disk.name)
    if chosen.empty and len(disks) > 1:
        saw = f"{winner.name} started on an empty disk, and its cluster never had a {winner.setup.name}"
        account.note("empty", saw, "this is what a wiped node looks like; use another member, or a snapshot")
    if winner.shortened and not chosen.complete:
        saw = f"the log of {winner.name} may have been cut after entry {winner.entries.last}: its last file lacks the "
        account.note("shortened", f"{saw}zeros that etcd preallocates", "if this is a copy, make sure that it is whole")
    if winner.log:
        _note_log(chosen, database, disks, member, account)
    else:
        _note_no_log(database.disk, account)
    if (used := database.disk.name) != winner.name:
        saw = f"the log is applied to the database of {used}"
        if not winner.log:
            saw = f"the database of {winner.name} is the newest, but it is damaged or outvoted"
        account.note("database", saw, name=used)
    database.note(account)


def note_damage(disk: Disk, account: RecoveryReport) -> None:
    """Warn if the log that is used was cut."""
    if disk.log and disk.log.tail is Tail.CORRUPT:
        saw = f"the log of {disk.name} is damaged, and its entries after {disk.log.last_index} are lost: {disk.log.why}"
        account.note("damaged", saw, _ANOTHER_DISK)


def _note_no_log(used: Disk, account: RecoveryReport) -> None:
    saw = f"uses the database of {used.name} without a log, so all writes after revision {used.revision} are lost; "
    saw += "a running member's database is up to 0.1 s behind its log"
    account.note("no-log", saw, _ANOTHER_DISK, name=used.name, revision=used.revision)


def _note_log(chosen: Election, database: Choice, disks: Sequence[Disk], member: str, account: RecoveryReport) -> None:
    why = "its log ends with the highest term and index of its cluster" if member == FRESHEST else "the plan names it"
    saw = f"uses the data of {chosen.winner}, because {why}"
    if account.complete:
        saw += "; a majority of the logs is intact, so it has every write that a majority has acknowledged so far"
        account.note("majority", saw)
    elif chosen.best == chosen.winner:
        saw += "; no majority of the logs is intact, so writes that only the other members had are lost"
        account.note("minority", saw, _ANOTHER_DISK)
    else:
        source = _with_the_newest_log(chosen, database, disks)
        do = f"use {source}"
        if not source:
            do = f"its later writes are lost, because {chosen.best} has no usable database and the histories compete"
        account.note("behind", f"{saw}; but the log of {chosen.best} is newer", do, source=source)


def _with_the_newest_log(chosen: Election, database: Choice, disks: Sequence[Disk]) -> str:
    """Return a source that has the newest log of the named member's history; "" if none would be taken."""
    freshest = elect([disk.candidate() for disk in disks])
    if freshest.winner == chosen.best and not freshest.dispute:
        best = next(disk for disk in disks if disk.name == chosen.best)
        if not any(passed_over.is_rival(disk, best, freshest) for disk in disks):
            return f"member://{FRESHEST}"
    has_database = any(disk.name == chosen.best and disk.applied for disk in disks)
    return f"member://{chosen.best}" if has_database and chosen.best not in database.faults else ""


def _note_disk(disk: Disk, standing: Standing, account: RecoveryReport) -> None:
    facts: dict[str, object] = {"name": disk.name, "revision": disk.revision, "standing": str(standing)}
    if log := disk.log:
        facts |= {"term": log.last_term, "index": log.last_index, "commit": log.known_commit, "tail": log.tail}
        facts |= {"cluster_id": f"{log.cluster_id:x}", "end": [log.end.file, log.end.offset, log.end.crc]}
    account.note("disk", f"{disk.name}: {disk.candidate().described()}", "", **facts)
