"""Decide each key's last value, and how far it can be trusted."""

from collections.abc import Container
from dataclasses import dataclass, field

from runbook.snapshots.members.salvage.partial_replay import Replay, ReplayedKey
from runbook.snapshots.members.salvage.spans import Span
from runbook.snapshots.members.salvage.values import Value


@dataclass(frozen=True, slots=True)
class SurvivingKey:
    """A key that is restored. ``is_verified``: a checksum of the log covers its value."""

    value: Value
    revision: int
    created: int
    version: int
    is_verified: bool
    is_torn: bool


@dataclass
class Survivors:
    """The keys that are restored, and all doubts about them."""

    revision: int
    lost: list[Span]
    """Revisions that neither the database nor the log vouches for. Keys that were last written there may be missing."""
    stale_below: int
    """Any key with a lower revision may have been changed or deleted since."""
    unlocated: bool
    """Whether the database has damage in an unknown place that the log does not cover."""
    live: dict[bytes, SurvivingKey] = field(default_factory=dict)
    from_log: int = 0
    missing: set[bytes] = field(default_factory=set)
    stale: set[bytes] = field(default_factory=set)
    """Restored, but perhaps with another value than the last one, or although they were deleted."""
    deleted: set[bytes] = field(default_factory=set)
    """Known to be deleted, and not created again."""

    def may_be_outdated(self, key: bytes) -> bool:
        """Return True if a restored key is in doubt, by name or by its revision."""
        return key in self.stale or self.live[key].revision < self.stale_below

    def check_leases(self, known: Container[int]) -> None:
        """Drop each key whose lease is not known, or mark it as stale.

        If the key's deletion may be among the lost writes, the key counts as deleted with its lease. Otherwise the key
        expires soon.
        """
        for key in [
            key for key, survivor in self.live.items() if survivor.value.lease and survivor.value.lease not in known
        ]:
            if self.may_be_outdated(key):
                self.drop(key)
            else:
                self.stale.add(key)

    def drop(self, key: bytes) -> None:
        """Leave a key out, and name it as missing."""
        del self.live[key]
        self.stale.discard(key)
        self.missing.add(key)


def find_survivors(replay: Replay) -> Survivors:
    """Return what the replay has left."""
    remains = replay.remains
    revision = max(remains.revision, replay.revision, *(state.low for state in replay.states.values()), 1)
    salvaged = Survivors(revision, list(remains.holes.intersect(replay.unlogged)), replay.blind, remains.unlocated)
    for key, state in replay.states.items():
        _settle(salvaged, replay, key, state)
    for key, last in replay.hinted.items():
        if replay.states.get(key, ReplayedKey()).low <= last:
            (salvaged.stale if key in salvaged.live else salvaged.missing).add(key)
    salvaged.unlocated &= bool(replay.unlogged)
    return salvaged


def _settle(salvaged: Survivors, replay: Replay, key: bytes, last: ReplayedKey) -> None:
    remains, state = replay.remains, last
    while state.otherwise and not _is_possible(replay, state):
        state = state.otherwise
    doubtful = last.doubtful or state.doubtful
    if not state.value:
        _settle_absent(salvaged, replay, key, state, last, doubtful=doubtful)
        return
    if state.value.lease in replay.log.revoked and not replay.unseen_until(state):
        return
    stored = state.stored
    if not state.in_tree:
        is_removed = state.low == state.high and remains.removed.overlaps(state.low, state.low)
        if is_removed or not remains.holes.overlaps(state.low, state.high):
            if replay.unseen_until(state) or (stored and not stored.logged) or state is not last:
                return  # a later write has replaced it, and a compaction has removed both
            salvaged.unlocated = doubtful = True
        doubtful |= bool(state.otherwise) or replay.forgotten > state.low
    _keep(salvaged, key, state, state.value, doubtful=doubtful)


def _settle_absent(
    salvaged: Survivors, replay: Replay, key: bytes, state: ReplayedKey, last: ReplayedKey, *, doubtful: bool
) -> None:
    """Say of a key without a value whether it may be missing, or is known to be deleted."""
    if doubtful or _may_have_survived(replay, state) or (state is not last and _was_lost(replay, last.tried)):
        salvaged.missing.add(key)
    elif state.high and all(span.high <= state.low for span in salvaged.lost):
        salvaged.deleted.add(key)


def _keep(salvaged: Survivors, key: bytes, state: ReplayedKey, value: Value, *, doubtful: bool) -> None:
    """Restore a key with the value of this state."""
    stored = state.stored
    is_verified = stored.logged if stored else not state.doubtful
    if stored and not is_verified:
        doubtful |= stored.torn or stored.mended or stored.suspect or not stored.in_tree
    if is_verified and not state.in_tree:
        salvaged.from_log += 1
    is_torn = bool(stored and stored.torn and not is_verified)
    created = state.created if 0 < state.created <= state.low else state.low
    version = max(state.version, 1 if created == state.low else 2)
    salvaged.live[key] = SurvivingKey(value, state.low, created, version, is_verified, is_torn)
    if doubtful:
        salvaged.stale.add(key)


def _earlier_states(state: ReplayedKey) -> list[ReplayedKey]:
    states = []
    while state.otherwise:
        state = state.otherwise
        states.append(state)
    return states


def _is_possible(replay: Replay, state: ReplayedKey) -> bool:
    """Return True if the database may lack this write although it was the last one of its key."""
    if replay.remains.holes.overlaps(state.low, state.high):
        return True
    return not state.value and state.low <= replay.remains.compacted and not _earlier_states(state)[-1].in_tree


def _may_have_survived(replay: Replay, deletion: ReplayedKey) -> bool:
    holes = replay.remains.holes
    return any(
        state.value and (state.in_tree or holes.overlaps(state.low, state.high)) for state in _earlier_states(deletion)
    )


def _was_lost(replay: Replay, revision: int) -> bool:
    return bool(revision) and replay.remains.holes.overlaps(revision, revision)
