"""The data looks lost, but is elsewhere. The printed commands bring back every write."""

from __future__ import annotations

import pytest

from runbook.lab.handle import WAL_DIR
from tests.faults.triage.damage import do
from tests.faults.triage.kit import Responder, Up

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def on(desk: Responder, line: str) -> None:
    desk.lab.exec("m1", ["sh", "-c", line], check=True)


def follow(desk: Responder, way: str) -> dict:
    found = desk.triage("-o", "plans")
    assert found["recommended"] == way
    desk.follow(found["ways"][way])
    return found


def test_a_disk_that_is_not_mounted(up: Up) -> None:
    desk = up(nodes=1)
    do(desk, "stop m1")
    on(desk, "mkdir -p /srv/.disk && mv /var/lib/etcd/member /srv/.disk/")
    on(desk, "echo '/srv/.disk /var/lib/etcd none bind,nofail 0 0' >> /etc/fstab")
    do(desk, "start_empty m1")
    assert "data-disk" in desk.runbook("preview", "--check", desk.write_plan(), "--output=json", code=3).stdout
    follow(desk, "investigate")
    follow(desk, "restart")
    desk.assert_whole()


def test_a_data_directory_on_no_volume(up: Up) -> None:
    desk = up(nodes=1)
    do(desk, "stop m1")
    on(desk, f"sed -i -E 's#(--data-dir=| path: )/var/lib/etcd$#&-restored#' {MANIFEST}")
    on(desk, "crictl pods -q | xargs -r crictl stopp")  # without an API server, the kubelet would keep the old pod
    do(desk, "start_empty m1")
    follow(desk, "investigate")
    on(desk, f"sed -i s/-restored// {MANIFEST}")
    follow(desk, "restart")
    desk.assert_whole()


def test_data_that_was_deleted_under_a_running_etcd(up: Up) -> None:
    desk = up(nodes=1)
    on(desk, "rm -r /var/lib/etcd/member")
    assert follow(desk, "investigate")["members"][0]["data"] == "unknown"
    follow(desk, "survivor")
    desk.assert_whole()


def test_the_snapshot_of_a_repair(up: Up) -> None:
    desk = up(nodes=1)
    do(desk, "space_alarm m1")
    repair = desk.triage("-o", "plans")["ways"]["clear-alarm"]
    desk.follow(repair)
    do(desk, "stop m1", "wipe m1")
    assert desk.triage("--snapshot", desk.snapshot)["ways"]["survivor"]["source"].endswith("/before-repair.db")
    follow(desk, "snapshot")
    desk.assert_whole()


@pytest.mark.parametrize("wal_dir", ["", WAL_DIR])
def test_the_old_data_of_a_restore(up: Up, wal_dir: str) -> None:
    desk = up(nodes=1, wal_dir=wal_dir)
    desk.runbook("run", desk.write_plan(paths={"walDir": wal_dir}), "--yes")
    do(desk, "stop m1")
    on(desk, f"rm -rf /var/lib/etcd/member {WAL_DIR}/*")
    found = follow(desk, "survivor")
    assert found["ways"]["snapshot"]["source"].endswith("/snapshot.db")
    assert "only the log had" not in found["ways"]["survivor"]["loses"], "its log was found too"
    desk.assert_whole()
