"""For each guard of the election, two fields that differ only in what it looks at. See ``tools/guard_removal.py``."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.hosts.programs.identity import ClusterMarks
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery.election import elect, gather_evidence
from runbook.snapshots.members.recovery.raft_order import Standing
from tests.support.written_disks import corrupt, member, member_without_log

either = pytest.mark.parametrize("guarded", [False, True])


def serving(one, serves=True):
    return replace(one, serves=serves)


def without_log(one):
    return replace(one, log=None)


def is_disputed(*candidates):
    return bool(elect(candidates).dispute)


def test_no_evidence_is_gathered_if_there_are_no_rival_histories():
    assert gather_evidence([SimpleNamespace(candidate=lambda: member_without_log(1))]) is None


@either
def test_a_majority_that_serves_prevails_unless_another_history_serves_too(guarded):
    ours = [serving(member(node, 30, configured=True)) for node in (1, 2)]
    assert is_disputed(*ours, serving(member(3, 40, history="b", configured=True), guarded)) == guarded


@either
def test_a_majority_that_serves_must_show_that_it_was_set_up(guarded):
    ours = [replace(member(node, 30, first=10), serves=True, shows_setup=not guarded) for node in (1, 2)]
    assert is_disputed(*ours, member(3, 40, first=10, history="b")) == guarded


@either
def test_a_restored_majority_prevails_unless_a_database_is_ahead_of_it(guarded):
    ours = [member(node, 30, restored=True, revision=5000) for node in (1, 2, 3)]
    old = member(4, 40, history="b", configured=True)
    assert is_disputed(*ours, old, member_without_log(5, applied=9, revision=9000 if guarded else 9)) == guarded


def test_logs_without_any_database_stay_in_dispute():
    logs = (member(node, 30, history=node, configured=True) for node in (1, 2))
    assert is_disputed(*(replace(one, database=Position()) for one in logs), member_without_log(3))


@either
def test_a_database_ahead_wins_unless_a_member_takes_writes(guarded):
    behind = replace(member(2, 25, configured=True), database=Position())
    assert is_disputed(without_log(member(1, 30, 3)), serving(behind, guarded)) == guarded


@either
def test_only_a_restore_shows_the_choice_between_two_kubernetes_clusters(guarded):
    ours = replace(member(1, 30, restored=not guarded), cluster_identity=ClusterMarks("a", set_up=True))
    assert (
        is_disputed(ours, replace(without_log(member(2, 20)), cluster_identity=ClusterMarks("b", set_up=True)))
        == guarded
    )


@pytest.mark.parametrize(
    ("old", "standing"),
    [
        (member(3, 20, configured=True), Standing.BEHIND),
        (member(3, 20, 3, configured=True), Standing.OTHER),
        (member(3, 90, first=80, revision=20), Standing.OTHER),
        (member(3, 20, configured=True, revision=900), Standing.OTHER),
        (member(3, 20, configured=True, voters=(3, 8, 9)), Standing.OTHER),
        (member(3, 20, configured=True, voters=(3,)), Standing.OTHER),
        (corrupt(member(3, 20, configured=True)), Standing.NO_LOG),
        (member(3, 55, first=50, history="b"), Standing.OTHER),
    ],
)
def test_an_old_member_is_judged_by_whether_it_can_be_an_earlier_state_of_the_winner(old, standing):
    assert elect([member(1, 60, first=50), member(2, 60, first=50), old], "m1").standing["m3"] is standing


@either
def test_databases_without_logs_must_share_a_member(guarded):
    other = member(2, 20, voters=(7, 8, 9) if guarded else (1, 2, 3))
    assert is_disputed(without_log(member(1, 30)), without_log(other)) == guarded


@either
def test_a_database_of_a_later_term_counts_only_without_a_log_of_its_own(guarded):
    later = corrupt(member(2, 25, commit=20, applied=25, applied_term=3))
    deposed = member(1, 30, commit=20, applied=20, revision=20)
    assert elect([deposed, later if guarded else without_log(later)]).winner == ("m1" if guarded else "m2")
