"""Tell whether one copy has all writes of another. Pure.

A higher revision means that only within one history. A restore begins a new one: with a bump far above the old
revisions, and without one by using them a second time. But it keeps the revision of each object, so these show where
two copies have parted.
"""

from __future__ import annotations

import functools

from runbook.etcd_files.format import inventory
from runbook.etcd_files.format.object_names import ROUTINE
from runbook.sources.copies.copy import CLOCKS_DIFFER, Copy, Kind, Writes

_BUMP = 100_000_000
"""A gap of so many revisions is taken for a restore's. etcd's manual suggests ten times as many."""
_FASTEST = 10_000
"""Revisions in a second. A cluster that seems to have written more was restored with a smaller bump."""
_WITHOUT_API = 1000
"""Revisions that etcd may make by itself after a snapshot, as the leases of events end."""


def was_restored(copy: Copy) -> bool:
    """Return True if copies from an earlier time may have writes that this one lacks."""
    return copy.restored or copy.revision >= _BUMP


def are_of_one_cluster(one: Copy, other: Copy) -> bool:
    """Return True unless their UIDs differ."""
    return not (one.uid and other.uid) or one.uid == other.uid


def continues(later: Copy, earlier: Copy) -> bool:
    """Return True if ``later`` is the same state as ``earlier``, or a later one of its history."""
    if later.history and later.history == earlier.history:
        return (later.log_end, later.revision) >= (earlier.log_end, earlier.revision)
    if later.revision < earlier.revision or not are_of_one_cluster(later, earlier) or _runs_backwards(later, earlier):
        return False
    if not (later.writes and earlier.writes):
        return not is_bumped(later, earlier)
    bump = min((later.revision - earlier.revision) // 2, _BUMP) if is_bumped(later, earlier) else 0
    return _follows(later.writes, earlier.writes, earlier.revision, bump)


def has_more(one: Copy, other: Copy) -> bool:
    """Return True if the first copy has, or may have, writes that the other lacks."""
    if continues(other, one):
        return False
    if continues(one, other) or not (one.writes and other.writes and are_of_one_cluster(one, other)):
        return True
    own, theirs = _revisions(one.writes.live), _revisions(other.writes.live)
    parted = _last_shared(own, theirs)
    written = (key for key, revision in own.items() if revision > parted or theirs.get(key, revision) < revision)
    deleted = (key for key, revision in theirs.items() if key not in own and revision <= one.revision)
    return any(not key.startswith(ROUTINE) for keys in (written, deleted) for key in keys)


def spans_a_bump(revision: int, other: int) -> bool:
    """Return True if two revisions are so far apart that the higher one says nothing of later writes."""
    return abs(revision - other) >= _BUMP


def is_bumped(later: Copy, earlier: Copy) -> bool:
    """Return True if more revisions lie between two copies than a cluster writes."""
    gap, seconds = later.revision - earlier.revision, abs(later.last_write - earlier.last_write)
    return gap >= _BUMP or bool(later.last_write and earlier.last_write and gap > _FASTEST * (seconds + 10))


def _runs_backwards(later: Copy, earlier: Copy) -> bool:
    """A metadata file has its time from another clock than the Leases, and is also written while the API is down."""
    if earlier.by_clock and later.kind is Kind.MEMBER and later.revision - earlier.revision < _WITHOUT_API:
        return False
    if not (later.last_write and earlier.last_write):
        return False
    tolerance = 0 if later.by_clock == earlier.by_clock else CLOCKS_DIFFER
    return earlier.last_write > later.last_write + tolerance


@functools.lru_cache(maxsize=256)
def _follows(later: Writes, earlier: Writes, end: int, bump: int) -> bool:
    """Return True if the later objects can have come from the earlier ones, which are those at revision ``end``.

    A restore between them has skipped at least ``bump`` revisions. A write below that gap shows that it came later.
    """
    new, old = _revisions(later.live), _revisions(earlier.live)
    if any(revision <= end and old.get(key) != revision for key, revision in new.items()):
        return False
    deleted = _revisions(later.deleted)
    vanished = [key for key in old if key not in new and deleted.get(key, 0) <= end]
    if later.compacted <= end:  # each deletion since then has left its tombstone
        return not vanished
    if not bump or any(end <= revision < end + bump for revision in new.values()):
        return True
    parted = _last_shared(old, new)
    return all(old[key] <= parted or key.startswith(ROUTINE) for key in vanished)


def _last_shared(own: dict[bytes, int], theirs: dict[bytes, int]) -> int:
    """Two histories can renew the same Lease at the same revision, so routine writes show nothing."""
    shared = (revision for key, revision in own.items() if theirs.get(key) == revision and not key.startswith(ROUTINE))
    return max(shared, default=0)


def _revisions(packed: tuple[str, ...]) -> dict[bytes, int]:
    return dict(inventory.unpack(packed))
