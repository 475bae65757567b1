"""The database of a member that was forced into a new cluster, without the part of its log that shows that."""

import itertools
from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.control_plane.facts.cause import Cure
from runbook.operate.late_rollback.rollback_source import SetAsideData
from runbook.triage.way import LostWrites
from tests.support.members import notes_by_id
from tests.support.passed_over_disks import (
    DATABASE,
    LOG,
    REELECTED,
    WHOLE,
    WIPED,
    HostWithDisk,
    disks_of,
    recover,
    triage,
    with_lost_writes,
)
from tests.unit.triage.sketches import DELETED, cluster, decide, warnings


@pytest.mark.parametrize(
    "hosts",
    [
        (HostWithDisk("forced", 15, 40, 3), LOG, LOG),
        (HostWithDisk("forced", 15, 40, 2), LOG, LOG),
        (HostWithDisk("forced", 15, 23, 3), LOG, LOG),
        (HostWithDisk("forced", 15, 40, 3, removed=(2, 3)), LOG),
        (HostWithDisk("forced", 0, 40, 3, removed=(2,)), DATABASE, DATABASE),
    ],
    ids=["majority", "equal term", "lower index", "removals and one log", "a removal and no log"],
)
def test_evidence_of_another_history_is_a_dispute(tmp_path, hosts):
    with pytest.raises(Refused) as refused:
        recover(tmp_path, *hosts)
    assert refused.value.reference == "members-disagree"


@pytest.mark.parametrize(("log", "other"), [(0, LOG), (15, LOG), (0, DATABASE)])
def test_without_evidence_the_other_member_is_named(tmp_path, log, other):
    assert notes_by_id(recover(tmp_path, HostWithDisk("forced", log, 40, 3), other))["passed-over"] == {"names": ["m2"]}


def test_a_database_that_the_log_continues_passes_nobody_over(tmp_path):
    account = recover(tmp_path, HostWithDisk("old", 15, 22), LOG, LOG)
    assert (account.revision, account.complete, "passed-over" in notes_by_id(account)) == (23, True, False)


def test_the_database_that_a_majority_overrules_is_named(tmp_path):
    account = recover(tmp_path, HostWithDisk("forced", 15, 40, 3), WHOLE, WHOLE)
    assert (account.revision, notes_by_id(account)["passed-over"]) == (23, {"names": ["m1"]})


def test_equal_databases_pass_nobody_over(tmp_path):
    assert "passed-over" not in notes_by_id(recover(tmp_path, DATABASE, DATABASE, DATABASE))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hosts", "others"),
    [
        ((HostWithDisk("forced", 15, 40, 3), LOG, LOG), ("m2", "m3")),
        ((HostWithDisk("forced", 15, 40, 3, removed=(2, 3)), LOG, LOG), ("m2", "m3")),
        ((HostWithDisk("forced", 15, 40, 3), LOG, WHOLE), ("m3", "m2")),
        ((HostWithDisk("forced", 15, 40, 3), WHOLE, WIPED), ("m2",)),
        ((HostWithDisk("forced", 25, 40, 3), HostWithDisk("old", 24), HostWithDisk("old", 24)), ("m2", "m3")),
    ],
    ids=["two logs", "removals", "a log and a whole member", "a whole member", "the longest log"],
)
def test_triage_recommends_no_source_that_the_run_refuses(tmp_path, hosts, others):
    with pytest.raises(Refused) as refused:
        recover(tmp_path / "run", *hosts)
    assert refused.value.reference == "members-disagree"
    judged = triage(tmp_path, *hosts)
    assert decide(judged)[0].id is Cure.INVESTIGATE
    assert judged.histories == (("m1",), others)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("hosts", "names"),
    [
        ((HostWithDisk("forced", 15, 40, 3), LOG, WIPED), ["m2"]),
        ((HostWithDisk("old", 15, 40), WHOLE, WIPED), ["m2"]),
        ((HostWithDisk("forced", 0, 40, 3), DATABASE, WIPED), ["m2"]),
        ((HostWithDisk("forced", 15, 40, 3), WHOLE, WHOLE), ["m1"]),
        ((HostWithDisk("old", 15, 22), WHOLE, LOG), []),
        ((HostWithDisk("forced", 25, 40, 3), HostWithDisk("old", 24), WIPED), ["m2"]),
        ((HostWithDisk("forced", 0, 25), DATABASE, DATABASE), ["m2", "m3"]),
        ((HostWithDisk("forced", 15, 23, 3), REELECTED, WIPED), ["m1"]),
        ((HostWithDisk("forced", 0, 23, 3), REELECTED, REELECTED), ["m1"]),
        ((HostWithDisk("old", 0, 23, 3), REELECTED, REELECTED), []),
    ],
    ids=[
        "over a log",
        "over a whole member",
        "over a database",
        "overruled",
        "only behind",
        "the longest log",
        "equal figures",
        "overtaken",
        "overtaken by a majority",
        "only behind, without a log",
    ],
)
def test_triage_names_the_losses_that_the_run_warns_of(tmp_path, hosts, names):
    assert notes_by_id(recover(tmp_path / "run", *hosts)).get("passed-over", {"names": []}) == {"names": names}
    way = next(way for way in decide(triage(tmp_path, *hosts)) if way.id is Cure.SURVIVOR)
    assert way.open
    assert [name for loss in way.losses if loss.id == "passed-over" for name in loss.members] == names


@pytest.mark.parametrize(
    ("first", "names"), [(HostWithDisk("forced", 15, 40, 3), ["m1"]), (HostWithDisk("old", 15, 22), [])]
)
@pytest.mark.parametrize("named", ["", "m2"])
def test_a_rollback_knows_the_only_copy_of_the_overruled_writes(tmp_path, first, names, named):
    with disks_of(tmp_path, (first, WHOLE, WHOLE)) as disks:
        for disk in disks:
            disk.read_log()
        kept = SetAsideData(disks, wiped_hosts=())
        assert kept.find_passed_over_hosts(kept.choose_source(named)) == names


@pytest.mark.parametrize("log", [15, 25])
def test_a_rollback_takes_no_database_that_has_left_the_logs_of_a_majority_unless_it_is_named(tmp_path, log):
    with disks_of(
        tmp_path, (HostWithDisk("forced", log, 40, 3), HostWithDisk("old", 24), HostWithDisk("old", 24))
    ) as disks:
        for disk in disks:
            disk.read_log()
        with pytest.raises(Refused) as refused:
            SetAsideData(disks, wiped_hosts=()).choose_source()
        assert refused.value.reference == "members-disagree"
        kept = SetAsideData(disks, wiped_hosts=())
        assert kept.find_passed_over_hosts(kept.choose_source("m1")) == ["m2", "m3"]


@pytest.mark.parametrize("third", [HostWithDisk("old", 0, 22), HostWithDisk("old", 22, 22)], ids=str)
def test_no_history_has_a_member_with_writes_that_its_source_lacks(tmp_path, third):
    assert triage(tmp_path, HostWithDisk("forced", 15, 40, 3), LOG, third).histories == (("m1",), ("m3",), ("m2",))


def test_triage_does_not_recommend_the_only_database_if_it_contradicts_the_log(tmp_path):
    hosts = (HostWithDisk("forced", 15, 23, 2), LOG, LOG)
    with pytest.raises(Refused):
        recover(tmp_path / "run", *hosts)
    assert triage(tmp_path, *hosts).histories == (("m1",), ("m2", "m3"))


def test_the_overruled_member_is_named_also_if_the_others_need_no_restore(tmp_path):
    judged = triage(tmp_path, HostWithDisk("forced", 15, 40, 3), WHOLE, WHOLE)
    assert "passed-over" in dict(warnings(judged))
    serving = cluster("wiped up up", passed_over=judged.passed_over)
    way = decide(serving)[0]
    assert (way.id, way.losses) == (Cure.REPLACE, (LostWrites("passed-over", ("m1",)),))


def test_a_majority_vouches_only_for_its_own_history(tmp_path):
    account = recover(tmp_path, HostWithDisk("forced", 15, 40, 3), WHOLE, WHOLE)
    (said,) = (note["saw"] for note in account.notes if note["id"] == "majority")
    assert said.endswith("every write that a majority has acknowledged so far")


def test_a_point_in_time_names_the_overruled_member_too(tmp_path):
    judged = replace(triage(tmp_path, HostWithDisk("forced", 15, 40, 3), WHOLE, WHOLE), deletions=DELETED)
    way = next(way for way in decide(judged) if way.id is Cure.POINT)
    assert LostWrites("passed-over", ("m1",)) in way.losses


def test_a_short_log_does_not_put_its_database_into_a_history(tmp_path):
    judged = triage(tmp_path, HostWithDisk("forced", 15, 40, 3), DATABASE, HostWithDisk("old", 12, 25))
    assert judged.histories == (("m1",), ("m2",), ("m3",))


@pytest.mark.slow
@pytest.mark.parametrize("log", [0, 15])
@pytest.mark.parametrize("database", [23, 25, 40])
def test_every_member_with_a_lost_write_is_named(tmp_path, log, database):
    left = (
        REELECTED,
        replace(REELECTED, database=0),
        HostWithDisk("old", 0, 25, 3),
        HostWithDisk("old", 12, 25, 3),
        WIPED,
    )
    for number, others in enumerate(itertools.combinations_with_replacement(left, 2)):
        hosts, place = (HostWithDisk("forced", log, database, 3), *others), tmp_path / str(number)
        judged = triage(place / "triage", *hosts)
        if not judged.dispute:
            named = notes_by_id(recover(place, *hosts)).get("passed-over", {"names": []})["names"]
            assert with_lost_writes(place, hosts) <= set(named), others
            assert list((judged.other_source or judged).passed_over.names) == named, others
        has_database = {f"m{node}" for node, host in enumerate(hosts, 1) if host.database}
        for history in (history for history in judged.histories if has_database.intersection(history)):
            recover(place / history[0], *hosts, member=history[0])
            assert with_lost_writes(place / history[0], hosts).isdisjoint(history), others


OTHERS = (LOG, DATABASE, WHOLE, WIPED, HostWithDisk("old", 25, 18), HostWithDisk("old", 12, 25))


@pytest.mark.slow
@pytest.mark.parametrize(
    "first", [HostWithDisk("forced", 15, 40, 3), HostWithDisk("forced", 0, 40, 3), HostWithDisk("old", 15, 40)], ids=str
)
def test_triage_foresees_the_run_whatever_the_others_have_lost(tmp_path, first):
    for number, others in enumerate(itertools.combinations_with_replacement(OTHERS, 2)):
        judged = triage(tmp_path / f"triage-{number}", first, *others)
        if judged.dispute:
            with pytest.raises(Refused) as refused:
                recover(tmp_path / f"run-{number}", first, *others)
            assert refused.value.reference == "members-disagree", others
            assert len(judged.histories) > 1, others
        else:
            warning = notes_by_id(recover(tmp_path / f"run-{number}", first, *others)).get("passed-over", {"names": []})
            assert list((judged.other_source or judged).passed_over.names) == warning["names"], others
