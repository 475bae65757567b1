"""Databases that are past their own logs, beside purged logs, alarms and expired leases: which of them are named?"""

from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.control_plane.facts.copies.history_contents import compare_histories
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.operate.late_rollback.rollback_source import SetAsideData
from runbook.triage.choices import list_choices
from runbook.triage.way import LostWrites
from tests.support.members import notes_by_id
from tests.support.passed_over_disks import (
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
from tests.unit.triage.sketches import cluster, situation

LATER = HostWithDisk("old", 30, 30, 3, log_term=3)
PURGED = HostWithDisk("old", 60, 60, 3, log_term=3, first=40)
FORCED = HostWithDisk("forced", 15, 25, 3)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "others", "names"),
    [
        pytest.param(replace(FORCED, alarm=True), replace(LATER, database=0, first=10), ["m2", "m3"], id="used, alarm"),
        pytest.param(FORCED, replace(LATER, database=0, first=26), ["m2", "m3"], id="used, logs begin behind it"),
        pytest.param(replace(FORCED, log=0, revoke=25), replace(LATER, revoke=25), ["m1"], id="equal last deletion"),
        pytest.param(
            HostWithDisk("forced", 28, 30, 3, log_term=3, first=24), PURGED, ["m1"], id="log begins after the fork"
        ),
        pytest.param(replace(FORCED, damaged=True), LATER, ["m1"], id="damaged"),
        pytest.param(replace(FORCED, log=0, damaged=True), LATER, ["m1"], id="damaged, without a log"),
        pytest.param(
            HostWithDisk("old", 30, 25, 3, log_term=3, damaged=True), LATER, [], id="damaged, with its whole log"
        ),
        pytest.param(HostWithDisk("old", 0, 25, 3, alarm=True), LATER, [], id="only behind, alarm"),
        pytest.param(
            HostWithDisk("old", 0, 25, 3, revoke=25), replace(LATER, revoke=25), [], id="only behind, deletion"
        ),
    ],
)
def test_triage_and_the_run_name_what_no_log_vouches_for(tmp_path, first, others, names):
    account = recover(tmp_path / "run", first, others, others)
    assert notes_by_id(account).get("passed-over", {"names": []}) == {"names": names}
    assert list(triage(tmp_path, first, others, others).passed_over.names) == names


def test_the_newest_database_is_restored_although_older_ones_have_a_piece_of_log(tmp_path):
    hosts = (HostWithDisk("old", 0, 40, 3), HostWithDisk("old", 15, 25, 3), HostWithDisk("old", 15, 25, 3))
    assert recover(tmp_path / "run", *hosts).revision == 38
    assert triage(tmp_path, *hosts).other_source.revision == 38


def test_the_notes_name_the_database_that_has_outvoted_the_elected_one(tmp_path):
    hosts = (HostWithDisk("forced", 0, 40, 3), HostWithDisk("old", 15, 25, 3), HostWithDisk("old", 15, 25, 3))
    notes = notes_by_id(recover(tmp_path, *hosts))
    assert with_lost_writes(tmp_path, hosts) == {"m1"}
    assert (notes["no-log"], notes["passed-over"]) == ({"name": "m2", "revision": 23}, {"names": ["m1"]})


def test_a_named_member_passes_a_database_over_too(tmp_path):
    account = recover(tmp_path, HostWithDisk("forced", 0, 40, 3), WHOLE, WHOLE, member="m2")
    assert notes_by_id(account)["passed-over"] == {"names": ["m1"]}


def test_triage_foresees_the_vote_against_a_database_of_an_earlier_term(tmp_path):
    hosts = (HostWithDisk("old", 25, 22, 4, log_term=4), WIPED, HostWithDisk("forced", 15, 28, 3))
    with pytest.raises(Refused):
        recover(tmp_path / "run", *hosts)
    assert triage(tmp_path, *hosts).histories == (("m3",), ("m1",))


@pytest.mark.parametrize(
    ("log", "own"),
    [(23, {("m1",): 20, ("m3", "m2"): 5}), (0, {("m1",): 20, ("m2",): 5, ("m3",): 5})],
    ids=["its log vouches for it", "it stands alone"],
)
def test_a_second_copy_does_not_hide_the_objects_of_a_history(tmp_path, log, own):
    hosts = (HostWithDisk("forced", 0, 40, 3, removed=(2, 3)), replace(REELECTED, log=log), REELECTED)
    with disks_of(tmp_path, hosts) as disks:
        for disk in disks:
            disk.read_log()
        judged = judge_disks(cluster("killed killed killed"), disks, {}, 0)
        assert {one.hosts: one.only.count for one in compare_histories(judged, disks, "/registry")} == own


def test_a_rollback_names_no_member_with_the_same_database(tmp_path):
    with disks_of(tmp_path, [HostWithDisk("old", 8, 30, 3)] * 3) as disks:
        for disk in disks:
            disk.read_log()
        kept = SetAsideData(disks, wiped_hosts=())
        assert kept.find_passed_over_hosts(kept.choose_source()) == []


RIVAL, BEHIND, RUINED = (
    HostWithDisk("forced", 0, 40, 3, removed=(2, 3)),
    HostWithDisk("old", 22, 22),
    replace(WHOLE, damaged=True),
)


@pytest.mark.parametrize(("second", "losses"), [(RUINED, [LostWrites("after-revision", revision=20)]), (WHOLE, [])])
def test_the_plan_of_a_history_names_the_writes_that_only_a_log_beside_a_damaged_database_has(tmp_path, second, losses):
    hosts = (RIVAL, second, BEHIND)
    with disks_of(tmp_path / "triage", hosts) as disks:
        for disk in disks:
            disk.read_log()
        judged = judge_disks(cluster("killed killed killed"), disks, {}, 0)
        judged = replace(judged, rivals=tuple(compare_histories(judged, disks, "/registry")))
    choice = next(one for one in list_choices(situation(judged)) if "m3" in one.history.hosts)
    assert list(choice.way.losses) == [LostWrites("other-cluster", ("m1",)), *losses]
    recover(tmp_path, *hosts, member=choice.history.read_from)
    assert ("m2" in with_lost_writes(tmp_path, hosts)) == bool(losses)


@pytest.mark.parametrize(
    ("first", "second", "advised"),
    [
        pytest.param(WHOLE, WHOLE, "freshest", id="one history"),
        pytest.param(WIPED, RUINED, "freshest", id="one history, damaged"),
        pytest.param(HostWithDisk("old", 0, 22, damaged=True), LOG, "freshest", id="a damaged database without a log"),
        pytest.param(
            HostWithDisk("old", 0, 10), replace(LOG, first=15), "freshest", id="an outdated database without a log"
        ),
        pytest.param(RIVAL, WHOLE, "m2", id="a dispute"),
        pytest.param(RIVAL, LOG, "", id="a dispute, only a log"),
        pytest.param(RIVAL, RUINED, "", id="a dispute, damaged"),
    ],
)
def test_a_member_that_is_behind_leads_to_the_source_with_the_newer_writes(tmp_path, first, second, advised):
    hosts = (first, second, BEHIND)
    source = notes_by_id(recover(tmp_path / "named", *hosts, member="m3"))["behind"]["source"]
    assert source.removeprefix("member://") == advised
    if advised:
        recover(tmp_path, *hosts, member=advised)
        assert "m2" not in with_lost_writes(tmp_path, hosts)


@pytest.mark.parametrize(
    "first", [HostWithDisk("old", 15, 40), HostWithDisk("old", 22, 25), HostWithDisk("forced", 15, 40, 3)], ids=str
)
def test_a_database_that_is_past_the_longest_log_leads_to_no_other_source(tmp_path, first):
    assert notes_by_id(recover(tmp_path, first, WHOLE, WIPED, member="m1"))["behind"] == {"source": ""}


def test_a_log_that_no_database_reaches_leads_to_no_other_source(tmp_path):
    hosts = (HostWithDisk("old", 22, 10), HostWithDisk("old", 30, 0, first=20), WIPED)
    assert notes_by_id(recover(tmp_path / "named", *hosts, member="m1"))["behind"] == {"source": ""}
    with pytest.raises(Refused):
        recover(tmp_path, *hosts)


def test_a_database_of_a_later_term_is_behind_a_log_with_more_entries(tmp_path):
    hosts = (HostWithDisk("forced", 15, 23, 3), HostWithDisk("old", 30, 30), HostWithDisk("old", 30, 30))
    source = notes_by_id(recover(tmp_path / "named", *hosts, member="m1"))["behind"]["source"]
    assert source
    recover(tmp_path, *hosts, member=source.removeprefix("member://"))
    assert with_lost_writes(tmp_path, hosts) == {"m1"}


def test_an_equal_log_is_not_called_newer(tmp_path):
    notes = notes_by_id(recover(tmp_path, LOG, HostWithDisk("old", 25, 26), WIPED, member="m2"))
    assert ("minority" in notes, "behind" in notes) == (True, False)


def test_triage_foresees_the_vote_of_a_database_without_a_log_that_ends_with_a_deletion(tmp_path):
    hosts = (replace(FORCED, log=0, revoke=25), replace(LATER, revoke=25), WIPED)
    with pytest.raises(Refused):
        recover(tmp_path / "run", *hosts)
    assert triage(tmp_path, *hosts).histories == (("m1",), ("m2",))
