"""Hosts that join with nothing, or after a restore that left them out. Each test has a lab of its own."""

import base64
from pathlib import Path

import pytest

from tests.lab.faults.triage.damage import do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import MANIFESTS, finish, furnished, members, on
from tests.support.driver.lab import LabDriver
from tests.support.kubeadm_host import pod
from tests.support.patience import eventually

pytestmark = pytest.mark.lab


@pytest.fixture
def responder(fresh_lab, tmp_path: Path) -> LabDriver:
    return furnished(LabDriver(enlarged(fresh_lab()), tmp_path))


def test_a_host_that_was_reset_gets_its_files_and_the_edits_of_the_serving_member(responder: LabDriver) -> None:
    flag, policy = "--audit-policy-file", "/etc/kubernetes/pki/audit.yaml"
    add_flag = f"sed -i 's|^\\( *- \\)--secure-port=.*|&\\n\\1{flag}={policy}|' {MANIFESTS}/kube-apiserver.yaml"
    on(responder, "m1", f"echo 'kind: Policy' > {policy}; {add_flag}")
    eventually(
        "the API server has the flag", lambda: flag in on(responder, "m1", "cat /proc/[0-9]*/cmdline; :"), every=1
    )
    responder.lab.wait_healthy(120)
    responder.etcdctl("m1", "member", "remove", f"{members(responder)['m3']['ID']:x}")  # as the real reset does
    on(responder, "m3", f"cp {MANIFESTS}/etcd.yaml /root")  # an old copy must not count as a manifest that was moved
    fifth = pod("fifth", command=["sleep", "1000"])
    responder.lab.exec("m1", ["sh", "-c", f'printf %s "$0" > {MANIFESTS}/fifth.yaml', fifth], check=True)
    do(responder, "reset m3")
    way = responder.triage()["ways"]["replace-member"]
    responder.runbook("run", way["plan"], "--yes", "--verbose", "--log-file", responder.home / "log")
    responder.assert_whole()
    assert (
        on(responder, "m3", f"grep -c -e {flag} {MANIFESTS}/kube-apiserver.yaml; cat {policy}") == "1\nkind: Policy\n"
    )
    assert on(responder, "m3", "stat -c %a /etc/kubernetes/pki/ca.key /etc/kubernetes/pki/sa.key") == "600\n600\n"
    assert on(responder, "m3", f"grep -l 10.0.1.10 {MANIFESTS}/*") == f"{MANIFESTS}/etcd.yaml\n", "only as its peer"
    assert on(responder, "m3", f"cat {MANIFESTS}/fifth.yaml") == fifth
    key = on(responder, "m1", "cat /etc/kubernetes/pki/ca.key")
    parts = (key.splitlines()[1], base64.b64encode(key.encode()).decode()[48:100])
    here = b"".join(file.read_bytes() for file in responder.home.rglob("*") if file.is_file()).decode(errors="replace")
    there = on(responder, "m3", "find /var/lib/etcd-runbook -type f -exec cat {} +")
    assert not [part for part in parts if part in here or part in there]
    assert responder.triage()["recommended"] == "nothing"
    finish(responder)


def test_the_result_of_a_restore_on_the_survivor_names_the_plan_that_grows_the_cluster(responder: LabDriver) -> None:
    do(responder, "reset m1", "crash m3")
    responder.follow(responder.triage()["ways"]["survivor"])
    assert set(members(responder, "m2")) == {"m2"}
    (grow,) = (
        todo["command"] for todo in responder.status()["follow_up"] if todo["command"].startswith("runbook run ")
    )
    responder.runbook("finish", "--yes")
    responder.lab.boot("m3")
    responder.paste(grow)
    responder.assert_whole()
    finish(responder)


def test_a_renewal_leaves_an_empty_cluster_stopped_and_the_restore_follows(responder: LabDriver) -> None:
    do(responder, "stop m1 m2", "wipe m1 m2", "start_empty m1", "stop m1", "expire_etcd m1 m2 m3", "kill m3")
    found = responder.triage("-o", "plans")
    assert found["recommended"] == "renew-certificates"
    responder.follow(found["ways"]["renew-certificates"])
    assert on(responder, "m1", "crictl ps -q --name etcd; systemctl is-active kubelet || true").split() == ["inactive"]
    for _ in range(3):
        if (found := responder.triage("-o", "plans"))["recommended"] != "nothing":
            responder.follow(found["ways"][found["recommended"]])
    responder.assert_whole()
