"""The cluster changes between two commands of a repair."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.faults.triage.damage import do, raise_alarm, takes_writes
from tests.faults.triage.kit import Responder
from tests.lab.conftest import eventually
from tests.lab.repairkit import MANIFESTS, members, on, plan

pytestmark = pytest.mark.lab


def restart_with(desk: Responder, host: str, flag: str) -> None:
    do(desk, f"stop {host}")
    on(desk, host, "crictl pods -q --label component=etcd | xargs -r crictl stopp")
    on(desk, host, f"sed -i 's/^\\( *- \\)--name=.*/&\\n\\1{flag}/' {MANIFESTS}/etcd.yaml")
    do(desk, f"start {host}")
    eventually("etcd answers", lambda: desk.etcdctl(host, "get", "x", "-w", "json"), every=1)


def test_a_resumed_removal_waits_for_the_quorum_without_etcds_own_guard(fresh_lab, tmp_path: Path) -> None:
    desk = Responder(fresh_lab(), tmp_path)
    restart_with(desk, "m1", "--strict-reconfig-check=false")
    file = plan(desk, {"replace": "m3"}, timeouts={"quorum": "10s"})
    desk.kill_at(("run", file, "--yes"), lambda line: line.get("step") == "TakeSnapshot-1")
    do(desk, "stop m2")
    takes_writes(desk, "m1")
    desk.runbook("resume", code=4)
    assert set(members(desk)) == {"m1", "m2", "m3"}
    desk.runbook("rollback")


def test_members_that_were_compacted_by_hand_can_be_compared(fresh_lab, tmp_path: Path) -> None:
    desk = Responder(fresh_lab(), tmp_path)
    raise_alarm("NOSPACE", desk, "m1")
    for lease in desk.etcdctl("m1", "lease", "list").splitlines()[1:]:  # their end would move the revision on
        desk.etcdctl("m1", "lease", "revoke", lease)
    revision = json.loads(desk.etcdctl("m1", "get", "x", "-w", "json"))["header"]["revision"]
    desk.etcdctl("m1", "compact", "--physical", str(revision))
    restart_with(desk, "m3", "--log-level=info")
    desk.runbook("run", plan(desk, {"clearAlarm": "NOSPACE"}), "--yes")
    takes_writes(desk, "m1")


def test_deleted_objects_make_room_and_the_snapshot_outlasts_an_empty_cluster(fresh_lab, tmp_path: Path) -> None:
    desk = Responder(fresh_lab(nodes=1), tmp_path)
    for n in range(50):
        desk.put(f"ballast/{n}", "x" * 120_000)
    restart_with(desk, "m1", "--quota-backend-bytes=4000000")
    desk.runbook("run", plan(desk, {"clearAlarm": "NOSPACE"}), "--yes", code=4)
    desk.etcdctl("m1", "del", "--prefix", "ballast/")
    desk.runbook("resume")
    takes_writes(desk, "m1")
    do(desk, "stop m1")
    on(desk, "m1", "mv /var/lib/etcd/member /var/lib/member; systemctl start kubelet")
    takes_writes(desk, "m1")
    desk.runbook("finish", "--yes", code=4)
    on(desk, "m1", "rm /var/lib/etcd-runbook/*/cluster.json")  # as in a run of 0.3.0
    desk.runbook("finish", "--yes", code=4)
    assert on(desk, "m1", "ls /var/lib/etcd-runbook/*/before-repair.db")
    do(desk, "stop m1")
    on(desk, "m1", "rm -r /var/lib/etcd/member; mv /var/lib/member /var/lib/etcd/; systemctl start kubelet")
    takes_writes(desk, "m1")
    desk.runbook("finish", "--yes")
