"""A renewal of several hosts, judged by their files, their containers and the API servers."""

import shlex
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.repair_runs import MANIFESTS, finish, furnished, on, plan
from tests.support.driver.lab import LabDriver
from tests.support.expiry import EXPIRE
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
TOP = "/etc/kubernetes"
POD = """{apiVersion: v1, kind: Pod, metadata: {name: NAME}, spec: {volumes: [{name: v, hostPath: {path: "PATH"}}],
  containers: [{name: NAME, image: x, command: [sleep, "9999"], volumeMounts: [{name: v, mountPath: "PATH"}]}]}}"""


@pytest.fixture
def responder(lab: Lab, tmp_path: Path) -> LabDriver:
    return furnished(LabDriver(lab, tmp_path))


def test_hosts_take_turns_and_what_mounts_a_renewed_file_is_restarted_also_by_the_undo(responder: LabDriver) -> None:
    def containers() -> dict[str, str]:
        names = ("etcd", "other", "vip", "kube-apiserver", "kube-scheduler")
        eventually("all pods run", lambda: on(responder, "m1", "crictl ps -q").count("\n") >= 6)
        return {name: on(responder, "m1", f"crictl ps -q --name '^{name}$'") for name in names}

    def files(host: str) -> str:
        return on(responder, host, f"cksum {TOP}/*.conf {TOP}/pki/*.crt {TOP}/pki/etcd/*.crt")

    for name, path in (("vip", f"{TOP}/admin.conf"), ("other", f"{TOP}/pki/ca.crt")):
        on(
            responder,
            "m1",
            f"echo {shlex.quote(POD.replace('NAME', name).replace('PATH', path))} > {MANIFESTS}/{name}.yml",
        )
    before, old = containers(), (files("m1"), files("m2"))
    file = plan(responder, {"renewCertificates": "m1"}, {"renewCertificates": "m2"})
    responder.kill_at(("run", file, "--yes"), lambda line: line.get("step") == "RestartClients-1")
    assert (files("m1") == old[0], files("m2") == old[1]) == (False, True)
    responder.runbook("resume")
    renewed = containers()
    responder.runbook("rollback")
    for earlier, later in ((before, renewed), (renewed, containers())):
        assert [name for name in earlier if earlier[name] == later[name]] == ["etcd", "other"]
    assert (files("m1"), files("m2")) == old
    on(responder, "m1", f"rm {MANIFESTS}/*.yml")
    responder.assert_whole()
    finish(responder)


def test_a_cluster_whose_certificates_have_all_expired_comes_back(responder: LabDriver) -> None:
    for host in ("m1", "m2", "m3"):
        on(
            responder,
            host,
            shlex.join(["sh", "-c", EXPIRE, "x", f"{TOP}/pki/etcd", f"{TOP}/pki", TOP, "/root/a", "/root/b"]),
        )
        on(responder, host, "crictl ps -q | xargs crictl stop")
    responder.runbook("run", responder.triage()["ways"]["renew-certificates"]["plan"], "--yes")
    responder.assert_whole()
    finish(responder)
