"""Triage reads a large disk only when its answer depends on the data."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.lab.conftest import eventually
from tests.lab.kit import Desk
from tests.support import production_data
from tests.support.large_cluster import STOP, expire, on, triage, wipe

pytestmark = [pytest.mark.lab, pytest.mark.long]
LITTLE = 5_000_000
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
METRICS = "python3 -c \"import urllib.request as u; print(u.urlopen('http://127.0.0.1:2381/metrics').read().decode())\""


@pytest.fixture
def desk(fresh_lab, tmp_path):
    made = Desk(fresh_lab(nodes=3), tmp_path)
    on(made.lab, "m1", f"{KUBECTL} create namespace shop && {KUBECTL} delete namespace shop")
    made.put("/marked", "the value to damage")
    production_data.fill(made.lab, 12)
    return made


def proofs(report):
    return [m["verified_by"] or m["data"] for m in report["members"]]


def gaps(report):
    return {gap["id"] for gap in report["not_checked"]}


def scans(desk, host="m2") -> int:
    return int(re.search(r"etcd_mvcc_hash_rev_duration_seconds_count (\d+)", on(desk.lab, host, METRICS))[1])


def test_a_healthy_cluster_is_verified_by_its_hashes(desk, monkeypatch):
    before = scans(desk)
    report, _ = triage(desk, "--exit-code", code=None)
    assert (report["recommended"], proofs(report), scans(desk)) == ("nothing", ["unknown"] * 3, before)
    assert "large-disk" in gaps(report)

    report, spent = triage(desk, "-o", desk.home)
    assert (report["recommended"], proofs(report), scans(desk)) == ("nothing", ["hashes"] * 3, before + 1)
    assert spent < LITTLE
    (way,) = (way for way in report["ways"] if way["id"] == "point-in-time")
    assert "namespace/shop" in Path(way["plan"]).read_text()

    desk.etcdctl("m1", "compact", "--physical", str(desk.revision("m1") - 1))
    eventually("all have compacted", lambda: proofs(triage(desk, "--exit-code", code=None)[0]) == ["hashes"] * 3, 120)
    assert proofs(triage(desk, "--deep")[0]) == ["disk"] * 3
    assert not (desk.home / "state/copies").exists()

    monkeypatch.setenv("TMPDIR", str(desk.home / "gone"))
    report, _ = triage(desk, "--deep")
    assert (report["recommended"], scans(desk)) == ("nothing", before + 2)
    assert "no-room" in gaps(report)


def test_a_stopped_or_wiped_member_needs_no_database(desk):
    on(desk.lab, "m3", STOP)
    eventually("two have a leader", lambda: desk.get("m1", "/marked"))
    production_data.fill(desk.lab, 14, seed=1)
    before = scans(desk)
    report, spent = triage(desk)
    assert (report["recommended"], spent < LITTLE, scans(desk)) == ("restart", True, before)
    on(desk.lab, "m3", "systemctl start kubelet")
    desk.lab.wait_healthy(120)

    wipe(desk.lab, "m1")
    eventually("an empty etcd runs", lambda: desk.revision("m1"))
    report, spent = triage(desk)
    assert (report["recommended"], proofs(report)) == ("replace-member", ["empty-cluster", "hashes", "hashes"])
    assert spent < LITTLE


def test_a_dead_cluster_is_restarted_unread(desk):
    for host in desk.lab.nodes:
        on(desk.lab, host.name, STOP)
    report, spent = triage(desk, "-o", desk.home)
    assert (report["recommended"], spent < LITTLE) == ("restart", True)


def test_expired_certificates_need_no_database(desk):
    expire(desk.lab)
    report, spent = triage(desk)
    assert (report["recommended"], spent < LITTLE) == ("renew-certificates", True)


def test_data_is_given_up_only_after_the_disks_were_read(desk, monkeypatch):
    database = "/var/lib/etcd/member/snap/db"
    for found in on(desk.lab, "m2", f"grep -aob 'value to damage' {database}").splitlines():
        on(desk.lab, "m2", f"printf V | dd of={database} bs=1 seek={found.partition(':')[0]} conv=notrunc")
    report, _ = triage(desk)
    assert (report["recommended"], proofs(report)[::2]) == ("replace-member", ["disk", "disk"])
    assert proofs(report)[1] in ("damaged", "corrupt"), "its own log shows it, or else the other databases"
    monkeypatch.setenv("TMPDIR", str(desk.home / "gone"))
    report, _ = triage(desk)
    assert report["recommended"] == "investigate"
    assert "no-room" in gaps(report)


@pytest.mark.parametrize("units", ["", "etcd"])
def test_each_supervisor_shows_the_kept_hashes(fresh_lab, tmp_path, units):
    desk = Desk(fresh_lab(nodes=3, units=units), tmp_path)
    desk.lab.fill(objects=0, mb=3)
    desk.etcdctl("m1", "compact", "--physical", str(desk.revision("m1") - 1))
    eventually("all have compacted", lambda: proofs(triage(desk, "--exit-code", code=None)[0]) == ["hashes"] * 3, 30)
