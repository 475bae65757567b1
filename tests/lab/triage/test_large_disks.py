"""Triage reads a large disk only when its answer depends on the data."""

import re
from pathlib import Path

import pytest

from tests.support import production_data
from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import STOP, expire_certificates, run_on_host, triage, wipe
from tests.support.patience import eventually

pytestmark = [pytest.mark.lab, pytest.mark.long]
LITTLE = 5_000_000
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
METRICS = "python3 -c \"import urllib.request as u; print(u.urlopen('http://127.0.0.1:2381/metrics').read().decode())\""


@pytest.fixture
def responder(fresh_lab, tmp_path):
    made = LabDriver(fresh_lab(nodes=3), tmp_path)
    run_on_host(made.lab, "m1", f"{KUBECTL} create namespace shop && {KUBECTL} delete namespace shop")
    made.put("/marked", "the value to damage")
    production_data.fill(made.lab, 12)
    return made


def proofs(report):
    return [m["verified_by"] or m["data"] for m in report["members"]]


def gaps(report):
    return {gap["id"] for gap in report["not_checked"]}


def scans(responder, host="m2") -> int:
    return int(
        re.search(r"etcd_mvcc_hash_rev_duration_seconds_count (\d+)", run_on_host(responder.lab, host, METRICS))[1]
    )


def test_a_healthy_cluster_is_verified_by_its_hashes(responder, monkeypatch):
    before = scans(responder)
    report, _ = triage(responder, "--exit-code", code=None)
    assert (report["recommended"], proofs(report), scans(responder)) == ("nothing", ["unknown"] * 3, before)
    assert "large-disk" in gaps(report)

    report, spent = triage(responder, "-o", responder.home)
    assert (report["recommended"], proofs(report), scans(responder)) == ("nothing", ["hashes"] * 3, before + 1)
    assert spent < LITTLE
    (way,) = (way for way in report["ways"] if way["id"] == "point-in-time")
    assert "namespace/shop" in Path(way["plan"]).read_text()

    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1") - 1))
    eventually(
        "all have compacted", lambda: proofs(triage(responder, "--exit-code", code=None)[0]) == ["hashes"] * 3, 120
    )
    assert proofs(triage(responder, "--deep")[0]) == ["disk"] * 3
    assert not (responder.home / "state/copies").exists()

    monkeypatch.setenv("TMPDIR", str(responder.home / "gone"))
    report, _ = triage(responder, "--deep")
    assert (report["recommended"], scans(responder)) == ("nothing", before + 2)
    assert "no-room" in gaps(report)


def test_a_stopped_or_wiped_member_needs_no_database(responder):
    run_on_host(responder.lab, "m3", STOP)
    eventually("two have a leader", lambda: responder.get("m1", "/marked"))
    production_data.fill(responder.lab, 14, seed=1)
    before = scans(responder)
    report, spent = triage(responder)
    assert (report["recommended"], spent < LITTLE, scans(responder)) == ("restart", True, before)
    run_on_host(responder.lab, "m3", "systemctl start kubelet")
    responder.lab.wait_healthy(120)

    wipe(responder.lab, "m1")
    eventually("an empty etcd runs", lambda: responder.revision("m1"))
    report, spent = triage(responder)
    assert (report["recommended"], proofs(report)) == ("replace-member", ["empty-cluster", "hashes", "hashes"])
    assert spent < LITTLE


def test_a_dead_cluster_is_restarted_unread(responder):
    for host in responder.lab.nodes:
        run_on_host(responder.lab, host.name, STOP)
    report, spent = triage(responder, "-o", responder.home)
    assert (report["recommended"], spent < LITTLE) == ("restart", True)


def test_expired_certificates_need_no_database(responder):
    expire_certificates(responder.lab)
    report, spent = triage(responder)
    assert (report["recommended"], spent < LITTLE) == ("renew-certificates", True)


def test_data_is_given_up_only_after_the_disks_were_read(responder, monkeypatch):
    database = "/var/lib/etcd/member/snap/db"
    for found in run_on_host(responder.lab, "m2", f"grep -aob 'value to damage' {database}").splitlines():
        run_on_host(
            responder.lab, "m2", f"printf V | dd of={database} bs=1 seek={found.partition(':')[0]} conv=notrunc"
        )
    report, _ = triage(responder)
    assert (report["recommended"], proofs(report)[::2]) == ("replace-member", ["disk", "disk"])
    assert proofs(report)[1] in ("damaged", "corrupt"), "its own log shows it, or else the other databases"
    monkeypatch.setenv("TMPDIR", str(responder.home / "gone"))
    report, _ = triage(responder)
    assert report["recommended"] == "investigate"
    assert "no-room" in gaps(report)


@pytest.mark.parametrize("units", ["", "etcd"])
def test_each_supervisor_shows_the_kept_hashes(fresh_lab, tmp_path, units):
    responder = LabDriver(fresh_lab(nodes=3, units=units), tmp_path)
    responder.lab.fill(objects=0, mb=3)
    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1") - 1))
    eventually(
        "all have compacted", lambda: proofs(triage(responder, "--exit-code", code=None)[0]) == ["hashes"] * 3, 30
    )
