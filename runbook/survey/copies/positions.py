"""Read where a backup stands in its Raft log from a few of its pages, so that it need not be downloaded."""

from __future__ import annotations

import contextlib

from runbook.etcd_files.format.bolt import NotBolt
from runbook.etcd_files.format.position import Position, position_of
from runbook.members.recovery.rebuild import open_database
from runbook.members.remote_database import ask_position
from runbook.members.remote_reader import Unreadable
from runbook.model.snapshot_url import PACKED_SUFFIXES
from runbook.sources.copies.copy import Copy, CopyState, raft_of
from runbook.sources.opening.stored import Backup
from runbook.stores.files import LocalStore
from runbook.stores.host import HostStore


def peek_at_backup(backup: Backup) -> Copy | None:
    """Describe a plain file on this machine or on a host; None for any other, and for one without a position."""
    if backup.entry.name.endswith(PACKED_SUFFIXES):
        return None
    with contextlib.suppress(NotBolt, Unreadable, OSError):
        position = _read_position(backup)
        if not position:
            return None
        raft = raft_of(position)
        if raft.index:
            return Copy(backup.place, state=CopyState.UNREAD, revision=position.revision, raft=raft)
    return None


def _read_position(backup: Backup) -> Position | None:
    store = backup.store
    if isinstance(store, LocalStore):
        with (store.path / backup.entry.name).open("rb") as file:
            return position_of(open_database(file))
    if isinstance(store, HostStore):
        return ask_position(store.ask, store.path_of(backup.entry.name))
    return None
