"""``strategy: new-directory`` with real etcd, mounts and files."""

from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
STRATEGY = {"strategy": "new-directory"}
WAL = "/var/lib/etcd-wal/wal"


def shell(lab: Lab, text: str, host: str = "m1") -> str:
    return lab.exec(host, ["sh", "-ec", text], check=True).stdout


@pytest.mark.gate("labs", group="other-clusters")
def test_restore_and_finish(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=1), tmp_path)
    before, revision = shell(lab, f"cat {MANIFEST}"), responder.take_snapshot()
    inode = shell(lab, "stat -c %i /var/lib/etcd")
    responder.runbook("run", responder.write_plan(restore=STRATEGY), "--yes")
    run = responder.lines()[0]["run"]
    responder.assert_restored(revision + BUMP)
    assert shell(lab, f"cat {MANIFEST}") == before.replace(" path: /var/lib/etcd\n", f" path: /var/lib/etcd-{run}\n")
    assert shell(lab, f"stat -c %i /var/lib/.{run}.old") == inode
    responder.runbook("finish", run, "--yes")
    assert shell(lab, f"ls -A /var/lib | grep {run}").split() == [f"etcd-{run}"]
    assert f"/var/lib/etcd-{run}" in shell(lab, "cat /var/lib/etcd")


@pytest.mark.long
def test_a_restore_into_a_new_directory_can_be_undone_in_every_way_also_on_mount_points(
    fresh_lab: Callable[..., Lab], tmp_path: Path
) -> None:
    responder = LabDriver(lab := fresh_lab(nodes=3, wal_dir=WAL), tmp_path)
    for host in ("m2", "m3"):
        shell(lab, "mount --bind /var/lib/etcd /var/lib/etcd", host)
    revision, before = responder.take_snapshot(), responder.tree()
    original = shell(lab, f"cat {MANIFEST}", "m2")
    run = ("run", responder.write_plan(restore=STRATEGY, paths={"walDir": WAL}), "--yes")

    responder.kill_at(run, lambda line: line.get("step") == "StartEtcd")
    responder.runbook("rollback")
    responder.assert_old(revision)
    responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    assert responder.tree() == before

    responder.runbook(*run)
    responder.runbook("rollback", "--discard-writes")
    responder.assert_old(revision)
    assert shell(lab, f"cat {MANIFEST}", "m2") == original
    responder.runbook("rollback", "--to-restored", "--discard-writes")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    assert not [line for line in responder.tree() if "/.test-" in line]

    # What `kubeadm upgrade` does. The mount point is still a directory, so etcd itself must refuse.
    lab.exec("m2", ["sh", "-c", f"cat > /tmp/etcd.yaml; mv /tmp/etcd.yaml {MANIFEST}"], input=original, check=True)
    refused = "grep -rs 'not a directory' /var/log/pods || :"
    eventually("etcd refuses the old path", lambda: shell(lab, refused, "m2"))
    assert shell(lab, "ls -AF /var/lib/etcd", "m2").split() == ["member"]
