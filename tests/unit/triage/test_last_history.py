"""A history is recommended only if all others are proven lost."""

from dataclasses import replace

import pytest

from runbook.control_plane.facts import saved
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.history_contents import compare_histories
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.control_plane.facts.records.etcd import LastHistory, MemberDataState
from runbook.control_plane.facts.records.snapshot import FoundCopy, SnapshotCandidate
from runbook.snapshots.sources.copies.copy import CopyKind, CopyState
from runbook.triage.choices import find_only_choice
from runbook.triage.last_history import with_last_history
from runbook.triage.run import replay
from tests.support.passed_over_disks import WIPED, HostWithDisk, disks_of
from tests.support.split_histories import split_cluster
from tests.unit.triage.sketches import changed, cluster, decide, facts_of, situation

FORCED = HostWithDisk("forced", 0, 40, 3, removed=(2, 3))
RUINED = HostWithDisk("old", 25, 25, damaged=True)
BACKUP = FoundCopy("file:///b.db", CopyKind.BACKUP, CopyState.VERIFIED, "", snapshot=SnapshotCandidate("file:///b.db"))


def examined(place, third=RUINED, change=lambda c: c):
    with disks_of(place, (FORCED, WIPED, third)) as disks:
        for disk in disks:
            disk.read_log()
        cluster_facts = judge_disks(
            changed(cluster("killed wiped killed"), 2, has_database=bool(third.database)), disks, {}, 0
        )
        assert cluster_facts.dispute
        return with_last_history(
            change(replace(cluster_facts, rivals=tuple(compare_histories(cluster_facts, disks, "/registry")))), disks
        )


@pytest.mark.parametrize("third", [RUINED, HostWithDisk("old", 25)], ids=["damaged", "gone"])
def test_the_only_usable_history_is_recommended(tmp_path, third):
    file = tmp_path / saved.FILE_NAME
    file.write_text(saved.serialize(facts_of(examined(tmp_path, third))))
    report = replay(saved.read(file), file)
    way = report.ways[0]
    assert (way.id, way.source, report.histories) == (Cure.SURVIVOR, "member://m1?force=true", ())
    assert way.losses[0].members == ("m3",)
    assert "old/25" in way.loses
    assert "histories-compete" not in [problem.id for problem in report.situation.analysis.problems]


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda c: changed(c, 2, fault="not-read"), id="the database was not read"),
        pytest.param(lambda c: changed(c, 2, answers=True), id="its etcd still answers"),
        pytest.param(lambda c: changed(c, 1, data=MemberDataState.UNKNOWN), id="a member was not read"),
        pytest.param(lambda c: replace(c, silent_hosts=("cp4",)), id="a host is silent"),
        pytest.param(lambda c: replace(c, copies=(BACKUP,)), id="its log may continue a backup"),
    ],
)
def test_without_a_proof_a_person_chooses(tmp_path, change):
    cluster_facts = examined(tmp_path, change=change)
    assert (cluster_facts.last_history, decide(cluster_facts)[0].id) == (None, Cure.INVESTIGATE)


def test_two_usable_histories_stay_a_choice(tmp_path):
    assert examined(tmp_path, replace(RUINED, damaged=False)).last_history is None


def test_the_other_members_join_the_last_history_if_it_has_a_quorum():
    cluster_facts = changed(cluster("forced wiped killed"), 2, data=MemberDataState.DAMAGED)
    cluster_facts = replace(
        split_cluster(cluster_facts, "m1", "m3", knows="m1"),
        last_history=LastHistory(("m1",), "m3 has no usable database"),
    )
    assert decide(cluster_facts)[0].id is Cure.REPLACE
    assert list(map(str, find_only_choice(situation(cluster_facts)).work.repairs)) == [
        "fence m3",
        "restart m1",
        "add m2",
        "add m3",
    ]
