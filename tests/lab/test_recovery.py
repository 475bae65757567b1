"""Restores from a member's own data, and to a point in time, as a responder types them."""

from __future__ import annotations

import itertools
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from runbook.lab.handle import WAL_DIR
from runbook.members.recovery.disks import HostDisk, open_host_disks
from runbook.members.recovery.rebuild import open_database
from runbook.model.step import RunInputs, Target
from runbook.planfile.load import load
from tests.lab.kit import BUMP, Desk, enlarged
from tests.lab.moments import PARTS
from tests.support.lab_recovery import NAMESPACE, VALUE, kill_etcd, notes

pytestmark = pytest.mark.lab
MANY_WRITES = """
import http.client, ssl
pki = "/etc/kubernetes/pki/etcd/"
tls = ssl.create_default_context(cafile=pki + "ca.crt")
tls.load_cert_chain(pki + "peer.crt", pki + "peer.key")
link = http.client.HTTPSConnection("127.0.0.1", 2379, context=tls)
for _ in range(300):
    link.request("POST", "/v3/kv/put", '{"key": "YWdl"}')
    assert b"revision" in link.getresponse().read()
"""


def create(desk: Desk, key: str) -> None:
    desk.put(key, json.dumps({"metadata": {"name": key.rpartition("/")[2]}, "data": {"a": VALUE}}))


def test_a_deleted_namespace_comes_back(desk: Desk, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))
    desk.lab.snapshot(desk.snapshot)
    create(desk, NAMESPACE)
    create(desk, inside := "/registry/configmaps/payments/settings")
    desk.put("era", "kept")
    desk.lab.exec("m1", ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "delete", "ns", "payments"], check=True)
    assert not desk.get("m1", inside)
    desk.put("after", "the deletion")
    create(desk, "/registry/configmaps/default/late")
    plan = desk.write_plan(snapshot={"from": "snapshot.db?until=before-delete:namespace/payments"})

    listed = json.loads(desk.runbook("history", plan, "--deleted", "--output=json").stdout)["changes"]
    deletion, _ = (change for change in listed if change["key"] == NAMESPACE)
    desk.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "CheckEverything")
    assert not list(scratch.iterdir())
    desk.runbook("resume")

    assert notes(desk)["moment"]["revision"] == deletion["revision"] - 1
    desk.assert_restored(BUMP)
    assert json.loads(desk.get("m2", NAMESPACE))["metadata"] == {"name": "payments"}
    assert VALUE in desk.get("m2", inside)
    report = desk.runbook("report").stdout
    assert "configmaps/default/late" in report
    lost = desk.status()["lost"]
    assert (lost["final"], lost["at_least"]) == (True, False)
    assert "configmaps/default/late" in Path(lost["list"]).read_text()
    assert VALUE not in report + json.dumps([desk.lines(), listed])
    desk.runbook("finish", "--yes")


@pytest.mark.long
def test_a_cluster_with_quorum_must_be_asked_for(desk: Desk) -> None:
    desk.put("era", "kept")
    plan = desk.write_plan(snapshot={"from": "member://m2"})
    refused = desk.runbook("run", plan, "--yes", "--output=json", code=3)
    assert json.loads(refused.stdout.splitlines()[-1])["reference"] == "restore-needless"
    plan, before = desk.write_plan(snapshot={"from": "member://m2?force=true"}), desk.tree()
    assert json.loads(desk.runbook("preview", "--check", plan, "--output=json").stdout)["blocking"] == 0
    assert desk.tree() == before
    desk.runbook("run", plan, "--yes", "--output=json")
    desk.assert_restored(BUMP)
    desk.runbook("finish", "--yes")


@pytest.mark.long
def test_a_running_member_streams_its_database(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = load(desk.write_plan())
    monkeypatch.setattr(HostDisk, "_try_file_copy", lambda *_: False)

    def copied() -> int:
        with open_host_disks([Target(plan, RunInputs(), plan.nodes[0])]) as (disk,), desk.snapshot.open("w+b") as out:
            disk.copy_database(out)
            return open_database(out).revision()

    assert desk.revision("m1") <= desk.lab.in_operator(copied)


@pytest.mark.long
def test_one_disk_of_three_with_its_own_wal_directory(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Desk(lab := enlarged(fresh_lab(nodes=3, wal_dir=WAL_DIR)), tmp_path)
    # m1 will start an empty cluster, whose revision would overtake that of a young lab within seconds.
    lab.exec("m3", ["python3", "-c", MANY_WRITES], check=True, timeout=180)
    desk.etcdctl("m3", "put", "era", "kept")
    kill_etcd(lab, "m3")
    for host in ("m1", "m2"):
        kill_etcd(lab, host, f"rm -rf /var/lib/etcd/member {WAL_DIR}/*")
    for host in ("m1", "m2", "m3"):
        lab.exec(host, ["systemctl", "start", "kubelet"], check=True)
    desk.runbook("run", desk.write_plan(snapshot={"from": "member://freshest"}, paths={"walDir": WAL_DIR}), "--yes")
    assert (desk.lines()[0]["recovered"]["member"], "minority" in notes(desk)) == ("m3", True)
    desk.assert_restored(BUMP)


@pytest.mark.long
def test_quorum_that_returns_halts_the_restore(desk: Desk) -> None:
    for host in ("m1", "m2"):
        kill_etcd(desk.lab, host, "mv /etc/kubernetes/pki/etcd/peer.key /root; systemctl start kubelet")
    run = ("run", desk.write_plan(snapshot={"from": "member://freshest"}), "--yes")

    def repair() -> None:
        for host in ("m1", "m2"):
            desk.lab.exec(host, ["sh", "-c", "mv /root/peer.key /etc/kubernetes/pki/etcd; systemctl restart kubelet"])
        desk.lab.wait_healthy(120)
        desk.put("era", "newer")

    desk.kill_at(run, lambda line: line["event"] == "run")
    repair()
    desk.runbook("resume", code=4)
    assert (desk.status()["step"], desk.status()["outage_seconds"]) == ("StopApiServers", 0)
    desk.runbook("rollback")
    assert desk.get("m1", "era") == "newer"
    assert desk.status()["closed"]  # nothing was stopped, so nothing is kept for `finish`


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
def test_killed_at_every_line_before_the_hosts_have_the_snapshot(
    fresh_lab: Callable[..., Lab], tmp_path: Path, part: int
) -> None:
    """From then on, the source plays no part, and the sweep on the fake hosts applies."""
    desk = Desk(enlarged(fresh_lab(nodes=1)), tmp_path)
    desk.put("era", "kept")
    run = ("run", desk.write_plan(snapshot={"from": "member://freshest?force=true"}), "--yes")
    desk.runbook(*run)
    early = itertools.takewhile(lambda line: line.get("step") != "RestoreAside", desk.lines())
    for moment in list(dict.fromkeys(map(_kind, early)))[part::PARTS]:
        for way in ("resume", "rollback"):
            desk.runbook("finish", desk.lines()[0]["run"], "--yes")
            shutil.rmtree(tmp_path / "state")
            desk.kill_at(run, lambda line, moment=moment: _kind(line) == moment)  # type: ignore[misc]  # binds the loop
            desk.runbook(way)
            desk.assert_restored(BUMP)


def _kind(line: dict[str, Any]) -> tuple[object, ...]:
    """Lines of one kind, such as findings, follow each other too quickly for a kill between them."""
    return line["event"], line.get("step"), line.get("to")
