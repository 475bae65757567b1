"""Repair plans as a person writes them, on one lab that each test leaves whole. etcd is the judge."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.faults.triage.damage import do, takes_writes
from tests.faults.triage.kit import Responder
from tests.lab.conftest import eventually
from tests.lab.kit import enlarged
from tests.lab.repairkit import MANIFESTS, finish, furnished, members, on, plan, writing

pytestmark = pytest.mark.lab
END_DATES = """
cd /etc/kubernetes
for f in pki/*.crt pki/etcd/*.crt; do echo "$f $(openssl x509 -noout -serial -in "$f")"; done
for f in *.conf; do echo "$f $(grep certificate-data "$f" | cksum)"; done
"""


@pytest.fixture
def desk(lab: Lab, tmp_path: Path) -> Responder:
    return furnished(Responder(enlarged(lab), tmp_path))


def at(step: str, to: str = "ACTING"):
    return lambda line: (line.get("step"), line.get("to")) == (step, to)


def test_a_member_is_replaced_while_the_cluster_takes_writes(desk: Responder) -> None:
    before, file = members(desk), plan(desk, {"replace": "m2"})
    on(desk, "m2", "mv /usr/local/bin/etcdctl /root")  # as on a stock host, only etcd's container has one
    digest = desk.runbook("preview", "--check", file).stdout.split()[-1]
    with writing(desk, "m1") as writes:
        desk.kill_at(("run", file, "--approve", digest), at("AddLearner-1"))
        refused = desk.runbook("rollback", "--output", "json", code=2)
        assert '"no-undo"' in refused.stdout + refused.stderr
        desk.runbook("resume", "--output", "json")
    on(desk, "m2", "mv /root/etcdctl /usr/local/bin")
    desk.assert_whole()
    after = members(desk)
    assert [name for name in before if before[name]["ID"] != after[name]["ID"]] == ["m2"]
    assert not any(member.get("isLearner") for member in after.values())
    assert writes.acknowledged
    assert not writes.missing(desk, "m2")
    assert on(desk, "m2", "ls /var/lib/etcd/.lab-*.1.old/member/snap/db")
    assert on(desk, "m1", "stat -c %a /var/lib/etcd-runbook/*/before-repair.db") == "600\n"
    assert desk.status()["repair"] == [{"replace": "m2"}]
    text, page = desk.runbook("report").stdout, desk.runbook("report", "--output", "html").stdout
    assert text.startswith("# Repair")
    assert "Repaired and verified" in page
    assert "not compared" not in text + page
    finish(desk)


def test_a_repair_that_would_cost_the_quorum_changes_nothing(desk: Responder) -> None:
    do(desk, "stop m3")
    before = members(desk)
    for entry in ({"remove": "m2"}, {"replace": "m2"}, {"add": "m2"}, {"remove": "m9"}):
        desk.runbook("run", plan(desk, entry), "--yes", code=3)
        assert desk.blocker("Quorum", "")
    assert members(desk) == before
    desk.runbook("run", plan(desk, {"restart": "m3"}), "--yes")
    desk.assert_whole()
    finish(desk)


def test_a_rollback_before_the_removal_starts_the_api_server_again(desk: Responder) -> None:
    before = members(desk)
    desk.kill_at(("run", plan(desk, {"replace": "m1"}), "--yes"), at("StopClients-1"))
    desk.runbook("rollback")
    desk.assert_whole()
    assert members(desk) == before
    finish(desk)


def test_a_dead_hosts_member_is_removed_and_later_added(desk: Responder) -> None:
    desk.lab.crash("m3")
    desk.runbook("run", plan(desk, {"remove": "m3"}), "--yes")
    assert set(members(desk)) == {"m1", "m2"}
    desk.runbook("finish", "--yes")
    desk.lab.boot("m3")
    desk.runbook("run", plan(desk, {"add": "m3"}), "--yes")
    desk.assert_whole()
    finish(desk)


def test_the_cluster_shrinks_to_one_member_and_grows_back(desk: Responder) -> None:
    with writing(desk, "m2") as writes:
        desk.runbook("run", plan(desk, {"remove": "m1"}, {"remove": "m3"}), "--yes")
        assert set(members(desk, "m2")) == {"m2"}
        assert on(desk, "m1", f"ls {MANIFESTS}; crictl ps -q") == ""
        desk.runbook("finish", "--yes")
        assert [list(line["saw"]) for line in desk.lines() if line["event"] == "serving"] == [["m2"]]
        desk.runbook("run", plan(desk, {"add": "m1"}, {"add": "m3"}), "--yes")
    order = [line["step"] for line in desk.lines() if line.get("to") == "DONE"]
    assert order.index("SetDataAside-2") < order.index("Promote-1")
    desk.assert_whole()
    assert not writes.missing(desk, "m1") | writes.missing(desk, "m3")
    finish(desk)


def test_a_repair_that_is_given_up_leaves_no_learner_and_can_be_finished_by_another(desk: Responder) -> None:
    desk.kill_at(("run", plan(desk, {"replace": "m1"}), "--yes"), at("StartLearner-1"))
    desk.runbook("rollback", "--give-up")
    assert set(members(desk, "m2")) == {"m2", "m3"}
    desk.runbook("finish", "--yes")
    desk.runbook("run", plan(desk, {"replace": "m1"}), "--yes")
    desk.assert_whole()
    finish(desk)


def test_another_machine_takes_a_repair_over(desk: Responder, tmp_path_factory: pytest.TempPathFactory) -> None:
    lab, other = desk.lab, Responder(desk.lab, tmp_path_factory.mktemp("other"))
    desk.kill_at(("run", plan(desk, {"replace": "m3"}), "--yes"), at("StartLearner-1"))
    login = (f"--identity-file={lab.identity}", f"--known-hosts-file={lab.known_hosts}")
    other.runbook("adopt", f"--host={lab.nodes[1].ip}", *login)
    other.runbook("resume")
    desk.assert_whole()
    finish(other)


def test_certificates_are_renewed_without_a_restart_of_etcd_and_a_rollback_brings_the_old_ones(desk: Responder) -> None:
    def seen() -> tuple[set[str], str, str]:
        pods = (on(desk, "m2", f"crictl ps -q --name '^{name}$'") for name in ("etcd", "kube-apiserver"))
        return set(on(desk, "m2", END_DATES).splitlines()), *pods

    files, etcd, api = seen()
    desk.runbook("run", plan(desk, {"renewCertificates": "m2"}), "--yes")
    desk.assert_whole()
    new_files, new_etcd, new_api = seen()
    unchanged = {"pki/ca.crt", "pki/etcd/ca.crt", "pki/front-proxy-ca.crt", "kubelet.conf"}
    assert {line.split()[0] for line in files & new_files} == unchanged
    assert (new_etcd == etcd, new_api == api) == (True, False)
    desk.runbook("rollback")
    assert seen()[0] == files
    finish(desk)


def test_the_expired_certificate_of_a_kubelet_is_renewed(desk: Responder) -> None:
    pem, pki = "/var/lib/kubelet/pki/kubelet-client-current.pem", "/etc/kubernetes/pki"
    do(desk, "expire_kubelet m3", "stop-kubelet m3")
    way = desk.triage()["ways"]["renew-certificates"]
    desk.runbook("run", way["plan"], "--yes")
    assert on(desk, "m3", f"openssl verify -CAfile {pki}/ca.crt {pem} && openssl pkey -noout -in {pem}")
    desk.assert_whole()
    finish(desk)


def test_a_restart_replaces_the_pod_of_a_manifest_that_was_edited_without_a_kubelet(desk: Responder) -> None:
    """The old etcd hangs with its ports open, so the new kubelet reaches no API server, and removes no pod."""
    old = on(desk, "m2", "crictl ps -q --name '^etcd$'").strip()
    pid = on(desk, "m2", f"crictl inspect -o go-template --template '{{{{.info.pid}}}}' {old}").strip()
    edit = f"sed -i 's/--snapshot-count=[0-9]*/--snapshot-count=9999/' {MANIFESTS}/etcd.yaml"
    on(desk, "m2", f"systemctl stop kubelet && kill -STOP {pid} && {edit}")
    desk.runbook("run", plan(desk, {"restart": "m2"}), "--yes")
    desk.assert_whole()
    assert old not in on(desk, "m2", "crictl ps -q")
    finish(desk)


def test_a_copy_of_another_members_data_is_not_restarted(desk: Responder) -> None:
    do(desk, "stop m2", "wipe m2", "copy_data m2")
    refused = desk.runbook("run", plan(desk, {"restart": "m2"}), "--yes", "--output=json", code=3)
    events = map(json.loads, refused.stdout.splitlines())
    assert [(one["check"], one["host"]) for one in events if one.get("severity") == "blocks"] == [("OwnData", "m2")]
    desk.runbook("run", plan(desk, {"replace": "m2"}), "--yes")
    desk.assert_whole()
    finish(desk)


def test_a_first_node_without_data_does_not_start_empty_with_its_new_key(desk: Responder) -> None:
    do(desk, "stop m1", "wipe m1", "remove-key m1", "start m1")
    desk.runbook("run", plan(desk, {"renewCertificates": "m1", "filesOnly": True}), "--yes")
    finish(desk)
    on(desk, "m1", "ls /etc/kubernetes/pki/etcd/peer.key && systemctl restart kubelet && sleep 10")
    assert not on(desk, "m1", "find /var/lib/etcd -name '*.wal'")
    desk.runbook("run", plan(desk, {"replace": "m1"}, nodes="m2 m3 m1"), "--yes")
    desk.assert_whole()
    finish(desk)


def test_an_alarm_is_cleared_with_the_leader_defragmented_last(desk: Responder) -> None:
    def statuses() -> list[dict]:
        return json.loads(desk.etcdctl("m1", "endpoint", "status", "--cluster", "-w", "json"))

    for _ in range(30):
        desk.put("ballast", "x" * 120_000)
    do(desk, "space_alarm m1")
    desk.runbook("run", plan(desk, {"clearAlarm": "NOSPACE"}), "--yes")
    assert desk.etcdctl("m1", "alarm", "list") == ""
    assert all(one["Status"]["dbSize"] < 2_000_000 for one in statuses())
    (leader,) = (
        one["Endpoint"] for one in statuses() if one["Status"]["leader"] == one["Status"]["header"]["member_id"]
    )
    assert leader in on(desk, "m1", "tail -qn 1 /var/lib/etcd-runbook/*/commands/Defragment-1.do.*.0.out")
    desk.assert_whole()
    finish(desk)


def test_a_newcomer_that_was_promoted_by_hand_is_not_stopped_by_a_rollback(desk: Responder) -> None:
    desk.runbook("run", plan(desk, {"remove": "m3"}), "--yes")
    desk.runbook("finish", "--yes")
    desk.kill_at(("run", plan(desk, {"add": "m3"}), "--yes"), at("StartLearner-1", "DONE"))
    promote = 'etcdctl --cacert=ca.crt --cert=server.crt --key=server.key member promote "$0"'
    words = ["sh", "-c", f"cd /etc/kubernetes/pki/etcd; {promote}", f"{members(desk)['m3']['ID']:x}"]
    eventually("m3 votes", lambda: desk.lab.exec("m1", words) and not members(desk)["m3"].get("isLearner"), every=1)
    assert desk.runbook("rollback", code=None).returncode in (2, 4)
    desk.runbook("rollback", "--give-up")
    takes_writes(desk, "m3")
    desk.runbook("finish", "--yes")
    desk.runbook("run", plan(desk, {"replace": "m3"}), "--yes")
    desk.assert_whole()
    finish(desk)


def test_a_repair_can_be_given_up_without_a_quorum(desk: Responder) -> None:
    file = plan(desk, {"replace": "m3"}, timeouts={"quorum": "40s"})
    desk.kill_at(("run", file, "--yes"), at("StartLearner-1"))
    desk.lab.crash("m2")
    desk.runbook("rollback", "--give-up", "--without", "m2")
    assert [on(desk, host, "ls /var/lib | grep -c runbook.lock; :") for host in ("m1", "m3")] == ["0\n", "0\n"]
    desk.lab.boot("m2")
    takes_writes(desk, "m2")
    desk.runbook("rollback")
    desk.runbook("finish", "--yes")
    desk.runbook("run", plan(desk, {"replace": "m3"}), "--yes")
    desk.assert_whole()
    finish(desk)
