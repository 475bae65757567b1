"""Read where a backup stands in its Raft log from a few of its pages, so that it need not be downloaded."""

import contextlib

from runbook.plan.snapshot_url import PACKED_SUFFIXES
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.etcd_files.format.position import Position, position_of
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.remote_database import ask_position
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.copies.copy import Copy, CopyState, raft_of
from runbook.snapshots.sources.opening.stored import Backup
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.host import HostStore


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
