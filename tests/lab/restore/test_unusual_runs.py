"""Restores on the lab that meet a signal, a lost host or an unusual plan. The usual ones are in `stories/`."""

import json
import signal
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from runbook.operate.advice import explanation
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins, ends, reaches

pytestmark = pytest.mark.lab


POINTS = {"restoring aside": begins("RestoreAside", "m2"), "stopping etcd": begins("StopEtcd", "m3")}


@pytest.mark.parametrize(
    ("number", "point"), [(signal.SIGINT, "stopping etcd"), (signal.SIGTERM, "restoring aside")], ids=str
)
def test_an_interrupted_run_halts_and_can_be_resumed(responder: LabDriver, number: signal.Signals, point: str) -> None:
    responder.write_plan()
    revision = responder.take_snapshot()
    process = responder.popen("run", responder.plan, "--yes")
    while process.poll() is None and not any(POINTS[point](line) for line in responder.lines()):
        time.sleep(0.005)
    process.send_signal(number)
    _, err = process.communicate(timeout=60)
    assert process.returncode == 130, err
    assert "runbook resume" in err
    assert responder.status()["state"] == "halted"
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")


def test_a_run_is_not_rolled_back_under_a_later_one(responder: LabDriver) -> None:
    responder.write_plan()
    responder.take_snapshot()
    responder.runbook("run", responder.plan, "--yes")
    first = responder.status()["run"]
    revision = responder.take_snapshot()
    responder.runbook("run", responder.plan, "--yes")
    second = responder.status()["run"]
    refused = responder.runbook("rollback", first, "--discard-writes", code=3)
    assert second in refused.stderr
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", second, "--yes")
    responder.runbook("finish", first, "--yes", code=4)  # another run's data is in place
    responder.runbook("finish", first, "--yes", "--accept")


def test_a_host_that_restarts_in_the_outage(responder: LabDriver) -> None:
    responder.write_plan()
    revision = responder.take_snapshot()
    responder.kill_at(("run", responder.plan, "--yes"), reaches("SwapData", "DONE"))
    responder.lab.crash("m2")
    halted = responder.runbook("resume", code=4)
    assert "m2" in halted.stderr
    assert "runbook resume" in halted.stderr
    responder.lab.boot("m2")
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")


def test_a_restore_works_for_a_user_with_sudo(responder: LabDriver) -> None:
    ssh = {"user": "ops", "identityFile": str(responder.lab.identity), "knownHostsFile": str(responder.lab.known_hosts)}
    responder.write_plan(ssh=ssh)
    revision = responder.take_snapshot()
    responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")


def test_the_snapshot_may_lie_on_a_host(responder: LabDriver) -> None:
    revision = responder.take_snapshot()
    responder.lab.exec_bytes(
        "m2", ["sh", "-c", "mkdir -p /opt/backup; cat > /opt/backup/etcd.db"], input=responder.snapshot.read_bytes()
    )
    responder.write_plan(snapshot={"from": "host://m2/opt/backup/etcd.db"})
    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")
    assert responder.lab.exec("m2", ["test", "-e", "/opt/backup/etcd.db"]).returncode == 0


def test_a_finish_that_ends_half_way_is_no_way_back(responder: LabDriver) -> None:
    responder.write_plan()
    revision = responder.take_snapshot()
    responder.runbook("run", responder.plan, "--yes")
    responder.kill_at(("finish", "--yes"), lambda line: line["event"] == "begin" and ".sweep." in line["key"])
    status = responder.status()
    assert status["next"] == [f"runbook finish {status['run']}"]
    assert explanation.NO_ROLLBACK in responder.runbook("status").stdout
    responder.runbook("rollback", "--discard-writes", code=2)
    responder.runbook("finish", "--yes")
    responder.assert_restored(revision + BUMP)


def test_a_finish_without_an_answer_of_every_host_removes_nothing(responder: LabDriver) -> None:
    responder.write_plan()
    responder.take_snapshot()
    responder.runbook("run", responder.plan, "--yes")
    before = responder.tree()
    responder.lab.unplug("m3")
    try:
        responder.runbook("finish", "--yes", code=4)
    finally:
        responder.lab.plug("m3")
    assert responder.tree() == before
    responder.lab.wait_healthy(60)  # m3 has been alone for a while, and TCP tries ever more seldom
    responder.runbook("finish", "--yes")


def test_one_node_is_the_same_procedure(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    responder.write_plan()
    revision = responder.take_snapshot()
    responder.kill_at(("run", responder.plan, "--yes"), begins("StartEtcd"))
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    responder.runbook("rollback", "--discard-writes")
    responder.assert_old(revision)


def test_a_lost_worker_leaves_a_doubt(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    """The control plane is restored and checked all the same; the run is unverified, not halted."""
    responder = LabDriver(fresh_lab(nodes=1, workers=1), tmp_path)
    worker = next(h for h in responder.lab.hosts if h.worker)
    responder.write_plan(workers=[worker.ip])
    revision = responder.take_snapshot()
    responder.kill_at(("run", responder.plan, "--yes"), begins("StopEtcd"))
    responder.lab.crash(worker.name)
    said = responder.runbook("resume", code=7)
    assert worker.ip in said.stderr
    responder.assert_restored(revision + BUMP)
    assert responder.status()["state"] == "unverified"
    responder.lab.boot(worker.name)
    responder.runbook("resume")
    assert responder.status()["state"] == "complete"


@pytest.mark.parametrize("planned", [True, False])
def test_a_worker_that_was_gone_is_work_by_hand(fresh_lab: Callable[..., Lab], tmp_path: Path, planned: bool) -> None:
    responder = LabDriver(fresh_lab(nodes=1, workers=2), tmp_path)
    alive, dead = (h for h in responder.lab.hosts if h.worker)
    responder.write_plan(workers=[alive.ip, dead.ip] if planned else [alive.ip])
    for number in range(0 if planned else 19):  # never Ready, and more than one page
        node = json.dumps({"kind": "Node", "apiVersion": "v1", "metadata": {"name": f"x{number}"}})
        responder.etcdctl("m1", "put", f"/registry/minions/x{number}", node)
    responder.take_snapshot()
    responder.lab.crash(dead.name)
    for words in (("run", responder.plan, "--yes"), ("rollback", "--discard-writes")):
        assert dead.name in responder.runbook(*words).stdout.partition("Do by hand")[2]
    responder.runbook("finish", "--yes")


def test_restore_and_rollback_work_with_a_separate_wal_directory(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=3, workers=1, wal_dir="/var/lib/etcd-wal/wal"), tmp_path)
    worker = next(h for h in responder.lab.hosts if h.worker)
    responder.write_plan(paths={"walDir": "/var/lib/etcd-wal/wal"}, workers=[worker.ip])
    revision = responder.take_snapshot()
    least = responder.revision("m1")
    responder.kill_at(("run", responder.plan, "--yes"), ends("SwapData"))
    responder.runbook("rollback")
    responder.assert_old(least)
    responder.runbook("finish", "--yes")
    responder.runbook("run", responder.plan, "--yes")
    responder.assert_restored(revision + BUMP)
    responder.runbook("finish", "--yes")
    left = responder.lab.exec("m1", ["find", "/var/lib/etcd", "/var/lib/etcd-wal/wal", "-name", ".*"], check=True)
    assert left.stdout == ""
