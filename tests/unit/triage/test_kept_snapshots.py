"""The snapshot that a repair has taken is offered when the members' data is lost."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from runbook.model.step import Result
from runbook.survey.facts.snapshot import Source
from runbook.triage import kept_snapshots, other_data
from tests.support import members as real
from tests.unit.triage.sketches import cluster, decide


class LocalDisk:
    name = "m1"

    def download(self, path, out):
        out.write(Path(path).read_bytes())
        out.flush()


@pytest.mark.slow
def test_it_is_offered_unless_it_is_empty_damaged_or_older(tmp_path: Path) -> None:
    file = tmp_path / "runs/repair/before-repair.db"
    file.parent.mkdir(parents=True)
    with real.cluster(1) as (m,):
        m.put("/registry/namespaces/kube-system")
        empty = m.snapshot().read_bytes()
        revision = m.put("/registry/configmaps/kube-system/kubeadm-config")
        whole = m.snapshot().read_bytes()
    file.touch()
    find = other_data.FIND.replace(" /root /tmp /var/tmp /home/*", "")
    said = subprocess.check_output(["sh", "-c", find, "x", tmp_path / "etcd", "0", tmp_path / "runs"], text=True)

    def source(content: bytes, given: int = 0) -> str:
        file.write_bytes(content)
        c = cluster("wiped", survivor="", snapshot=Source("file:///s.db", revision=given) if given else Source())
        return decide(kept_snapshots.offered(c, [LocalDisk()], {"m1": Result(0, said)}))[0].source

    assert source(whole) == source(whole, revision - 1) == f"host://m1{file}"
    assert source(whole, revision) == "file:///s.db"
    assert source(empty) == source(whole[:-32] + bytes(32)) == ""
