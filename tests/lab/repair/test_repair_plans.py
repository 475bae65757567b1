"""Repair plans as a person writes them, on one lab that each test leaves whole. etcd is the judge."""

import json
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.faults.triage.damage import do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import MANIFESTS, finish, furnished, members, on, plan, writing
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
END_DATES = """
cd /etc/kubernetes
for f in pki/*.crt pki/etcd/*.crt; do echo "$f $(openssl x509 -noout -serial -in "$f")"; done
for f in *.conf; do echo "$f $(grep certificate-data "$f" | cksum)"; done
"""


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    return furnished(LabDriver(enlarged(lab), tmp_path))


def match_step(step: str, to: str = "ACTING"):
    return lambda line: (line.get("step"), line.get("to")) == (step, to)


@pytest.mark.every_series
@pytest.mark.gate("labs")
def test_a_member_is_replaced_while_the_cluster_takes_writes(responder: LabDriver) -> None:
    before, file = members(responder), plan(responder, {"replace": "m2"})
    on(responder, "m2", "mv /usr/local/bin/etcdctl /root")  # as on a stock host, only etcd's container has one
    digest = responder.runbook("preview", "--check", file).stdout.split()[-1]
    with writing(responder, "m1") as writes:
        responder.kill_at(("run", file, "--approve", digest), match_step("AddLearner-1"))
        refused = responder.runbook("rollback", "--output", "json", code=2)
        assert '"no-undo"' in refused.stdout + refused.stderr
        responder.runbook("resume", "--output", "json")
    on(responder, "m2", "mv /root/etcdctl /usr/local/bin")
    responder.assert_whole()
    after = members(responder)
    assert [name for name in before if before[name]["ID"] != after[name]["ID"]] == ["m2"]
    assert not any(member.get("isLearner") for member in after.values())
    assert writes.acknowledged
    assert not writes.missing(responder, "m2")
    assert on(responder, "m2", "ls /var/lib/etcd/.lab-*.1.old/member/snap/db")
    assert on(responder, "m1", "stat -c %a /var/lib/etcd-runbook/*/before-repair.db") == "600\n"
    assert responder.status()["repair"] == [{"replace": "m2"}]
    text, page = responder.runbook("report").stdout, responder.runbook("report", "--output", "html").stdout
    assert text.startswith("# Repair")
    assert "Repaired and verified" in page
    assert "not compared" not in text + page
    finish(responder)


def test_a_repair_that_would_cost_the_quorum_changes_nothing(responder: LabDriver) -> None:
    do(responder, "stop m3")
    before = members(responder)
    for entry in ({"remove": "m2"}, {"replace": "m2"}, {"add": "m2"}, {"remove": "m9"}):
        responder.runbook("run", plan(responder, entry), "--yes", code=3)
        assert responder.blocker("Quorum", "")
    assert members(responder) == before
    responder.runbook("run", plan(responder, {"restart": "m3"}), "--yes")
    responder.assert_whole()
    finish(responder)


def test_a_rollback_before_the_removal_starts_the_api_server_again(responder: LabDriver) -> None:
    before = members(responder)
    responder.kill_at(("run", plan(responder, {"replace": "m1"}), "--yes"), match_step("StopClients-1"))
    responder.runbook("rollback")
    responder.assert_whole()
    assert members(responder) == before
    finish(responder)


def test_a_dead_hosts_member_is_removed_and_later_added(responder: LabDriver) -> None:
    responder.lab.crash("m3")
    responder.runbook("run", plan(responder, {"remove": "m3"}), "--yes")
    assert set(members(responder)) == {"m1", "m2"}
    responder.runbook("finish", "--yes")
    responder.lab.boot("m3")
    responder.runbook("run", plan(responder, {"add": "m3"}), "--yes")
    responder.assert_whole()
    finish(responder)


def test_the_cluster_shrinks_to_one_member_and_grows_back(responder: LabDriver) -> None:
    with writing(responder, "m2") as writes:
        responder.runbook("run", plan(responder, {"remove": "m1"}, {"remove": "m3"}), "--yes")
        assert set(members(responder, "m2")) == {"m2"}
        assert on(responder, "m1", f"ls {MANIFESTS}; crictl ps -q") == ""
        responder.runbook("finish", "--yes")
        assert [list(line["saw"]) for line in responder.lines() if line["event"] == "serving"] == [["m2"]]
        responder.runbook("run", plan(responder, {"add": "m1"}, {"add": "m3"}), "--yes")
    order = [line["step"] for line in responder.lines() if line.get("to") == "DONE"]
    assert order.index("SetDataAside-2") < order.index("Promote-1")
    responder.assert_whole()
    assert not writes.missing(responder, "m1")
    assert not writes.missing(responder, "m3")
    finish(responder)


def test_a_repair_that_is_given_up_leaves_no_learner_and_can_be_finished_by_another(responder: LabDriver) -> None:
    responder.kill_at(("run", plan(responder, {"replace": "m1"}), "--yes"), match_step("StartLearner-1"))
    responder.runbook("rollback", "--give-up")
    assert set(members(responder, "m2")) == {"m2", "m3"}
    responder.runbook("finish", "--yes")
    assert on(responder, "m1", "ls /var/lib/etcd/.lab-*.old/member/snap/db"), "m1 was left half-way"
    responder.runbook("finish", responder.lines()[0]["run"], "--discard-kept", "--yes")
    responder.runbook("run", plan(responder, {"replace": "m1"}), "--yes")
    responder.assert_whole()
    finish(responder)


def test_another_machine_takes_a_repair_over(responder: LabDriver, tmp_path_factory: pytest.TempPathFactory) -> None:
    lab, other = responder.lab, LabDriver(responder.lab, tmp_path_factory.mktemp("other"))
    responder.kill_at(("run", plan(responder, {"replace": "m3"}), "--yes"), match_step("StartLearner-1"))
    login = (f"--identity-file={lab.identity}", f"--known-hosts-file={lab.known_hosts}")
    other.runbook("adopt", f"--host={lab.nodes[1].ip}", *login)
    other.runbook("resume")
    responder.assert_whole()
    finish(other)


@pytest.mark.every_series
def test_certificates_are_renewed_without_a_restart_of_etcd_and_a_rollback_brings_the_old_ones(
    responder: LabDriver,
) -> None:
    def read_certificates_and_containers() -> tuple[set[str], str, str]:
        pods = (on(responder, "m2", f"crictl ps -q --name '^{name}$'") for name in ("etcd", "kube-apiserver"))
        return set(on(responder, "m2", END_DATES).splitlines()), *pods

    files, etcd, api = read_certificates_and_containers()
    responder.runbook("run", plan(responder, {"renewCertificates": "m2"}), "--yes")
    responder.assert_whole()
    new_files, new_etcd, new_api = read_certificates_and_containers()
    unchanged = {"pki/ca.crt", "pki/etcd/ca.crt", "pki/front-proxy-ca.crt", "kubelet.conf"}
    assert {line.split()[0] for line in files & new_files} == unchanged
    assert new_etcd == etcd
    assert new_api != api
    responder.runbook("rollback")
    assert read_certificates_and_containers()[0] == files
    finish(responder)


def test_the_expired_certificate_of_a_kubelet_is_renewed(responder: LabDriver) -> None:
    pem, pki = "/var/lib/kubelet/pki/kubelet-client-current.pem", "/etc/kubernetes/pki"
    do(responder, "expire_kubelet m3", "stop-kubelet m3")
    way = responder.triage()["ways"]["renew-certificates"]
    responder.runbook("run", way["plan"], "--yes")
    assert on(responder, "m3", f"openssl verify -CAfile {pki}/ca.crt {pem} && openssl pkey -noout -in {pem}")
    responder.assert_whole()
    finish(responder)


def test_a_restart_replaces_the_pod_of_a_manifest_that_was_edited_without_a_kubelet(responder: LabDriver) -> None:
    """The old etcd hangs with its ports open, so the new kubelet reaches no API server, and removes no pod."""
    old = on(responder, "m2", "crictl ps -q --name '^etcd$'").strip()
    pid = on(responder, "m2", f"crictl inspect -o go-template --template '{{{{.info.pid}}}}' {old}").strip()
    edit = f"sed -i 's/--snapshot-count=[0-9]*/--snapshot-count=9999/' {MANIFESTS}/etcd.yaml"
    on(responder, "m2", f"systemctl stop kubelet && kill -STOP {pid} && {edit}")
    responder.runbook("run", plan(responder, {"restart": "m2"}), "--yes")
    responder.assert_whole()
    assert old not in on(responder, "m2", "crictl ps -q")
    finish(responder)


def test_a_copy_of_another_members_data_is_not_restarted(responder: LabDriver) -> None:
    do(responder, "stop m2", "wipe m2", "copy_data m2")
    refused = responder.runbook("run", plan(responder, {"restart": "m2"}), "--yes", "--output=json", code=3)
    events = map(json.loads, refused.stdout.splitlines())
    assert [(one["check"], one["host"]) for one in events if one.get("severity") == "blocks"] == [("OwnData", "m2")]
    responder.runbook("run", plan(responder, {"replace": "m2"}), "--yes")
    responder.assert_whole()
    finish(responder)


def test_a_first_node_without_data_does_not_start_empty_with_its_new_key(responder: LabDriver) -> None:
    do(responder, "stop m1", "wipe m1", "remove-key m1", "start m1")
    responder.runbook("run", plan(responder, {"renewCertificates": "m1", "filesOnly": True}), "--yes")
    finish(responder)
    on(responder, "m1", "ls /etc/kubernetes/pki/etcd/peer.key && systemctl restart kubelet && sleep 10")
    assert not on(responder, "m1", "find /var/lib/etcd -name '*.wal'")
    responder.runbook("run", plan(responder, {"replace": "m1"}, nodes="m2 m3 m1"), "--yes")
    responder.assert_whole()
    finish(responder)


@pytest.mark.every_series
def test_an_alarm_is_cleared_with_the_leader_defragmented_last(responder: LabDriver) -> None:
    def list_statuses() -> list[dict]:
        return json.loads(responder.etcdctl("m1", "endpoint", "status", "--cluster", "-w", "json"))

    for _ in range(30):
        responder.put("ballast", "x" * 120_000)
    do(responder, "space_alarm m1")
    responder.runbook("run", plan(responder, {"clearAlarm": "NOSPACE"}), "--yes")
    assert responder.etcdctl("m1", "alarm", "list") == ""
    assert all(one["Status"]["dbSize"] < 2_000_000 for one in list_statuses())
    (leader,) = (
        one["Endpoint"] for one in list_statuses() if one["Status"]["leader"] == one["Status"]["header"]["member_id"]
    )
    assert leader in on(responder, "m1", "tail -qn 1 /var/lib/etcd-runbook/*/commands/Defragment-1.do.*.0.out")
    responder.assert_whole()
    finish(responder)


def test_a_newcomer_that_was_promoted_by_hand_is_not_stopped_by_a_rollback(responder: LabDriver) -> None:
    responder.runbook("run", plan(responder, {"remove": "m3"}), "--yes")
    responder.runbook("finish", "--yes")
    responder.kill_at(("run", plan(responder, {"add": "m3"}), "--yes"), match_step("StartLearner-1", "DONE"))
    promote = 'etcdctl --cacert=ca.crt --cert=server.crt --key=server.key member promote "$0"'
    words = ["sh", "-c", f"cd /etc/kubernetes/pki/etcd; {promote}", f"{members(responder)['m3']['ID']:x}"]
    eventually(
        "m3 votes", lambda: responder.lab.exec("m1", words) and not members(responder)["m3"].get("isLearner"), every=1
    )
    assert responder.runbook("rollback", code=None).returncode in (2, 4)
    responder.runbook("rollback", "--give-up")
    takes_writes(responder, "m3")
    responder.runbook("finish", "--discard-kept", "--yes")
    responder.runbook("run", plan(responder, {"replace": "m3"}), "--yes")
    responder.assert_whole()
    finish(responder)


def test_a_repair_can_be_given_up_without_a_quorum(responder: LabDriver) -> None:
    file = plan(responder, {"replace": "m3"}, timeouts={"quorum": "40s"})
    responder.kill_at(("run", file, "--yes"), match_step("StartLearner-1"))
    responder.lab.crash("m2")
    responder.runbook("rollback", "--give-up", "--without", "m2")
    assert [on(responder, host, "ls /var/lib | grep -c runbook.lock; :") for host in ("m1", "m3")] == ["0\n", "0\n"]
    responder.lab.boot("m2")
    takes_writes(responder, "m2")
    responder.runbook("rollback")
    responder.runbook("finish", "--discard-kept", "--yes")
    responder.runbook("run", plan(responder, {"replace": "m3"}), "--yes")
    responder.assert_whole()
    finish(responder)
