"""A restore edits volumes and finished Jobs in a real etcd, before any API server starts."""

import json

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.protection import BEFORE, COMPLETE, JOB, PASSWORD, POD, SINCE, VOLUME, store_objects, volume

pytestmark = [pytest.mark.lab, pytest.mark.long]
AWKWARD = {"a": "\"quoted\" 'text' \\ \t\n é $(x) -"}


def put_objects(responder: LabDriver, objects):
    for key, value in store_objects(objects).items():
        responder.put(key.decode(), value.decode())


def get_object(responder: LabDriver, host, path):
    return json.loads(responder.get(host, f"/registry/{path}"))


def rescue_after_snapshot(responder: LabDriver):
    awkward_pod = {**BEFORE[POD], "metadata": {**BEFORE[POD]["metadata"], "labels": AWKWARD}}
    put_objects(responder, {**BEFORE, POD: awkward_pod})
    revision = responder.take_snapshot()
    put_objects(responder, SINCE)
    responder.write_plan(verify={"pods": False})
    return revision


def has_reached(step, state):
    return lambda line: line.get("step") == step and line.get("to") == state


def test_the_edits_outlast_a_killed_run_and_a_rollback_takes_them_back(responder: LabDriver):
    revision = rescue_after_snapshot(responder)
    dry_run = json.loads(responder.runbook("preview", "--check", responder.plan, "--output", "json").stdout)
    assert dry_run["lost"]["hazards"]["volumes-retained"]["names"] == ["disk"]
    assert "jobs" not in dry_run["lost"]["hazards"]

    responder.kill_at(("run", responder.plan, "--yes", "--verbose"), has_reached("WriteEdits", "DONE"))
    responder.runbook("resume")
    responder.assert_restored(revision)
    assert not any(line["event"] == "revived" for line in responder.lines())
    assert get_object(responder, "m3", VOLUME)["spec"]["persistentVolumeReclaimPolicy"] == "Retain"
    assert get_object(responder, "m3", JOB)["status"] == COMPLETE
    assert get_object(responder, "m3", POD)["status"]["phase"] == "Succeeded"
    assert get_object(responder, "m3", POD)["metadata"]["labels"] == AWKWARD
    files = (path for path in (responder.home / "state").rglob("*") if path.is_file())
    assert not [path for path in files if PASSWORD.encode() in path.read_bytes()]
    search = f"grep -rl {PASSWORD} /var/lib/etcd-runbook --exclude=snapshot.db --exclude=edits"
    assert responder.lab.exec("m1", ["sh", "-c", search]).stdout == ""

    responder.runbook("rollback", "--discard-writes")
    assert get_object(responder, "m3", JOB) == SINCE[JOB]
    responder.runbook("finish", "--yes")


def test_a_dead_clusters_disk_is_compared_and_an_edit_that_fails_ends_with_7(fresh_lab, tmp_path):
    responder = LabDriver(lab := fresh_lab(nodes=1), tmp_path)
    lab.fill()
    rescue_after_snapshot(responder)
    lab.exec("m1", ["sh", "-c", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp"], check=True)
    responder.write_plan(verify={"pods": False}, restore={"startKubelet": True})

    responder.kill_at(("run", responder.plan, "--yes"), has_reached("StartEtcd", "DONE"))
    put_objects(responder, {VOLUME: volume("Recycle")})
    result = responder.runbook("resume", code=7)

    assert responder.blocker("EditsWritten", VOLUME)
    assert "patch persistentvolume disk" in result.stderr
    assert get_object(responder, "m1", VOLUME) == volume("Recycle")
    assert get_object(responder, "m1", JOB)["status"] == COMPLETE
    responder.runbook("finish", "--yes", "--accept")
