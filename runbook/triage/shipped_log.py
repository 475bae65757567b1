"""How far a shipped log continues its snapshot, and which objects it ends with."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, replace

from runbook.base import age_keys, scratch
from runbook.base.errors import Refused
from runbook.etcd_files.wal.entries import Entries
from runbook.members.followed.restoring import Base, StoredLog
from runbook.members.recovery import as_copy
from runbook.members.recovery.keyspace import Keyspace
from runbook.members.recovery.rebuild import LogToApply, opened, readable, replay
from runbook.sources.copies.copy import Copy
from runbook.sources.opening.opener import Opened
from runbook.stores.base import StoreTrouble
from runbook.stores.sealing import Locked, Unsealable


@dataclass(frozen=True)
class End:
    """The intact part of a log, which was shipped ``at`` that time. ``fault`` says why the rest is of no use."""

    copy: Copy
    at: int
    fault: str = ""


def end_of(base: Base, copy: Copy, snapshot: Opened | None) -> End:
    """Follow the log from the ``copy`` of its base. Only with the open ``snapshot`` are the objects known."""
    if snapshot:
        with contextlib.suppress(Locked, Refused, StoreTrouble, OSError):
            return _applied(base, copy, snapshot)
    end = End(copy, copy.last_write)
    try:
        for found in base.read_segments():
            end = End(base.copy_at(found.header), found.header.at)
    except Unsealable as error:
        return replace(end, fault=f"a segment of the shipped log {error}")
    except StoreTrouble as error:
        return replace(end, fault=error.what)
    return end


def _applied(base: Base, copy: Copy, snapshot: Opened) -> End:
    log = StoredLog(base, age_keys.of_environment() if base.sidecar.stored.recipients else (), ())
    with (
        snapshot.path.open("rb") as file,
        scratch.room(0) as spool,
        contextlib.closing(Entries()) as entries,
        readable(),
    ):
        keyspace = Keyspace(opened(file), spool)
        fault = log.load(keyspace.applied, entries)
        replay(keyspace, LogToApply(entries, entries.last))
        copy = as_copy.of_keyspace(copy, keyspace, snapshot.content.prefix)
    return End(replace(copy, last_write=copy.last_write or log.end, by_clock=not copy.last_write), log.end, fault)
