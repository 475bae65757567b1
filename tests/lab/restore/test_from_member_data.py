"""Restores from a member's own data, and to a point in time, as a responder types them."""

import itertools
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from runbook.lab import Lab
from runbook.lab.handle import WAL_DIR
from runbook.plan.file.load import load
from runbook.plan.step import RunInputs, Target
from runbook.snapshots.members.recovery.disks import HostDisk, open_host_disks
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.lab.large_databases import enlarged
from tests.lab.moments import PARTS
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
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


def create(responder: LabDriver, key: str) -> None:
    responder.put(key, json.dumps({"metadata": {"name": key.rpartition("/")[2]}, "data": {"a": VALUE}}))


@pytest.mark.every_series
def test_a_killed_restore_to_a_point_in_time_leaves_no_copy_and_shows_no_value(
    responder: LabDriver, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))
    responder.lab.snapshot(responder.snapshot)
    create(responder, NAMESPACE)
    create(responder, inside := "/registry/configmaps/payments/settings")
    responder.put("era", "kept")
    responder.lab.exec(
        "m1", ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "delete", "ns", "payments"], check=True
    )
    assert not responder.get("m1", inside)
    responder.put("after", "the deletion")
    create(responder, "/registry/configmaps/default/late")
    plan = responder.write_plan(snapshot={"from": "snapshot.db?until=before-delete:namespace/payments"})

    listed = json.loads(responder.runbook("history", plan, "--deleted", "--output=json").stdout)["changes"]
    deletion, _ = (change for change in listed if change["key"] == NAMESPACE)
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "CheckEverything")
    assert not list(scratch.iterdir())
    responder.runbook("resume")

    assert notes(responder)["moment"]["revision"] == deletion["revision"] - 1
    responder.assert_restored(BUMP)
    assert json.loads(responder.get("m2", NAMESPACE))["metadata"] == {"name": "payments"}
    assert VALUE in responder.get("m2", inside)
    report = responder.runbook("report").stdout
    assert "configmaps/default/late" in report
    lost = responder.status()["lost"]
    assert (lost["final"], lost["at_least"]) == (True, False)
    assert "configmaps/default/late" in Path(lost["list"]).read_text()
    assert VALUE not in report + json.dumps([responder.lines(), listed])
    responder.runbook("finish", "--yes")


@pytest.mark.long
def test_a_cluster_with_quorum_must_be_asked_for(responder: LabDriver) -> None:
    responder.put("era", "kept")
    plan = responder.write_plan(snapshot={"from": "member://m2"})
    refused = responder.runbook("run", plan, "--yes", "--output=json", code=3)
    assert json.loads(refused.stdout.splitlines()[-1])["reference"] == "restore-needless"
    plan, before = responder.write_plan(snapshot={"from": "member://m2?force=true"}), responder.tree()
    assert json.loads(responder.runbook("preview", "--check", plan, "--output=json").stdout)["blocking"] == 0
    assert responder.tree() == before
    responder.runbook("run", plan, "--yes", "--output=json")
    responder.assert_restored(BUMP)
    responder.runbook("finish", "--yes")


@pytest.mark.long
def test_a_running_member_streams_its_database(responder: LabDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = load(responder.write_plan())
    monkeypatch.setattr(HostDisk, "_try_file_copy", lambda *_: False)

    def copied() -> int:
        with (
            open_host_disks([Target(plan, RunInputs(), plan.nodes[0])]) as (disk,),
            responder.snapshot.open("w+b") as out,
        ):
            disk.copy_database(out)
            return open_database(out).revision()

    assert responder.revision("m1") <= responder.lab.in_operator(copied)


@pytest.mark.long
def test_one_disk_of_three_with_its_own_wal_directory(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(lab := enlarged(fresh_lab(nodes=3, wal_dir=WAL_DIR)), tmp_path)
    # m1 will start an empty cluster, whose revision would overtake that of a young lab within seconds.
    lab.exec("m3", ["python3", "-c", MANY_WRITES], check=True, timeout=180)
    responder.etcdctl("m3", "put", "era", "kept")
    kill_etcd(lab, "m3")
    for host in ("m1", "m2"):
        kill_etcd(lab, host, f"rm -rf /var/lib/etcd/member {WAL_DIR}/*")
    for host in ("m1", "m2", "m3"):
        lab.exec(host, ["systemctl", "start", "kubelet"], check=True)
    responder.runbook(
        "run", responder.write_plan(snapshot={"from": "member://freshest"}, paths={"walDir": WAL_DIR}), "--yes"
    )
    assert (responder.lines()[0]["recovered"]["member"], "minority" in notes(responder)) == ("m3", True)
    responder.assert_restored(BUMP)


@pytest.mark.long
def test_quorum_that_returns_halts_the_restore(responder: LabDriver) -> None:
    for host in ("m1", "m2"):
        kill_etcd(responder.lab, host, "mv /etc/kubernetes/pki/etcd/peer.key /root; systemctl start kubelet")
    run = ("run", responder.write_plan(snapshot={"from": "member://freshest"}), "--yes")

    def repair() -> None:
        for host in ("m1", "m2"):
            responder.lab.exec(
                host, ["sh", "-c", "mv /root/peer.key /etc/kubernetes/pki/etcd; systemctl restart kubelet"]
            )
        responder.lab.wait_healthy(120)
        responder.put("era", "newer")

    responder.kill_at(run, lambda line: line["event"] == "run")
    repair()
    responder.runbook("resume", code=4)
    assert (responder.status()["step"], responder.status()["outage_seconds"]) == ("StopApiServers", 0)
    responder.runbook("rollback")
    assert responder.get("m1", "era") == "newer"
    (kept,) = (line for line in responder.lines() if line["event"] == "kept")
    is_kept = ["test", "-e", kept["path"]]
    assert responder.lab.exec(kept["host"], is_kept).returncode == 0, "the rollback keeps the recovered snapshot"
    responder.runbook("finish", responder.lines()[0]["run"], "--yes")
    assert responder.status()["closed"]
    assert responder.lab.exec(kept["host"], is_kept).returncode == 1


@pytest.mark.sweep
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("part", range(PARTS))
def test_killed_at_every_line_before_the_hosts_have_the_snapshot(
    fresh_lab: Callable[..., Lab], tmp_path: Path, part: int
) -> None:
    """From then on, the source plays no part, and the sweep on the fake hosts applies."""
    responder = LabDriver(enlarged(fresh_lab(nodes=1)), tmp_path)
    responder.put("era", "kept")
    run = ("run", responder.write_plan(snapshot={"from": "member://freshest?force=true"}), "--yes")
    responder.runbook(*run)
    early = itertools.takewhile(lambda line: line.get("step") != "RestoreAside", responder.lines())
    for moment in list(dict.fromkeys(map(_kind, early)))[part::PARTS]:
        for way in ("resume", "rollback"):
            responder.runbook("finish", responder.lines()[0]["run"], "--yes")
            shutil.rmtree(tmp_path / "state")
            responder.kill_at(run, lambda line, moment=moment: _kind(line) == moment)  # type: ignore[misc]  # binds the loop
            responder.runbook(way)
            responder.assert_restored(BUMP)


def _kind(line: dict[str, Any]) -> tuple[object, ...]:
    """Lines of one kind, such as findings, follow each other too quickly for a kill between them."""
    return line["event"], line.get("step"), line.get("to")
