"""A plan has its workers, whatever its source, also if no API server answers."""

import json
import threading
from pathlib import Path

import pytest

from runbook.plan.file import load as planfile
from runbook.triage.plan_writing import stored_nodes
from tests.support.discovered_hosts import IPS, cluster
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.store import FilledStore
from tests.support.waits import set_waits

DB, FILE = "/var/lib/etcd/member/snap/db", "0 0 600 root root 32768 regular file"
ROLE = {"node-role.kubernetes.io/control-plane": ""}


def node(name, labels=None):
    address = IPS.get(name) or f"10.0.2.{name[1:]}"
    status = {"addresses": [{"type": "InternalIP", "address": address}]}
    return {"metadata": {"name": name, "labels": labels or {}}, "status": status}


def data(*workers, deleted=(), control_planes=IPS):
    nodes = [*(node(name, ROLE) for name in control_planes), *map(node, (*workers, *deleted))]
    writes = [*((one["metadata"]["name"], json.dumps(one).encode()) for one in nodes), *((n, None) for n in deleted)]
    return keyspace([(at, f"/registry/minions/{name}".encode(), value) for at, (name, value) in enumerate(writes, 2)])


@pytest.fixture
def responder(tmp_path, monkeypatch):
    """A dead cluster whose members have lost their data."""
    found = DiscoveryDriver(tmp_path, monkeypatch)
    found.machines = cluster(**{name: {"etcd": False, "api": False, "db": False} for name in IPS})
    return found


def keeps(responder, number, content, revision):
    machine = responder.machines[number]
    machine.lies, machine.dead = {DB: FILE}, revision
    responder.files |= {(machine.ip, DB): content} if content else {}


def workers(responder, source):
    done = responder.init(*ALL, "--snapshot", source)
    responder.said = done.stderr
    return [worker.host for worker in planfile.read(done.stdout.encode(), Path("plan.yaml"))[0].workers]


def test_workers_are_read_from_the_newest_member_without_deleted_nodes(responder):
    keeps(responder, 0, data("w1", "w3"), 10)
    keeps(responder, 2, data("w1", "w2", deleted=["w3"]), 20)
    assert workers(responder, "member://freshest") == ["10.0.2.1", "10.0.2.2"]
    assert responder.downloads == [IPS["m3"]]


@pytest.mark.slow
@pytest.mark.parametrize("newest", [None, bytes(32768), data(control_planes=())], ids=["lost", "damaged", "empty"])
def test_workers_are_read_from_the_next_member_if_the_newest_is_unusable(responder, newest):
    keeps(responder, 0, newest, 20)
    keeps(responder, 1, data("w1"), 10)
    assert workers(responder, "member://freshest") == ["10.0.2.1"]


def test_the_api_server_of_an_empty_cluster_is_not_believed(responder):
    responder.machines[0].api = True
    responder.machines[0].nodes = json.dumps({"kind": "NodeList", "items": [node("m1"), node("m4"), node("w2")]})
    keeps(responder, 1, data("w1", "w2", control_planes=[*IPS, "m4"]), 10)
    assert workers(responder, "member://freshest") == ["10.0.2.2", "10.0.2.1"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "source", ["a.db", "a.db?until=5", "copy", "host://m2/a.db", "{}?latest=verified", "{}?latest"]
)
def test_workers_are_read_from_every_kind_of_snapshot(responder, source):
    Path("a.db").write_bytes(whole := snapshot(data("w1")))
    Path("copy/member/snap").mkdir(parents=True)
    Path("copy/member/snap/db").write_bytes(data("w1"))
    (shelf := FilledStore(responder.home / "store")).put(whole)
    responder.machines[1].lies, responder.files[IPS["m2"], "/a.db"] = {"/a.db": FILE}, whole
    assert workers(responder, source.format(shelf.url)) == ["10.0.2.1"]


def test_workers_are_read_from_data_that_was_set_aside(responder):
    responder.files[IPS["m2"], "/var/lib/etcd/member.bak/snap/db"] = data("w1")
    assert workers(responder, "member://m2?dir=/var/lib/etcd/member.bak") == ["10.0.2.1"]


def test_a_worker_that_joined_after_the_snapshot_is_included(responder):
    Path("a.db").write_bytes(snapshot(data("w1")))
    keeps(responder, 0, data("w2"), 10)
    assert workers(responder, "a.db") == ["10.0.2.2", "10.0.2.1"]


def test_nothing_is_downloaded_from_a_cluster_that_answers(responder):
    responder.machines = cluster()
    keeps(responder, 0, data("w1"), 10)
    assert "10.0.2.1" not in workers(responder, "member://freshest")
    assert responder.downloads == []


def test_a_slow_copy_does_not_hold_up_the_plan(responder, monkeypatch):
    over = threading.Event()
    set_waits(monkeypatch, stored_nodes=0.05)
    monkeypatch.setattr(stored_nodes, "_read_on_host", lambda *_: over.wait())
    keeps(responder, 0, data("w1"), 10)
    try:
        assert workers(responder, "member://freshest") == []
    finally:
        over.set()
    assert "spec.workers" in responder.said


def test_a_worker_that_reports_no_valid_address_goes_by_its_name(responder):
    odd = node("w1") | {"status": {"addresses": [{"type": "InternalIP", "address": "10.0.2.1; true"}]}}
    responder.machines[0].api = True
    responder.machines[0].nodes = json.dumps({"kind": "NodeList", "items": [*(node(name, ROLE) for name in IPS), odd]})
    keeps(responder, 0, data(), 10)
    assert workers(responder, "member://freshest") == ["w1"]
