"""List the writes in a log without its database, in constant memory. Values are never kept.

A log has requests, but neither their outcome nor their revisions. Both are inferred. Kubernetes writes a key only if
it still has the revision that the writer has read. So a second request with the same revision fails, and a request with
a higher one shows the revision of the write before it. Where the outcome is unknown, success is guessed. Revisions are
counted from the nearest known one, and are exact if no guess in between can be wrong.
"""

import contextlib
import itertools
import sqlite3
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.protobuf import is_terminating
from runbook.snapshots.etcd_files.wal import requests as pb
from runbook.snapshots.etcd_files.wal.entries import Entries, JoinedEntries, have_same_overlap
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.log_clock import LogClock

DELETION_VERBS = ("delete", "delete-range", "terminate")
_TABLES = """
PRAGMA cache_size = -1000;
CREATE TABLE keys (key PRIMARY KEY, alive, seen, write, guesses, entry, lease) WITHOUT ROWID;
CREATE INDEX leased ON keys (lease) WHERE lease IS NOT NULL;
CREATE TABLE events (write, guesses, guessed, time, verb, key, range_end, size, entry, previous_entry);
CREATE TABLE hints (write INTEGER PRIMARY KEY, guesses, shift);
CREATE TABLE anchors (write INTEGER PRIMARY KEY, guesses, shift);
"""
"""``write`` counts the requests that wrote, and ``guesses`` the guesses so far. ``shift`` is revision minus write."""
_MAX_UNSAVED_KEYS = 20_000
_MAX_UNSAVED_EVENTS = 1000
"""Rows are saved in batches, because a statement for each write would take longer than all other work on it."""
_HIGHEST = 2**62
_GUESSED = -1
"""In place of a key's last write, if that may have failed."""
_MALFORMED = (IndexError, ValueError, TypeError, AttributeError, RecursionError)


class LogEvent(NamedTuple):
    """One write. ``time`` is that of the :class:`LogClock`, in seconds since 1970; ``size`` is in bytes.

    ``time`` and ``revision`` are 0 if unknown. ``end`` is the end of a deleted range.
    """

    revision: int
    exact: bool
    time: int
    verb: str
    key: bytes
    end: bytes
    size: int
    entry: int = 0
    """The index of the log's entry that has this write."""
    previous_entry: int = 0
    """The index of the entry that has the value which this write replaces; 0 if the log lacks that value."""


def sort_newest_first[D: Disk](disks: Sequence[D]) -> list[D]:
    """Return the disks in the order in which their logs are tried."""
    return sorted(disks, key=lambda disk: (-disk.revision, -disk.applied))


def read_newest_log(disks: Sequence[Disk]) -> Disk:
    """Read the log of the member with the highest revision that has one. Raises Refused and OSError."""
    for disk in sort_newest_first(disks):
        disk.read_log()
        if disk.log:
            return disk
    raise Refused("; ".join(f"{disk.name}: {disk.read_error}" for disk in disks), reference="member-data-unreadable")


class LoggedWrites:
    """The writes in a log up to the entry ``last``. They can be listed repeatedly, and their values are read on demand.

    ``known_revisions`` has the revision after some of the entries, by their index. ``members`` has the names of
    etcd's members, for the :class:`LogClock`. ``base`` has the last revision of each key before the first entry, if
    that is known. Before the entry ``whole_from``, some entries were left out, so no revision there is exact.
    """

    def __init__(
        self,
        entries: Entries | JoinedEntries,
        last: int,
        known_revisions: Mapping[int, int],
        members: Collection[str] = (),
        base: Mapping[bytes, int] | None = None,
        *,
        whole_from: int = 0,
    ) -> None:
        self._entries = entries
        self._last = last
        self._known_revisions = known_revisions
        self._members = members
        self._base = base
        self._whole_from = whole_from
        self._stack = contextlib.ExitStack()

    @classmethod
    def of_disk(cls, disk: Disk, *, uncertain: bool = False) -> LoggedWrites:
        """Return the committed writes in a log that was read.

        ``uncertain``: also those at its end, which may have been acknowledged although their commit is not on record.
        """
        last = max(disk.applied, disk.log.known_commit if disk.log else 0, disk.entries.last if uncertain else 0)
        known_revisions = {disk.applied: disk.revision} if disk.is_position_consistent else {}
        return cls(disk.entries, last, known_revisions, disk.position.member_names)

    @classmethod
    def after_snapshot(cls, revision: int, entries: Entries, members: Collection[str]) -> LoggedWrites:
        """Return the writes in a shipped log, which continues a snapshot with this revision."""
        return cls(entries, entries.last, {entries.first - 1: revision}, members)

    @property
    def first_entry(self) -> int:
        """The index of the log's first entry."""
        return self._entries.first

    def leaves_gap_after(self, earlier: LoggedWrites) -> bool:
        """Return True if entries are missing between another log and this one."""
        return earlier._last + 1 < self.first_entry

    def contradicts(self, earlier: LoggedWrites) -> bool:
        """Return True if another log has a different request at the same index, so that it is of another history."""
        return not have_same_overlap(earlier._entries, self._entries, min(earlier._last, self._last))

    def with_earlier(self, earlier: LoggedWrites) -> LoggedWrites:
        """Return the writes of both logs as one sequence. This log must continue the earlier one."""
        return LoggedWrites(
            JoinedEntries(earlier._entries, self._entries),
            self._last,
            {**earlier._known_revisions, **self._known_revisions},
            {*earlier._members, *self._members},
        )

    def with_base(self, base: Mapping[bytes, int]) -> LoggedWrites:
        """Return the same log without the guesses about each key's first request."""
        return LoggedWrites(self._entries, self._last, self._known_revisions, self._members, base)

    def __iter__(self) -> Iterator[LogEvent]:
        return _number_events(self._db)

    def read_value(self, entry: int, key: bytes) -> bytes:
        """Return the value that an entry puts at a key; b"" if it has none."""
        with contextlib.suppress(*_MALFORMED):
            for operation, request in pb.possible_writes(*pb.parse_request(self._entries.at(entry))):
                if operation == pb.PUT and request.get(pb.KEY) == key:
                    return bytes(request.get(pb.VALUE, b""))
        return b""

    def close(self) -> None:
        """Remove the temporary file."""
        self._stack.close()

    @cached_property
    def _db(self) -> sqlite3.Connection:
        # This is an unnamed temporary file. A search reads the log in a thread, and the main thread closes it.
        db = self._stack.enter_context(contextlib.closing(sqlite3.connect("", check_same_thread=False)))
        db.executescript(_TABLES)
        tracker = _Tracker(db, LogClock(self._members), self._base)
        tracker.is_counting = not self._whole_from
        before_first = (self._entries.first - 1, b"")
        for index, data in itertools.chain([before_first], self._entries.between(0, self._last)):
            if self._whole_from and index == self._whole_from:
                tracker.begin_counting()
            if data:
                tracker.entry = index
                tracker.take(data)
            if index in self._known_revisions:
                tracker.hint(tracker.writes, tracker.guesses, self._known_revisions[index])
        tracker.finish()
        return db


def read_events(disk: Disk, *, uncertain: bool = False) -> Iterator[LogEvent]:
    """Yield the writes of :meth:`LoggedWrites.of_disk` once, oldest first."""
    with contextlib.closing(LoggedWrites.of_disk(disk, uncertain=uncertain)) as writes:
        yield from writes


@dataclass(frozen=True)
class ExcerptEntry:
    """An entry of an excerpt. Before it came ``writes`` requests that may have written, and a renewal at ``time``.

    ``lasting`` counts the puts before it that the excerpt leaves out, without Leases and events.
    """

    data: bytes
    writes: int
    lasting: int
    time: int


def read_events_of_excerpt(entries: Sequence[ExcerptEntry], revisions: Mapping[int, int]) -> Iterator[LogEvent]:
    """Yield the changes in an excerpt of a log, as :func:`read_events` does for a whole log.

    ``revisions`` has the revisions of some writes. The outcome of every other write is a guess. Each lasting put that
    was left out becomes an event without a key, and so does the log's first write.
    """
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript(_TABLES)
        tracker, lasting = _Tracker(db, LogClock(())), -1
        for entry in entries:
            tracker.left_out(entry.lasting - lasting)
            tracker.writes = tracker.guesses = entry.writes
            tracker.clock.time, lasting = entry.time, entry.lasting
            tracker.take(entry.data)
        for write, revision in revisions.items():
            tracker.hint(write, write, revision)
        tracker.finish()
        for event in _number_events(db):
            yield from [event] if event.key or event.end else itertools.repeat(event._replace(size=0), event.size)


def _confirm_hints(db: sqlite3.Connection) -> None:
    """Keep the hints that agree with later ones: each wrong guess lowers the shift by one.

    Only writes that the log lacks raise the shift, as after ``--force-new-cluster``. Two equal hints show that.
    """
    later = doubted = None
    for hint in db.execute("SELECT * FROM hints ORDER BY write DESC"):
        _, guesses, shift = hint
        if later is None or 0 <= shift - later[1] <= later[0] - guesses:
            kept = [hint]
        elif doubted and shift == doubted[2] < later[1]:
            kept = [hint, doubted]
        else:
            doubted = hint
            continue
        db.executemany("INSERT INTO anchors VALUES (?, ?, ?)", kept)
        later, doubted = (guesses, shift), None


def _number_events(db: sqlite3.Connection) -> Iterator[LogEvent]:
    anchors = db.execute("SELECT * FROM anchors ORDER BY write")
    before, after = None, anchors.fetchone()
    for write, guesses, guessed, *rest in db.execute("SELECT * FROM events ORDER BY rowid"):
        while after and after[0] < write:
            before, after = after, anchors.fetchone()
        if before and after and write < after[0] and before[2] < after[2]:
            # The log lacks writes around here. A moment that is too early is better than one after the accident.
            may_have_failed = guesses - guessed - before[1]
            yield LogEvent(max(0, write + before[2] - may_have_failed), False, *rest)
            continue
        is_after_nearer = after and (not before or abs(after[1] - guesses) <= abs(before[1] - guesses))
        nearest = after if is_after_nearer else before
        if not nearest:
            yield LogEvent(0, False, *rest)
            continue
        exact = (nearest[1] == guesses and not guessed) or bool(before and after and before[2] == after[2])
        yield LogEvent(max(0, write + nearest[2]), exact, *rest)


def _name_put(value: bytes, existed: int | None) -> str:
    """Return the verb of a put. ``existed`` is None if nothing shows whether its key did."""
    if is_terminating(value):
        return "terminate"
    if existed is None:
        return "put"
    return "update" if existed else "create"


def _upper_bound(end: bytes) -> bytes:
    """Return the exclusive upper bound of a range of keys. In etcd, one that ends at a zero byte has all later keys."""
    return b"\xff" * 8 if end == b"\0" else end


class _KeyState(NamedTuple):
    """What the requests so far show about one key."""

    alive: int | None = None
    seen: int = 0
    """The highest number that the key was compared with."""
    write: int = 0
    """The key's last guarded write. ``guesses`` counts the guesses up to it."""
    guesses: int = 0
    entry: int = 0
    """The entry that has the key's value."""
    lease: str | None = None


_UNKNOWN_KEY = _KeyState()


class _Tracker:
    """What the requests so far show about each key."""

    def __init__(self, db: sqlite3.Connection, clock: LogClock, base: Mapping[bytes, int] | None = None) -> None:
        self.db = db
        self.clock = clock
        self.base = base
        self.entry = self.writes = self.guesses = 0
        self.guessed = False
        self.is_counting = True
        """False while entries are left out. The count of the writes then says nothing about their revisions."""
        self._first_counted = 0
        self.granted: set[int] = set()
        self.alarms: set[tuple[int, int]] = set()
        self.compared: dict[bytes, tuple[int, int]] = {}
        """Target and operand of the current request's comparisons, by key."""
        self._unsaved_keys: dict[bytes, _KeyState] = {}
        self._unsaved_events: list[tuple[object, ...]] = []
        self._unsaved_hints: list[tuple[int, int, int]] = []

    def hint(self, write: int, guesses: int, revision: int) -> None:
        if self.is_counting and write >= self._first_counted:
            self._unsaved_hints.append((write, guesses, min(revision, _HIGHEST) - write))

    def begin_counting(self) -> None:
        """Note that no entry is left out from here on."""
        self.is_counting, self._first_counted = True, self.writes + 1
        self.guesses += 1

    def finish(self) -> None:
        """Complete the tables from which the events are numbered."""
        self._save_events()
        _confirm_hints(self.db)

    def left_out(self, puts: int) -> None:
        self._add_event("put", b"", size=puts)

    def take(self, data: bytes) -> None:
        """Take the log's next entry. One that is malformed is skipped."""
        with contextlib.suppress(*_MALFORMED):
            self._take_request(*pb.parse_request(data))
        if len(self._unsaved_events) + len(self._unsaved_hints) >= _MAX_UNSAVED_EVENTS:
            self._save_events()
        if len(self._unsaved_keys) >= _MAX_UNSAVED_KEYS:
            self._save_keys()

    def _save_events(self) -> None:
        self.db.executemany("INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", self._unsaved_events)
        self.db.executemany("REPLACE INTO hints VALUES (?, ?, ?)", self._unsaved_hints)
        self._unsaved_events, self._unsaved_hints = [], []

    def _save_keys(self) -> None:
        rows = ((key, *self._unsaved_keys[key]) for key in sorted(self._unsaved_keys))
        self.db.executemany("REPLACE INTO keys VALUES (?, ?, ?, ?, ?, ?, ?)", rows)
        self._unsaved_keys = {}

    def _select_keys(self, query: str, *parameters: object) -> list[bytes]:
        self._save_keys()
        return [key for (key,) in self.db.execute(query, parameters)]

    def _take_request(self, kind: int, body: bytes) -> None:
        self.compared, self.guessed = {}, False
        if kind == pb.ALARM:
            pb.change_alarms(self.alarms, body)
        elif self.alarms and pb.is_refused(self.alarms, kind, body):
            return
        elif kind == pb.GRANT:
            self.granted.add(pb.parse_message(body).get(2, 0))
        elif kind == pb.REVOKE:
            self.writes += self._revoke(pb.parse_message(body).get(1, 0))
        elif kind in (pb.PUT, pb.DELETE, pb.TXN):
            wrote = False
            for operation, request in list(pb.operations(kind, body, self._holds)):  # all comparisons come first
                if operation != pb.RANGE:
                    wrote |= self._put(request) if operation == pb.PUT else self._delete(request)
            self.writes += wrote

    def _look_up_key(self, key: bytes) -> _KeyState:
        if key not in self._unsaved_keys:
            query = "SELECT alive, seen, write, guesses, entry, lease FROM keys WHERE key = ?"
            row = self.db.execute(query, (key,)).fetchone()
            self._unsaved_keys[key] = _KeyState(*row) if row else _UNKNOWN_KEY
        return self._unsaved_keys[key]

    def _holds(self, compare: pb.Message) -> bool:
        key, target = compare.get(pb.COMPARED_KEY, b""), compare.get(pb.TARGET, 0)
        is_equality_of_one_key = pb.RELATION not in compare and pb.COMPARED_END not in compare
        if target <= pb.BY_CHANGE and is_equality_of_one_key:
            number = min(compare.get(pb.OPERANDS + target, 0), _HIGHEST)
            self.compared[key] = (target, number)
            alive, seen, write, guesses, _, _ = self._look_up_key(key)
            if alive is None and self.base is not None and target == pb.BY_CHANGE:
                return number == self.base.get(key, 0)
            if 0 < number <= seen and target != pb.BY_CREATION:
                return False
            if alive is not None and not number and (write != _GUESSED or not seen):
                return not alive
            if write and number and target == pb.BY_CHANGE:
                if alive and write != _GUESSED:
                    self.hint(write, guesses, number)
                return True
        self.guesses += 1
        self.guessed = self.is_counting  # of each key's earlier requests, the host sends one that has succeeded first
        return True

    def _put(self, request: pb.Message) -> bool:
        key, value = request.get(pb.KEY, b""), request.get(pb.VALUE, b"")
        self._set_clock(key, value)
        known = self._look_up_key(key)
        existed = self.compared[key][1] if key in self.compared else known.alive
        self._add_event(_name_put(value, existed), key, size=len(value), previous_entry=known.entry)
        self._remember(key, known, True, request.get(pb.LEASE, 0))
        return True

    def _set_clock(self, key: bytes, value: bytes) -> None:
        had_other_clock = self.clock.time and not self.clock.is_of_control_plane
        self.clock.take(key, value)
        if had_other_clock and self.clock.is_of_control_plane:
            self._save_events()
            self.db.execute("UPDATE events SET time = 0")

    def _delete(self, request: pb.Message) -> bool:
        start, end = request.get(pb.KEY, b""), request.get(pb.END, b"")
        if end:
            query = "SELECT key FROM keys WHERE alive AND key >= ? AND key < ?"
            keys = self._select_keys(query, start, _upper_bound(end))
        else:
            keys = [start] if self._look_up_key(start).alive else []
        is_known_to_be_gone = not keys and not end and self._look_up_key(start).alive is not None
        if is_known_to_be_gone and not self.compared.get(start, (0, 0))[1]:
            return False
        self.guesses += not keys and start not in self.compared
        if end:
            self._add_event("delete-range", start, end)
        for key in keys if end else [start]:
            self._remove("delete", key)
        return True

    def _revoke(self, lease: int) -> bool:
        keys = self._select_keys("SELECT key FROM keys WHERE lease = ? ORDER BY key", str(lease))
        for key in keys:
            self._remove("expire", key)
        guessed = not keys and lease not in self.granted
        self.guesses += guessed
        return bool(keys) or guessed

    def _remove(self, verb: str, key: bytes) -> None:
        known = self._look_up_key(key)
        self._add_event(verb, key, previous_entry=known.entry)
        self._remember(key, known, False)

    def _add_event(self, verb: str, key: bytes, end: bytes = b"", size: int = 0, previous_entry: int = 0) -> None:
        time = self.clock.time
        row = (self.writes + 1, self.guesses, self.guessed, time, verb, key, end, size, self.entry, previous_entry)
        self._unsaved_events.append(row)

    def _remember(self, key: bytes, known: _KeyState, alive: bool, lease: int = 0) -> None:
        number_if_compared = self.writes + 1 if key in self.compared else 0
        write = _GUESSED if self.guessed else number_if_compared
        seen = max(known.seen, self.compared.get(key, (0, 0))[1])
        entry = self.entry if alive else 0
        self._unsaved_keys[key] = _KeyState(alive, seen, write, self.guesses, entry, str(lease) if lease else None)
