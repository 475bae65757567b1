"""The data looks lost, but is elsewhere. The printed commands bring back every write."""

import pytest

from runbook.lab.handle import WAL_DIR
from tests.lab.faults.triage.damage import do
from tests.lab.faults.triage.fixture_types import Up
from tests.support.driver.lab import LabDriver

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def on(responder: LabDriver, line: str) -> None:
    responder.lab.exec("m1", ["sh", "-c", line], check=True)


def follow(responder: LabDriver, way: str) -> dict:
    found = responder.triage("-o", "plans")
    assert found["recommended"] == way
    responder.follow(found["ways"][way])
    return found


def test_an_unmounted_data_disk_leads_to_mounting_it_and_a_restart(up: Up) -> None:
    responder = up(nodes=1)
    do(responder, "stop m1")
    on(responder, "mkdir -p /srv/.disk && mv /var/lib/etcd/member /srv/.disk/")
    on(responder, "echo '/srv/.disk /var/lib/etcd none bind,nofail 0 0' >> /etc/fstab")
    do(responder, "start_empty m1")
    assert (
        "data-disk" in responder.runbook("preview", "--check", responder.write_plan(), "--output=json", code=3).stdout
    )
    follow(responder, "investigate")
    follow(responder, "restart")
    responder.assert_whole()


def test_a_data_directory_on_no_volume_leads_to_a_correction_and_a_restart(up: Up) -> None:
    responder = up(nodes=1)
    do(responder, "stop m1")
    on(responder, f"sed -i -E 's#(--data-dir=| path: )/var/lib/etcd$#&-restored#' {MANIFEST}")
    on(responder, "crictl pods -q | xargs -r crictl stopp")  # without an API server, the kubelet would keep the old pod
    do(responder, "start_empty m1")
    follow(responder, "investigate")
    on(responder, f"sed -i s/-restored// {MANIFEST}")
    follow(responder, "restart")
    responder.assert_whole()


def test_data_that_was_deleted_under_a_running_etcd_is_recovered(up: Up) -> None:
    responder = up(nodes=1)
    on(responder, "rm -r /var/lib/etcd/member")
    assert follow(responder, "investigate")["members"][0]["data"] == "unknown"
    follow(responder, "survivor")
    responder.assert_whole()


def test_the_snapshot_that_a_repair_saved_is_offered_as_a_source(up: Up) -> None:
    responder = up(nodes=1)
    do(responder, "space_alarm m1")
    repair = responder.triage("-o", "plans")["ways"]["clear-alarm"]
    responder.follow(repair)
    do(responder, "stop m1", "wipe m1")
    assert responder.triage("--snapshot", responder.snapshot)["ways"]["survivor"]["source"].endswith(
        "/before-repair.db"
    )
    follow(responder, "snapshot")
    responder.assert_whole()


@pytest.mark.parametrize("wal_dir", ["", WAL_DIR])
def test_the_old_data_that_a_restore_kept_is_offered_as_a_source(up: Up, wal_dir: str) -> None:
    responder = up(nodes=1, wal_dir=wal_dir)
    responder.runbook("run", responder.write_plan(paths={"walDir": wal_dir}), "--yes")
    do(responder, "stop m1")
    on(responder, f"rm -rf /var/lib/etcd/member {WAL_DIR}/*")
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "snapshot", "the old data has the writes that the restore has given up"
    assert found["ways"]["snapshot"]["source"].endswith("/snapshot.db")
    (old_data,) = (copy for copy in found["copies"] if copy["kind"] == "set-aside")
    assert old_data["state"] == "verified", "its log was found too"
    responder.follow(old_data)
    responder.assert_whole()
