"""The only member's disk is damaged, and there is no backup."""

import base64
import json
from pathlib import Path

import pytest

from runbook.plan.file.load import load
from tests.lab.large_databases import enlarged
from tests.support.driver.lab import LabDriver
from tests.support.lab_recovery import VALUE, kill_etcd, notes
from tests.support.lost_pages import LOSE

pytestmark = [pytest.mark.lab, pytest.mark.long]
CLAIM, OWNER = "persistentvolumeclaims/default/data", "configmaps/default/owner"
VOLUME, DEPENDENT = "persistentvolumes/disk", "secrets/default/dependent"


def triage(responder):
    login = ("--identity-file", responder.lab.identity, "--known-hosts-file", responder.lab.known_hosts)
    words = ("triage", "--host", f"root@{responder.lab.nodes[0].ip}", *login, "-o", responder.home / "plans")
    return json.loads(responder.runbook(*words, "--output=json").stdout)


def offered(responder):
    report = triage(responder)
    assert report["recommended"] == "investigate"
    return next(way["plan"] for way in report["ways"] if way["id"] == "salvage")


def objects(responder):
    pairs = json.loads(responder.etcdctl("m1", "get", "--prefix", "/registry/", "-w", "json"))["kvs"]
    found = {base64.b64decode(one["key"]).decode()[10:]: base64.b64decode(one["value"]) for one in pairs}
    restless = ("leases/", "masterleases/", "minions/", "pods/", "events/")
    return {name: value for name, value in found.items() if not name.startswith(restless)}


def test_lost_pages_cost_only_their_own_objects_however_often_the_run_is_killed(fresh_lab, tmp_path, monkeypatch):
    """A salvage has a restore's steps, so the crash sweep covers them. Its own are the snapshot and the list."""
    responder = LabDriver(enlarged(fresh_lab(nodes=1)), tmp_path)
    (scratch := tmp_path / "scratch").mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))

    def create(name, metadata, **rest):
        responder.put(f"/registry/{name}", json.dumps({"metadata": {"name": name.split("/")[-1], **metadata}, **rest}))

    def checksums(directory):
        return responder.lab.exec("m1", ["sh", "-ec", f"cd {directory}; cksum snap/db wal/*.wal"], check=True).stdout

    bound = {"claimRef": {"namespace": "default", "name": "data", "uid": "c"}}
    create(VOLUME, {}, spec={**bound, "persistentVolumeReclaimPolicy": "Delete"})
    create(DEPENDENT, {"ownerReferences": [{"kind": "ConfigMap", "name": "owner", "uid": "o"}]}, data={"a": VALUE})
    responder.put("filler-1", "x" * 9000)
    create(CLAIM, {"uid": "c"})
    create(OWNER, {"uid": "o"})
    responder.put("filler-2", "x" * 9000)
    responder.etcdctl("m1", "compact", "--physical", str(responder.revision("m1")))
    create("configmaps/default/late", {})
    before = objects(responder)
    needless = responder.write_plan(snapshot={"from": "member://m1?salvage=true"})
    assert "restore-needless" in responder.runbook("run", needless, "--yes", code=3).stderr
    kill_etcd(responder.lab, "m1")
    responder.lab.exec("m1", ["sh", "-ec", LOSE, "lose", f"/registry/{CLAIM}", f"/registry/{OWNER}"], check=True)
    damaged = checksums("/var/lib/etcd/member")
    responder.lab.exec("m1", ["systemctl", "start", "kubelet"], check=True)

    plan = offered(responder)
    assert not load(Path(plan)).verify.rbac
    preview = responder.runbook("preview", "--check", plan).stdout
    assert all(name in preview for name in (CLAIM, OWNER, VOLUME, DEPENDENT))
    responder.kill_at(("run", plan, "--yes"), lambda line: line.get("step") == "CheckEverything")
    (list_,) = tmp_path.glob("state/runs/*/lost.txt")
    first = list_.read_text()
    assert "listing" not in responder.lines()[0]["recovered"]
    # The snapshot is built again until the host has it. After the swap, the damaged files are not in their place.
    for moment in (("StageSnapshot", "ACTING"), ("SwapData", "ACTING"), ("SwapData", "DONE")):
        responder.kill_at(("resume",), lambda line, moment=moment: (line.get("step"), line.get("to")) == moment)
        assert not [path for path in scratch.rglob("*") if path.is_file()]
    assert checksums("/var/lib/etcd/.*.old/member") == damaged
    responder.kill_at(("resume",), lambda line: (line.get("step"), line.get("to")) == ("StartEtcd", "DONE"))
    assert json.loads(objects(responder)[VOLUME])["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
    list_.unlink()  # as on another machine, which has only the journal
    responder.runbook("resume")

    after = objects(responder)
    assert {name for name in {*before, *after} if before.get(name) != after.get(name)} == {
        CLAIM,
        OWNER,
        VOLUME,
        DEPENDENT,
    }
    assert json.loads(after[VOLUME])["spec"] == {**bound, "persistentVolumeReclaimPolicy": "Retain"}
    assert "ownerReferences" not in json.loads(after[DEPENDENT])["metadata"]
    assert {CLAIM, OWNER} <= set(notes(responder)["missing"]["names"])
    assert not any("rollback" in command for command in responder.status()["next"])
    lost = responder.status()["lost"]
    assert (lost["salvaged"], lost["created"]) == (True, None)
    listed = Path(lost["list"]).read_text()
    assert listed == first
    assert f"retained  {VOLUME}" in listed
    assert VALUE not in preview + listed + responder.runbook("report").stdout + json.dumps(responder.lines())
    assert checksums("/var/lib/etcd/.*.old/member") == damaged
    assert triage(responder)["recommended"] == "nothing"
    responder.runbook("finish", "--yes")


def test_a_whole_log_replaces_a_ruined_database(fresh_lab, tmp_path):
    responder = LabDriver(enlarged(fresh_lab(nodes=1)), tmp_path)
    before = objects(responder)
    kill_etcd(responder.lab, "m1", "sleep 1; head -c 65536 /dev/urandom > /var/lib/etcd/member/snap/db")
    responder.runbook("run", offered(responder), "--yes")
    assert objects(responder) == before
    responder.runbook("rollback", "--discard-writes", code=3)
    assert objects(responder) == before
