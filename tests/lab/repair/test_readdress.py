"""Control planes boot with other addresses. Triage's plan, or one written by hand, moves the cluster there."""

import json
from pathlib import Path

import pytest

from tests.lab.addresses import move
from tests.lab.repair_runs import LEFT, furnished, members, on, plan, writing
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
FILES = "find /etc/kubernetes /etc/hosts -type f -exec cksum {} + | sort"
KUBECTL = "kubectl --kubeconfig /etc/kubernetes/admin.conf"
INFO = "/registry/configmaps/kube-public/cluster-info"


def make_responder(lab, home: Path) -> LabDriver:
    responder = furnished(LabDriver(lab, home))
    data = {"kubeconfig": "clusters:\n- cluster: {server: 'https://10.0.1.10:6443'}\n"}
    meta = {"name": "cluster-info", "namespace": "kube-public"}
    responder.put(INFO, json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}))
    return responder


def offered(responder: LabDriver) -> str:
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "investigate"
    assert found["ways"]["readdress"]["plan"], found["ways"]["readdress"]
    return str(responder.home / found["ways"]["readdress"]["plan"])


def assert_moved(responder: LabDriver) -> None:
    lab = responder.lab
    assert {name: one["peerURLs"] for name, one in members(responder).items()} == {
        host.name: [f"https://{host.ip}:2380"] for host in lab.nodes
    }
    responder.assert_whole()
    responder.runbook("finish", "--yes")
    assert {on(responder, host.name, f"{LEFT} 2> /dev/null; :") for host in lab.hosts} == {""}
    assert responder.triage()["recommended"] == "nothing"


def test_the_only_control_plane_moves_to_a_new_address_and_its_worker_follows(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(nodes=1, workers=1), tmp_path)
    move(responder.lab, m1="10.0.1.20")
    print(responder.runbook("run", offered(responder), "--yes").stdout)
    assert "https://10.0.1.20:6443" in on(responder, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "https://10.0.1.20:6443" in responder.get("m1", INFO)
    assert on(responder, "m1", "grep -rlw 10.0.1.10 /etc/kubernetes /etc/hosts; :") == ""
    assert_moved(responder)


def test_a_move_to_an_endpoint_is_resumed_and_rolled_back(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(nodes=1, workers=1), tmp_path)
    before = members(responder), on(responder, "m1", FILES), on(responder, "w1", FILES)
    move(responder.lab, m1="10.0.1.20")
    written = plan(responder, {"readdress": "m1"}, workers=[responder.lab.host("w1").ip], endpoint="cp1:6443")
    responder.kill_at(("run", written, "--yes"), begins("StartMoved-1"))
    responder.runbook("resume")
    assert "https://cp1:6443" in on(responder, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "cp1:6443" in on(responder, "m1", f"{KUBECTL} get -n kube-system configmap kubeadm-config -o json")
    moved = on(responder, "m1", FILES), on(responder, "w1", FILES)
    print(refusal := responder.runbook("rollback", code=3).stderr)
    assert all(word in refusal for word in ("undo-unsafe", "10.0.1.10", "runbook finish"))
    assert (on(responder, "m1", FILES), on(responder, "w1", FILES)) == moved
    on(responder, "m1", "ip addr add 10.0.1.10/32 dev eth0")
    print(responder.runbook("rollback").stdout)
    on(responder, "m1", "ss -Hltn | grep -F 10.0.1.10:2379")
    move(responder.lab, m1="10.0.1.10")
    responder.assert_whole()
    assert (members(responder), on(responder, "m1", FILES), on(responder, "w1", FILES)) == before
    assert "https://10.0.1.10:6443" in responder.get("m1", INFO)
    assert "cp1" not in responder.get("m1", "/registry/configmaps/kube-system/kubeadm-config")


def test_a_half_done_move_is_rolled_back_until_the_member_serves(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(nodes=1), tmp_path)
    move(responder.lab, m1="10.0.1.20")
    run, before = ("run", plan(responder, {"readdress": "m1"}), "--yes"), on(responder, "m1", FILES)
    responder.stops_between_commands = True
    responder.kill_at(run, lambda line: (line.get("step"), line.get("to")) == ("WriteAddress-1", "DONE"))
    responder.runbook("rollback")
    assert on(responder, "m1", FILES) == before
    responder.runbook("finish", "--yes")
    responder.forget_runs()
    responder.kill_at(run, begins("StartMovedClients-1"))
    print(refusal := responder.runbook("rollback", code=3).stderr)
    assert all(word in refusal for word in ("undo-unsafe", "runbook resume"))
    responder.runbook("resume")
    assert_moved(responder)


def test_one_of_three_members_moves_to_a_new_address_without_losing_a_write(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(), tmp_path)
    identity = members(responder)["m1"]["ID"]
    with writing(responder, "m2") as writes:
        move(responder.lab, m1="10.0.1.20")
        responder.runbook("run", plan(responder, {"readdress": "m1"}, nodes="m1"), "--yes", code=3)
        responder.blocker("MovesAlone", "m2")
        responder.forget_runs()
        print(responder.runbook("run", offered(responder), "--yes").stdout)
    assert (members(responder)["m1"]["ID"], writes.missing(responder, "m1")) == (identity, set())
    assert_moved(responder)


def test_all_members_move_at_once_and_two_exchange_their_addresses(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(workers=1), tmp_path)
    with writing(responder, "m2") as writes:
        move(responder.lab, m1="10.0.1.20", m2="10.0.1.12", m3="10.0.1.11")
    for host in responder.lab.nodes:  # as DHCP's hooks do; the lab's kubelet takes its address from there
        on(responder, host.name, "sed -i 's/^[0-9.]* m2 /10.0.1.12 m2 /; s/^[0-9.]* m3 /10.0.1.11 m3 /' /etc/hosts")
    print(responder.runbook("run", offered(responder), "--yes").stdout)
    assert not writes.missing(responder, "m1")
    assert "https://10.0.1.20:6443" in on(responder, "w1", "cat /etc/kubernetes/kubelet.conf")
    assert "https://10.0.1.20:6443" in responder.get("m1", INFO)
    assert_moved(responder)


def test_a_restore_that_needs_a_preparation_advises_no_init(fresh_lab, tmp_path: Path) -> None:
    """`init` would write a plan for the old addresses."""
    responder = make_responder(fresh_lab(nodes=2), tmp_path)
    on(responder, "m1", "mv /etc/kubernetes/manifests/etcd.yaml /root")
    move(responder.lab, m1="10.0.1.20", m2="10.0.1.21")
    way = responder.triage("-o", "plans")["ways"]["readdress"]
    assert "runbook init" not in json.dumps(way)
    responder.runbook("run", responder.home / way["plan"], "--yes")
    responder.runbook("finish", "--yes")
    responder.runbook("run", offered(responder), "--yes")
    assert_moved(responder)


def test_a_restore_to_new_addresses_is_rolled_back(fresh_lab, tmp_path: Path) -> None:
    """Before the API serves, all files come back. Afterwards the old data does, at the new addresses."""
    responder = make_responder(fresh_lab(nodes=2), tmp_path)
    move(responder.lab, m1="10.0.1.20", m2="10.0.1.21")
    written, before = offered(responder), on(responder, "m2", FILES)
    responder.kill_at(("run", written, "--yes"), begins("SwapData"))
    responder.runbook("rollback")
    assert on(responder, "m2", FILES) == before
    responder.runbook("finish", "--yes", "--accept")
    responder.runbook("run", written, "--yes")
    responder.put("after", "the move")
    responder.runbook("rollback", "--discard-writes")
    assert "https://10.0.1.20:6443" in responder.get("m1", INFO)
    assert_moved(responder)


def test_a_planned_move_is_not_undone_without_the_old_address(fresh_lab, tmp_path: Path) -> None:
    responder = make_responder(fresh_lab(nodes=1), tmp_path)
    move(responder.lab, m1="10.0.1.20")
    on(responder, "m1", "ip addr add 10.0.1.10/32 dev eth0")
    responder.runbook("run", plan(responder, {"readdress": "m1"}), "--yes")
    moved = on(responder, "m1", f"ip addr del 10.0.1.10/32 dev eth0; {FILES}")
    assert '"undo-unsafe"' in responder.runbook("rollback", "--output=json", code=3).stdout
    print(responder.runbook("rollback", "--give-up").stdout)
    assert on(responder, "m1", FILES) == moved
    assert_moved(responder)
