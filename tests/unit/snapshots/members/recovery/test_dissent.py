"""When a majority may replace the data of a member with the same log."""

import pytest

from runbook.hosts.programs.divergence import RevisionPoint
from runbook.snapshots.members.recovery.dissent import Holdings, Version


def holding(revision, count):
    objects = {b"/registry/secrets/a/%d" % n: Version(2, 7) for n in range(count)}
    return Holdings(f"m{revision}", RevisionPoint(100, revision), objects, is_set_up=True)


def test_a_stale_majority_does_not_undo_deletions():
    stale, current = holding(205, 500), holding(605, 100)
    assert not stale.outweighs(current)
    assert "400 objects" in stale.describe_lack(current)
    assert stale.outweighs(holding(1_000_000_105, 100))
    assert stale.outweighs(holding(605, 500))


@pytest.mark.parametrize(("revision", "wins"), [(205, False), (2000, True), (1_000_000_205, False)])
def test_a_bump_says_nothing_of_unread_objects(revision, wins):
    assert Holdings("m1", RevisionPoint(100, revision)).outweighs(Holdings("m3", RevisionPoint(100, 1278))) == wins


def test_a_bumped_majority_does_not_undo_deletions():
    objects = {b"/registry/secrets/a/revoked": Version(90)}
    bumped = Holdings("m1", RevisionPoint(100, 1_000_000_205), objects, is_set_up=True)
    assert not bumped.outweighs(Holdings("m3", RevisionPoint(100, 605), {}, is_set_up=True))
    assert bumped.outweighs(Holdings("m3", RevisionPoint(100, 50), {}, is_set_up=True))
