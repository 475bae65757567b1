"""The relation of two copies, and what follows from it for members, runs and clocks."""

import time
from dataclasses import replace

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import old_data
from runbook.control_plane.facts.copies.run_records import SwapRecord
from runbook.restore.checks.preflight.revision_bump import sufficient_bump, unreachable_revision
from runbook.snapshots.etcd_files.format import lease_clock
from runbook.snapshots.sources.copies.copy import Copy, CopyKind, ObjectRevisions, Presence, RaftPosition
from runbook.snapshots.sources.copies.lineage import Relation, has_more, relate
from runbook.snapshots.sources.copies.ranking import rank
from runbook.snapshots.sources.copies.search import Hit
from tests.support.inventories import packed
from tests.unit.triage.sketches import changed, cluster, decide, report, work_of

BUMP = 10**9


def copy(revision, index, objects, *, term=2, ids="ab", at="h", ca=b"ours", created=None, bumped_to=0, **more):
    """Each letter of ``ids`` is a member, and each of ``at`` an address. All history is compacted."""
    writes = ObjectRevisions(packed(objects), (), revision, packed(created or {}), bumped_to)
    raft = RaftPosition(index, term, "", frozenset(ids), frozenset(at))
    more = {"source": f"at-{revision}", "uid": "ours", "last_write": 5000} | more
    return Copy(revision=revision, writes=writes, raft=raft, authorities=frozenset([ca]), **more)


OBJECTS = {"a": 10, "job": 990}
MEMBER = copy(1000, 1100, OBJECTS, source="member://freshest", kind=CopyKind.MEMBER, presence=Presence.MEMBER)
LATER = copy(2000, 2200, OBJECTS | {"b": 1500})
RESTORED = {"revision": BUMP + 1050, "index": 60, "ids": "xy", "bumped_to": BUMP + 1000}
CASES = {
    "the same state": (copy(1000, 1101, OBJECTS), Relation.SAME),
    "a later state": (LATER, Relation.CONTINUES),
    "a later state with an earlier date": (replace(LATER, last_write=1), Relation.CONTINUES),
    "an earlier state with a later date": (copy(500, 550, {"a": 10}, last_write=9000), Relation.PRECEDES),
    "a new CA": (copy(2000, 2200, OBJECTS, ca=b"new"), Relation.CONTINUES),
    "all members replaced": (copy(2000, 2200, OBJECTS, ids="abcd", at="z"), Relation.CONTINUES),
    "a restore whose last object is gone": (copy(objects={"a": 10}, **RESTORED), Relation.CONTINUES),
    "a restore of an earlier state": (
        copy(objects={"a": 10}, **RESTORED | {"bumped_to": BUMP + 900}),
        Relation.UNKNOWN,
    ),
    "the same without a bump": (copy(2000, 1150, {"a": 10}), Relation.UNKNOWN),
    "a lower term": (copy(2000, 2200, OBJECTS, term=1), Relation.UNKNOWN),
    "a clone with our CA": (copy(objects=OBJECTS, at="z", **RESTORED), Relation.UNKNOWN),
    "a clone with its own CA": (copy(objects=OBJECTS, ca=b"new", **RESTORED), Relation.OTHER_CLUSTER),
    "a rebuilt cluster": (replace(LATER, uid="new"), Relation.OTHER_CLUSTER),
    "another write": (copy(2000, 2200, {"a": 10, "b": 990}), Relation.FORKED),
    "another write, overwritten": (copy(2000, 2200, {"a": 10, "b": 1500}, created={"b": 990}), Relation.FORKED),
}


@pytest.mark.parametrize(("other", "relation"), CASES.values(), ids=CASES)
def test_a_member_loses_only_to_a_copy_that_continues_it(other, relation):
    mirrored = {Relation.CONTINUES: Relation.PRECEDES, Relation.PRECEDES: Relation.CONTINUES}
    assert relate(other, MEMBER).relation is relation
    assert relate(MEMBER, other).relation is mirrored.get(relation, relation)
    ranking = rank([MEMBER, other])
    assert ranking.chosen == (other if relation is Relation.CONTINUES else MEMBER)
    assert not ranking.rivals


def test_the_source_of_a_cluster_on_new_machines_is_not_newer():
    assert not has_more(MEMBER, copy(objects={"a": 10}, at="z", ca=b"new", **RESTORED))


@pytest.mark.parametrize("date", [0, 4000])
def test_what_a_restore_by_hand_has_given_up_does_not_come_back(date):
    restored = replace(MEMBER, raft=replace(MEMBER.raft, index=8))
    accident = copy(2000, 2200, {"a": 10}, last_write=date)
    ranking = rank([restored, accident])
    assert (ranking.chosen, ranking.lacked) == (restored, [accident])


def test_an_uncommitted_write_of_a_deposed_leader_is_no_fork():
    deposed = copy(1001, 1101, OBJECTS | {"lost": 1001}, committed=MEMBER, presence=Presence.MEMBER)
    later = copy(2000, 2200, OBJECTS | {"b": 1001}, term=3)
    assert rank([deposed, later]).chosen == later


def test_forks_without_a_member_or_a_restore_are_rivals():
    fork = copy(1900, 2100, OBJECTS | {"c": 1500}, last_write=6000)
    assert rank([LATER, fork]).rivals == (fork, LATER)


@pytest.mark.parametrize("wrong_by", [-3600, 60, 3600, 10**8])
def test_one_lease_with_a_wrong_clock_does_not_date_a_copy(wrong_by):
    then = time.time() - 86400
    assert lease_clock.agreed_time([then + wrong_by, then, then - 2, then - 10**6]) == then


@pytest.mark.parametrize(
    ("swaps", "present"),
    [((), None), (("r",), None), (("r", "r/back-1"), "r"), (("r", "r/back-1", "r/back-2"), "r.back-1")],
)
def test_only_the_directory_that_a_rollback_has_brought_back_may_be_chosen(swaps, present):
    records = SwapRecord.from_markers([Hit(f"/var/lib/runs/{directory}/swapped", modified_at=1) for directory in swaps])
    for tag in ("r", "r.back-1", "r.back-2"):
        assert bool(records.why_left_behind(f"/var/lib/etcd/.{tag}.old/member")) == (tag != present)


def test_a_runs_snapshot_beats_the_backups_that_it_has_given_up_unless_they_went_on():
    staged = copy(1000, 1100, OBJECTS, source="host://m1/runs/r/snapshot.db")
    records = SwapRecord.from_markers([Hit("/runs/r/swapped", modified_at=6000)])
    assert rank(records.mark_copies([LATER, staged])).chosen.source == staged.source
    for since in (copy(objects=OBJECTS, last_write=9000, **RESTORED), replace(LATER, last_write=9000)):
        assert rank(records.mark_copies([staged, since])).chosen == since


@pytest.mark.parametrize(
    ("states", "way"),
    [("stopped", "survivor"), ("stopped stopped silent", "survivor"), ("stopped silent silent", "restart")],
)
def test_data_that_went_back_is_not_simply_started(states, way):
    why = old_data.why_restore_is_needed(cluster(states), MEMBER, rank([MEMBER, LATER]))
    assert decide(cluster(states, needs_restore=why))[0].id == way


@pytest.mark.parametrize("lack", [{"log_lacks_writes": True}, {"unexplained": ("host://m1/etcd.db",)}])
def test_text_json_and_exit_code_agree_on_a_serving_cluster_that_lacks_writes(lack):
    answer = report(cluster("up", **lack))
    assert "Verdict: do nothing" in answer.text()
    assert (answer.document()["recommended"], answer.monitoring_code) == ("nothing", 10)


def restored(source, bump, objects, **more):
    return copy(source + bump + 50, 60, objects, bumped_to=source + bump, **{"ids": "xy"} | more)


@pytest.mark.parametrize("bump", [BUMP, sufficient_bump(2000, 1000), 2 * BUMP, unreachable_revision(1_800_000_000)])
def test_a_restore_continues_its_source_and_nothing_later_with_each_bump_of_runbook(bump):
    assert not has_more(MEMBER, restored(1000, bump, {"a": 10}))
    assert has_more(LATER, restored(990, bump, OBJECTS))


def test_without_dates_a_second_restore_by_hand_is_not_undone():
    member = copy(1000, 20, OBJECTS, presence=Presence.MEMBER, last_write=0)
    given_up = copy(2000, 1500, {"a": 10}, last_write=0)
    later = copy(2000, 1030, OBJECTS, last_write=0)
    assert rank([member, given_up]).chosen == member
    assert rank([member, later]).chosen == later


def test_a_backup_of_what_a_rollback_has_discarded_is_only_named():
    records = SwapRecord.from_markers(
        [Hit("/runs/r/swapped", modified_at=4000), Hit("/runs/r/back-1/swapped", modified_at=6000)]
    )
    brought_back = replace(LATER, source="host://m1/runs/r/back-1/snapshot.db", last_write=3900)
    discarded = restored(1000, BUMP, OBJECTS | {"c": BUMP + 1010})
    ranking = rank(records.mark_copies([discarded, brought_back]))
    assert ranking.chosen.source == brought_back.source
    assert [newer.source for newer in ranking.lacked] == [discarded.source]
    since = restored(2000, 2 * BUMP + 7, {"a": 10}, ids="vw", last_write=6001)
    assert rank(records.mark_copies([discarded, brought_back, since])).chosen == since


def test_the_end_of_each_history_comes_before_older_copies_so_that_it_gets_a_plan():
    series = [copy(2000 + day, 2200 + day, {"a": 10, "b": 990}) for day in range(9)]
    fork = copy(1500, 1600, {"a": 10, "c": 990})
    assert rank([MEMBER, *series, fork]).lacked[:2] == [series[-1], fork]


def test_what_came_before_the_source_of_a_restore_is_not_newer():
    member = restored(2000, 2 * BUMP, {"a": 10}, presence=Presence.MEMBER)
    older = copy(1000, 1100, OBJECTS)
    assert rank([member, older]).lacked == [older]
    assert rank([member, older, LATER]).lacked == []


@pytest.mark.parametrize("apart", [{"ca": b"new"}, {"at": "z"}])
def test_the_marks_of_a_restore_do_not_show_that_a_clone_has_replaced_the_original(apart):
    clone = restored(2000, BUMP, OBJECTS | {"b": 1500}, last_write=6000, **apart)
    assert rank([LATER, clone]).rivals == (clone, LATER)


@pytest.mark.parametrize(("other", "relation"), CASES.values(), ids=CASES)
@pytest.mark.parametrize("date", [0, 1, 10**9])
def test_no_date_makes_a_copy_continue_a_member(other, relation, date):
    assert relate(replace(other, last_write=date), MEMBER).relation is relation


def test_a_renewal_does_not_start_data_that_went_back():
    stopped = changed(cluster("stopped", needs_restore="it went back"), expired=("peer.crt",))
    assert [repair.files_only for repair in work_of(Cure.RENEW, stopped).repairs] == [True]
    for state in ("waits", "killed"):  # with valid certificates, these would serve by themselves
        work = work_of(Cure.RENEW, changed(cluster(state, needs_restore="it went back"), expired=("peer.crt",)))
        assert not work.repairs
        assert "stop etcd on m1" in work.by_hand[0]


def test_the_preparation_of_a_restore_does_not_start_data_that_went_back():
    moved_away = changed(cluster("killed"), no_manifest=("etcd",), stray="/root/etcd.yaml")
    assert work_of(Cure.SURVIVOR, moved_away).repairs
    work = work_of(Cure.SURVIVOR, replace(moved_away, needs_restore="it went back"))
    assert not work.repairs
    assert "systemctl stop kubelet" in work.by_hand[1]


BY_HAND = copy(1100, 110, {"a": 10, "new": 1050}, presence=Presence.MEMBER, last_write=9000)
STARTED_AGAIN = replace(BY_HAND, raft=replace(BY_HAND.raft, index=1200))
ABANDONED = {
    "an earlier restore": (BY_HAND, copy(2100, 110, {"a": 10, "x": 1900})),
    "an earlier restore with a bump": (BY_HAND, restored(2000, BUMP, {"a": 10, "x": 1900})),
    "an earlier restore whose clocks were ahead": (BY_HAND, copy(2100, 110, {"a": 10, "x": 1900}, last_write=9999)),
    "a restore that was undone by hand": (STARTED_AGAIN, restored(2000, BUMP, {"a": 10, "x": 1900})),
    "the history before, whose clocks were ahead": (BY_HAND, copy(2000, 2200, {"a": 10}, last_write=9999)),
}


@pytest.mark.parametrize(("member", "abandoned"), ABANDONED.values(), ids=ABANDONED)
def test_higher_revisions_do_not_let_an_abandoned_history_beat_a_member(member, abandoned):
    ranking = rank([member, abandoned])
    assert (ranking.chosen, ranking.lacked) == (member, [abandoned])


@pytest.mark.parametrize("presence", [Presence.MEMBER, Presence.NONE])
@pytest.mark.parametrize(("ca", "misfits"), [(b"ours", 1), (b"new", 2)])
def test_a_clone_of_the_disks_has_the_same_members_but_does_not_fit_the_hosts(presence, ca, misfits):
    original = replace(STARTED_AGAIN, presence=presence)
    clone = copy(2000, 2200, {"a": 10, "s": 1500}, at="z", ca=ca, term=3, misfits=misfits)
    ranking = rank([original, clone])
    assert (ranking.chosen, ranking.lacked) == (original, [clone])


def test_an_inherited_object_is_no_trace_of_a_restore_by_hand():
    by_hand = copy(52, 32, {"a": 22, "own": 45})  # its source had revision 29, but its index shows only 20
    other_history = restored(140, 2 * BUMP, {"a": 22, "x": 100})
    assert has_more(by_hand, other_history)
