"""The election, on logs that are written by hand: which history wins, and when nobody may guess."""

import json
from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.snapshots.etcd_files.format.position import Peer
from runbook.snapshots.etcd_files.wal import records
from runbook.snapshots.members.recovery.election import elect, elect_undisputed
from runbook.snapshots.members.recovery.raft_order import Standing
from tests.support.wal import proto
from tests.support.written_disks import THREE, corrupt, member, member_without_log, url, wiped


def refused(*candidates):
    with pytest.raises(Refused) as error:
        elect_undisputed(candidates)
    assert all(candidate.name in error.value.message for candidate in candidates), "each host's figures are shown"
    return error.value.reference


def test_the_term_decides_then_the_index_and_never_the_revision():
    old_leader = member(1, 100, commit=40, applied=40, revision=90)
    assert elect([old_leader, member(2, 50, 3, commit=40), member(3, 60, 3, commit=40)]).winner == "m3"
    assert elect([member(2, 60), member(1, 60)]).winner == "m1"


def test_only_intact_logs_of_voters_make_a_majority():
    assert elect([member(1, 50), member(2, 40), member_without_log(3)]).complete
    assert not elect([member(1, 50), member_without_log(2), member_without_log(3)]).complete
    assert not elect([member(1, 50), corrupt(member(2, 40))]).complete
    assert not elect([member(1, 50), member(4, 40)]).complete
    assert not elect([member(node, 50, voters=(1, 2, 3, 4)) for node in (1, 2)]).complete
    assert elect([member(1, 50, voters=(1,))]).complete


@pytest.mark.parametrize("last", [20, 3000], ids=["lower-revision", "higher-revision"])
@pytest.mark.parametrize("first", [1, 500], ids=["logs-overlap", "old-log-purged"])
def test_a_wiped_node_loses_with_the_old_ids_and_the_highest_term(first, last):
    chosen = elect([wiped(last), member_without_log(2), member(3, 900, first=first)])
    assert (chosen.winner, chosen.standing["m1"], chosen.complete) == ("m3", Standing.EMPTY, False)
    assert elect([wiped(last), member(2, 800, first=first), member(3, 900, first=first)]).complete


def test_a_wiped_node_is_used_only_by_name():
    assert refused(wiped(), member_without_log(2), member_without_log(3)) == "member-data-unreadable"
    chosen = elect([wiped(), member(2, 50), member(3, 50)], "m1")
    assert (chosen.winner, chosen.is_empty, chosen.complete) == ("m1", True, False)


def test_a_wiped_member_that_waits_for_its_peers_is_no_part_of_a_majority():
    chosen = elect([member(1, 3), member_without_log(2), member(3, 50)])
    assert (chosen.winner, chosen.standing["m1"], chosen.complete) == ("m3", Standing.EMPTY, False)


@pytest.mark.parametrize("real", [{"configured": True}, {"restored": True}, {"first": 100}], ids=str)
@pytest.mark.parametrize("first", [1, 500], ids=["logs-overlap", "old-log-purged"])
@pytest.mark.parametrize("term", [2, 9])
def test_a_real_cluster_of_one_is_data_and_competes_with_old_disks(real, first, term):
    alone = wiped(term=term, **real)
    assert elect([alone, member_without_log(2), member_without_log(3)]).winner == "m1"
    assert refused(alone, member(2, 900, 3, first=first), member(3, 900, 3, first=first)) == "members-disagree"


def test_wiped_members_that_found_each_other_do_not_replace_the_last_good_disk():
    for term in (2, 9):
        empty = [member(node, 50, term, history="wiped") for node in (1, 2)]
        assert refused(*empty, member(3, 900, 3, first=500)) == "members-disagree"
        assert refused(*empty, member(3, 900, 3)) == "members-disagree"


def test_a_member_that_was_down_for_long_is_passed_over_and_proves_nothing():
    chosen = elect([member(1, 100), member_without_log(2), member(3, 900, first=500)])
    assert (chosen.winner, chosen.standing["m1"], chosen.complete) == ("m3", Standing.BEHIND, False)


@pytest.mark.parametrize(
    "sign", [{"revision": 1_000_003}, {"voters": (1, 7)}, {"restored": True}, {"cluster": 7}], ids=str
)
def test_logs_without_an_overlap_are_refused_on_any_sign_of_a_restore_by_hand(sign):
    assert (
        refused(member(1, 100, history="b", **sign), member_without_log(2), member(3, 900, first=500))
        == "members-disagree"
    )


def test_a_database_of_a_later_term_beats_the_longer_log_of_a_deposed_leader():
    deposed, newer = member(1, 60, commit=40, applied=40), member_without_log(2, applied=45, term=3, revision=44)
    assert refused(deposed, newer) == "members-disagree"
    assert elect([deposed, newer], "m2").winner == "m2"
    assert elect([deposed, member_without_log(2, applied=39, term=2, revision=38)]).winner == "m1"


@pytest.mark.parametrize(
    ("log", "database", "wins"),
    [
        ({}, {}, True),
        ({"restored": True}, {}, False),
        ({"revision": 41}, {"applied": 50, "revision": 46}, False),
        ({"voters": (1, 2, 7)}, {}, False),
        ({"configured": True}, {}, False),
        ({}, {"applied": 39, "revision": 35}, False),
        ({}, {"revision": 1_000_040}, False),
    ],
)
def test_a_newer_database_wins_automatically_only_if_it_continues_the_deposed_leaders_log(log, database, wins):
    deposed = member(1, 60, **{"commit": 40, "applied": 40, "revision": 35} | log)
    members = member(2, 60).database.members
    newer = member_without_log(2, **{"applied": 45, "term": 3, "revision": 39, "members": members} | database)
    if wins:
        chosen = elect([deposed, newer])
        assert (chosen.winner, chosen.complete, chosen.standing["m1"]) == ("m2", False, Standing.BEHIND)
    else:
        assert refused(deposed, newer) == "members-disagree"


def test_without_any_log_the_newest_database_wins():
    chosen = elect(
        [
            member_without_log(1, applied=90, term=2, revision=80),
            member_without_log(2, applied=45, term=3, revision=80),
            member_without_log(3),
        ]
    )
    assert (chosen.winner, chosen.complete) == ("m2", False)


def test_a_log_that_is_damaged_at_its_beginning_does_not_stop_the_others():
    chosen = elect([corrupt(member(1, 3, applied=50, revision=50)), member(2, 50), member(3, 50)])
    assert (chosen.winner, chosen.complete) == ("m2", True)


def adding(node, address):
    change = proto(
        (1, 7), (2, records.ADD_NODE), (3, node), (4, json.dumps({"id": node, "peerURLs": [address]}).encode())
    )
    return lambda files: files.entry(51, 2, change, records.CONF_CHANGE).state(2, 0, 51)


@pytest.mark.parametrize("applied", [50, 51])
def test_a_member_that_etcd_rejected_is_no_voter(applied):
    chosen = elect([member(node, 50, then=adding(9, url(3)), applied=applied) for node in (1, 2)])
    assert (chosen.voters, chosen.complete) == (frozenset(THREE), True)


def test_a_member_that_was_added_after_the_database_is_a_voter():
    chosen = elect([member(node, 50, then=adding(9, url(9))) for node in (1, 2)])
    assert (chosen.voters, chosen.complete) == (frozenset([*THREE, 9]), False)


def test_a_promotion_that_the_database_has_missed_counts():
    one = member(1, 900, first=500)
    peers = {node: Peer(frozenset([url(node)]), learner=node != 1) for node in THREE}
    assert not elect([replace(one, database=replace(one.database, members=peers))]).complete


def test_a_forced_new_cluster_is_another_history_and_a_requested_removal_is_not():
    def removing(request):
        def write(files):
            for index, node in ((51, 2), (52, 3)):
                files.entry(index, 2, proto((1, request), (2, records.REMOVE_NODE), (3, node)), records.CONF_CHANGE)

        return write

    assert refused(member(1, 50, then=removing(0)), member(2, 50)) == "members-disagree"
    assert elect([member(1, 50, then=removing(7)), member(2, 50)]).winner == "m1"


def test_a_log_that_may_have_been_cut_is_no_part_of_a_majority():
    assert not elect([replace(member(1, 46), is_log_shortened=True), member(2, 45), member_without_log(3)]).complete
