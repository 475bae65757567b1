"""Which data the recorded forks have given up."""

import time

import pytest

from runbook.plan.fork import DataPoint, Forks
from tests.support.forks import BUMP, HOUR, make_fork

RESTORE = make_fork(100, hours_ago=10)
ROLLBACK = make_fork(200, first=2 * BUMP + 200, hours_ago=8, generation=1, source_written=RESTORE.at - 1)
TO_RESTORED = make_fork(BUMP + 150, first=3 * BUMP + 150, hours_ago=6, generation=2, source_written=ROLLBACK.at - 1)
FURTHER_BACK = make_fork(50, first=2 * BUMP + 50, hours_ago=8, run="prod-2")
WITHIN_THE_FIRST = make_fork(BUMP + 120, first=2 * BUMP + 120, hours_ago=8, run="prod-2")
UNBUMPED = make_fork(100, first=100, hours_ago=10)
SAME_BUMP_AGAIN = make_fork(90, hours_ago=8, run="prod-2", source_written=RESTORE.at - HOUR)

CASES = {
    "the source stays": ([RESTORE], 100, 12, None),
    "a write after the source is given up": ([RESTORE], 101, 11, RESTORE),
    "the new branch stays": ([RESTORE], BUMP + 150, 9, None),
    "a just restored copy with its source's date stays": ([RESTORE], BUMP + 100, 12, None),
    "data that was written on after the fork stays": ([RESTORE], 300, 9, None),
    "a rollback brings the writes back": ([RESTORE, ROLLBACK], 200, 11, None),
    "a rollback gives the restored branch up": ([RESTORE, ROLLBACK], BUMP + 150, 9, ROLLBACK),
    "a rollback's record is enough": ([ROLLBACK], BUMP + 150, 9, ROLLBACK),
    "a return to the restored data brings it back": ([RESTORE, ROLLBACK, TO_RESTORED], BUMP + 150, 9, None),
    "a return gives the old writes up again": ([RESTORE, ROLLBACK, TO_RESTORED], 200, 11, RESTORE),
    "a second restore goes further back": ([RESTORE, FURTHER_BACK], 100, 12, FURTHER_BACK),
    "a second restore keeps the first one's cut": ([RESTORE, WITHIN_THE_FIRST], 101, 11, RESTORE),
    "a second restore cuts the first one's branch": ([RESTORE, WITHIN_THE_FIRST], BUMP + 121, 9, WITHIN_THE_FIRST),
    "without a bump, earlier data is given up": ([UNBUMPED], 150, 11, UNBUMPED),
    "without a bump, later data stays": ([UNBUMPED], 150, 9, None),
    "without a bump, a rollback gives up lower revisions": ([UNBUMPED, ROLLBACK], 150, 9, ROLLBACK),
    "a bump that is used twice gives the first branch up": ([RESTORE, SAME_BUMP_AGAIN], BUMP + 500, 9, SAME_BUMP_AGAIN),
}


@pytest.mark.parametrize(("recorded", "revision", "hours_ago", "giver"), CASES.values(), ids=CASES)
def test_which_fork_has_given_up_some_data(recorded, revision, hours_ago, giver):
    forks = Forks().add(reversed(recorded))
    assert forks.find_giver(DataPoint(revision, int(time.time() - hours_ago * HOUR))) == giver


def test_a_fork_of_another_cluster_gives_nothing_up():
    forks = Forks().add([make_fork(100, hours_ago=1, cluster_uid="staging")])
    assert forks.find_giver(DataPoint(150, uid="prod")) is None


def test_a_restore_onto_other_members_counts_only_for_those_members():
    on_clone = make_fork(100, hours_ago=1, in_place=False, peer_urls=("https://clone:2380",))
    assert Forks(peer_urls=frozenset({"https://prod:2380"})).add([on_clone]).recorded == ()
    assert Forks(peer_urls=frozenset({"https://clone:2380"})).add([on_clone]).recorded == (on_clone,)


def test_a_slow_clock_does_not_bring_back_a_revision_that_the_run_has_replaced():
    restore = make_fork(100, hours_ago=2, replaced_revision=300)
    assert Forks().add([restore]).find_giver(DataPoint(300, restore.at + HOUR)) == restore
