"""Hosts that join with nothing, or after a restore that left them out. Each test has a lab of its own."""

from __future__ import annotations

import base64
from pathlib import Path

import pytest

from tests.faults.triage.damage import do
from tests.faults.triage.kit import Responder
from tests.lab.conftest import eventually
from tests.lab.kit import enlarged
from tests.lab.repairkit import MANIFESTS, finish, furnished, members, on
from tests.support.kubeadm_host import pod

pytestmark = pytest.mark.lab


@pytest.fixture
def desk(fresh_lab, tmp_path: Path) -> Responder:
    return furnished(Responder(enlarged(fresh_lab()), tmp_path))


def test_a_host_that_was_reset_gets_its_files_and_the_edits_of_the_serving_member(desk: Responder) -> None:
    flag, policy = "--audit-policy-file", "/etc/kubernetes/pki/audit.yaml"
    add_flag = f"sed -i 's|^\\( *- \\)--secure-port=.*|&\\n\\1{flag}={policy}|' {MANIFESTS}/kube-apiserver.yaml"
    on(desk, "m1", f"echo 'kind: Policy' > {policy}; {add_flag}")
    eventually("the API server has the flag", lambda: flag in on(desk, "m1", "cat /proc/[0-9]*/cmdline; :"), every=1)
    desk.lab.wait_healthy(120)
    desk.etcdctl("m1", "member", "remove", f"{members(desk)['m3']['ID']:x}")  # as the real reset does
    on(desk, "m3", f"cp {MANIFESTS}/etcd.yaml /root")  # an old copy must not count as a manifest that was moved
    fifth = pod("fifth", command=["sleep", "1000"])
    desk.lab.exec("m1", ["sh", "-c", f'printf %s "$0" > {MANIFESTS}/fifth.yaml', fifth], check=True)
    do(desk, "reset m3")
    way = desk.triage()["ways"]["replace-member"]
    desk.runbook("run", way["plan"], "--yes", "--verbose", "--log-file", desk.home / "log")
    desk.assert_whole()
    assert on(desk, "m3", f"grep -c -e {flag} {MANIFESTS}/kube-apiserver.yaml; cat {policy}") == "1\nkind: Policy\n"
    assert on(desk, "m3", "stat -c %a /etc/kubernetes/pki/ca.key /etc/kubernetes/pki/sa.key") == "600\n600\n"
    assert on(desk, "m3", f"grep -l 10.0.1.10 {MANIFESTS}/*") == f"{MANIFESTS}/etcd.yaml\n", "only as its peer"
    assert on(desk, "m3", f"cat {MANIFESTS}/fifth.yaml") == fifth
    key = on(desk, "m1", "cat /etc/kubernetes/pki/ca.key")
    parts = (key.splitlines()[1], base64.b64encode(key.encode()).decode()[48:100])
    here = b"".join(file.read_bytes() for file in desk.home.rglob("*") if file.is_file()).decode(errors="replace")
    there = on(desk, "m3", "find /var/lib/etcd-runbook -type f -exec cat {} +")
    assert not [part for part in parts if part in here or part in there]
    assert desk.triage()["recommended"] == "nothing"
    finish(desk)


def test_the_result_of_a_restore_on_the_survivor_names_the_plan_that_grows_the_cluster(desk: Responder) -> None:
    do(desk, "reset m1", "crash m3")
    desk.follow(desk.triage()["ways"]["survivor"])
    assert set(members(desk, "m2")) == {"m2"}
    (grow,) = (todo["command"] for todo in desk.status()["follow_up"] if todo["command"].startswith("runbook run "))
    desk.runbook("finish", "--yes")
    desk.lab.boot("m3")
    desk.paste(grow)
    desk.assert_whole()
    finish(desk)


def test_a_renewal_leaves_an_empty_cluster_stopped_and_the_restore_follows(desk: Responder) -> None:
    do(desk, "stop m1 m2", "wipe m1 m2", "start_empty m1", "stop m1", "expire_etcd m1 m2 m3", "kill m3")
    found = desk.triage("-o", "plans")
    assert found["recommended"] == "renew-certificates"
    desk.follow(found["ways"]["renew-certificates"])
    assert on(desk, "m1", "crictl ps -q --name etcd; systemctl is-active kubelet || true").split() == ["inactive"]
    for _ in range(3):
        if (found := desk.triage("-o", "plans"))["recommended"] != "nothing":
            desk.follow(found["ways"][found["recommended"]])
    desk.assert_whole()
