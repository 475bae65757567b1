"""Describe a store's snapshots and shipped logs by their content, so that triage and ``?latest`` relate them alike."""

import contextlib
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.followed.restoring import BaseSnapshot, StoredLog, continues_by_metadata
from runbook.snapshots.members.followed.segment import LaterSegment
from runbook.snapshots.members.recovery import as_copy
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import LogToApply, open_database, refusing_damage, replay
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import Copy, copy_from_sidecar
from runbook.snapshots.sources.copies.reading import BackupLead, ReadBackup, read_backup
from runbook.snapshots.sources.copies.timing import Timing, judge_timing
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.sources.opening.opener import OpenedSnapshot
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.base import Store, StoreEntry, StoreTrouble
from runbook.snapshots.stores.sealing import Locked, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar


def continues_by_content(log: BaseSnapshot, later: Sidecar, identities: Sequence[Any]) -> bool:
    """Return True if the intact part of a base's log continues a later snapshot.

    Where only this machine cannot read one of them, the metadata decides.
    """
    snapshot = read_snapshot(log.store, later, identities)
    held_copy.release(backup_of(log.store, later).place)  # this machine may have room for only one
    if not snapshot or snapshot.copy.unusable:
        return continues_by_metadata(log, later)
    end = follow_log(log, read_snapshot(log.store, log.sidecar, identities), identities)
    if end.may_go_on:
        does_continue = continues_by_metadata(log, later)
    elif end.copy.writes:
        does_continue = lineage.continues_its_log(end.copy, snapshot.copy)
    else:
        does_continue = lineage.continues_its_log(end.copy, copy_from_sidecar(later.name, later))
    if not does_continue:
        held_copy.release(backup_of(log.store, log.sidecar).place)
    return does_continue


def is_older_by_content(log: BaseSnapshot, late: Sidecar, identities: Sequence[Any]) -> bool:
    """Return True if a snapshot has no marks of a restore, so that its date is its own, and a base is later."""
    snapshot = read_snapshot(log.store, late, identities)
    if not snapshot or snapshot.copy.unusable or snapshot.copy.is_restored or not snapshot.copy.raft.index:
        return False
    is_older = judge_timing(snapshot.copy, copy_from_sidecar(log.sidecar.name, log.sidecar)) is not Timing.NEWER
    if is_older:
        held_copy.release(backup_of(log.store, late).place)
    return is_older


def backup_of(store: Store, sidecar: Sidecar) -> Backup:
    """Return the file of a snapshot of runbook."""
    return Backup(store, StoreEntry(sidecar.name, sidecar.stored.size, sidecar.taken_at), sidecar)


def read_snapshot(store: Store, sidecar: Sidecar, identities: Sequence[Any]) -> ReadBackup | None:
    """Return None if this machine cannot fetch or decrypt it. The plain copy is held, so it travels only once."""
    try:
        snapshot = read_backup(BackupLead(backup_of(store, sidecar)), identities)
    except Locked, StoreTrouble, OSError:
        return None
    if snapshot.copy.last_write and not snapshot.copy.is_just_restored:
        return snapshot
    return replace(snapshot, copy=replace(snapshot.copy, last_write=int(sidecar.taken_at.timestamp()), by_clock=True))


@dataclass(frozen=True)
class IntactLog:
    """The intact part of a log, and the time at which it was shipped.

    ``fault`` says why the rest is of no use.
    """

    copy: Copy
    shipped_at: int
    fault: str = ""
    may_go_on: bool = False
    """The fault is no damage: the rest is of a later release, or the store does not give it now."""


def follow_log(base: BaseSnapshot, snapshot: ReadBackup | None, identities: Sequence[Any]) -> IntactLog:
    """Follow the log of a base. Only if its ``snapshot`` was read are the objects known."""
    copy = copy_from_sidecar(backup_of(base.store, base.sidecar).url(), base.sidecar)
    if snapshot and snapshot.copy.unusable:
        return IntactLog(copy, copy.last_write, f"its snapshot is unusable: {snapshot.copy.unusable}")
    if snapshot:
        copy = replace(copy, raft=replace(snapshot.copy.raft, term=0))  # a shipped log has no terms
        with contextlib.suppress(Locked, Refused, StoreTrouble, OSError):
            return _apply_log(base, copy, snapshot.usable_snapshot, identities)
    end = IntactLog(copy, copy.last_write)
    try:
        for segment in base.read_segments():
            end = IntactLog(base.copy_at(segment.header), segment.header.at)
    except Unsealable as error:
        return replace(end, fault=f"a segment of the shipped log {error}", may_go_on=isinstance(error, LaterSegment))
    except StoreTrouble as error:
        return replace(end, fault=error.what, may_go_on=True)
    return end


def _apply_log(base: BaseSnapshot, copy: Copy, snapshot: OpenedSnapshot, identities: Sequence[Any]) -> IntactLog:
    log = StoredLog(base, identities)
    with (
        snapshot.path.open("rb") as file,
        scratch.create_file(0) as spool,
        contextlib.closing(Entries()) as entries,
        refusing_damage(),
    ):
        keyspace = Keyspace(open_database(file), spool)
        fault = log.load(keyspace.applied, entries)
        replay(keyspace, LogToApply(entries, entries.last))
        copy = as_copy.with_keyspace(copy, keyspace, snapshot.content.prefix)
    copy = replace(copy, last_write=copy.last_write or log.end, by_clock=not copy.last_write)
    return IntactLog(copy, log.end, fault, may_go_on=log.has_later_format)
