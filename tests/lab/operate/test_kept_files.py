"""`finish` deletes what somebody has agreed to lose, and keeps the only copy of everything else."""

import json
import threading

import pytest

from tests.support.driver.lab import LabDriver
from tests.support.large_cluster import STOP, run_on_host

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

MARK = "only-this-disk-has-it"
DAMAGE = (
    "cd /var/lib/etcd/member; for file in snap/db wal/*.wal; do "
    "dd if=/dev/urandom of=$file bs=4096 count=2 conv=notrunc status=none; done"
)


@pytest.fixture
def responder(fresh_lab, tmp_path):
    return take_snapshot_of(fresh_lab(nodes=1), tmp_path)


def take_snapshot_of(lab, home):
    responder = LabDriver(lab, home)
    responder.take_snapshot()
    responder.write_plan()
    return responder


def create_object(responder, name):
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"mark": MARK}}
    responder.put(f"/registry/configmaps/default/{name}", json.dumps(body))


def finish(responder, *words):
    """Type `finish`, and return the `kept` of its result."""
    events = responder.runbook("finish", *words, "--yes", "--output=json").stdout
    return json.loads(events.splitlines()[-1])["kept"]


def list_files_of_run(responder, host="m1"):
    run_id = responder.lines()[0]["run"]
    return run_on_host(
        responder.lab, host, f"find /var/lib /etc/kubernetes -name '*{run_id}*' ! -path '*/forks/*'"
    ).split()


def test_the_old_data_of_a_busy_cluster_is_removed(responder):
    create_object(responder, "before-the-run")
    is_stopping = threading.Event()

    def write_until_the_outage():
        number = 0
        while not is_stopping.wait(0.05):
            number += 1
            create_object(responder, f"busy-{number}")

    writer = threading.Thread(target=write_until_the_outage)
    writer.start()
    try:
        responder.during(
            ("run", responder.plan, "--yes"),
            lambda line: line.get("step") == "StopApiServers",
            lambda: (is_stopping.set(), writer.join()),
        )
    finally:
        is_stopping.set()

    (loss,) = [line for line in responder.lines() if line["event"] == "loss"]
    assert loss["unaccepted"]["count"] > 0, "nothing was written after the confirmation"
    assert finish(responder) == []
    assert list_files_of_run(responder) == []


def test_writes_from_a_pause_survive_finish_and_can_be_read(responder):
    responder.runbook("run", responder.plan, "--yes", "--pause-at", "before-outage", code=4)
    create_object(responder, "during-the-pause")
    responder.runbook("resume")

    (kept,) = finish(responder)
    source = f"member://m1?dir={kept['path']}/member"
    extract = ("snapshot", "extract", source, "configmap/default/during-the-pause", "--plan", responder.plan)
    assert MARK in responder.runbook(*extract).stdout


def test_damaged_data_survives_finish_until_it_is_discarded(responder):
    create_object(responder, "orders")
    run_on_host(responder.lab, "m1", f"{STOP}; {DAMAGE}; systemctl start kubelet")
    responder.runbook("run", responder.plan, "--yes")

    (kept,) = finish(responder)
    assert list_files_of_run(responder) == [kept["path"]]
    assert run_on_host(responder.lab, "m1", f"grep -rla {MARK} {kept['path']}")

    run_id = responder.lines()[0]["run"]
    assert finish(responder, run_id, "--discard-kept") == []
    assert list_files_of_run(responder) == []


def test_kept_data_does_not_hinder_the_next_restore(responder):
    run_on_host(responder.lab, "m1", f"{STOP}; {DAMAGE}; systemctl start kubelet")
    responder.runbook("run", responder.plan, "--yes")
    (kept,) = finish(responder)

    responder.runbook("run", responder.plan, "--yes")
    assert finish(responder) == []
    assert run_on_host(responder.lab, "m1", f"ls {kept['path']}/member/snap/db")


def test_nothing_is_kept_after_a_restore_from_the_only_survivor(fresh_lab, tmp_path):
    responder = LabDriver(fresh_lab(nodes=3), tmp_path)
    create_object(responder, "orders")
    for host in ("m1", "m2"):
        run_on_host(responder.lab, host, f"{STOP}; rm -r /var/lib/etcd/member")
    plan = responder.write_plan(snapshot={"from": "member://m3"}, restore={"startKubelet": True})
    responder.runbook("run", plan, "--yes")

    assert MARK in responder.get("m1", "/registry/configmaps/default/orders")
    assert finish(responder) == []


def test_a_full_disk_is_freed(fresh_lab, tmp_path):
    responder = take_snapshot_of(fresh_lab(nodes=1, disk="900m"), tmp_path)
    responder.runbook("run", responder.plan, "--yes")
    assert list_files_of_run(responder)
    responder.lab.exec("m1", ["sh", "-c", "fallocate -l 900M /var/filler; cat /dev/zero >> /var/filler"])
    assert int(run_on_host(responder.lab, "m1", "stat -f -c %a /var/lib")) == 0

    assert finish(responder, "--accept") == []
    assert list_files_of_run(responder) == []
    assert int(run_on_host(responder.lab, "m1", "stat -f -c %a /var/lib")) > 0
