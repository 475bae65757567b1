"""Find the logs from before a cluster's restores, for `runbook history`.

A restore begins a new write-ahead log. The log that it has replaced is in the run's old data until `finish`, and in the
store if it was shipped.
"""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from urllib.parse import quote

from runbook.base.errors import Refused
from runbook.etcd_files.wal.entries import Entries
from runbook.members.followed.restoring import BaseSnapshot, StoredLog
from runbook.members.recovery.disks import Disk, HostDisk, open_host_disks
from runbook.members.recovery.history import LogEvent, read_events, read_events_after, read_newest_log
from runbook.members.recovery.kept_history import find_old_data
from runbook.members.recovery.moment import rfc3339
from runbook.model.fork import CLOCK_TOLERANCE, Forks
from runbook.model.generation import BUMP_UNIT
from runbook.model.plan import RestorePlan
from runbook.model.step import RunInputs, Target
from runbook.operate.forks.known import find_known_forks
from runbook.operate.forks.replaced_data import ReplacedData, list_stored_bases, match_old_data
from runbook.operate.snapshots.private_keys import load_keys_if_encrypted
from runbook.operate.snapshots.unavailable import SnapshotUnavailable
from runbook.sources import selection
from runbook.stores import catalogue
from runbook.stores.base import StoreTrouble
from runbook.stores.sealing import Unsealable
from runbook.view.history import ChangeLog, Restore

MAX_LOGS = 10
"""Each log costs a download, so no more than these are read."""
_LEASE_RENEWAL_SECONDS = 10
"""A log is dated by its first renewal of a Lease, which follows its first change within this time."""
_LONGEST_OUTAGE = 3600
"""Seconds. A log whose first Lease renewal is later than this after the last known swap is from a further restore."""
_MAX_UNDATED_EVENTS = 10_000
"""So many changes are searched for the first Lease renewal."""


@dataclass
class LogSearch:
    """The logs that one command reads. They stay open as long as ``stack``. ``problems`` says what was of no use."""

    plan: RestorePlan
    since: float
    stack: contextlib.ExitStack
    problems: list[str] = field(default_factory=list)

    def open_logs(self, disk: Disk, disks: Sequence[HostDisk]) -> list[ChangeLog]:
        """Return the log of a member's ``disk``, after the earlier logs that are needed to reach back to ``since``."""
        current = _date(ChangeLog(f"the log of {disk.name}", read_events(disk, with_managers=True)))
        if not _begins_with_restore(disk) or self._reaches_back(current):
            return [current]
        forks = find_known_forks(self.plan)
        bases, forks = self._list_stored_logs(forks)
        swaps = _list_swaps(forks, find_old_data(self._members, disks), current)

        newest_first = [current]
        for swap, earlier in itertools.zip_longest(swaps, swaps[1:]):
            oldest = newest_first[-1]
            if oldest.is_shipped:
                self.problems.append(
                    f"No log has the changes from the restore at {rfc3339(swap.at)} to {rfc3339(oldest.begins_at)}."
                )
            newest_first[-1] = _begin_with(oldest, swap)
            if swap.at <= self.since or len(newest_first) >= MAX_LOGS:
                break
            began = earlier.at if earlier else 0
            own_bases = [base for base in bases if began <= base.sidecar.taken_at.timestamp() < swap.at]
            found = self._open_replaced_logs(swap, began, own_bases, MAX_LOGS - len(newest_first))
            newest_first += found
            if not found or not (began and found[-1].begins_at <= began + CLOCK_TOLERANCE):
                break  # an earlier log would hide that changes are missing in between
        return newest_first[::-1]

    @property
    def _members(self) -> list[Target]:
        return [Target(self.plan, RunInputs(), node) for node in self.plan.members]

    def _reaches_back(self, log: ChangeLog) -> bool:
        return 0 < log.begins_at <= self.since

    def _open_replaced_logs(
        self, swap: ReplacedData, began: int, bases: Sequence[BaseSnapshot], limit: int
    ) -> list[ChangeLog]:
        """Return the logs of the data that a swap has replaced, newest first. The old data has the very last writes."""
        logs = self._open_old_data(swap.old_data) if swap.old_data else []
        for base in bases:
            was_lost = bool(logs) and _has_started_anew(logs[-1], base)
            is_whole = bool(logs) and logs[-1].begins_at <= began + CLOCK_TOLERANCE and not was_lost
            if is_whole or (logs and self._reaches_back(logs[-1])):
                break
            if len(logs) >= (limit if self.since else 1):
                break
            if logs and base.sidecar.taken_at.timestamp() >= logs[-1].begins_at:
                continue
            if not (shipped := self._open_shipped_log(base)):
                break
            if was_lost:
                self.problems.append(
                    f"etcd started again without its data at {rfc3339(logs[-1].begins_at)}. No log has the changes "
                    "that had not been shipped by then."
                )
            logs.append(_end_before(shipped, logs[-1]) if logs and not was_lost else shipped)
        return logs

    def _open_old_data(self, directory: str) -> list[ChangeLog]:
        try:
            disk = read_newest_log(self.stack.enter_context(open_host_disks(self._members, member_dir=directory)))
        except (Refused, OSError) as error:
            why = error.message if isinstance(error, Refused) else str(error)
            self.problems.append(f"The old data in {directory} could not be read: {why}.")
            return []
        source = f"member://{disk.name}?dir={quote(directory)}"
        return [_date(ChangeLog(f"the old data on {disk.name}", read_events(disk, with_managers=True), source=source))]

    def _list_stored_logs(self, known: Forks) -> tuple[list[BaseSnapshot], Forks]:
        """Return the bases with a shipped log, the newest first, and the forks including those of the store."""
        try:
            bases, known = list_stored_bases(self.plan, known, catalogue.read_overview)
        except StoreTrouble as error:
            self.problems.append(f"The store could not be read: {error}.")
            return [], known
        return [base for base in bases if base.segments], known

    def _open_shipped_log(self, base: BaseSnapshot) -> ChangeLog | None:
        source = self.plan.snapshot.base or self.plan.snapshot
        sidecar = base.sidecar
        entries = self.stack.enter_context(contextlib.closing(Entries()))
        try:
            selected = selection.SelectedSnapshot(sidecar.name, sidecar)
            keys = load_keys_if_encrypted(source, selected, f"{base.store.url}/{sidecar.name}")
            fault = StoredLog(base, keys.identities).load_without_snapshot(entries)
        except (SnapshotUnavailable, StoreTrouble, Unsealable, OSError) as error:
            self.problems.append(f"The shipped log of {sidecar.name} could not be read: {error}.")
            return None
        if fault:
            self.problems.append(f"The shipped log of {sidecar.name} ends early: {fault}.")
        taken = int(sidecar.taken_at.timestamp())
        events = _date_first_events(read_events_after(sidecar.revision, entries), taken)
        url = f"{base.store.url}?latest&name={sidecar.name}"
        return ChangeLog(
            f"the shipped log of {sidecar.name}", events, taken, sidecar.revision + 1, url, is_shipped=True
        )


def _has_started_anew(log: ChangeLog, base: BaseSnapshot) -> bool:
    """Return True if a log begins after a snapshot, but not above its revision: etcd has lost its data in between."""
    is_later = log.begins_at > base.sidecar.taken_at.timestamp() + _LEASE_RENEWAL_SECONDS
    return is_later and 0 < log.first_revision < base.sidecar.revision


def _begins_with_restore(disk: Disk) -> bool:
    return bool(disk.log and disk.log.restored)


def _list_swaps(forks: Forks, old_data: dict[str, int], current: ChangeLog) -> list[ReplacedData]:
    """Return the swaps that the records and the old data show, the newest first.

    The member's log begins with a restore. If nothing else shows that restore, it is dated by the log.
    """
    swaps = match_old_data(forks, old_data)
    if swaps and _has_begun(swaps[0], current):
        return swaps
    return [ReplacedData(current.begins_at or int(datetime.now(UTC).timestamp())), *swaps]


def _has_begun(swap: ReplacedData, log: ChangeLog) -> bool:
    """Return True unless a further restore lies between a swap and a log. The log's revision may be an estimate."""
    if swap.fork and log.first_revision:
        return abs(log.first_revision - swap.fork.first_revision) < BUMP_UNIT
    return log.begins_at <= swap.at + _LONGEST_OUTAGE


def _date(log: ChangeLog) -> ChangeLog:
    """Return the log with the revision of its first change, and with the time of its first Lease renewal."""
    first_events = []
    for event in itertools.islice(log.events, _MAX_UNDATED_EVENTS):
        first_events.append(event)
        if event.time:
            break
    if not first_events:
        return log
    events = itertools.chain(first_events, log.events)
    return replace(log, events=events, begins_at=first_events[-1].time, first_revision=first_events[0].revision)


def _date_first_events(events: Iterator[LogEvent], begins_at: int) -> Iterator[LogEvent]:
    """Give the changes before the first Lease renewal the time at which the log begins."""
    return (event if event.time else replace(event, time=begins_at) for event in events)


def _begin_with(log: ChangeLog, swap: ReplacedData) -> ChangeLog:
    events = _date_first_events(log.events, swap.at)
    return replace(log, events=events, begins_at=swap.at, restore=Restore(swap.at, swap.fork))


def _end_before(log: ChangeLog, later: ChangeLog) -> ChangeLog:
    """Leave out the changes that the next log of the same data has too."""
    if not later.first_revision:
        return log
    return replace(log, events=itertools.takewhile(lambda event: event.revision < later.first_revision, log.events))
