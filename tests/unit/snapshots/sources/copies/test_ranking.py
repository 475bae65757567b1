"""The ranking, on copies that are given by the revisions of their objects."""

import itertools
from dataclasses import replace

import pytest

from runbook.snapshots.sources.copies.copy import Copy, CopyKind, ObjectRevisions, SetupEvidence
from runbook.snapshots.sources.copies.ranking import rank
from runbook.snapshots.sources.copies.timing import Timing, judge_timing
from tests.support.inventories import packed

BUMP = 10**9


def copy(source, revision, day, objects, deleted=None, compacted=None, uid="ours", **more):
    writes = ObjectRevisions(packed(objects), packed(deleted or {}), revision if compacted is None else compacted)
    return Copy(source, revision=revision, last_write=day * 86400, uid=uid, writes=writes, **more)


MONDAY = copy("monday", 100, 1, {"a": 10, "b": 90})
TUESDAY = copy("tuesday", 200, 2, {"a": 10, "b": 90, "c": 150})
CASES = {
    "a later state": (copy("x", 300, 3, {"a": 250, "b": 90}), "x", []),
    "a deletion with its tombstone": (copy("x", 300, 3, {"a": 10, "b": 90}, {"c": 250}, 0), "x", []),
    "a restore of the last state": (copy("x", BUMP + 300, 3, {"a": 10, "c": 150}), "x", []),
    "a restore of an earlier state": (copy("x", BUMP + 120, 3, {"a": 10, "b": 90}), "x", ["tuesday"]),
    "the same without a bump": (copy("x", 120, 3, {"a": 10, "b": 90}), "x", ["tuesday"]),
    "the same at a higher revision": (copy("x", 300, 3, {"a": 10, "b": 90, "d": 110}), "x", ["tuesday"]),
    "an object is gone without a tombstone": (copy("x", 300, 3, {"a": 10, "b": 90}, {}, 0), "x", ["tuesday"]),
    "a restore that was given up": (copy("x", BUMP + 120, 1, {"a": 10, "b": 90, "d": BUMP + 110}), "tuesday", ["x"]),
    "an empty cluster in use": (
        copy("x", 900, 3, {"z": 5}, uid="new", evidence=SetupEvidence.WORKLOADS),
        "tuesday",
        [],
    ),
    "kubeadm-config was deleted": (copy("x", 300, 3, {"c": 150}, evidence=SetupEvidence.WORKLOADS), "x", []),
    "everything was deleted": (copy("x", 300, 3, {}, evidence=SetupEvidence.NONE), "tuesday", []),
    "a stranger's file": (copy("x", 300, 3, {"c": 150, "d": 250}, withheld="owner"), "tuesday", ["x"]),
    "a person's choice": (replace(MONDAY, source="x", obeyed="named"), "x", ["tuesday"]),
    "damage": (copy("x", 300, 3, {"d": 250}, unusable="cut"), "tuesday", []),
}


@pytest.mark.parametrize(("third", "chosen", "lacked"), CASES.values(), ids=CASES)
def test_the_ranking_follows_the_content_whatever_the_order_of_the_copies(third, chosen, lacked):
    for copies in itertools.permutations([MONDAY, TUESDAY, third]):
        ranking = rank(copies)
        assert (ranking.chosen.source, [one.source for one in ranking.lacked]) == (chosen, lacked)
        assert all(ranking.explain(one) for one in ranking.copies)


RESTORED = copy("x", BUMP + 120, 3, {"a": 10, "b": 90})
TIMINGS = {
    "a restore gave it up": (TUESDAY, RESTORED, Timing.GIVEN_UP),
    "it went on after the restored cluster's last write": (TUESDAY, replace(RESTORED, last_write=1), Timing.NEWER),
    "it has no date": (replace(TUESDAY, last_write=0), RESTORED, Timing.NEWER),
    "the chosen copy has no date": (TUESDAY, replace(RESTORED, last_write=0), Timing.NEWER),
    "it continues the chosen copy despite its date": (TUESDAY, replace(MONDAY, last_write=BUMP), Timing.NEWER),
    "only the date speaks against its revision": (TUESDAY, copy("x", 120, 3, {"a": 10, "b": 90}), Timing.NEWER),
    "a fork that has ended earlier": (TUESDAY, copy("x", 300, 3, {"a": 10, "b": 90, "d": 110}), Timing.OLDER),
    "the former cluster": (TUESDAY, copy("x", 50, 3, {"z": 5}, uid="rebuilt"), Timing.OLDER),
}


@pytest.mark.parametrize(("other", "chosen", "timing"), TIMINGS.values(), ids=TIMINGS)
def test_only_a_copy_that_may_have_later_writes_is_newer(other, chosen, timing):
    assert judge_timing(other, chosen) is timing


def test_no_copy_is_said_to_have_all_writes_of_a_copy_whose_revision_is_unknown():
    unread = Copy("unread", withheld="it was not read")
    assert rank([unread, MONDAY]).lacked == [unread]


def test_a_withheld_copy_cannot_make_the_others_look_empty():
    own = replace(MONDAY, evidence=SetupEvidence.WORKLOADS)
    assert rank([copy("planted", 900, 3, {}, uid="other", withheld="owner"), own]).chosen == own


def test_among_members_the_later_term_wins_and_equals_keep_their_order():
    ends = {"m1": (2, 90), "m2": (3, 80), "m3": (3, 80)}
    ranking = rank([Copy(name, history="one", log_end=end, revision=end[1]) for name, end in ends.items()])
    assert [one.source for one in ranking.copies] == ["m2", "m3", "m1"]


def test_a_snapshot_that_was_saved_while_the_api_was_down_does_not_beat_the_member():
    stored = Copy("stored", revision=190, last_write=TUESDAY.last_write + 3600, by_clock=True)
    ranking = rank([stored, replace(TUESDAY, kind=CopyKind.MEMBER)])
    assert (ranking.chosen.source, ranking.lacked) == ("tuesday", [])


def test_a_named_store_of_another_cluster_is_only_the_last_resort():
    named = copy("staging", 900, 3, {"z": 5}, uid="other", doubt="another CA")
    assert (rank([named, MONDAY]).chosen, rank([named]).chosen) == (MONDAY, named)
