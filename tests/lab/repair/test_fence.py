"""A host that serves an empty cluster is fenced, and comes back only with the right data."""

from pathlib import Path

import pytest
import yaml

from tests.lab.faults.triage.damage import do
from tests.lab.repair_runs import MANIFESTS, finish, furnished, on, plan
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
ADDRESS = "10.0.1.99"
KUBE_VIP = f"""
apiVersion: v1
kind: Pod
metadata: {{name: kube-vip, namespace: kube-system}}
spec:
  hostNetwork: true
  containers: [{{name: kube-vip, image: vip, command: [sleep, "9999"], env: [{{name: address, value: {ADDRESS}}}]}}]
"""
KEEPALIVED = """
printf '[Service]\\nExecStart=/bin/sleep 9999\\n' > /etc/systemd/system/keepalived.service
systemctl daemon-reload && systemctl start keepalived
"""


def is_silent(responder: LabDriver, host: str) -> bool:
    listening = on(responder, host, "ss -Hltn")
    return ":2379 " not in listening and ":6443 " not in listening


def fence_files(responder: LabDriver, host: str) -> list[str]:
    return sorted(on(responder, host, "find /etc/kubernetes /etc/systemd -name '*fence*' || :").split())


def holds_address(responder: LabDriver) -> bool:
    return bool(on(responder, "m1", "crictl ps -q --name kube-vip"))


@pytest.fixture
def responder(fresh_lab, tmp_path: Path) -> LabDriver:
    """m1 serves an empty cluster. Its stand-in for kube-vip leaves the address behind, as a killed one does."""
    responder = furnished(LabDriver(fresh_lab(), tmp_path))
    responder.lab.exec("m1", ["tee", f"{MANIFESTS}/vip.yaml"], KUBE_VIP.encode(), check=True)
    on(responder, "m1", f"ip address replace {ADDRESS}/32 dev $(ip -o address show to 10.0.1.10 | cut -d ' ' -f 2)")
    do(responder, "stop m1")
    on(responder, "m1", "rm -rf /var/lib/etcd/member; systemctl start kubelet")
    takes_writes(responder, "m1")
    eventually("kube-vip runs", lambda: holds_address(responder))
    return responder


def restore_plan(responder: LabDriver) -> Path:
    responder.etcdctl("m2", "snapshot", "save", "/root/saved.db")
    file = responder.home / "restore.yaml"
    file.unlink(missing_ok=True)
    api_hosts = [f"--host={host.ip}" for host in responder.lab.api_hosts if host not in responder.lab.nodes]
    responder.runbook("init", *responder.logins(), *api_hosts, "--snapshot", "host://m2/root/saved.db", "-o", file)
    return file


def restore_twice(responder: LabDriver) -> None:
    """The first restore is rolled back after etcd was started, which puts the fence back."""
    file, before = restore_plan(responder), fence_files(responder, "m1")
    responder.kill_at(("run", file, "--yes"), lambda line: (line.get("step"), line["event"]) == ("StartEtcd", "end"))
    responder.runbook("rollback")
    assert (fence_files(responder, "m1"), is_silent(responder, "m1")) == (before, True)
    responder.runbook("finish", "--yes", "--accept")
    responder.runbook("run", file, "--yes")
    responder.assert_whole()
    assert not fence_files(responder, "m1")


def test_a_fence_lasts_until_the_host_joins_again(responder: LabDriver) -> None:
    responder.runbook("run", plan(responder, {"fence": "m2"}), "--yes", code=3)
    assert responder.blocker("FenceSafe", "")
    alone = plan(responder, {"fence": "m1"}, nodes="m1")
    responder.runbook("run", alone, "--yes")
    assert (is_silent(responder, "m1"), holds_address(responder)) == (True, False)
    assert ADDRESS not in on(responder, "m1", "ip address")
    responder.runbook("rollback")
    takes_writes(responder, "m1")
    finish(responder)
    responder.runbook("run", plan(responder, {"fence": "m1"}, {"renewCertificates": "m1"}), "--yes")
    responder.runbook("finish", "--yes")
    before = fence_files(responder, "m1")
    do(responder, "crash m1", "boot m1")
    responder.runbook("run", plan(responder, {"restart": "m1"}), "--yes", code=3)
    assert responder.blocker("StaysFenced", "")
    responder.runbook("run", plan(responder, {"remove": "m1"}), "--yes")
    responder.runbook("finish", "--yes")
    responder.kill_at(
        ("run", plan(responder, {"add": "m1"}), "--yes"),
        lambda line: (line.get("step"), line["event"]) == ("StartLearner-1", "end"),
    )
    responder.runbook("rollback")
    responder.runbook("finish", "--yes")
    assert (fence_files(responder, "m1"), on(responder, "m1", f"ls {MANIFESTS}"), is_silent(responder, "m1")) == (
        before,
        "",
        True,
    )
    responder.runbook("run", plan(responder, {"add": "m1"}), "--yes")
    responder.assert_whole()
    eventually("kube-vip runs", lambda: holds_address(responder))
    finish(responder)


def test_a_restore_lifts_the_fence(responder: LabDriver) -> None:
    responder.runbook("run", plan(responder, {"fence": "m1"}), "--yes")
    responder.runbook("finish", "--yes")
    restore_twice(responder)
    eventually("kube-vip runs", lambda: holds_address(responder))
    finish(responder)


@pytest.mark.parametrize(
    "layout", [{"units": "all"}, {"units": "etcd"}, {"api_hosts": 1}], ids=["units", "mixed", "external"]
)
def test_a_fence_on_another_layout(layout: dict, fresh_lab, tmp_path: Path) -> None:
    responder = furnished(LabDriver(fresh_lab(**layout), tmp_path))
    if layout.get("units") == "all":  # such a lab has none, and `assert_whole` looks for it
        responder.put("/registry/configmaps/kube-system/kubeadm-config", "{}")
    has_api = "units" in layout
    if has_api:
        on(responder, "m1", KEEPALIVED)
    whole = yaml.safe_load(restore_plan(responder).read_text())
    spec = {
        key: part for key, part in whole["spec"].items() if key not in ("snapshot", "cluster", "restore", "workers")
    }

    spec.pop("verify", None)  # the lab's API server turns to another member only when it is asked for its health

    def repair(*entries: dict) -> None:
        (file := tmp_path / "repair.yaml").write_text(
            yaml.safe_dump(whole | {"kind": "EtcdRepair", "spec": spec | {"repair": list(entries)}})
        )
        responder.runbook("run", file, "--yes")
        responder.runbook("finish", "--yes")

    def keepalived_runs() -> bool:
        return on(responder, "m1", "systemctl is-active keepalived || :") == "active\n"

    repair({"fence": "m1"}, {"replace": "m1"})
    responder.assert_whole()
    assert (fence_files(responder, "m1"), keepalived_runs()) == ([], has_api)
    repair({"fence": "m1"})
    do(responder, "crash m1", "boot m1")
    assert (is_silent(responder, "m1"), keepalived_runs()) == (True, False)
    restore_twice(responder)
    assert keepalived_runs() == has_api
