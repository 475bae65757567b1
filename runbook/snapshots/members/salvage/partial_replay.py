"""Apply a log to keys of which some are unknown.

A request has then succeeded, failed, or perhaps succeeded. The number of revisions in its stretch often decides that.
Otherwise it counts as done, because Kubernetes only compares with a revision that it has read, and the key is marked.
"""

import bisect
from collections import ChainMap, defaultdict, deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import IntEnum

from runbook.snapshots.etcd_files.wal.requests import in_range
from runbook.snapshots.members.salvage.alignment import Stretch, max_revisions
from runbook.snapshots.members.salvage.bolt_pages import StoredEntry
from runbook.snapshots.members.salvage.database import DatabaseRemains
from runbook.snapshots.members.salvage.log import Condition, Gap, LoggedRequest, LoggedWrite, LogRemains
from runbook.snapshots.members.salvage.spans import ENDLESS, Span
from runbook.snapshots.members.salvage.values import Value


class Success(IntEnum):
    """Whether a request has made a revision."""

    NO = 0
    UNLIKELY = 1
    LIKELY = 2
    YES = 3


@dataclass(frozen=True, slots=True)
class ReplayedKey:
    """A key after a write at a revision from ``low`` to ``high``. Without a ``value``, it does not exist."""

    value: Value | None = None
    low: int = 0
    high: int = 0
    created: int = 0
    version: int = 0
    stored: StoredEntry | None = None
    otherwise: ReplayedKey | None = None
    """Set if the write may have failed: the state before it."""
    tried: int = 0
    """The key's revision is above this one, even if the write has failed."""
    doubtful: bool = False

    @property
    def in_tree(self) -> bool:
        """Whether a sound leaf has it."""
        return bool(self.stored and self.stored.in_tree)


class Replay:
    """``states`` has the keys at the end.

    The log lacks the revisions ``unlogged``. Up to ``blind``, some of them are in no other place either, and may have
    changed any key. ``hinted`` has the keys that such a write is known to concern, with its highest revision.
    """

    def __init__(self, remains: DatabaseRemains, log: LogRemains, stretches: Iterable[Stretch]) -> None:
        self.remains, self.log = remains, log
        self.states: dict[bytes, ReplayedKey] = {}
        self.unlogged: list[Span] = []
        self.hinted: dict[bytes, int] = {}
        self.blind = self.forgotten = self.revision = 0
        """Up to ``forgotten``, the log lacks writes that a compaction may have removed from the database."""
        self.last_gap = -1
        self.attached: dict[int, set[bytes]] = defaultdict(set)
        for stretch in stretches:
            attempt = self._best_attempt(stretch)
            self.states.update(attempt.states.maps[0])
            self.revision = attempt.low

    def _best_attempt(self, stretch: Stretch) -> _Attempt:
        if stretch.is_anchor:
            return _Attempt(self, stretch, dict.fromkeys(Success, Success.YES))
        first = _Attempt(self, stretch, {})
        if stretch.end == ENDLESS or stretch.has_gap or first.low == first.high == stretch.end:
            return first
        if not first.low <= stretch.end <= first.high:  # something that counts as known is wrong
            return _Attempt(self, stretch, {Success.YES: Success.LIKELY, Success.NO: Success.UNLIKELY})
        if stretch.end in (first.low, first.high):
            outcome = Success.YES if stretch.end == first.high else Success.NO
            second = _Attempt(self, stretch, {Success.LIKELY: outcome, Success.UNLIKELY: outcome})
            if second.low == stretch.end:
                return second
        return first

    def note_gap(self, gap: Gap, span: Span) -> None:
        """Take a gap in the log, which may have these revisions."""
        if span.low > span.high:
            return
        self.unlogged.append(span)
        self.last_gap = max(self.last_gap, gap.index)
        if span.low <= self.remains.compacted:
            self.forgotten = min(span.high, self.remains.compacted)
        for lost in self.remains.holes.intersect([Span(max(span.low, self.remains.finished + 1), span.high)]):
            self.blind = max(self.blind, lost.high)
            self.hinted |= dict.fromkeys(gap.keys, lost.high)

    def belongs_to_another(self, revision: int, key: bytes) -> bool:
        """Return True if the database has this revision, but only for other keys."""
        entries = self.remains.entries
        start, end = (
            bisect.bisect_left(entries, limit, key=lambda entry: entry.revision) for limit in (revision, revision + 1)
        )
        return start < end and all(entry.key != key and not entry.suspect for entry in entries[start:end])

    def unseen_until(self, state: ReplayedKey) -> int:
        """Return the last revision at which an unknown write may have replaced this state; 0 if none can have."""
        last = self.blind if state.in_tree else max(self.blind, self.forgotten)
        return last if last > state.low else 0


class _Attempt:
    """One pass over a stretch, in which each outcome counts as ``assumed`` says.

    The revision at its end is from ``low`` to ``high``.
    """

    def __init__(self, replay: Replay, stretch: Stretch, assumed: dict[Success, Success]) -> None:
        self._replay, self._holes = replay, replay.remains.holes
        self.states = ChainMap[bytes, ReplayedKey]({}, replay.states)
        self.low = self.high = stretch.start
        waiting, left = deque(stretch.entries), max_revisions(stretch.steps)
        self._unplaced = {entry.key: entry.revision for entry in stretch.entries} if stretch.has_gap else {}
        for step in stretch.steps:
            low = self.low + 1 if stretch.end == ENDLESS else max(self.low, stretch.end - left) + 1
            left -= max_revisions([step])
            if isinstance(step, Gap):
                self.high = min(self.high + step.size, ENDLESS)
                replay.note_gap(step, Span(self.low + 1, min(self.high, stretch.end)))
                continue
            while waiting and waiting[0].revision < low:
                self._adopt(waiting.popleft())
            high = min(max(low, self.high + 1), stretch.end)
            self._apply(step, Span(min(low, high), high), assumed)
        for entry in waiting:
            self._adopt(entry)

    def _state(self, key: bytes) -> ReplayedKey:
        return self.states.get(key) or ReplayedKey()

    def _set(self, key: bytes, state: ReplayedKey) -> None:
        self.states[key] = state
        if state.value and state.value.lease:
            self._replay.attached[state.value.lease].add(key)

    def _adopt(self, entry: StoredEntry) -> None:
        """Take an entry of the database, unless the log has a later or a better one."""
        known, revision = self._state(entry.key), entry.revision
        state = ReplayedKey(entry.value, revision, revision, entry.created, entry.version, entry)
        is_flawed = (entry.torn or entry.suspect) and not entry.logged
        after = revision if is_flawed else revision + 1
        if known.stored or known.high < after:
            self._set(entry.key, state)
        elif known.low >= after and not known.otherwise:
            return
        elif known.low >= after or (known.value != entry.value and self._holes.overlaps(after, known.high)):
            self._set(entry.key, replace(known, low=max(known.low, after), otherwise=state))
        else:
            self._set(entry.key, state)

    def _unseen_until(self, key: bytes, now: Span) -> int:
        unplaced = self._unplaced.get(key, 0)
        return max(self._replay.unseen_until(self._state(key)), unplaced if unplaced >= now.low else 0)

    def _holds(self, condition: Condition, now: Span) -> Success:
        key, wanted = condition
        state, unseen = self._state(key), self._unseen_until(key, now)
        if wanted is None:
            return Success.LIKELY
        if not wanted:
            is_known = not (unseen or state.otherwise)
            if state.value:
                return Success.NO if is_known or not (unseen or _may_be_absent(state)) else Success.UNLIKELY
            is_all_stored = now.low > unseen and now.low > self._replay.remains.compacted
            is_new = not state.high and is_all_stored and not self._holes.overlaps(0, unseen)
            return Success.YES if is_known or is_new else Success.LIKELY
        if wanted <= max(state.tried, 1) or wanted > max(state.high, unseen):  # the first write has revision 2
            return Success.NO
        if state.otherwise:
            return Success.UNLIKELY if self._replay.belongs_to_another(wanted, key) else Success.LIKELY
        if wanted < state.low or not (state.value or unseen):
            return Success.NO
        return Success.YES if state.low == state.high and not unseen else Success.LIKELY

    def _expand_writes(self, request: LoggedRequest) -> Iterator[LoggedWrite]:
        for key in sorted(self._replay.attached.get(request.revokes, ())):
            if (value := self._state(key).value) and value.lease == request.revokes:
                yield LoggedWrite(key)
        for write in request.writes:
            if write.end:
                keys = {*self.states, *self._unplaced}
                yield from (LoggedWrite(key) for key in sorted(keys) if in_range(key, write.key, write.end))
            else:
                yield write

    def _changes_anything(self, request: LoggedRequest, writes: list[LoggedWrite], now: Span) -> Success:
        """Return whether the writes change anything: a deletion needs a key."""
        if any(write.value for write in writes):
            return Success.YES
        absent = min((self._holds(Condition(write.key, 0), now) for write in writes), default=Success.YES)
        if absent is Success.NO:
            return Success.YES
        since = self._replay.log.granted_at.get(request.revokes, 0)
        is_wide = request.revokes or any(write.end for write in request.writes)
        return (
            Success.LIKELY if absent is not Success.YES or (is_wide and since <= self._replay.last_gap) else Success.NO
        )

    def _apply(self, request: LoggedRequest, now: Span, assumed: dict[Success, Success]) -> None:
        writes = list(self._expand_writes(request))
        holds = min((self._holds(condition, now) for condition in request.conditions), default=Success.YES)
        success = min(holds, self._changes_anything(request, writes, now))
        success = assumed.get(success, success)
        if success is Success.NO:
            return
        self.high += 1
        if success is Success.YES:
            self.low += 1
        compared = dict(request.conditions)
        for key, value, _ in writes:
            old, tried = self._state(key), compared.get(key) or 0
            if success is Success.UNLIKELY:
                self._set(key, replace(old, doubtful=old.doubtful or self._holes.overlaps(*now)))
                continue
            low = min(max(now.low, tried + 1), now.high)
            created, version = (old.created, old.version + 1) if old.value else (tried or low, 2 if tried else 1)
            is_sure = success is Success.YES and not (request.revokes and old.otherwise)
            otherwise = None if is_sure else self._worth_keeping(old)
            tried = max(tried, old.tried, 0 if old.otherwise else old.low - 1)
            doubtful = request.doubtful or bool(request.revokes and old.doubtful)  # it may have left the lease
            self._set(key, ReplayedKey(value, low, now.high, created, version, None, otherwise, tried, doubtful))

    def _worth_keeping(self, state: ReplayedKey) -> ReplayedKey:
        """Return the state of a key to fall back on if the next write has failed.

        An uncertain put outside the holes is passed over. It is not the key's last write, or the database would have
        it.
        """
        if state.otherwise and state.value and not self._holes.overlaps(state.low, state.high):
            return state.otherwise
        return state


def _may_be_absent(state: ReplayedKey) -> bool:
    before = state.otherwise
    return bool(before and (before.otherwise or not before.in_tree or not before.value))
