"""Choose among the members' logs as Raft would: by the last entry's term, then its index. Never by a revision."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.model.recovery_url import FRESHEST
from runbook.snapshots.recovery.account import Account
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.wal.summary import Log, Tail, elect, enough

COMPARED = 200
"""Committed entries that two logs must share. Each request has a unique ID, so other histories differ at once."""


@dataclass(frozen=True)
class Election:
    """``cluster`` has the disks with the winner's history. Entries above ``committed`` are uncertain."""

    winner: Disk
    cluster: tuple[Disk, ...]
    committed: int


def choose(disks: Sequence[Disk], member: str, account: Account) -> Election:
    """Choose among disks whose logs were read, and note all of them. ``member``: a name, or ``freshest``.

    Raises Refused if there is no log, or if the logs have different histories.
    """
    for disk in disks:
        _note(disk, account)
    logs = {disk.name: disk.log for disk in disks if disk.log}
    cluster = _cluster(disks, member)
    logs = {disk.name: logs[disk.name] for disk in cluster}
    best = elect(logs)
    winner = next(disk for disk in cluster if disk.name == (best if member == FRESHEST else member))
    log = logs[winner.name]
    leads = (log.last_term, log.last_index) == (logs[best].last_term, logs[best].last_index)
    account.member, account.complete = winner.name, leads and enough(logs.values(), log.voters)
    account.complete &= len(disks) == 1 or not started_alone(log)
    _warn(winner, [disk for disk in disks if disk not in cluster], member, account)
    why = "its log ends with the highest term and index of its cluster" if member == FRESHEST else "the plan names it"
    saw = f"uses the data of {winner.name}, because {why}"
    if account.complete:
        account.note("majority", f"{saw}; a majority of the logs is intact, so it has every write acknowledged so far")
    elif leads:
        saw += "; no majority of the logs is intact, so writes that only the other members had are lost"
        account.note("minority", saw, "if another member's disk can be brought back, do that first")
    else:
        account.note("behind", f"{saw}; but the log of {best} is newer", f"use member://{FRESHEST}")
    # Another member's commit says nothing about a log that it has overtaken.
    known = max(max(disk.applied, logs[disk.name].known_commit) for disk in (cluster if leads else [winner]))
    return Election(winner, tuple(cluster), log.last_index if account.complete else min(known, log.last_index))


def note_damage(disk: Disk, account: Account) -> None:
    """Warn if the log that is used was cut."""
    if disk.log and disk.log.tail is Tail.CORRUPT:
        saw = f"the log of {disk.name} is damaged, and its entries after {disk.log.last_index} are lost: {disk.log.why}"
        account.note("damaged", saw, "if another member's disk can be brought back, do that first")


def _warn(winner: Disk, others: Sequence[Disk], member: str, account: Account) -> None:
    """Name the data that is left out. Raises Refused if ``freshest`` would pass over a newer database."""
    note_damage(winner, account)
    for disk in others:
        if disk.log:
            saw = f"{disk.name} has another history, up to revision {disk.revision}; its writes are not restored"
            account.note("other-history", saw, "no action needed if it started with an empty disk", name=disk.name)
        elif disk.applied > winner.entries.last and member == FRESHEST:
            said = f"{disk.name} has no log, but its database is newer than all logs (revision {disk.revision}); "
            said += "to use it, restore a copy of its member/snap/db with allowMissingTrailer"
            raise Refused(said, reference="members-disagree")


def _started_empty(disk: Disk) -> bool:
    """Return True if the member never had a peer, and no data from before its log."""
    log = disk.log
    return bool(log and log.first_index == log.member_changes == 1 and disk.revision <= log.last_index)


def _cluster(disks: Sequence[Disk], member: str) -> list[Disk]:
    """Return the disks of the one history that can be meant."""
    if member == FRESHEST:
        found = [disk for disk in disks if disk.log and not (len(disks) > 1 and started_alone(disk.log))]
    else:
        found = [disk for disk in disks for named in disks if named.name == member and _same_history(disk, named)]
    seen = "; ".join(f"{disk.name}: {_described(disk)}" for disk in disks)
    # A member that started alone may also be a survivor that was restored, and has served since.
    highest = max((disk.revision for disk in found), default=0)
    newer = [disk for disk in disks if disk.log and highest < disk.revision and not _started_empty(disk)]
    if member == FRESHEST and (newer or not all(_same_history(*pair) for pair in itertools.combinations(found, 2))):
        said = f"the disks do not show one cluster with one history; {seen}"
        raise Refused(said, reference="members-disagree")
    if not found:
        raise Refused(f"found no usable data of a member; {seen}", reference="member-data-unreadable")
    return found


def started_alone(log: Log) -> bool:
    """Return True for a cluster of one. kubeadm's first node starts one, with its old IDs, if its data is lost."""
    return log.voters == frozenset([log.node_id]) and log.tail is not Tail.CORRUPT


def _same_history(one: Disk, other: Disk) -> bool:
    if not one.log or not other.log or one.log.cluster_id != other.log.cluster_id:
        return False
    if started_alone(one.log) != started_alone(other.log):
        return False
    last = min(one.log.known_commit, other.log.known_commit, one.entries.last, other.entries.last)
    after = max(one.entries.first, other.entries.first, last - COMPARED) - 1
    return all(a == b for a, b in zip(*(disk.entries.between(after, last) for disk in (one, other)), strict=True))


def _described(disk: Disk) -> str:
    log = disk.log
    database = f"database at revision {disk.revision}" if disk.revision else ""
    if not log:
        return listed(filter(None, [disk.why, database]))
    alone = "a cluster of one member" if started_alone(log) else ""
    end = f"term {log.last_term}, last entry {log.last_index}, commit {log.known_commit}"
    return listed(filter(None, [end, database or disk.why, alone, log.why]))


def _note(disk: Disk, account: Account) -> None:
    log = disk.log
    facts = (
        {"term": log.last_term, "index": log.last_index, "commit": log.known_commit, "tail": log.tail} if log else {}
    )
    account.note("disk", f"{disk.name}: {_described(disk)}", "", name=disk.name, revision=disk.revision, **facts)
