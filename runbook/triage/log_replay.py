"""Continue a snapshot with a member's log, when no database is left."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.etcd_files.format.bolt import NotBolt
from runbook.hosts.upload import SourceTrouble
from runbook.members.recovery import as_copy
from runbook.members.recovery.disks import Disk
from runbook.members.recovery.history import events
from runbook.members.recovery.sources import from_snapshot
from runbook.model.plan import Recovery
from runbook.survey.facts.etcd import Cluster, Data, OtherSource
from runbook.triage.given_snapshot import plain_file
from runbook.triage.offer import Offer
from runbook.triage.ways.restoring import with_option


def offers(cluster: Cluster, backup: Offer, disks: Sequence[Disk]) -> Iterator[Offer]:
    """Yield the snapshot with a log that continues it, if there is one. The log's own database is not needed."""
    left_out = {m.name for m in cluster.members if m.data in (Data.EMPTY, Data.FOREIGN) or m.bare}
    logs, snapshot = [disk for disk in disks if disk.log and disk.name not in left_out], backup.snapshot
    if not (logs and snapshot):
        return
    logs.sort(key=lambda disk: disk.candidate().log_end, reverse=True)
    try:
        with contextlib.ExitStack() as held:
            if base := plain_file(snapshot, disks, held):
                name, revision = _replayed(base, snapshot.url, logs)
            else:
                name, revision = _estimated(logs[0], snapshot.revision or 0)
    except (Refused, NotBolt, SourceTrouble):
        return
    if revision <= (snapshot.revision or 0):
        return
    what = f"the log of {name} continues the snapshot up to revision {revision}"
    loses = f"only writes that the log of {name} lacks; none if that member was up to date, and its log is whole"
    url = with_option(snapshot.url, f"until={revision}")
    written = as_copy.last_write(next(disk for disk in logs if disk.name == name)) or backup.copy.last_write
    copy = replace(backup.copy, source=url, revision=revision, last_write=written, writes=None, by_clock=False)
    yield Offer(copy, snapshot, OtherSource(url, revision, what, loses))


def _replayed(base: IO[bytes], url: str, logs: Sequence[Disk]) -> tuple[str, int]:
    """Return the first of these logs that continues the snapshot, and its last revision; 0 if none does."""
    for disk in logs:
        with contextlib.suppress(Refused), scratch.room(0) as out:
            return disk.name, from_snapshot(base, [disk], Recovery(base=url), out).revision
    return "", 0


def _estimated(disk: Disk, taken: int) -> tuple[str, int]:
    """Return the log's name and its last revision, as far as its requests show it; 0 if it begins too late."""
    first = last = 0
    for event in events(disk, uncertain=True):
        first, last = first or event.revision, max(last, event.revision)
    return disk.name, last if 0 < first <= taken + 1 and taken else 0
