"""``strategy: new-directory`` with real etcd, mounts and files."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import eventually
from tests.lab.kit import BUMP, Desk

pytestmark = pytest.mark.lab
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
STRATEGY = {"strategy": "new-directory"}
WAL = "/var/lib/etcd-wal/wal"


def shell(lab: Lab, text: str, host: str = "m1") -> str:
    return lab.exec(host, ["sh", "-ec", text], check=True).stdout


def test_restore_and_finish(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Desk(lab := fresh_lab(nodes=1), tmp_path)
    before, revision = shell(lab, f"cat {MANIFEST}"), desk.take_snapshot()
    inode = shell(lab, "stat -c %i /var/lib/etcd")
    desk.runbook("run", desk.write_plan(restore=STRATEGY), "--yes")
    run = desk.lines()[0]["run"]
    desk.assert_restored(revision + BUMP)
    assert shell(lab, f"cat {MANIFEST}") == before.replace(" path: /var/lib/etcd\n", f" path: /var/lib/etcd-{run}\n")
    assert shell(lab, f"stat -c %i /var/lib/.{run}.old") == inode
    desk.runbook("finish", run, "--yes")
    assert shell(lab, f"ls -A /var/lib | grep {run}").split() == [f"etcd-{run}"]
    assert f"/var/lib/etcd-{run}" in shell(lab, "cat /var/lib/etcd")


@pytest.mark.long
def test_a_directory_and_mount_points_through_all_ways_back(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Desk(lab := fresh_lab(nodes=3, wal_dir=WAL), tmp_path)
    for host in ("m2", "m3"):
        shell(lab, "mount --bind /var/lib/etcd /var/lib/etcd", host)
    revision, before = desk.take_snapshot(), desk.tree()
    original = shell(lab, f"cat {MANIFEST}", "m2")
    run = ("run", desk.write_plan(restore=STRATEGY, paths={"walDir": WAL}), "--yes")

    desk.kill_at(run, lambda line: line.get("step") == "StartEtcd")
    desk.runbook("rollback")
    desk.assert_old(revision)
    desk.runbook("finish", desk.lines()[0]["run"], "--yes")
    assert desk.tree() == before

    desk.runbook(*run)
    desk.runbook("rollback", "--discard-writes")
    desk.assert_old(revision)
    assert shell(lab, f"cat {MANIFEST}", "m2") == original
    desk.runbook("rollback", "--to-restored", "--discard-writes")
    desk.assert_restored(revision + BUMP)
    desk.runbook("finish", desk.lines()[0]["run"], "--yes")
    assert not [line for line in desk.tree() if "/.test-" in line]

    # What `kubeadm upgrade` does. The mount point is still a directory, so etcd itself must refuse.
    lab.exec("m2", ["sh", "-c", f"cat > /tmp/etcd.yaml; mv /tmp/etcd.yaml {MANIFEST}"], input=original, check=True)
    refused = "grep -rs 'not a directory' /var/log/pods || :"
    eventually("etcd refuses the old path", lambda: shell(lab, refused, "m2"))
    assert shell(lab, "ls -AF /var/lib/etcd", "m2").split() == ["member"]
