"""Incidents that take more than triage's first answer."""

import contextlib
import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from runbook.lab.fill import connect_etcd
from runbook.lab.handle import WAL_DIR
from tests.lab.faults.triage.damage import do, logged
from tests.lab.faults.triage.fixture_types import Up
from tests.support.driver.witness import takes_writes
from tests.support.lab_recovery import kill_etcd
from tests.support.patience import eventually


def test_two_disks_destroyed_and_the_third_killed_during_writes(up: Up) -> None:
    """The clients write through the survivor. Writes that never reached it cannot be restored by anyone."""
    responder = up()
    responder.snapshot.unlink()
    lab, acknowledged = responder.lab, list[str]()

    def write(client: int) -> None:
        with contextlib.closing(connect_etcd(lab, lab.host("m3"))) as etcd:
            for number in itertools.count():
                etcd.put((key := f"acked/{client}/{number}").encode(), b"x")
                acknowledged.append(key)

    with ThreadPoolExecutor(3) as pool:
        writers = [pool.submit(lab.in_operator, partial(write, client)) for client in range(3)]
        try:
            eventually("300 writes", lambda: len(acknowledged) > 300)
            assert not any(writer.done() for writer in writers)
        finally:
            kill_etcd(lab, "m3")
    do(responder, "stop m1 m2", "wipe m1", "overwrite m2")
    before = responder.tree()

    found = responder.triage("-o", "plans")

    assert responder.tree() == before
    assert found["recommended"] == "survivor"
    assert found["ways"]["survivor"]["plan"] == "plans/survivor.yaml"
    responder.follow(found["ways"]["survivor"])
    responder.assert_whole()
    print(f"{len(acknowledged)} acknowledged writes")
    for node in lab.nodes:
        assert not set(acknowledged) - set(
            responder.etcdctl(node.name, "get", "acked/", "--prefix", "--keys-only").split()
        )


def test_most_hosts_are_gone_for_good(up: Up) -> None:
    responder = up()
    assert responder.get("m3", "era") == "kept"
    assert responder.triage(hosts="m1")["recommended"] == "nothing"
    do(responder, "crash m1 m2")
    responder.follow(responder.triage()["ways"]["survivor"])
    takes_writes(responder, "m3")
    assert responder.get("m3", "era") == "kept"
    found = responder.triage()
    assert found["recommended"] == "nothing"
    assert [warning["id"] for warning in found["warnings"]] == ["host-ignored"] * 2


def test_a_kubernetes_that_is_newer_than_the_tested_ones_is_only_a_warning(up: Up) -> None:
    responder = up(nodes=1)
    newer = "s|/kube-apiserver:v[0-9.]*|/kube-apiserver:v1.99.0|"
    responder.lab.exec("m1", ["sed", "-i", newer, "/etc/kubernetes/manifests/kube-apiserver.yaml"], check=True)
    eventually("triage finds no fault", lambda: responder.triage(hosts="m1")["recommended"] == "nothing", every=1)
    warned = [one for one in responder.triage(hosts="m1")["warnings"] if one["id"] == "newer-versions"]
    assert len(warned) == 1
    assert "1.99" in json.dumps(warned[0])


def test_the_hosts_with_the_data_are_silent_and_the_first_node_is_empty(up: Up) -> None:
    responder = up()
    do(responder, "crash m2 m3", "stop m1", "wipe m1", "start_empty m1")
    found = responder.triage()
    assert found["recommended"] == "restart"
    assert found["ways"]["survivor"]["open"] is False
    assert [member["data"] for member in found["members"]] == ["empty-cluster", "unknown", "unknown"]


def test_an_unfinished_run_comes_first(up: Up) -> None:
    responder = up(nodes=1)
    responder.kill_at(("run", responder.write_plan(), "--yes"), lambda line: line.get("step") == "SwapData")
    found = responder.triage(code=6)
    assert found["reference"] == "run-locked"
    responder.paste(next(step for step in found["next"] if step.startswith("runbook resume")))
    responder.assert_whole("old")


def test_a_half_replaced_member_with_sudo_a_wal_directory_and_no_etcdctl(up: Up) -> None:
    responder = up(wal_dir=WAL_DIR)
    do(responder, "stop m2", "wipe m2")
    (line,) = (line for line in responder.etcdctl("m1", "member", "list").splitlines() if " m2," in line)
    responder.etcdctl("m1", "member", "remove", line.partition(",")[0])
    tool = responder.lab.exec("m1", ["sh", "-c", "command -v etcdctl"], check=True).stdout.strip()
    responder.lab.exec("m1", ["mv", tool, "/root/etcdctl"], check=True)
    found = responder.triage("--tools", Path(responder.lab.spec["etcdctl"]).parent, user="ops")
    assert found["recommended"] == "replace-member"
    responder.follow(found["ways"]["replace-member"])
    responder.lab.exec("m1", ["mv", "/root/etcdctl", tool], check=True)
    responder.assert_whole()


def test_a_crashing_api_server_needs_no_restore(up: Up) -> None:
    responder, key = up(nodes=1), "/etc/kubernetes/pki/apiserver.key"
    responder.lab.exec("m1", ["mv", key, "/root/key"], check=True)
    do(responder, "kill m1")
    takes_writes(responder, "m1")
    found = responder.triage("--snapshot", responder.snapshot)
    assert found["recommended"] == "investigate"
    assert found["ways"]["restart"]["open"] is False
    assert [ended["pod"] for ended in found["members"][0]["exits"]] == ["kube-apiserver"]
    responder.lab.exec("m1", ["mv", "/root/key", key], check=True)
    responder.follow(found["ways"]["investigate"])
    responder.assert_whole()


def test_a_voter_was_added_and_never_started(up: Up) -> None:
    """As reported in https://github.com/kubernetes/kubeadm/issues/2275."""
    responder = up(nodes=1)
    responder.etcdctl("m1", "member", "add", "m2", "--peer-urls=https://10.0.1.50:2380")
    eventually("the quorum is gone", lambda: not responder.triage()["quorum"])
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "survivor"
    assert [(m["host"], m["started"]) for m in found["members"]] == [("10.0.1.10", True), ("10.0.1.50", False)]
    responder.follow(found["ways"]["survivor"])
    responder.assert_whole()


def test_the_host_has_another_address_than_its_manifest(up: Up) -> None:
    """As reported in https://github.com/kubernetes/kubeadm/issues/3299."""
    responder = up(nodes=1)
    do(responder, "stop m1", "other-address m1", "start m1")
    logged(responder, "m1", "cannot assign requested address")
    found = responder.triage()
    assert [name for name, way in found["ways"].items() if way["open"]] == ["investigate"]
    assert found["members"][0]["lost_addresses"] == ["10.0.1.50"]
    assert found["members"][0]["exits"][0]["cause"] == "address-missing"


def test_a_control_plane_was_reset(up: Up) -> None:
    """As reported in https://github.com/kubernetes/kubeadm/issues/1211."""
    responder = up()
    do(responder, "stop m1", "reset m1")
    takes_writes(responder, "m2")
    found = responder.triage()
    assert found["recommended"] == "replace-member"
    assert {m["name"]: m["data"] for m in found["members"]} == {"m1": "missing", "m2": "intact", "m3": "intact"}
    assert {m["verified_by"] for m in found["members"] if m["name"] != "m1"} == {"hashes"}, "their disks were skimmed"
    responder.follow(found["ways"]["replace-member"])
    responder.assert_whole()
    assert responder.triage()["recommended"] == "nothing"


def test_a_wrong_value_on_a_host_without_a_login_is_found_by_etcds_hash(up: Up) -> None:
    responder = up()
    do(responder, "diverge m3")
    found = responder.triage(hosts="m1 m2")
    assert [m["data"] for m in found["members"]] == ["intact", "intact", "corrupt"]


def test_a_member_that_was_restored_by_hand_beside_old_disks_is_left_to_a_person(up: Up) -> None:
    responder = up()
    do(responder, "settle m1", "stop m1 m2 m3", "wipe m1")
    peer = "--initial-cluster=m1=https://10.0.1.10:2380 --initial-advertise-peer-urls=https://10.0.1.10:2380"
    restore = f"etcdutl snapshot restore /root/saved.db --name=m1 --data-dir=/root/new {peer}"
    responder.lab.exec("m1", ["sh", "-c", f"{restore} && mv /root/new/member /var/lib/etcd"], check=True)
    do(responder, "start m1")
    takes_writes(responder, "m1")
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "investigate"
    assert [sorted(history["hosts"]) for history in found["histories"]] == [["m1"], ["m2", "m3"]]
    assert all(history["plan"] for history in found["histories"])


def test_an_empty_cluster_stops_before_the_survivors_certificates_are_renewed(up: Up) -> None:
    responder = up()
    do(responder, "stop m1 m2 m3", "wipe m1 m2", "expire_etcd m3", "start_empty m1", "start m2 m3")
    for way in ("fence", "renew-certificates", "survivor"):
        found = responder.triage("-o", "plans")
        assert found["recommended"] == way
        if way != "fence":
            assert [m["name"] for m in found["members"] if m["fenced"]] == ["m1", "m2"]
            for host in ("m1", "m2"):
                assert not responder.lab.exec(
                    host, ["ss", "-Hltn", "sport = :2379 or sport = :6443"], check=True
                ).stdout
        responder.paste(f"runbook run {found['ways'][way]['plan']}")
    responder.assert_whole()


@pytest.mark.parametrize("host", [pytest.param("m1", id="first-node"), pytest.param("m2", id="joined-node")])
def test_only_the_wiped_host_is_named(host: str, up: Up) -> None:
    """The first node's files name no other member, but the snapshot does. The second's name only the first."""
    responder = up()
    do(responder, f"stop {host}", f"wipe {host}", "start_empty m1" if host == "m1" else "start m2")
    found = responder.triage(*(("--snapshot", responder.snapshot) if host == "m1" else ()), "-o", "plans", hosts=host)
    assert [name for name, way in found["ways"].items() if way["open"]] == ["investigate"]
    assert sorted(found["unnamed_hosts"]) == [node.ip for node in responder.lab.nodes if node.name != host]
    (step,) = found["ways"]["investigate"]["steps"]
    way = json.loads(responder.paste(f"{step['command']} --output=json 2> /dev/null"))["ways"][0]
    assert way["id"] == "replace-member"
    responder.follow(way)
    responder.assert_whole()


def test_a_copy_of_the_manifest_and_another_ca_come_before_a_replacement(up: Up) -> None:
    responder = up()
    do(responder, "stop m1", "wipe m1")
    mistakes = "cd /etc/kubernetes && cp manifests/etcd.yaml manifests/etcd.yaml.bak && cp pki/ca.crt pki/etcd/ca.crt"
    responder.lab.exec("m1", ["sh", "-c", mistakes], check=True)
    found = responder.triage()
    assert found["recommended"] == "investigate"
    assert found["ways"]["replace-member"]["open"] is False
    assert {"manifest-copy", "other-ca"} <= {problem["id"] for problem in found["problems"]}


def test_each_written_plan_passes_its_checks_while_a_host_needs_preparing(up: Up) -> None:
    responder = up(nodes=1)
    do(responder, "stop m1", "move-manifest m1", "wipe m1")
    found = responder.triage("--snapshot", responder.snapshot, "-o", "plans")
    assert found["recommended"] == "snapshot"
    for plan in (responder.home / "plans").glob("*.yaml"):
        responder.runbook("preview", "--check", plan)
    responder.follow(found["ways"]["snapshot"])
    responder.assert_whole("old")
