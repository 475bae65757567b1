"""Control planes boot with other addresses. Triage's plan, or one written by hand, moves the cluster there."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.faults.kit import begins
from tests.faults.triage.kit import Responder
from tests.lab.addresses import move
from tests.lab.repairkit import LEFT, furnished, members, on, plan, writing

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
FILES = "find /etc/kubernetes /etc/hosts -type f -exec cksum {} + | sort"
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
INFO = "/registry/configmaps/kube-public/cluster-info"


def responder(lab, home: Path) -> Responder:
    desk = furnished(Responder(lab, home))
    data = {"kubeconfig": "clusters:\n- cluster: {server: 'https://10.0.1.10:6443'}\n"}
    meta = {"name": "cluster-info", "namespace": "kube-public"}
    desk.put(INFO, json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}))
    return desk


def offered(desk: Responder) -> str:
    found = desk.triage("-o", "plans")
    assert found["recommended"] == "investigate"
    assert found["ways"]["readdress"]["plan"], found["ways"]["readdress"]
    return str(desk.home / found["ways"]["readdress"]["plan"])


def assert_moved(desk: Responder) -> None:
    lab = desk.lab
    assert {name: one["peerURLs"] for name, one in members(desk).items()} == {
        host.name: [f"https://{host.ip}:2380"] for host in lab.nodes
    }
    desk.assert_whole()
    desk.runbook("finish", "--yes")
    assert {on(desk, host.name, f"{LEFT} 2> /dev/null; :") for host in lab.hosts} == {""}
    assert desk.triage()["recommended"] == "nothing"


def test_the_only_control_plane_and_its_worker(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(nodes=1, workers=1), tmp_path)
    move(desk.lab, m1="10.0.1.20")
    print(desk.runbook("run", offered(desk), "--yes").stdout)
    assert "https://10.0.1.20:6443" in on(desk, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "https://10.0.1.20:6443" in desk.get("m1", INFO)
    assert on(desk, "m1", "grep -rlw 10.0.1.10 /etc/kubernetes /etc/hosts; :") == ""
    assert_moved(desk)


def test_a_move_to_an_endpoint_is_resumed_and_rolled_back(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(nodes=1, workers=1), tmp_path)
    before = members(desk), on(desk, "m1", FILES), on(desk, "w1", FILES)
    move(desk.lab, m1="10.0.1.20")
    written = plan(desk, {"readdress": "m1"}, workers=[desk.lab.host("w1").ip], endpoint="cp1:6443")
    desk.kill_at(("run", written, "--yes"), begins("StartMoved-1"))
    desk.runbook("resume")
    assert "https://cp1:6443" in on(desk, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "cp1:6443" in on(desk, "m1", f"{KUBECTL} get -n kube-system configmap kubeadm-config -o json")
    moved = on(desk, "m1", FILES), on(desk, "w1", FILES)
    print(refusal := desk.runbook("rollback", code=3).stderr)
    assert all(word in refusal for word in ("undo-unsafe", "10.0.1.10", "runbook finish"))
    assert (on(desk, "m1", FILES), on(desk, "w1", FILES)) == moved
    on(desk, "m1", "ip addr add 10.0.1.10/32 dev eth0")
    print(desk.runbook("rollback").stdout)
    on(desk, "m1", "ss -Hltn | grep -F 10.0.1.10:2379")
    move(desk.lab, m1="10.0.1.10")
    desk.assert_whole()
    assert (members(desk), on(desk, "m1", FILES), on(desk, "w1", FILES)) == before
    assert "https://10.0.1.10:6443" in desk.get("m1", INFO)
    assert "cp1" not in desk.get("m1", "/registry/configmaps/kube-system/kubeadm-config")


def test_a_half_done_move_is_rolled_back_until_the_member_serves(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(nodes=1), tmp_path)
    move(desk.lab, m1="10.0.1.20")
    run, before = ("run", plan(desk, {"readdress": "m1"}), "--yes"), on(desk, "m1", FILES)
    desk.stops_between_commands = True
    desk.kill_at(run, lambda line: (line.get("step"), line.get("to")) == ("WriteAddress-1", "DONE"))
    desk.runbook("rollback")
    assert on(desk, "m1", FILES) == before
    desk.runbook("finish", "--yes")
    desk.forget_runs()
    desk.kill_at(run, begins("StartMovedClients-1"))
    print(refusal := desk.runbook("rollback", code=3).stderr)
    assert all(word in refusal for word in ("undo-unsafe", "runbook resume"))
    desk.runbook("resume")
    assert_moved(desk)


def test_one_of_three(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(), tmp_path)
    identity = members(desk)["m1"]["ID"]
    with writing(desk, "m2") as writes:
        move(desk.lab, m1="10.0.1.20")
        desk.runbook("run", plan(desk, {"readdress": "m1"}, nodes="m1"), "--yes", code=3)
        desk.blocker("MovesAlone", "m2")
        desk.forget_runs()
        print(desk.runbook("run", offered(desk), "--yes").stdout)
    assert (members(desk)["m1"]["ID"], writes.missing(desk, "m1")) == (identity, set())
    assert_moved(desk)


def test_all_at_once_and_two_exchange_their_addresses(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(workers=1), tmp_path)
    with writing(desk, "m2") as writes:
        move(desk.lab, m1="10.0.1.20", m2="10.0.1.12", m3="10.0.1.11")
    for host in desk.lab.nodes:  # as DHCP's hooks do; the lab's kubelet takes its address from there
        on(desk, host.name, "sed -i 's/^[0-9.]* m2 /10.0.1.12 m2 /; s/^[0-9.]* m3 /10.0.1.11 m3 /' /etc/hosts")
    print(desk.runbook("run", offered(desk), "--yes").stdout)
    assert not writes.missing(desk, "m1")
    assert "https://10.0.1.20:6443" in on(desk, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "https://10.0.1.20:6443" in desk.get("m1", INFO)
    assert_moved(desk)


def test_a_restore_that_needs_a_preparation_advises_no_init(fresh_lab, tmp_path: Path) -> None:
    """`init` would write a plan for the old addresses."""
    desk = responder(fresh_lab(nodes=2), tmp_path)
    on(desk, "m1", "mv /etc/kubernetes/manifests/etcd.yaml /root")
    move(desk.lab, m1="10.0.1.20", m2="10.0.1.21")
    way = desk.triage("-o", "plans")["ways"]["readdress"]
    assert "runbook init" not in json.dumps(way)
    desk.runbook("run", desk.home / way["plan"], "--yes")
    desk.runbook("finish", "--yes")
    desk.runbook("run", offered(desk), "--yes")
    assert_moved(desk)


def test_a_restore_to_new_addresses_is_rolled_back(fresh_lab, tmp_path: Path) -> None:
    """Before the API serves, all files come back. Afterwards the old data does, at the new addresses."""
    desk = responder(fresh_lab(nodes=2), tmp_path)
    move(desk.lab, m1="10.0.1.20", m2="10.0.1.21")
    written, before = offered(desk), on(desk, "m2", FILES)
    desk.kill_at(("run", written, "--yes"), begins("SwapData"))
    desk.runbook("rollback")
    assert on(desk, "m2", FILES) == before
    desk.runbook("finish", "--yes", "--accept")
    desk.runbook("run", written, "--yes")
    desk.put("after", "the move")
    desk.runbook("rollback", "--discard-writes")
    assert "https://10.0.1.20:6443" in desk.get("m1", INFO)
    assert_moved(desk)


def test_a_planned_move_is_not_undone_without_the_old_address(fresh_lab, tmp_path: Path) -> None:
    desk = responder(fresh_lab(nodes=1), tmp_path)
    move(desk.lab, m1="10.0.1.20")
    on(desk, "m1", "ip addr add 10.0.1.10/32 dev eth0")
    desk.runbook("run", plan(desk, {"readdress": "m1"}), "--yes")
    moved = on(desk, "m1", f"ip addr del 10.0.1.10/32 dev eth0; {FILES}")
    assert '"undo-unsafe"' in desk.runbook("rollback", "--output=json", code=3).stdout
    print(desk.runbook("rollback", "--give-up").stdout)
    assert on(desk, "m1", FILES) == moved
    assert_moved(desk)
