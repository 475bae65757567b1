"""A host that serves an empty cluster is fenced, and comes back only with the right data."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from tests.faults.triage.damage import do, takes_writes
from tests.faults.triage.kit import Responder
from tests.lab.conftest import eventually
from tests.lab.repairkit import MANIFESTS, finish, furnished, on, plan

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


def is_silent(desk: Responder, host: str) -> bool:
    listening = on(desk, host, "ss -Hltn")
    return ":2379 " not in listening and ":6443 " not in listening


def fence_files(desk: Responder, host: str) -> list[str]:
    return sorted(on(desk, host, "find /etc/kubernetes /etc/systemd -name '*fence*' || :").split())


def holds_address(desk: Responder) -> bool:
    return bool(on(desk, "m1", "crictl ps -q --name kube-vip"))


@pytest.fixture
def desk(fresh_lab, tmp_path: Path) -> Responder:
    """m1 serves an empty cluster. Its stand-in for kube-vip leaves the address behind, as a killed one does."""
    desk = furnished(Responder(fresh_lab(), tmp_path))
    desk.lab.exec("m1", ["tee", f"{MANIFESTS}/vip.yaml"], KUBE_VIP.encode(), check=True)
    on(desk, "m1", f"ip address replace {ADDRESS}/32 dev $(ip -o address show to 10.0.1.10 | cut -d ' ' -f 2)")
    do(desk, "stop m1")
    on(desk, "m1", "rm -rf /var/lib/etcd/member; systemctl start kubelet")
    takes_writes(desk, "m1")
    eventually("kube-vip runs", lambda: holds_address(desk))
    return desk


def restore_plan(desk: Responder) -> Path:
    desk.etcdctl("m2", "snapshot", "save", "/root/saved.db")
    file = desk.home / "restore.yaml"
    file.unlink(missing_ok=True)
    api_hosts = [f"--host={host.ip}" for host in desk.lab.api_hosts if host not in desk.lab.nodes]
    desk.runbook("init", *desk.logins(), *api_hosts, "--snapshot", "host://m2/root/saved.db", "-o", file)
    return file


def restore_twice(desk: Responder) -> None:
    """The first restore is rolled back after etcd was started, which puts the fence back."""
    file, before = restore_plan(desk), fence_files(desk, "m1")
    desk.kill_at(("run", file, "--yes"), lambda line: (line.get("step"), line["event"]) == ("StartEtcd", "end"))
    desk.runbook("rollback")
    assert (fence_files(desk, "m1"), is_silent(desk, "m1")) == (before, True)
    desk.runbook("finish", "--yes", "--accept")
    desk.runbook("run", file, "--yes")
    desk.assert_whole()
    assert not fence_files(desk, "m1")


def test_a_fence_lasts_until_the_host_joins_again(desk: Responder) -> None:
    desk.runbook("run", plan(desk, {"fence": "m2"}), "--yes", code=3)
    assert desk.blocker("FenceSafe", "")
    alone = plan(desk, {"fence": "m1"}, nodes="m1")
    desk.runbook("run", alone, "--yes")
    assert (is_silent(desk, "m1"), holds_address(desk)) == (True, False)
    assert ADDRESS not in on(desk, "m1", "ip address")
    desk.runbook("rollback")
    takes_writes(desk, "m1")
    finish(desk)
    desk.runbook("run", plan(desk, {"fence": "m1"}, {"renewCertificates": "m1"}), "--yes")
    desk.runbook("finish", "--yes")
    before = fence_files(desk, "m1")
    do(desk, "crash m1", "boot m1")
    desk.runbook("run", plan(desk, {"restart": "m1"}), "--yes", code=3)
    assert desk.blocker("StaysFenced", "")
    desk.runbook("run", plan(desk, {"remove": "m1"}), "--yes")
    desk.runbook("finish", "--yes")
    desk.kill_at(
        ("run", plan(desk, {"add": "m1"}), "--yes"),
        lambda line: (line.get("step"), line["event"]) == ("StartLearner-1", "end"),
    )
    desk.runbook("rollback")
    desk.runbook("finish", "--yes")
    assert (fence_files(desk, "m1"), on(desk, "m1", f"ls {MANIFESTS}"), is_silent(desk, "m1")) == (before, "", True)
    desk.runbook("run", plan(desk, {"add": "m1"}), "--yes")
    desk.assert_whole()
    eventually("kube-vip runs", lambda: holds_address(desk))
    finish(desk)


def test_a_restore_lifts_the_fence(desk: Responder) -> None:
    desk.runbook("run", plan(desk, {"fence": "m1"}), "--yes")
    desk.runbook("finish", "--yes")
    restore_twice(desk)
    eventually("kube-vip runs", lambda: holds_address(desk))
    finish(desk)


@pytest.mark.parametrize(
    "layout", [{"units": "all"}, {"units": "etcd"}, {"api_hosts": 1}], ids=["units", "mixed", "external"]
)
def test_a_fence_on_another_layout(layout: dict, fresh_lab, tmp_path: Path) -> None:
    desk = furnished(Responder(fresh_lab(**layout), tmp_path))
    if layout.get("units") == "all":  # such a lab has none, and `assert_whole` looks for it
        desk.put("/registry/configmaps/kube-system/kubeadm-config", "{}")
    has_api = "units" in layout
    if has_api:
        on(desk, "m1", KEEPALIVED)
    whole = yaml.safe_load(restore_plan(desk).read_text())
    spec = {
        key: part for key, part in whole["spec"].items() if key not in ("snapshot", "cluster", "restore", "workers")
    }

    spec.pop("verify", None)  # the lab's API server turns to another member only when it is asked for its health

    def repair(*entries: dict) -> None:
        (file := tmp_path / "repair.yaml").write_text(
            yaml.safe_dump(whole | {"kind": "EtcdRepair", "spec": spec | {"repair": list(entries)}})
        )
        desk.runbook("run", file, "--yes")
        desk.runbook("finish", "--yes")

    def keepalived_runs() -> bool:
        return on(desk, "m1", "systemctl is-active keepalived || :") == "active\n"

    repair({"fence": "m1"}, {"replace": "m1"})
    desk.assert_whole()
    assert (fence_files(desk, "m1"), keepalived_runs()) == ([], has_api)
    repair({"fence": "m1"})
    do(desk, "crash m1", "boot m1")
    assert (is_silent(desk, "m1"), keepalived_runs()) == (True, False)
    restore_twice(desk)
    assert keepalived_runs() == has_api
