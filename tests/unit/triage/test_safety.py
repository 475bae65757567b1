"""Made-up clusters in which the obvious repair would harm the good data."""

import contextlib
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies.member_data import judge_disks
from runbook.repair.sequence import build_procedure
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.triage.disk_reading import _with_alarms
from tests.unit.triage.sketches import cluster, decide, work_of


@pytest.mark.parametrize("third", ["no-ssh", "silent"])
def test_a_corrupt_member_without_a_login_is_removed_before_the_alarm_is_cleared(third: str) -> None:
    cluster_facts = _with_alarms(cluster(f"up up {third}"), {(3, "CORRUPT")})
    assert [way.id for way in decide(cluster_facts) if way.open] == [Cure.REPLACE]
    steps = [step.id() for step in build_procedure(work_of(Cure.REPLACE, cluster_facts).repairs, ("m1", "m2")).steps]
    assert steps[-3:-1] == ["RemoveMember-1", "DisarmCorrupt-1"]


@pytest.mark.parametrize("old_cluster_id", [1, 2])
def test_an_empty_majority_does_not_replace_the_last_good_disk(tmp_path: Path, old_cluster_id: int) -> None:
    with contextlib.ExitStack() as held:
        disks = [held.enter_context(contextlib.closing(CopiedDisk(tmp_path, f"m{number}"))) for number in (1, 2, 3)]
        for disk, cluster_id, revision in zip(disks, (1, 1, old_cluster_id), (900, 900, 50_000), strict=True):
            disk.log = replace(WalReader().log(), cluster_id=cluster_id, last_index=revision)
            disk.position = replace(disk.position, revision=revision)
        assert judge_disks(cluster("up up stopped"), disks, {"m1": True, "m2": True}, 0).has_quorum
        cluster_facts = judge_disks(cluster("up up stopped"), disks, {"m1": False, "m2": False}, 0)
    assert cluster_facts.dispute
    assert [way.id for way in decide(cluster_facts) if way.open] == [Cure.INVESTIGATE]
