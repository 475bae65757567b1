"""Triage under a real API server. Unlike the stand-in, it creates `kube-system` again, and checks the roles."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.cluster.real.building import program
from tests.cluster.real.releases import DEFAULT
from tests.lab.conftest import NAME
from tests.lab.real_api import ADMIN, BUILT, kubectl
from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually

pytestmark = [
    *(pytest.mark.lab, pytest.mark.long, pytest.mark.timeout(900)),
    pytest.mark.skipif(not BUILT, reason="needs `make kube-apiserver`"),
]


@pytest.fixture
def responder(tmp_path: Path) -> Iterator[LabDriver]:
    """A lab whose own kubelet starts the real API server, with RBAC."""
    name = f"{NAME}-rbac"
    try:
        lab = Lab.up(name, nodes=1)
        lab.exec("m1", ["sh", "-ec", "systemctl stop kubelet; crictl pods -q | xargs crictl stopp"], check=True)
        for component in ("kube-apiserver", "kubectl"):
            install = ["sh", "-ec", 'rm "$0"; cat >"$0"; chmod +x "$0"', f"/opt/runbook-lab/bin/{component}"]
            assert lab.exec_bytes("m1", install, program(DEFAULT, component).read_bytes()).returncode == 0
        lab.exec("m1", ["systemctl", "start", "kubelet"], check=True)
        eventually("ready", lambda: ask_if_ready(lab) == "ok", 180)
        yield LabDriver(lab, tmp_path)
    finally:
        Lab(name).down()


def ask_if_ready(lab: Lab) -> str:
    answer = lab.exec("m1", ["kubectl", ADMIN, "get", "--raw=/readyz"])
    return answer.stdout + answer.stderr


def test_after_all_keys_were_deleted_triage_recommends_the_moment_before(responder: LabDriver) -> None:
    kubectl(responder.lab, "create", "configmap", "prices")
    deleted = int(responder.etcdctl("m1", "del", "--prefix", "/"))
    eventually("the admin is forbidden", lambda: "Forbidden" in ask_if_ready(responder.lab))
    eventually("kube-system is back", lambda: responder.etcdctl("m1", "get", "/registry/namespaces/kube-system"))

    found = responder.triage("-o", "plans")

    assert found["recommended"] == "point-in-time"
    assert [deletion["key_count"] for deletion in found["deletions"]] == [deleted]
    way = found["ways"]["point-in-time"]
    words = ("snapshot", "extract", way["source"], "configmap/default/prices", "--plan", way["plan"])
    assert "name: prices" in responder.runbook(*words, cwd=responder.home).stdout
