"""kubeadm's external etcd: three members, and two API servers on hosts of their own."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.faults.triage.damage import do
from tests.faults.triage.kit import Responder
from tests.lab.conftest import NAME, eventually
from tests.lab.kit import BUMP, enlarged
from tests.lab.repairkit import LEFT, on

pytestmark = pytest.mark.lab
API_HOSTS = [{"name": "a1", "host": "10.0.1.30"}, {"name": "a2", "host": "10.0.1.31"}]


@pytest.fixture(scope="module")
def external() -> Iterator[Lab]:
    try:
        yield enlarged(Lab.up(f"{NAME}-external", api_hosts=2, wait=180))
    finally:
        Lab(f"{NAME}-external").down()


@pytest.fixture
def desk(external: Lab, tmp_path: Path) -> Responder:
    desk = Responder(external, tmp_path)
    external.wait_healthy(180)
    eventually("both API servers have a lease", lambda: len(leases(desk)) == 2, every=1)
    desk.put("era", "snapshot")
    external.snapshot(desk.snapshot)
    desk.put("era", "later")
    desk.write_plan(controlPlane={"hosts": API_HOSTS})
    return desk


def leases(desk: Responder) -> list[str]:
    return desk.etcdctl("m1", "get", "--prefix", "--keys-only", "/registry/masterleases/").split()


def init(desk: Responder, *hosts: str, code: int = 0) -> str:
    words = [f"--host=root@{desk.lab.host(name).ip}" for name in hosts]
    words += [*desk.logins()[-2:], f"--snapshot={desk.snapshot}", "-o", desk.plan, "--force", "--output=json"]
    return desk.runbook("init", *words, code=code).stdout


def assert_serves(desk: Responder, era: str) -> None:
    desk.lab.wait_healthy(180)
    assert [desk.get(node.name, "era") for node in desk.lab.nodes] == [era] * 3


def finish(desk: Responder) -> None:
    desk.runbook("finish", "--yes")
    assert {on(desk, host.name, f"{LEFT} 2> /dev/null; :") for host in desk.lab.hosts} == {""}


def at(step: str):
    return lambda line: (line.get("step"), line.get("to")) == (step, "ACTING")


@pytest.mark.parametrize("first", ["a2", "m2"])
def test_init_names_all_other_hosts_from_any_one(desk: Responder, first: str) -> None:
    refusal = json.loads(init(desk, first, code=3))
    assert refusal["reference"] == "etcd-external"
    said = desk.runbook(*shlex.split(refusal["next"][0])[1:])
    (command,) = re.findall(r"runbook init --host.*", said.stdout + said.stderr)
    desk.runbook(*shlex.split(command, comments=True)[1:])
    spec = yaml.safe_load(desk.plan.read_text())["spec"]
    assert sorted(node["name"] for node in spec["nodes"]) == ["m1", "m2", "m3"]
    assert sorted(spec["controlPlane"]["hosts"], key=str) == API_HOSTS


def test_the_plan_of_init_restores_and_is_rolled_back(desk: Responder) -> None:
    init(desk, "m1", "m2", "m3", "a1", "a2")
    assert "WARNING" not in desk.plan.read_text()
    desk.kill_at(("run", desk.plan, "--yes"), at("SwapData"))
    assert [on(desk, host, "crictl ps -q") for host in ("a1", "a2")] == ["", ""]
    desk.runbook("resume")
    assert_serves(desk, "snapshot")
    assert json.loads(desk.etcdctl("m1", "get", "era", "-w", "json"))["header"]["revision"] > BUMP
    for words in (("report",), ("report", "--output=html"), ("status",), ("diagnose", "-o", desk.home / "d.tar.gz")):
        desk.runbook(*words)
    desk.runbook("rollback", "--discard-writes")
    assert_serves(desk, "later")
    finish(desk)


def test_an_api_server_outside_the_plan_is_found(desk: Responder) -> None:
    desk.write_plan(controlPlane={"hosts": API_HOSTS[:1]})
    desk.runbook("run", desk.plan, "--yes", code=3)
    assert desk.blocker("ApiServersListed", "10.0.1.31")
    desk.write_plan(controlPlane={"hosts": API_HOSTS}, nodes=yaml.safe_load(desk.plan.read_text())["spec"]["nodes"][:1])
    desk.runbook("run", desk.plan, "--yes", code=3)
    assert desk.blocker("ApiServerManifest", "10.0.1.11")
    desk.write_plan()
    desk.runbook("run", desk.plan, "--yes", code=3)
    assert desk.blocker("Manifests", "kube-apiserver.yaml")
    desk.write_plan(controlPlane={"hosts": API_HOSTS})
    desk.runbook("run", desk.plan, "--yes", "--without", "a2", code=2)
    assert_serves(desk, "later")


def test_another_machine_takes_over_and_rolls_back(desk: Responder, tmp_path_factory: pytest.TempPathFactory) -> None:
    other = Responder(desk.lab, tmp_path_factory.mktemp("other"))
    desk.kill_at(("run", desk.plan, "--yes"), at("StartEtcd"))
    other.runbook("adopt", "--host=10.0.1.31", *desk.logins()[-2:])
    other.runbook("rollback")
    assert_serves(desk, "later")
    finish(other)


def test_an_api_host_gets_crictl_and_its_kubelet_is_started(desk: Responder) -> None:
    (tools := desk.home / "tools").mkdir()
    (tools / "crictl").write_text('#!/bin/sh\nexec /opt/runbook-lab/bin/crictl "$@"\n')
    (tools / "crictl").chmod(0o755)
    on(desk, "a2", "mv /usr/local/bin/crictl /root; systemctl stop kubelet")
    more = {"tools": {"upload": str(tools)}, "restore": {"startKubelet": True}}
    desk.write_plan(controlPlane={"hosts": API_HOSTS}, **more)
    desk.runbook("run", desk.plan, "--yes")
    assert_serves(desk, "snapshot")
    finish(desk)
    on(desk, "a2", "mv /root/crictl /usr/local/bin")


def test_a_backup_needs_only_the_members(desk: Responder) -> None:
    file, store = desk.home / "backup.yaml", desk.home / "store"
    store.mkdir(mode=0o700)
    desk.runbook("init", "--kind=backup", *desk.logins(), "-o", file)
    file.write_text(file.read_text().replace("file:///var/backups/etcd", f"file://{store}"))
    desk.runbook("snapshot", "save", file)
    desk.runbook("snapshot", "verify", f"file://{store}?latest=verified")


def mend(desk: Responder) -> list[str]:
    """Run triage's plans until it recommends nothing, and return its ways."""
    ways: list[str] = []
    apart = [f"--host=root@{host['host']}" for host in API_HOSTS]
    while (said := desk.triage(*apart, "-o", "plans"))["recommended"] != "nothing" and len(ways) < 4:
        ways.append(said["recommended"])
        desk.runbook("run", desk.home / said["ways"][ways[-1]]["plan"], "--yes")
        finish(desk)
    return ways


def test_triage_restarts_an_api_server_and_replaces_a_member(desk: Responder) -> None:
    do(desk, "stop m2", "wipe m2", "start m2")
    on(desk, "a2", "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-apiserver)")
    untouched = on(desk, "a1", "crictl ps -q --name kube-apiserver")
    assert sorted(mend(desk)) == ["replace-member", "restart"]
    assert_serves(desk, "later")
    assert on(desk, "a1", "crictl ps -q --name kube-apiserver") == untouched


def test_triage_restores_from_the_last_disk(desk: Responder) -> None:
    # Not m2: once it has been replaced, it joins again with an empty disk, and the quorum is back.
    do(desk, "stop m1 m3", "wipe m1 m3", "start m1 m3")
    assert mend(desk) == ["survivor"]
    assert_serves(desk, "later")


def test_a_survivors_data_restores_the_cluster_while_a_member_is_away(desk: Responder) -> None:
    do(desk, "stop m2", "wipe m2", "crash m1")
    on(desk, "m2", "systemctl start kubelet")
    ssh = yaml.safe_load(desk.plan.read_text())["spec"]["ssh"] | {"connectTimeout": "3s"}
    desk.write_plan(controlPlane={"hosts": API_HOSTS}, snapshot={"from": "member://m3"}, ssh=ssh)
    desk.runbook("run", desk.plan, "--yes", "--without", "m1")
    assert desk.get("m2", "era") == "later"
    desk.lab.boot("m1")
    eventually("m1 answers", lambda: desk.lab.status()["hosts"][0]["ssh"], every=1)
    desk.runbook("resume")
    assert_serves(desk, "later")
    finish(desk)
