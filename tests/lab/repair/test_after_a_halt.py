"""The cluster changes between two commands of a repair."""

import json
from pathlib import Path

import pytest

from tests.lab.faults.triage.damage import do, raise_alarm
from tests.lab.repair_runs import MANIFESTS, members, on, plan
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.patience import eventually

pytestmark = pytest.mark.lab


def restart_with(responder: LabDriver, host: str, flag: str) -> None:
    do(responder, f"stop {host}")
    on(responder, host, "crictl pods -q --label component=etcd | xargs -r crictl stopp")
    on(responder, host, f"sed -i 's/^\\( *- \\)--name=.*/&\\n\\1{flag}/' {MANIFESTS}/etcd.yaml")
    do(responder, f"start {host}")
    eventually("etcd answers", lambda: responder.etcdctl(host, "get", "x", "-w", "json"), every=1)


def test_a_resumed_removal_waits_for_the_quorum_without_etcds_own_guard(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(), tmp_path)
    restart_with(responder, "m1", "--strict-reconfig-check=false")
    file = plan(responder, {"replace": "m3"}, timeouts={"quorum": "10s"})
    responder.kill_at(("run", file, "--yes"), lambda line: line.get("step") == "TakeSnapshot-1")
    do(responder, "stop m2")
    takes_writes(responder, "m1")
    responder.runbook("resume", code=4)
    assert set(members(responder)) == {"m1", "m2", "m3"}
    responder.runbook("rollback")


def test_members_that_were_compacted_by_hand_can_be_compared(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(), tmp_path)
    raise_alarm("NOSPACE", responder, "m1")
    for lease in responder.etcdctl("m1", "lease", "list").splitlines()[1:]:  # their end would move the revision on
        responder.etcdctl("m1", "lease", "revoke", lease)
    revision = json.loads(responder.etcdctl("m1", "get", "x", "-w", "json"))["header"]["revision"]
    responder.etcdctl("m1", "compact", "--physical", str(revision))
    restart_with(responder, "m3", "--log-level=info")
    responder.runbook("run", plan(responder, {"clearAlarm": "NOSPACE"}), "--yes")
    takes_writes(responder, "m1")


def test_deleted_objects_make_room_and_the_snapshot_outlasts_an_empty_cluster(fresh_lab, tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    for n in range(50):
        responder.put(f"ballast/{n}", "x" * 120_000)
    restart_with(responder, "m1", "--quota-backend-bytes=4000000")
    responder.runbook("run", plan(responder, {"clearAlarm": "NOSPACE"}), "--yes", code=4)
    responder.etcdctl("m1", "del", "--prefix", "ballast/")
    responder.runbook("resume")
    takes_writes(responder, "m1")
    do(responder, "stop m1")
    on(responder, "m1", "mv /var/lib/etcd/member /var/lib/member; systemctl start kubelet")
    takes_writes(responder, "m1")
    responder.runbook("finish", "--yes", code=4)
    on(responder, "m1", "rm /var/lib/etcd-runbook/*/cluster.json")  # as in a run of 0.3.0
    responder.runbook("finish", "--yes", code=4)
    assert on(responder, "m1", "ls /var/lib/etcd-runbook/*/before-repair.db")
    do(responder, "stop m1")
    on(responder, "m1", "rm -r /var/lib/etcd/member; mv /var/lib/member /var/lib/etcd/; systemctl start kubelet")
    takes_writes(responder, "m1")
    responder.runbook("finish", "--yes")
