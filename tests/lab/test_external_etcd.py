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
def responder(external: Lab, tmp_path: Path) -> Responder:
    responder = Responder(external, tmp_path)
    external.wait_healthy(180)
    eventually("both API servers have a lease", lambda: len(leases(responder)) == 2, every=1)
    responder.put("era", "snapshot")
    external.snapshot(responder.snapshot)
    responder.put("era", "later")
    responder.write_plan(controlPlane={"hosts": API_HOSTS})
    return responder


def leases(responder: Responder) -> list[str]:
    return responder.etcdctl("m1", "get", "--prefix", "--keys-only", "/registry/masterleases/").split()


def init(responder: Responder, *hosts: str, code: int = 0) -> str:
    words = [f"--host=root@{responder.lab.host(name).ip}" for name in hosts]
    words += [
        *responder.logins()[-2:],
        f"--snapshot={responder.snapshot}",
        "-o",
        responder.plan,
        "--force",
        "--output=json",
    ]
    return responder.runbook("init", *words, code=code).stdout


def assert_serves(responder: Responder, era: str) -> None:
    responder.lab.wait_healthy(180)
    assert [responder.get(node.name, "era") for node in responder.lab.nodes] == [era] * 3


def finish(responder: Responder) -> None:
    responder.runbook("finish", "--yes")
    assert {on(responder, host.name, f"{LEFT} 2> /dev/null; :") for host in responder.lab.hosts} == {""}


def at(step: str):
    return lambda line: (line.get("step"), line.get("to")) == (step, "ACTING")


@pytest.mark.parametrize("first", ["a2", "m2"])
def test_init_names_all_other_hosts_from_any_one(responder: Responder, first: str) -> None:
    refusal = json.loads(init(responder, first, code=3))
    assert refusal["reference"] == "etcd-external"
    said = responder.runbook(*shlex.split(refusal["next"][0])[1:])
    (command,) = re.findall(r"runbook init --host.*", said.stdout + said.stderr)
    responder.runbook(*shlex.split(command, comments=True)[1:])
    spec = yaml.safe_load(responder.plan.read_text())["spec"]
    assert sorted(node["name"] for node in spec["nodes"]) == ["m1", "m2", "m3"]
    assert sorted(spec["controlPlane"]["hosts"], key=str) == API_HOSTS


def test_the_plan_of_init_restores_and_is_rolled_back(responder: Responder) -> None:
    init(responder, "m1", "m2", "m3", "a1", "a2")
    assert "WARNING" not in responder.plan.read_text()
    responder.kill_at(("run", responder.plan, "--yes"), at("SwapData"))
    assert [on(responder, host, "crictl ps -q") for host in ("a1", "a2")] == ["", ""]
    responder.runbook("resume")
    assert_serves(responder, "snapshot")
    assert json.loads(responder.etcdctl("m1", "get", "era", "-w", "json"))["header"]["revision"] > BUMP
    for words in (
        ("report",),
        ("report", "--output=html"),
        ("status",),
        ("diagnose", "-o", responder.home / "d.tar.gz"),
    ):
        responder.runbook(*words)
    responder.runbook("rollback", "--discard-writes")
    assert_serves(responder, "later")
    finish(responder)


def test_an_api_server_outside_the_plan_is_found(responder: Responder) -> None:
    responder.write_plan(controlPlane={"hosts": API_HOSTS[:1]})
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("ApiServersListed", "10.0.1.31")
    responder.write_plan(
        controlPlane={"hosts": API_HOSTS}, nodes=yaml.safe_load(responder.plan.read_text())["spec"]["nodes"][:1]
    )
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("ApiServerManifest", "10.0.1.11")
    responder.write_plan()
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("Manifests", "kube-apiserver.yaml")
    responder.write_plan(controlPlane={"hosts": API_HOSTS})
    responder.runbook("run", responder.plan, "--yes", "--without", "a2", code=2)
    assert_serves(responder, "later")


def test_another_machine_takes_over_and_rolls_back(
    responder: Responder, tmp_path_factory: pytest.TempPathFactory
) -> None:
    other = Responder(responder.lab, tmp_path_factory.mktemp("other"))
    responder.kill_at(("run", responder.plan, "--yes"), at("StartEtcd"))
    other.runbook("adopt", "--host=10.0.1.31", *responder.logins()[-2:])
    other.runbook("rollback")
    assert_serves(responder, "later")
    finish(other)


def test_an_api_host_gets_crictl_and_its_kubelet_is_started(responder: Responder) -> None:
    (tools := responder.home / "tools").mkdir()
    (tools / "crictl").write_text('#!/bin/sh\nexec /opt/runbook-lab/bin/crictl "$@"\n')
    (tools / "crictl").chmod(0o755)
    on(responder, "a2", "mv /usr/local/bin/crictl /root; systemctl stop kubelet")
    more = {"tools": {"upload": str(tools)}, "restore": {"startKubelet": True}}
    responder.write_plan(controlPlane={"hosts": API_HOSTS}, **more)
    responder.runbook("run", responder.plan, "--yes")
    assert_serves(responder, "snapshot")
    finish(responder)
    on(responder, "a2", "mv /root/crictl /usr/local/bin")


def test_a_backup_needs_only_the_members(responder: Responder) -> None:
    file, store = responder.home / "backup.yaml", responder.home / "store"
    store.mkdir(mode=0o700)
    responder.runbook("init", "--kind=backup", *responder.logins(), "-o", file)
    file.write_text(file.read_text().replace("file:///var/backups/etcd", f"file://{store}"))
    responder.runbook("snapshot", "save", file)
    responder.runbook("snapshot", "verify", f"file://{store}?latest=verified")


def mend(responder: Responder) -> list[str]:
    """Run triage's plans until it recommends nothing, and return its ways."""
    ways: list[str] = []
    apart = [f"--host=root@{host['host']}" for host in API_HOSTS]
    while (said := responder.triage(*apart, "-o", "plans"))["recommended"] != "nothing" and len(ways) < 4:
        ways.append(said["recommended"])
        responder.runbook("run", responder.home / said["ways"][ways[-1]]["plan"], "--yes")
        finish(responder)
    return ways


def test_triage_restarts_an_api_server_and_replaces_a_member(responder: Responder) -> None:
    do(responder, "stop m2", "wipe m2", "start m2")
    on(responder, "a2", "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-apiserver)")
    untouched = on(responder, "a1", "crictl ps -q --name kube-apiserver")
    assert sorted(mend(responder)) == ["replace-member", "restart"]
    assert_serves(responder, "later")
    assert on(responder, "a1", "crictl ps -q --name kube-apiserver") == untouched


def test_triage_restores_from_the_last_disk(responder: Responder) -> None:
    # Not m2: once it has been replaced, it joins again with an empty disk, and the quorum is back.
    do(responder, "stop m1 m3", "wipe m1 m3", "start m1 m3")
    assert mend(responder) == ["survivor"]
    assert_serves(responder, "later")


def test_a_survivors_data_restores_the_cluster_while_a_member_is_away(responder: Responder) -> None:
    do(responder, "stop m2", "wipe m2", "crash m1")
    on(responder, "m2", "systemctl start kubelet")
    ssh = yaml.safe_load(responder.plan.read_text())["spec"]["ssh"] | {"connectTimeout": "3s"}
    responder.write_plan(controlPlane={"hosts": API_HOSTS}, snapshot={"from": "member://m3"}, ssh=ssh)
    responder.runbook("run", responder.plan, "--yes", "--without", "m1")
    assert responder.get("m2", "era") == "later"
    responder.lab.boot("m1")
    eventually("m1 answers", lambda: responder.lab.status()["hosts"][0]["ssh"], every=1)
    responder.runbook("resume")
    assert_serves(responder, "later")
    finish(responder)
