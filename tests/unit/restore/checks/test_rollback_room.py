"""The room for a rollback is judged alike, wherever the snapshot lies."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.finding import Severity
from runbook.plan.plan import Snapshot
from tests.support.broken_clusters import with_free_space
from tests.support.healthy_cluster import PLAN, change_answer, findings, fixed_answer

GIB, MIB = 1 << 30, 1 << 20
FREE_BLOCKS = (2 * GIB + 128 * MIB + 512 * MIB + 16 * MIB) // 4096
"""Enough to restore a snapshot of 1 GiB, but not to roll that back."""


@pytest.mark.slow
@pytest.mark.parametrize("is_on_host", [False, True], ids=["local", "on a host"])
def test_the_snapshots_size_counts_against_the_room_for_a_rollback(tmp_path: Path, is_on_host: bool) -> None:
    file = tmp_path / "etcd.db"
    with file.open("wb") as sparse:
        sparse.truncate(GIB)
    snapshot = Snapshot(str(file), file)
    if is_on_host:
        snapshot = Snapshot("host://m2/opt/etcd.db", Path("/opt/etcd.db"), node="m2")
    disks = with_free_space(f"1 4096 2621440 {FREE_BLOCKS} 9 9999\n" * 2, on="")
    size_on_host = change_answer(lambda words: words[0] == "stat", fixed_answer(f"{GIB}\n"), on="m2")

    all_findings = findings(disks, size_on_host, plan=replace(PLAN, snapshot=snapshot))

    assert {finding.severity for finding in all_findings if finding.check == "DiskSpace"} == {Severity.OK}
    warnings = [finding for finding in all_findings if (finding.check, finding.severity) == ("WayBack", Severity.WARNS)]
    assert [finding.host for finding in warnings] == ["m1", "m2", "m3"]
