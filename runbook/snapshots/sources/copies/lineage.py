"""How two copies are related, and what shows it. Pure.

The invariant: B continues A only if they are of one cluster, if B went through A's revision, and if nothing that B
has from up to that revision contradicts A. B went through it if both are of one Raft log, or if B was restored from a
state at or after it. A clock never shows that. ``docs/dev/data.md`` says what this cannot detect.
"""

import functools
from dataclasses import dataclass
from enum import StrEnum

from runbook.plan.generation import BUMP_UNIT
from runbook.snapshots.etcd_files.format import inventory
from runbook.snapshots.etcd_files.format.object_names import ROUTINE_KEYS
from runbook.snapshots.sources.copies.copy import BUMP, CLOCK_TOLERANCE, Copy, CopyKind, ObjectRevisions


class Relation(StrEnum):
    """What the first of two copies is to the second."""

    SAME = "same"
    CONTINUES = "continues"
    PRECEDES = "precedes"
    FORKED = "forked"
    OTHER_CLUSTER = "other-cluster"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class Lineage:
    """A relation with its ``evidence``, which is a sentence about both copies."""

    relation: Relation
    evidence: str


_REVISION_UNKNOWN = Lineage(Relation.UNKNOWN, "the revision of one of the two copies could not be read")


def relate(first: Copy, second: Copy) -> Lineage:
    """Return the one relation that two copies have."""
    if first.history and first.history == second.history:
        return _relate_within_election(first, second)
    if difference := _describe_cluster_difference(first, second):
        return Lineage(Relation.OTHER_CLUSTER, difference)
    lineage = _relate_by_content(first, second)
    if lineage.relation in (Relation.CONTINUES, Relation.PRECEDES) and _ran_apart(first, second):
        return Lineage(
            Relation.UNKNOWN,
            "the two copies have different members at different addresses, so one may be from a cloned cluster",
        )
    return lineage


def continues(later: Copy, earlier: Copy) -> bool:
    """Return True if ``later`` is the same state as ``earlier``, or a later one of its history."""
    return relate(later, earlier).relation in (Relation.SAME, Relation.CONTINUES)


def has_more(copy: Copy, other: Copy) -> bool:
    """Return True if the first copy has, or may have, writes that the other lacks. On a fork, Leases do not count."""
    if continues(other, copy):
        return False
    if continues(copy, other) or not have_one_uid(copy, other):
        return True
    if _relate_by_content(other, copy).relation in (
        Relation.SAME,
        Relation.CONTINUES,
    ):  # it was restored on other machines
        return False
    if copy.revision is None or not (copy.writes and other.writes):
        return True
    return _has_own_writes(copy.writes, other.writes, copy.revision)


def have_one_uid(first: Copy, second: Copy) -> bool:
    """Return True unless their namespaces kube-system are known to differ."""
    return not (first.uid and second.uid) or first.uid == second.uid


def may_be_two_clusters(first: Copy, second: Copy) -> bool:
    """Return True if they are of different clusters, or if one may be of a clone of the other."""
    return bool(_describe_cluster_difference(first, second)) or have_other_addresses(first, second)


def have_other_addresses(first: Copy, second: Copy) -> bool:
    """Return True if their members are known to share no address."""
    return _share_nothing(first.raft.addresses, second.raft.addresses)


def fit_one_log(first: Copy, second: Copy) -> bool:
    """Return True unless their figures show that a restore, or a second start from old data, lies between them."""
    if first.revision is None or second.revision is None:
        return True
    low, high = sorted((first.revision, second.revision))
    is_in_order = (first.revision, first.raft.index) <= (second.revision, second.raft.index)
    earlier, later = (first, second) if is_in_order else (second, first)
    old, new = earlier.raft, later.raft
    if _have_other_cluster_ids(earlier, later) or _have_other_members(earlier, later) or 0 < new.term < old.term:
        return False
    if later.revision_at_log_start > low:  # an entry adds at most one revision
        return False
    if old.index and new.index:
        return high - low <= new.index - old.index
    return not spans_a_bump(high, low)


def may_be_further_in_one_log(copy: Copy, other: Copy) -> bool:
    """Return True if the first copy may have the higher revision, and no ID or bump makes that meaningless."""
    if may_be_two_clusters(copy, other) or _have_other_members(copy, other) or _have_other_cluster_ids(copy, other):
        return False
    if copy.revision is None or other.revision is None:
        return True
    return copy.revision > other.revision and not spans_a_bump(copy.revision, other.revision)


def continues_its_log(later: Copy, earlier: Copy) -> bool:
    """True if ``later`` continues ``earlier`` without a restore between them.

    Their positions are enough to decide this, so neither copy has to be downloaded.
    """
    return fit_one_log(later, earlier) and continues(later, earlier)


def spans_a_bump(revision: int, other: int) -> bool:
    """Return True if two revisions are so far apart that the higher one says nothing of later writes."""
    return abs(revision - other) >= BUMP


def is_dated_before(first: Copy, second: Copy) -> bool:
    """Return True if both have a date, and the first is older. That may raise a doubt, and proves nothing."""
    tolerance = 0 if first.by_clock == second.by_clock else CLOCK_TOLERANCE
    return 0 < first.last_write < second.last_write - tolerance


def _relate_within_election(first: Copy, second: Copy) -> Lineage:
    evidence = "their logs share a request"
    if first.log_end != second.log_end:
        return Lineage(Relation.CONTINUES if first.log_end > second.log_end else Relation.PRECEDES, evidence)
    if first.revision == second.revision:
        return Lineage(Relation.SAME, evidence)
    if first.revision is None or second.revision is None:
        return _REVISION_UNKNOWN
    return Lineage(Relation.CONTINUES if first.revision > second.revision else Relation.PRECEDES, evidence)


def _describe_cluster_difference(first: Copy, second: Copy) -> str:
    if not have_one_uid(first, second):
        return "their kube-system namespaces have different UIDs"
    if _share_nothing(first.authorities, second.authorities) and _have_other_members(first, second):
        return "they share no CA and no member"
    return ""


def _share_nothing(first: frozenset[object], second: frozenset[object]) -> bool:
    return bool(first and second) and first.isdisjoint(second)


def _have_other_members(first: Copy, second: Copy) -> bool:
    return _share_nothing(first.raft.member_ids, second.raft.member_ids)


def _have_other_cluster_ids(first: Copy, second: Copy) -> bool:
    return bool(first.raft.cluster_id and second.raft.cluster_id) and first.raft.cluster_id != second.raft.cluster_id


def _ran_apart(first: Copy, second: Copy) -> bool:
    return _have_other_members(first, second) and have_other_addresses(first, second)


def _relate_by_content(first: Copy, second: Copy) -> Lineage:
    """Return how the first copy relates to the second, judged by their revisions and writes.

    A leader of a later term may have dropped what a member had logged but not committed. So only the committed part of
    the copy with the earlier term is compared.
    """
    if first.committed and second.raft.term > first.raft.term:
        first = first.committed
    if second.committed and first.raft.term > second.raft.term:
        second = second.committed
    if first.revision is None or second.revision is None:
        return _REVISION_UNKNOWN
    if first.revision >= second.revision:
        return _relate_in_order(first, second, first.revision, second.revision)
    lineage = _relate_in_order(second, first, second.revision, first.revision)
    return Lineage(Relation.PRECEDES, lineage.evidence) if lineage.relation is Relation.CONTINUES else lineage


def _relate_in_order(later: Copy, earlier: Copy, later_end: int, end: int) -> Lineage:
    """Relate two copies. The first one ends at the revision ``later_end``, which is not below the other's ``end``."""
    if later.writes and earlier.writes:
        if _contradicts(later.writes, earlier.writes, end):
            return Lineage(Relation.FORKED, f"their writes up to revision {end} differ")
        if later_end == end:
            is_fork = _contradicts(earlier.writes, later.writes, end)
            return Lineage(Relation.FORKED if is_fork else Relation.SAME, f"both end at revision {end}")
    if not fit_one_log(later, earlier):
        if _was_restored_from(later, earlier, later_end, end):
            return Lineage(Relation.CONTINUES, "one was restored from a state with all writes of the other")
        return Lineage(
            Relation.UNKNOWN,
            "the two copies come from different Raft logs, which happens if the cluster was restored between them",
        )
    if later_end == end:
        return Lineage(Relation.SAME, f"both end at revision {end}")
    if _may_reuse_revisions(later, earlier):
        return Lineage(Relation.UNKNOWN, "a restore without a revision bump may have used the same revisions again")
    return Lineage(Relation.CONTINUES, "their positions fit one Raft log, and no write contradicts that")


def _may_reuse_revisions(later: Copy, earlier: Copy) -> bool:
    """Return True if the copy with the lower revision may be the restore that has replaced the other one.

    A restore by hand can keep all IDs, and a compaction can remove every write that would contradict it.
    """
    if earlier.is_restored:
        signs = (later.is_restored, not _lacks_every_trace(later, earlier))
        if not all(signs):  # in time, either sign fades
            return not (any(signs) and is_dated_before(earlier, later))
    if earlier.by_clock and later.kind is CopyKind.MEMBER:  # snapshots are also saved while no Lease is renewed
        return False
    may_be_restored = earlier.is_restored or not earlier.raft.index
    return may_be_restored and is_dated_before(later, earlier)


def _was_restored_from(later: Copy, earlier: Copy, later_end: int, end: int) -> bool:
    """Return True if the source of the later copy was the earlier one, or a later state of its history."""
    if not (later.is_restored and later.writes and earlier.writes):
        return False
    bump = later.writes.bumped_to - end  # etcdutl marks the source's revision plus the bump
    if bump > 0 and bump % BUMP_UNIT == 0:
        return True
    if _source_revision(later, later.writes, later_end, end) < end:
        return False
    # Another history may have reached that revision too.
    has_reused_revisions = earlier.is_restored and not earlier.writes.bumped_to
    if has_reused_revisions and not _knows_the_last_creation(
        later.writes, earlier.writes, earlier.revision_at_log_start
    ):
        return False
    return not (_lacks_every_trace(later, earlier) or is_dated_before(later, earlier))


def _lacks_every_trace(later: Copy, earlier: Copy) -> bool:
    """Return True if the earlier copy has created objects since its restore, and the later one knows none of them."""
    if not (earlier.is_restored and later.writes and earlier.writes):
        return False
    return not _has_a_trace(later.writes, earlier.writes, earlier.revision_at_log_start)


@functools.lru_cache(maxsize=1024)
def _has_a_trace(later: ObjectRevisions, earlier: ObjectRevisions, since: int) -> bool:
    keys = _created_since(earlier, since)
    return not keys or not keys.keys().isdisjoint(_unpack_revisions(later.live + later.deleted))


@functools.lru_cache(maxsize=1024)
def _knows_the_last_creation(later: ObjectRevisions, earlier: ObjectRevisions, since: int) -> bool:
    """True if ``later`` has, or has deleted, the last object that ``earlier`` created after the revision ``since``.

    It is also True if there is no such object. Only the last creation counts, because ``since`` may be below the
    source's revision, so both copies may have inherited an earlier creation.
    """
    created = _created_since(earlier, since)
    if not created:
        return True
    last = max(created, key=created.__getitem__)
    return _created_since(later, since).get(last) == created[last] or last in _unpack_revisions(later.deleted)


def _created_since(writes: ObjectRevisions, since: int) -> dict[bytes, int]:
    created = _unpack_lasting(writes.live) | _unpack_lasting(writes.created)
    return {key: revision for key, revision in created.items() if revision > since}


def _source_revision(restored: Copy, writes: ObjectRevisions, restored_end: int, end: int) -> int:
    """Return a revision that the source of a restored copy had at least, in a history that has reached ``end``."""
    has_bump = writes.bumped_to > end
    if not (has_bump or spans_a_bump(restored_end, end)):
        return restored.revision_at_log_start
    limit = min(writes.bumped_to, end + BUMP) if has_bump else end + BUMP
    inherited = max((revision for _, revision in inventory.unpack(writes.live) if revision < limit), default=0)
    if not has_bump:
        return inherited
    # The mark is the sum of the source's revision and the bump. Only a round bump can be told from that sum.
    gap = writes.bumped_to - inherited
    power_of_ten = int(10 ** (len(str(gap)) - 1))
    rest = gap - power_of_ten
    return inherited + rest % BUMP_UNIT if rest < power_of_ten // 100 else inherited


@functools.lru_cache(maxsize=1024)
def _contradicts(later: ObjectRevisions, earlier: ObjectRevisions, end: int) -> bool:
    """Return True if the later objects cannot have come from the earlier ones, which are those at revision ``end``."""
    new = _unpack_revisions(later.live)
    old = _unpack_revisions(earlier.live)
    if any(revision <= end and old.get(key) != revision for key, revision in new.items()):
        return True
    created = old | _unpack_revisions(earlier.created)
    if any(revision <= end and created.get(key) != revision for key, revision in inventory.unpack(later.created)):
        return True
    if later.compacted > end:
        return False
    deleted = _unpack_revisions(later.deleted)  # each deletion since then has left its tombstone
    return any(key not in new and deleted.get(key, 0) <= end for key in old)


@functools.lru_cache(maxsize=1024)
def _has_own_writes(writes: ObjectRevisions, other: ObjectRevisions, end: int) -> bool:
    """Return True if an object was written or deleted after the last write that both have, and up to ``end``."""
    live = _unpack_lasting(writes.live)
    other_live = _unpack_lasting(other.live)
    parted = max((revision for key, revision in live.items() if other_live.get(key) == revision), default=0)
    if any(revision > parted or other_live.get(key, revision) < revision for key, revision in live.items()):
        return True
    if any(revision > parted for revision in _unpack_lasting(writes.deleted).values()):
        return True
    created = other_live | _unpack_lasting(other.created)
    return any(key not in live and revision <= end for key, revision in created.items())


def _unpack_lasting(packed: tuple[str, ...]) -> dict[bytes, int]:
    """Unpack the revision of each key, without the keys that Kubernetes writes routinely.

    Two histories can renew the same Lease at the same revision, and nobody misses such a write.
    """
    return {key: revision for key, revision in inventory.unpack(packed) if not key.startswith(ROUTINE_KEYS)}


def _unpack_revisions(packed: tuple[str, ...]) -> dict[bytes, int]:
    return dict(inventory.unpack(packed))
