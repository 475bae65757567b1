"""When the writes that a chosen copy lacks were made: perhaps after its last write, or before it. Pure.

Dates never choose a copy. They only decide whether a copy with other writes may be called newer, and it may be whenever
a date is missing or the content speaks against the dates.
"""

from enum import StrEnum

from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import CLOCK_TOLERANCE, Copy


class Timing(StrEnum):
    """What a copy with other writes is to the chosen one. The most important is first."""

    NEWER = "newer"
    """It may have writes from after the chosen copy's last one."""
    OLDER = "older"
    """It is of another history, which has no later write. No restore is known to have given that history up."""
    GIVEN_UP = "given-up"
    """A restore has given up its history, and it has no later write."""


def judge_timing(copy: Copy, chosen: Copy) -> Timing:
    """Judge a copy that has, or may have, writes that the chosen one lacks."""
    if lineage.continues(copy, chosen) or not 0 < copy.last_write < chosen.last_write:
        return Timing.NEWER
    if copy.evidence > chosen.evidence and not lineage.have_one_uid(copy, chosen):
        return Timing.NEWER  # the chosen cluster may have started empty, and then its dates say nothing
    if copy.abandoned or has_replaced(chosen, copy):
        return Timing.GIVEN_UP
    if chosen.last_write - copy.last_write <= CLOCK_TOLERANCE or copy.is_just_restored:
        return Timing.NEWER
    # A member that was started on an old disk renews its Leases too, so a date does not outweigh a revision.
    return Timing.NEWER if lineage.may_be_further_in_one_log(copy, chosen) else Timing.OLDER


def has_replaced(restored: Copy, other: Copy) -> bool:
    """Return True if the first copy is from a later restore of the other's cluster, and no date speaks against it."""
    if (
        not restored.is_restored
        or lineage.may_be_two_clusters(restored, other)
        or lineage.is_dated_before(restored, other)
    ):
        return False
    if not other.is_restored:
        return True
    restored_at = restored.revision_at_log_start or restored.revision
    other_restored_at = other.revision_at_log_start or other.revision
    return restored_at is not None and other_restored_at is not None and restored_at > other_restored_at
