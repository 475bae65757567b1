"""A late rollback's own estimate of room follows ``--ignore-check disk-space``, in a real shell."""

import os
import struct
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.plan import IgnoredCheck
from runbook.plan.step import Target
from runbook.restore.actions.source_snapshot import take_snapshot
from runbook.snapshots.etcd_files.wal.source import ReplaySource
from tests.support.healthy_cluster import PLAN, RUN_INPUTS

DATABASE = struct.pack("=24xI28xQ", 4096, 2).ljust(8192, b"\0")
STAT_OF_A_FULL_DISK = '#!/bin/sh\nif [ "$1" = -f ]; then echo 4096 1 1000; else command -p stat "$@"; fi\n'


@pytest.mark.parametrize(
    ("option", "entry", "code"), [("quota", "chain", 28), ("disk-space", "chain", 0), ("quota", "disk-space", 0)]
)
def test_a_disk_that_looks_full_stops_the_snapshot_unless_the_check_is_ignored(
    tmp_path: Path, option: str, entry: str, code: int
) -> None:
    for name in ("member/snap/db", "member/wal/0.wal"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_bytes(DATABASE)
    (tmp_path / "stat").write_text(STAT_OF_A_FULL_DISK)
    (tmp_path / "stat").chmod(0o755)
    source = ReplaySource(
        data=str(tmp_path),
        wal="",
        work=f"{tmp_path}/work",
        out=f"{tmp_path}/snapshot.db",
        server="false",
        index=1,
        file="0.wal",
        offset=0,
        record="",
        beyond=(),
        quota=0,
        gently=False,
    )
    target = Target(replace(PLAN, ignore_checks=(IgnoredCheck(entry),)), RUN_INPUTS.ignoring([option]), PLAN.nodes[0])
    env = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(
        take_snapshot(target, source).unmasked_argv(), env=env, capture_output=True, text=True, check=False
    )
    assert (done.returncode, Path(source.out).exists()) == (code, not code)
    assert ("--ignore-check disk-space" in done.stderr) == bool(code)
