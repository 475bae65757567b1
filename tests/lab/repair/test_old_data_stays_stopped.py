"""A member whose data went back in time is not started by another repair."""

import json

import pytest

from runbook.lab import Lab
from tests.lab.addresses import move
from tests.lab.conftest import NAME
from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import STOP, expire_certificates, run_on_host, triage
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.gate("labs", most=1)]
LATE = "/registry/configmaps/default/late"
GO_BACK = "cd /var/lib; mkdir etcd-from-backup; mv etcd/member etcd-from-backup; mv stale etcd/member"


@pytest.fixture
def responder(tmp_path):
    lab = Lab.up(NAME, nodes=1)
    yield LabDriver(lab, tmp_path)
    lab.down()


def write_after_a_copy(responder):
    run_on_host(responder.lab, "m1", f"{STOP}; cp -a /var/lib/etcd/member /var/lib/stale; systemctl start kubelet")
    eventually("etcd takes a write", lambda: responder.etcdctl("m1", "put", LATE, "{}"))


def offered_move(responder, plans):
    report, _ = triage(responder, "-o", plans)
    assert report["recommended"] == "investigate"
    (way,) = [way for way in report["ways"] if way["id"] == "readdress"]
    assert way["plan"], way
    return way


def assert_moved_with_the_write(responder):
    assert json.loads(responder.etcdctl("m1", "get", LATE, "-w", "json")).get("count") == 1
    assert "https://10.0.1.20:2380" in responder.etcdctl("m1", "member", "list")


def test_a_renewal_leaves_old_data_stopped_until_the_newer_copy_is_restored(responder, tmp_path):
    lab = responder.lab
    write_after_a_copy(responder)
    run_on_host(lab, "m1", "systemctl stop kubelet")
    expire_certificates(lab)
    run_on_host(lab, "m1", GO_BACK)

    report, _ = triage(responder, "-o", tmp_path / "first")
    assert report["recommended"] == "renew-certificates"
    responder.runbook("run", report["ways"][0]["plan"], "--yes")
    assert not run_on_host(lab, "m1", "crictl ps -q --name '^etcd$'")

    report, _ = triage(responder, "-o", tmp_path / "second")
    assert "etcd-from-backup" in report["ways"][0]["source"]
    responder.runbook("run", report["ways"][0]["plan"], "--yes")
    assert json.loads(responder.etcdctl("m1", "get", LATE, "-w", "json"))["count"] == 1


@pytest.mark.parametrize("newer", ["directory", "snapshot"])
def test_a_move_restores_the_newer_copy_instead_of_starting_old_data(responder, tmp_path, newer):
    lab = responder.lab
    write_after_a_copy(responder)
    if newer == "snapshot":
        run_on_host(lab, "m1", "mkdir -p /var/backups")
        responder.etcdctl("m1", "snapshot", "save", "/var/backups/etcd.db")
        run_on_host(lab, "m1", f"{STOP}; {GO_BACK}; rm -r etcd-from-backup")
    else:
        run_on_host(lab, "m1", f"{STOP}; {GO_BACK}")
    move(lab, m1="10.0.1.20")

    responder.runbook("run", offered_move(responder, tmp_path / "plans")["plan"], "--yes")
    assert_moved_with_the_write(responder)


def test_a_manifest_that_was_moved_away_comes_back_without_a_start(responder, tmp_path):
    write_after_a_copy(responder)
    run_on_host(
        responder.lab, "m1", f"{STOP}; {GO_BACK}; mv /etc/kubernetes/manifests/etcd.yaml /root; systemctl start kubelet"
    )

    report, _ = triage(responder, "-o", tmp_path / "first")
    assert not report["ways"][0]["plan"]
    assert "systemctl stop kubelet" in json.dumps(report["ways"][0])
    run_on_host(responder.lab, "m1", "systemctl stop kubelet; mv /root/etcd.yaml /etc/kubernetes/manifests")

    report, _ = triage(responder, "-o", tmp_path / "second")
    responder.runbook("run", report["ways"][0]["plan"], "--yes")
    assert json.loads(responder.etcdctl("m1", "get", LATE, "-w", "json")).get("count") == 1
