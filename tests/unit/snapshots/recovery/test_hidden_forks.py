"""Databases that are past their own logs, beside purged logs, alarms and expired leases: which of them are named?"""

from __future__ import annotations

from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.restore.rollback_source import KeptData
from runbook.triage.history_contents import compared
from runbook.triage.member_data import judge
from tests.support.members import noted
from tests.unit.snapshots.recovery.test_passed_over import REELECTED, WHOLE, WIPED, Host, disks_of, recover, triage
from tests.unit.triage.sketches import cluster

LATER = Host("old", 30, 30, 3, log_term=3)
PURGED = Host("old", 60, 60, 3, log_term=3, first=40)
FORCED = Host("forced", 15, 25, 3)


@pytest.mark.parametrize(
    ("first", "others", "names"),
    [
        pytest.param(replace(FORCED, alarm=True), replace(LATER, database=0, first=10), ["m2", "m3"], id="used, alarm"),
        pytest.param(FORCED, replace(LATER, database=0, first=26), ["m2", "m3"], id="used, logs begin behind it"),
        pytest.param(replace(FORCED, log=0, revoke=25), replace(LATER, revoke=25), ["m1"], id="equal last deletion"),
        pytest.param(Host("forced", 28, 30, 3, log_term=3, first=24), PURGED, ["m1"], id="log begins after the fork"),
        pytest.param(Host("old", 0, 25, 3, alarm=True), LATER, [], id="only behind, alarm"),
        pytest.param(Host("old", 0, 25, 3, revoke=25), replace(LATER, revoke=25), [], id="only behind, deletion"),
    ],
)
def test_triage_and_the_run_name_what_no_log_vouches_for(tmp_path, first, others, names):
    account = recover(tmp_path / "run", first, others, others)
    assert noted(account).get("passed-over", {"names": []}) == {"names": names}
    assert list(triage(tmp_path, first, others, others).passed_over.names) == names


def test_the_newest_database_is_restored_although_older_ones_have_a_piece_of_log(tmp_path):
    hosts = (Host("old", 0, 40, 3), Host("old", 15, 25, 3), Host("old", 15, 25, 3))
    assert recover(tmp_path / "run", *hosts).revision == 38
    assert triage(tmp_path, *hosts).other_source.revision == 38


def test_a_named_member_passes_a_database_over_too(tmp_path):
    account = recover(tmp_path, Host("forced", 0, 40, 3), WHOLE, WHOLE, member="m2")
    assert noted(account)["passed-over"] == {"names": ["m1"]}


def test_triage_foresees_the_vote_against_a_database_of_an_earlier_term(tmp_path):
    hosts = (Host("old", 25, 22, 4, log_term=4), WIPED, Host("forced", 15, 28, 3))
    with pytest.raises(Refused):
        recover(tmp_path / "run", *hosts)
    assert triage(tmp_path, *hosts).histories == (("m3",), ("m1",))


@pytest.mark.parametrize(
    ("log", "own"),
    [(23, {("m1",): 20, ("m3", "m2"): 5}), (0, {("m1",): 20, ("m2",): 5, ("m3",): 5})],
    ids=["its log vouches for it", "it stands alone"],
)
def test_a_second_copy_does_not_hide_the_objects_of_a_history(tmp_path, log, own):
    hosts = (Host("forced", 0, 40, 3, removed=(2, 3)), replace(REELECTED, log=log), REELECTED)
    with disks_of(tmp_path, hosts) as disks:
        for disk in disks:
            disk.read_log()
        judged = judge(cluster("killed killed killed"), disks, {}, 0)
        assert {one.hosts: one.only.count for one in compared(judged, disks, "/registry")} == own


def test_a_rollback_names_no_member_with_the_same_database(tmp_path):
    with disks_of(tmp_path, [Host("old", 8, 30, 3)] * 3) as disks:
        for disk in disks:
            disk.read_log()
        kept = KeptData(disks, wiped=())
        assert kept.passed_over(kept.source()) == []
