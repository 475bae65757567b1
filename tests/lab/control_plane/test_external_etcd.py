"""kubeadm's external etcd: three members (m1 to m3), and two API servers on hosts of their own (a1 and a2).

`responder.runbook` types a command and asserts its exit code: 0 by default, 2 for a wrong command, 3 for a failed
check. `on` runs a shell script on a host, and `do` damages hosts. The tests share one lab.
"""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from runbook.lab import Lab
from tests.lab.conftest import NAME
from tests.lab.faults.triage.damage import do
from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import LEFT, on
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
API_HOSTS = [{"name": "a1", "host": "10.0.1.30"}, {"name": "a2", "host": "10.0.1.31"}]


@pytest.fixture(scope="module")
def external_lab() -> Iterator[Lab]:
    try:
        yield enlarged(Lab.up(f"{NAME}-external", api_hosts=2, wait=180))
    finally:
        Lab(f"{NAME}-external").down()


@pytest.fixture
def responder(external_lab: Lab, tmp_path: Path) -> LabDriver:
    """Take a snapshot and write a plan that restores it.

    The etcd key `era` shows which data the cluster has: it is "snapshot" in the snapshot, and "later" afterwards.
    """
    responder = LabDriver(external_lab, tmp_path)
    external_lab.wait_healthy(180)
    eventually("both API servers have a lease", lambda: len(list_leases(responder)) == 2, every=1)
    responder.put("era", "snapshot")
    external_lab.snapshot(responder.snapshot)
    responder.put("era", "later")
    responder.write_plan(controlPlane={"hosts": API_HOSTS})
    return responder


def list_leases(responder: LabDriver) -> list[str]:
    return responder.etcdctl("m1", "get", "--prefix", "--keys-only", "/registry/masterleases/").split()


def init(responder: LabDriver, *hosts: str, code: int = 0) -> str:
    """Let `runbook init` write the plan from these hosts, and return its JSON output."""
    words = [f"--host=root@{responder.lab.host(name).ip}" for name in hosts]
    words += [
        *responder.logins()[-2:],  # the SSH key and the known hosts
        f"--snapshot={responder.snapshot}",
        "-o",
        responder.plan,
        "--force",
        "--output=json",
    ]
    return responder.runbook("init", *words, code=code).stdout


def assert_serves(responder: LabDriver, era: str) -> None:
    """Assert that the cluster is healthy, and that all members have this value in the key `era`."""
    responder.lab.wait_healthy(180)
    assert [responder.get(node.name, "era") for node in responder.lab.nodes] == [era] * 3


def finish_and_assert_clean(responder: LabDriver) -> None:
    """Close the run, and assert that it has left no files on any host."""
    responder.runbook("finish", "--yes")
    assert {on(responder, host.name, f"{LEFT} 2> /dev/null; :") for host in responder.lab.hosts} == {""}


def match_start_of(step: str):
    """Return a predicate for the journal line at which this step begins."""
    return lambda line: (line.get("step"), line.get("to")) == (step, "ACTING")


@pytest.mark.parametrize("first", [pytest.param("a2", id="api-host"), pytest.param("m2", id="etcd-member")])
def test_init_names_all_other_hosts_from_any_one(responder: LabDriver, first: str) -> None:
    """Given only one host, init refuses. Its advice leads to an init command that lists all five hosts."""
    refusal = json.loads(init(responder, first, code=3))
    assert refusal["reference"] == "etcd-external"
    advice = responder.runbook(*shlex.split(refusal["next"][0].replace(" --output=json", ""))[1:])
    (command,) = re.findall(r"runbook init --host.*", advice.stdout + advice.stderr)
    responder.runbook(*shlex.split(command, comments=True)[1:])
    spec = yaml.safe_load(responder.plan.read_text())["spec"]
    assert sorted(node["name"] for node in spec["nodes"]) == ["m1", "m2", "m3"]
    assert sorted(spec["controlPlane"]["hosts"], key=str) == API_HOSTS


def test_the_plan_of_init_restores_and_is_rolled_back(responder: LabDriver) -> None:
    init(responder, "m1", "m2", "m3", "a1", "a2")
    assert "WARNING" not in responder.plan.read_text()
    responder.kill_at(("run", responder.plan, "--yes"), match_start_of("SwapData"))
    # The run was killed during the outage, so nothing runs on the API hosts.
    assert [on(responder, host, "crictl ps -q") for host in ("a1", "a2")] == ["", ""]
    responder.runbook("resume")
    assert_serves(responder, "snapshot")
    # The restore has raised the revision by BUMP.
    assert json.loads(responder.etcdctl("m1", "get", "era", "-w", "json"))["header"]["revision"] > BUMP
    # These commands only have to succeed.
    for words in (
        ("report",),
        ("report", "--output=html"),
        ("status",),
        ("diagnose", "-o", responder.home / "d.tar.gz"),
    ):
        responder.runbook(*words)
    responder.runbook("rollback", "--discard-writes")
    assert_serves(responder, "later")
    finish_and_assert_clean(responder)


def test_a_run_that_would_leave_out_a_host_is_refused(responder: LabDriver) -> None:
    # The plan lacks a2.
    responder.write_plan(controlPlane={"hosts": API_HOSTS[:1]})
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("ApiServersListed", "10.0.1.31")

    # The plan lists only m1, but the API servers also use m2.
    responder.write_plan(
        controlPlane={"hosts": API_HOSTS}, nodes=yaml.safe_load(responder.plan.read_text())["spec"]["nodes"][:1]
    )
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("ApiServerManifest", "10.0.1.11")

    # The plan lists no API hosts, so the API servers' manifests are expected on the members.
    responder.write_plan()
    responder.runbook("run", responder.plan, "--yes", code=3)
    assert responder.blocker("Manifests", "kube-apiserver.yaml")

    # The plan is complete, but an API host cannot be left out with --without.
    responder.write_plan(controlPlane={"hosts": API_HOSTS})
    responder.runbook("run", responder.plan, "--yes", "--without", "a2", code=2)
    assert_serves(responder, "later")


@pytest.mark.gate("labs", group="other-clusters")
def test_another_machine_takes_over_and_rolls_back(
    responder: LabDriver, tmp_path_factory: pytest.TempPathFactory
) -> None:
    other_machine = LabDriver(responder.lab, tmp_path_factory.mktemp("other"))
    responder.kill_at(("run", responder.plan, "--yes"), match_start_of("StartEtcd"))
    other_machine.runbook("adopt", "--host=10.0.1.31", *responder.logins()[-2:])  # a2, with the SSH options
    other_machine.runbook("rollback")
    assert_serves(responder, "later")
    finish_and_assert_clean(other_machine)


def test_an_api_host_gets_crictl_and_its_kubelet_is_started(responder: LabDriver) -> None:
    """The plan uploads crictl to a host that lacks it, and lets the run start the stopped kubelet."""
    (tools := responder.home / "tools").mkdir()
    (tools / "crictl").write_text('#!/bin/sh\nexec /opt/runbook-lab/bin/crictl "$@"\n')
    (tools / "crictl").chmod(0o755)
    on(responder, "a2", "mv /usr/local/bin/crictl /root; systemctl stop kubelet")
    settings = {"tools": {"upload": str(tools)}, "restore": {"startKubelet": True}}
    responder.write_plan(controlPlane={"hosts": API_HOSTS}, **settings)
    responder.runbook("run", responder.plan, "--yes")
    assert_serves(responder, "snapshot")
    finish_and_assert_clean(responder)
    on(responder, "a2", "mv /root/crictl /usr/local/bin")


def test_a_backup_needs_only_the_members(responder: LabDriver) -> None:
    file, store = responder.home / "backup.yaml", responder.home / "store"
    store.mkdir(mode=0o700)
    responder.runbook("init", "--kind=backup", *responder.logins(), "-o", file)
    file.write_text(file.read_text().replace("file:///var/backups/etcd", f"file://{store}"))
    responder.runbook("snapshot", "save", file)
    responder.runbook(
        "snapshot", "verify", f"file://{store}?latest=verified", "--identity-file", responder.home / "backup.key"
    )


def follow_triage(responder: LabDriver) -> list[str]:
    """Run the plans that triage recommends until it recommends nothing. Return the IDs of those recovery options."""
    chosen: list[str] = []
    api_hosts = [f"--host=root@{host['host']}" for host in API_HOSTS]
    while (report := responder.triage(*api_hosts, "-o", "plans"))["recommended"] != "nothing" and len(chosen) < 4:
        chosen.append(report["recommended"])
        responder.runbook("run", responder.home / report["ways"][chosen[-1]]["plan"], "--yes")
        finish_and_assert_clean(responder)
    return chosen


def test_triage_restarts_an_api_server_and_replaces_a_member(responder: LabDriver) -> None:
    do(responder, "stop m2", "wipe m2", "start m2")
    on(responder, "a2", "systemctl stop kubelet; crictl stop $(crictl ps -q --name kube-apiserver)")
    container_on_a1 = on(responder, "a1", "crictl ps -q --name kube-apiserver")
    assert sorted(follow_triage(responder)) == ["replace-member", "restart"]
    assert_serves(responder, "later")
    assert on(responder, "a1", "crictl ps -q --name kube-apiserver") == container_on_a1


@pytest.mark.every_series
def test_triage_restores_from_the_last_disk(responder: LabDriver) -> None:
    """Two of three members lose their data, so the cluster is restored from the data of the third."""
    # m2 must be the survivor. An earlier test replaces m2, and a replaced member joins again by itself with an empty
    # disk, which would bring the quorum back.
    do(responder, "stop m1 m3", "wipe m1 m3", "start m1 m3")
    assert follow_triage(responder) == ["survivor"]
    assert_serves(responder, "later")


def test_a_survivors_data_restores_the_cluster_while_a_member_is_away(responder: LabDriver) -> None:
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
    finish_and_assert_clean(responder)
