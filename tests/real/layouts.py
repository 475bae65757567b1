"""Scenarios on other layouts than kubeadm's stacked etcd."""

from __future__ import annotations

import json
import time
from dataclasses import replace

import pytest

from runbook.model.services import COMPONENTS
from tests.faults.kit import begins
from tests.real import external_etcd, members, repairs, workloads
from tests.real.api import namespace, unique
from tests.real.desk import RealDesk
from tests.real.judge import watches_end
from tests.real.kubespray import sh
from tests.real.writer import Writer

pytestmark = pytest.mark.real


def taken_over(desk: RealDesk) -> None:
    """A namespace is deleted. Triage's restore to the moment before is killed, and another machine ends it."""
    api, shop = desk.api, unique("shop")
    api.apply(namespace(shop))
    with Writer(desk.lab) as writer:
        writer.wait_for(20)
        deletion = workloads.delete_namespace(api, shop)
        writer.wait_for(20)
    plan = desk.triage("point-in-time")
    assert "member://freshest?until=" in plan.read_text()
    (home := desk.home / "elsewhere").mkdir()
    other = replace(desk, home=home)
    with other.outage("run, adopt and resume"):
        desk.kill_at(("run", plan, "--yes"), begins("StartEtcd"))
        other.runbook("adopt", *desk.hosts())
        assert [b"raft" in log for log in other.diagnosed_logs()] == [True] * 3
        other.runbook("resume")
    assert writer.lost() == writer.between(deletion)
    assert api.get(f"/api/v1/namespaces/{shop}")["status"]["phase"] == "Active"
    other.judge("resume")
    other.runbook("finish", "--yes")


@pytest.mark.external_etcd
def test_external_etcd(desk: RealDesk) -> None:
    """A restore that is killed and resumed, then its rollback. No host has etcd's tools, and none are uploaded."""
    before = desk.left()
    early, late = desk.snapshot_between_writers()
    login = desk.hosts()[-4:]
    one = ("--host", f"root@{desk.lab.nodes[1].ip}", *login, "--snapshot", desk.snapshot, "-o", desk.plan)
    (command,) = json.loads(desk.runbook("init", *one, "--output=json", code=3).stdout)["next"]
    assert all(host.ip in command for host in desk.lab.api_hosts)
    desk.runbook("init", *desk.hosts(), "--snapshot", desk.snapshot, "-o", desk.plan)
    assert "WARNING" not in desk.plan.read_text()
    assert set(desk.warnings()) - {"EtcdVersion"} == {"ApiAddress", "WhatIsLost", "RestoreNeeded"}
    with watches_end(desk.lab), desk.outage("run"):
        desk.kill_at(("run", desk.plan, "--yes"), begins("SwapData"))
        desk.runbook("resume")
    desk.judge("run")
    assert (desk.era(), early.stored(), late.stored()) == ("kept", early.acknowledged, {})
    with desk.outage("rollback"):
        desk.runbook("rollback", "--discard-writes")
    desk.judge("rollback")
    assert (desk.era(), early.stored(), late.stored()) == ("lost", early.acknowledged, late.acknowledged)
    desk.runbook("finish", "--yes")
    assert desk.left() == before


@pytest.mark.external_etcd
def test_replaced_external_member(desk: RealDesk) -> None:
    """A member's database is ruined. Triage's plan replaces it, and no API server is stopped for that."""
    lab, servers = desk.lab, "crictl ps -q --name kube-apiserver"
    desk.seen, before = desk.revision_shown(), [sh(lab, host, servers) for host in lab.api_hosts]
    with Writer(lab, lab.api_hosts[0]) as writer:
        members.kill(lab, lab.nodes[1], members.RUIN_DATABASE)
        writer.wait_for(20)
        assert repairs.loop(desk) == ["replace-member"]
    repairs.assert_whole(desk, writer, external_etcd.name)
    assert [sh(lab, host, servers) for host in lab.api_hosts] == before


@pytest.mark.external_etcd
def test_external_taken_over(desk: RealDesk) -> None:
    taken_over(desk)


@pytest.mark.nodes(1, workers=1)
def test_renamed_manifests(desk: RealDesk) -> None:
    """A restore and its rollback, on hosts whose manifests have an installer's names."""

    def rename(old: str, new: str) -> None:
        for host in desk.lab.nodes:
            moves = f"cd /etc/kubernetes/manifests; for name in {' '.join(COMPONENTS)}; do mv {old} {new}; done"
            sh(desk.lab, host, moves)
            time.sleep(60)  # a pod's UID depends on its file, so the kubelet replaces all four
            desk.lab.wait_healthy(300)

    def names() -> list[str]:
        return [sh(desk.lab, host, "ls -A /etc/kubernetes/manifests") for host in desk.lab.nodes]

    rename("$name.yaml", "$name-$(uname -n).manifest")
    before = names()
    desk.snapshot_between_writers()
    desk.runbook("init", *desk.hosts(), "--snapshot", desk.snapshot, "-o", desk.plan, "--force")
    for words, era in ((("run", desk.plan, "--yes"), "kept"), (("rollback", "--discard-writes"), "lost")):
        with desk.outage(words[0]):
            desk.runbook(*words)
        desk.judge(words[0])
        assert (desk.era(), names()) == (era, before)
    desk.runbook("finish", "--yes")
    rename("$name-$(uname -n).manifest", "$name.yaml")
