"""Scenarios on other layouts than kubeadm's stacked etcd."""

import json
import time
from dataclasses import replace

import pytest

from runbook.plan.services import COMPONENTS
from tests.cluster.real import external_etcd, members, repairs, workloads
from tests.cluster.real.api import namespace, unique
from tests.cluster.real.judge import watches_end
from tests.cluster.real.kubespray import sh
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver
from tests.support.journal_commands import begins

pytestmark = pytest.mark.real


def taken_over(responder: RealDriver) -> None:
    """A namespace is deleted. Triage's restore to the moment before is killed, and another machine ends it."""
    api, shop = responder.api, unique("shop")
    api.apply(namespace(shop))
    with Writer(responder.lab) as writer:
        writer.wait_for(20)
        deletion = workloads.delete_namespace(api, shop)
        writer.wait_for(20)
    plan = responder.plan_from_triage("point-in-time")
    assert "member://freshest?until=" in plan.read_text()
    (home := responder.home / "elsewhere").mkdir()
    other = replace(responder, home=home)
    with other.outage("run, adopt and resume"):
        responder.kill_at(("run", plan, "--yes"), begins("StartEtcd"))
        other.runbook("adopt", *responder.hosts())
        assert [b"raft" in log for log in other.diagnosed_logs()] == [True] * 3
        other.runbook("resume")
    assert writer.lost() == writer.between(deletion)
    assert api.get(f"/api/v1/namespaces/{shop}")["status"]["phase"] == "Active"
    other.judge("resume")
    other.runbook("finish", "--yes")


@pytest.mark.external_etcd
def test_external_etcd(responder: RealDriver) -> None:
    """A restore that is killed and resumed, then its rollback. No host has etcd's tools, and none are uploaded."""
    before = responder.left()
    early, late = responder.snapshot_between_writers()
    login = responder.hosts()[-4:]
    one = (
        "--host",
        f"root@{responder.lab.nodes[1].ip}",
        *login,
        "--snapshot",
        responder.snapshot,
        "-o",
        responder.plan,
    )
    (command,) = json.loads(responder.runbook("init", *one, "--output=json", code=3).stdout)["next"]
    assert all(host.ip in command for host in responder.lab.api_hosts)
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan)
    assert "WARNING" not in responder.plan.read_text()
    assert set(responder.warnings()) - {"EtcdVersion"} == {"ApiAddress", "WhatIsLost", "RestoreNeeded"}
    with watches_end(responder.lab), responder.outage("run"):
        responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
        responder.runbook("resume")
    responder.judge("run")
    assert (responder.era(), early.stored(), late.stored()) == ("kept", early.acknowledged, {})
    with responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    responder.judge("rollback")
    assert (responder.era(), early.stored(), late.stored()) == ("lost", early.acknowledged, late.acknowledged)
    responder.runbook("finish", "--yes")
    assert responder.left() == before


@pytest.mark.external_etcd
def test_replaced_external_member(responder: RealDriver) -> None:
    """A member's database is ruined. Triage's plan replaces it, and no API server is stopped for that."""
    lab, servers = responder.lab, "crictl ps -q --name kube-apiserver"
    responder.seen, before = responder.revision_shown(), [sh(lab, host, servers) for host in lab.api_hosts]
    with Writer(lab, lab.api_hosts[0]) as writer:
        members.kill(lab, lab.nodes[1], members.RUIN_DATABASE)
        writer.wait_for(20)
        assert repairs.loop(responder) == ["replace-member"]
    repairs.assert_whole(responder, writer, external_etcd.name)
    assert [sh(lab, host, servers) for host in lab.api_hosts] == before


@pytest.mark.external_etcd
def test_external_taken_over(responder: RealDriver) -> None:
    taken_over(responder)


@pytest.mark.nodes(1, workers=1)
def test_renamed_manifests(responder: RealDriver) -> None:
    """A restore and its rollback, on hosts whose manifests have an installer's names."""

    def rename(old: str, new: str) -> None:
        for host in responder.lab.nodes:
            moves = f"cd /etc/kubernetes/manifests; for name in {' '.join(COMPONENTS)}; do mv {old} {new}; done"
            sh(responder.lab, host, moves)
            time.sleep(60)  # a pod's UID depends on its file, so the kubelet replaces all four
            responder.lab.wait_healthy(300)

    def names() -> list[str]:
        return [sh(responder.lab, host, "ls -A /etc/kubernetes/manifests") for host in responder.lab.nodes]

    rename("$name.yaml", "$name-$(uname -n).manifest")
    before = names()
    responder.snapshot_between_writers()
    responder.runbook("init", *responder.hosts(), "--snapshot", responder.snapshot, "-o", responder.plan, "--force")
    for words, era in ((("run", responder.plan, "--yes"), "kept"), (("rollback", "--discard-writes"), "lost")):
        with responder.outage(words[0]):
            responder.runbook(*words)
        responder.judge(words[0])
        assert (responder.era(), names()) == (era, before)
    responder.runbook("finish", "--yes")
    rename("$name-$(uname -n).manifest", "$name.yaml")
