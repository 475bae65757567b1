"""Find the logs from before the members' present one, for `runbook history` and `runbook revert --change`.

A restore begins a new write-ahead log. The log that it has replaced is in the run's old data until `finish`, and in the
store if it was shipped. The store also has what etcd has purged from the beginning of its log.
"""

import contextlib
import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any
from urllib.parse import quote

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.hosts.connecting import enter_lab
from runbook.operate.forks.known import find_known_forks
from runbook.operate.forks.replaced_data import ReplacedData, list_stored_bases, match_old_data
from runbook.operate.forks.reverted_writes import find_reverted_writes
from runbook.operate.snapshots.private_keys import load_keys_if_encrypted
from runbook.operate.snapshots.unavailable import SnapshotUnavailable
from runbook.plan.fork import CLOCK_TOLERANCE, Forks
from runbook.plan.generation import BUMP_UNIT
from runbook.plan.plan import RestorePlan
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.etcd_files.format.object_names import CONSTANTLY_WRITTEN_KEYS
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.members.followed.as_copies import backup_of
from runbook.snapshots.members.followed.restoring import BaseSnapshot, StoredLog
from runbook.snapshots.members.recovery.change_log import (
    PAUSE_SECONDS,
    RELATED_SECONDS,
    ChangeLog,
    Restore,
    look_back_from,
)
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, open_host_disks
from runbook.snapshots.members.recovery.history import LoggedWrites, read_newest_log, sort_newest_first
from runbook.snapshots.members.recovery.kept_history import find_old_data
from runbook.snapshots.members.recovery.keyspace import list_last_revisions
from runbook.snapshots.members.recovery.log_window import find_time_of_revision, read_window
from runbook.snapshots.members.recovery.moment import rfc3339
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.sources import selection
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import Download, open_snapshot
from runbook.snapshots.stores import catalogue
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.sealing import Unsealable

SSH_WINDOW_SIZE = 1 << 18
"""Bytes in flight. SSH's buffers take several times as much memory."""
MAX_LOGS = 10
"""Each log costs a download, so no more than these are read."""
MIN_ENTRIES_FOR_WINDOW = 10_000
"""A shorter log is read about as fast as the host finds a window in it."""
_FIRST_REVISION = 2
"""That of the first write to a new etcd."""
_LEASE_RENEWAL_SECONDS = 10
"""A log is dated by its first renewal of a Lease, which follows its first change within this time."""
_LONGEST_OUTAGE = 3600
"""Seconds. A log whose first Lease renewal is later than this after the last known swap is from a further restore."""
_MAX_UNDATED_EVENTS = 10_000
"""So many changes are searched for the first Lease renewal."""
_NOT_READ = (SnapshotUnavailable, StoreTrouble, Unsealable, OSError)


@dataclass
class LogSearch:
    """The logs that one command reads. They stay open as long as ``stack``. ``problems`` says what was of no use."""

    plan: RestorePlan
    since: float
    """If this is 0, and the store has only shown how the member's first changes began, it becomes that log's start."""
    stack: contextlib.ExitStack
    revision: int = 0
    """If this is set, the logs reach back to this revision, and not to ``since``."""
    problems: list[str] = field(default_factory=list)
    member: str = ""
    """The member whose log was read."""
    _bases: dict[str, BaseSnapshot] = field(default_factory=dict)
    """The snapshots of the shipped logs that were read, by the source of each log."""

    def open_logs(self, *, allows_window: bool = False) -> list[ChangeLog]:
        """Return one log for each history that is needed, oldest first. The last one is a member's. Raises Refused.

        With ``allows_window``, only the part of a member's log that ``since`` or ``revision`` needs may be fetched.
        """
        self.problems.clear()
        enter_lab(self.plan)
        with _refusing_local_errors():
            disks = self.stack.enter_context(open_host_disks(self._members, SSH_WINDOW_SIZE))
        logs = self._read_logs(disks, allows_window=allows_window)
        reverted_writes, unread_hosts = find_reverted_writes(self.plan, disks)
        if unread_hosts:
            self.problems.append(
                f"No answer from {listed(unread_hosts)}, so a revert from there may show as another writer's."
            )
        for disk in disks:
            disk.release_link()
        return [replace(log, reverted_writes=reverted_writes) for log in logs]

    def _read_logs(self, disks: Sequence[HostDisk], *, allows_window: bool) -> list[ChangeLog]:
        with _refusing_local_errors():
            if allows_window and self._has_limit and (window := self._open_window(disks)):
                return [window]
            disk = read_newest_log(disks)
        self.member = disk.name
        if disk.log and disk.log.why:
            self.problems.append(f"The log of {disk.name} ends early: {disk.log.why}.")
        current = self._open_disk(f"the log of {disk.name}", disk)
        if disk.log and disk.log.restored:
            return [current] if self._reaches_back(current) else self._add_logs_before_restores(current, disks)
        if current.first_revision <= _FIRST_REVISION or self._is_enough(current):
            return [current]
        if self._has_limit:
            return self._add_purged_log(current)
        self.since = current.begins_at
        present = self._add_purged_log(current)[-1]
        self.since = current.begins_at if present.joined else 0
        return [present]

    def _open_window(self, disks: Sequence[HostDisk]) -> ChangeLog | None:
        disk = sort_newest_first(disks)[0]
        if disk.applied < MIN_ENTRIES_FOR_WINDOW:
            return None
        since = self.since or find_time_of_revision(disk, self.revision) - RELATED_SECONDS - 4 * PAUSE_SECONDS
        whole_since = look_back_from(since)
        if whole_since <= 0 or not (writes := read_window(disk, whole_since, self.stack)):
            return None
        self.member = disk.name
        return ChangeLog(f"the log of {disk.name}", writes, _find_first_time(writes), whole_since=whole_since)

    def _add_purged_log(self, current: ChangeLog) -> list[ChangeLog]:
        bases, forks = self._list_stored_logs(find_known_forks(self.plan))
        began = max((swap.at for swap in match_old_data(forks, {})), default=0)
        own_bases = [base for base in bases if began <= base.sidecar.taken_at.timestamp()]
        return self._add_shipped_logs([current], began, own_bases, MAX_LOGS)[::-1]

    def _add_logs_before_restores(self, current: ChangeLog, disks: Sequence[HostDisk]) -> list[ChangeLog]:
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
            newest_first[-1] = replace(oldest, restore=Restore(swap.at, swap.fork))
            if self._reaches_back(newest_first[-1]) or _count_parts(newest_first) >= MAX_LOGS:
                break
            began = earlier.at if earlier else 0
            own_bases = [base for base in bases if began <= base.sidecar.taken_at.timestamp() < swap.at]
            old_data = self._open_old_data(swap.old_data) if swap.old_data else []  # it has the very last writes
            found = self._add_shipped_logs(old_data, began, own_bases, MAX_LOGS - _count_parts(newest_first))
            newest_first += [replace(log, is_present=False) for log in found]
            if not found or not (began and found[-1].begins_at <= began + CLOCK_TOLERANCE):
                break  # an earlier log would hide that changes are missing in between
        return newest_first[::-1]

    @property
    def _members(self) -> list[Target]:
        return [Target(self.plan, RunInputs(), node) for node in self.plan.members]

    @property
    def _has_limit(self) -> bool:
        return bool(self.since or self.revision)

    def _reaches_back(self, log: ChangeLog) -> bool:
        return 0 < log.first_revision <= self.revision or 0 < log.begins_at <= self.since

    def _is_enough(self, log: ChangeLog) -> bool:
        """Return True if a log also shows how the wanted changes began. A revert needs exact revisions too."""
        if not self.revision:
            return 0 < log.begins_at <= look_back_from(self.since)
        if not self._reaches_back(log):
            return False
        written_at = self._find_wanted_time(log)
        has_beginnings = not written_at or log.begins_at <= look_back_from(written_at - RELATED_SECONDS)
        return has_beginnings and (log.is_shipped or not self._has_estimates(log))

    def _find_wanted_time(self, log: ChangeLog) -> int:
        return next((event.time for event in log.events() if event.revision >= self.revision), 0)

    def _has_estimates(self, log: ChangeLog) -> bool:
        """Return True if the revision of a wanted write is only an estimate."""
        first, last = self.since, math.inf
        if self.revision:
            written_at = self._find_wanted_time(log)
            first, last = written_at - RELATED_SECONDS, written_at + RELATED_SECONDS
        estimated = (event for event in log.events() if not event.exact and first <= event.time <= last)
        return any(not event.key.startswith(CONSTANTLY_WRITTEN_KEYS) for event in estimated)

    def _make_exact(self, log: ChangeLog) -> ChangeLog:
        """Settle a shipped log's guesses with its snapshot, which shows whether each key's first request succeeded.

        The snapshot is downloaded only if a wanted revision would otherwise be an estimate.
        """
        base = self._bases.get(log.parts[0].source)
        if not (base and self._has_estimates(log)):
            return log
        try:
            download = Download(self._load_identities(base))
            with (
                open_snapshot(backup_of(base.store, base.sidecar), Use.IDENTIFY, download=download) as opened,
                opened.path.open("rb") as file,
                refusing_damage(),
            ):
                writes = log.writes.with_base(list_last_revisions(open_database(file)))
        except (Refused, *_NOT_READ) as error:
            why = error.message if isinstance(error, Refused) else str(error)
            self.problems.append(f"Some revisions are estimates, because {base.sidecar.name} could not be read: {why}.")
            return log
        self.stack.callback(writes.close)
        return replace(log, writes=writes)

    def _add_shipped_logs(
        self, later: Sequence[ChangeLog], began: int, bases: Sequence[BaseSnapshot], limit: int
    ) -> list[ChangeLog]:
        """Return the logs of the data that has served since the time ``began``, newest first.

        That is one joined log, unless writes are missing in between.
        """
        logs = list(later)
        for base in bases:
            if _count_parts(logs) >= (limit if self._has_limit else 1):
                break
            oldest = logs[-1] if logs else None
            was_lost = oldest is not None and _has_started_anew(oldest, base)
            if oldest and not was_lost and _has_first_write(oldest, base):
                continue
            is_whole = oldest and 0 < oldest.begins_at <= began + CLOCK_TOLERANCE and not was_lost
            if is_whole or (oldest and (self._reaches_back(oldest) if was_lost else self._is_enough(oldest))):
                break
            up_to = oldest.writes.first_entry if oldest and not was_lost else math.inf
            if not (shipped := self._open_shipped_log(base, up_to)):
                break
            logs[-1:] = self._join(oldest, shipped, was_lost=was_lost) if oldest else [shipped]
        return list(map(self._make_exact, logs))

    def _join(self, later: ChangeLog, shipped: ChangeLog, *, was_lost: bool) -> list[ChangeLog]:
        """Return one log if ``later`` continues the shipped log, and otherwise both, newest first."""
        began = rfc3339(later.begins_at)
        if was_lost:
            self.problems.append(
                f"etcd started again without its data at {began}. No log has the changes that had not been shipped "
                "by then."
            )
        if was_lost or later.writes.contradicts(shipped.writes):
            return [later, replace(shipped, is_present=False)]
        shipped = replace(shipped, is_present=later.is_present)
        if later.writes.leaves_gap_after(shipped.writes):
            self.problems.append(f"No log has the changes between the end of {shipped.name} and {began}.")
            return [later, shipped]
        joined = later.with_earlier(shipped)
        self.stack.callback(joined.writes.close)
        return [joined]

    def _open_disk(self, name: str, disk: Disk, source: str = "") -> ChangeLog:
        """Return a log with the revision of its first write, and with the time of its first Lease renewal."""
        writes = self.stack.enter_context(contextlib.closing(LoggedWrites.of_disk(disk)))
        first_revision = next((event.revision for event in writes), 0)
        return ChangeLog(name, writes, _find_first_time(writes), first_revision, source)

    def _open_old_data(self, directory: str) -> list[ChangeLog]:
        try:
            disk = read_newest_log(self.stack.enter_context(open_host_disks(self._members, member_dir=directory)))
        except (Refused, OSError) as error:
            why = error.message if isinstance(error, Refused) else str(error)
            self.problems.append(f"The old data in {directory} could not be read: {why}.")
            return []
        source = f"member://{disk.name}?dir={quote(directory)}"
        return [self._open_disk(f"the old data on {disk.name}", disk, source)]

    def _list_stored_logs(self, known: Forks) -> tuple[list[BaseSnapshot], Forks]:
        """Return the bases with a shipped log, the newest first, and the forks including those of the store."""
        try:
            bases, known = list_stored_bases(self.plan, known, catalogue.read_overview)
        except StoreTrouble as error:
            self.problems.append(f"The store could not be read: {error}.")
            return [], known
        return [base for base in bases if base.segments], known

    def _load_identities(self, base: BaseSnapshot) -> Sequence[Any]:
        source = self.plan.snapshot.base or self.plan.snapshot
        selected = selection.SelectedSnapshot(base.sidecar.name, base.sidecar)
        return load_keys_if_encrypted(source, selected, f"{base.store.url}/{base.sidecar.name}").identities

    def _open_shipped_log(self, base: BaseSnapshot, up_to: float) -> ChangeLog | None:
        sidecar = base.sidecar
        entries = self.stack.enter_context(contextlib.closing(Entries()))
        try:
            fault = StoredLog(base, self._load_identities(base)).load_without_snapshot(entries, up_to)
        except _NOT_READ as error:
            self.problems.append(f"The shipped log of {sidecar.name} could not be read: {error}.")
            return None
        if fault:
            self.problems.append(f"The shipped log of {sidecar.name} ends early: {fault}.")
        taken = int(sidecar.taken_at.timestamp())
        writes = LoggedWrites.after_snapshot(sidecar.revision, entries, [node.name for node in self.plan.members])
        self.stack.callback(writes.close)
        url = f"{base.store.url}?latest&name={sidecar.name}"
        self._bases[url] = base
        return ChangeLog(
            f"the shipped log of {sidecar.name}", writes, taken, sidecar.revision + 1, url, is_shipped=True
        )


@contextlib.contextmanager
def _refusing_local_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Refused(f"cannot copy the log: {error}", reference="member-data-unreadable") from error


def _find_first_time(writes: LoggedWrites) -> int:
    return next((event.time for event in itertools.islice(writes, _MAX_UNDATED_EVENTS) if event.time), 0)


def _count_parts(logs: Sequence[ChangeLog]) -> int:
    return sum(len(log.parts) for log in logs)


def _has_first_write(log: ChangeLog, base: BaseSnapshot) -> bool:
    """Return True if a log has the first write after a snapshot, so that the snapshot's shipped log adds nothing."""
    if log.first_revision:
        return log.first_revision <= base.sidecar.revision + 1
    return log.begins_at <= base.sidecar.taken_at.timestamp()


def _has_started_anew(log: ChangeLog, base: BaseSnapshot) -> bool:
    """Return True if a log begins after a snapshot, but not above its revision: etcd has lost its data in between."""
    is_later = log.begins_at > base.sidecar.taken_at.timestamp() + _LEASE_RENEWAL_SECONDS
    return is_later and 0 < log.first_revision < base.sidecar.revision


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
