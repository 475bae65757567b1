"""A renewal never breaks what worked. The scripts use the first openssl on PATH."""

import base64
import json
import os
import shutil
import subprocess
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from cryptography import x509

from runbook.control_plane.supervisors.kubeadm.addresses import ADD_NAMES_SCRIPT
from runbook.control_plane.supervisors.static_pods import mounting_pods
from runbook.hosts.programs.repair_files import RENEWAL_LACKS_SCRIPT, UNRENEW_SCRIPT
from runbook.lab import pki
from runbook.lab.pki import CLIENT, SERVER, Authority
from runbook.operate.registry import procedure_for_plan, procedure_of_run
from runbook.plan.repairs import repairs_for_journal
from runbook.plan.step import RunInputs, Target
from runbook.repair import scripts
from runbook.repair.checks.walk import API_IS_INTERRUPTED
from tests.support.healthy_cluster import NODES, four_manifests, manifests_output
from tests.support.kubeconfigs import kubeconfig
from tests.support.repair_plans import plan
from tests.support.repair_quorum import quorum_findings, serving


class Host:
    def __init__(self, top: Path) -> None:
        self.top, self.pki, self.ca = top, top / "pki", Authority("kubernetes")
        self.places = (self.pki / "etcd", self.pki, top)
        (self.pki / "etcd").mkdir(parents=True)
        for name, content in (self.ca.files("ca") | Authority("etcd-ca").files("etcd/ca")).items():
            (self.pki / name).write_bytes(content)

    def issue(self, days: int) -> Path:
        (file := self.pki / "apiserver.crt").write_bytes(
            self.ca.issue("api", [SERVER], sans=["*.example", "fd00::1", "10.0.1.10"], days=days)[0]
        )
        return file

    def run(self, script: str, *words: Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["sh", "-c", script, "runbook", *words], capture_output=True, text=True, check=False)

    def renew(self) -> subprocess.CompletedProcess[str]:
        return self.run(scripts.RENEW, *self.places, self.top / "old", self.top / "kubelet")


def read(file: Path) -> x509.Certificate:
    return x509.load_pem_x509_certificate(file.read_bytes())


def test_a_ca_in_the_trust_store_does_not_change_the_issuer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host = Host(tmp_path)
    name = subprocess.check_output(["openssl", "x509", "-noout", "-hash"], input=host.ca.crt).decode().strip()
    (tmp_path / f"{name}.0").write_bytes(host.ca.crt)
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path))
    file = host.issue(-1)
    assert host.renew().stderr == ""
    read(file).verify_directly_issued_by(host.ca.certificate)
    assert (read(file).not_valid_after_utc - datetime.now(UTC)).days == 364


@pytest.mark.slow
def test_a_ca_that_is_not_valid_yet_signs_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(pki, "_builder", _builder_of_2090)
        host = Host(tmp_path)
    old = read(file := host.issue(-1))
    why = f"{host.pki}/ca.crt is not valid before 2090-01-01 00:00:00 UTC"
    assert why in host.run(RENEWAL_LACKS_SCRIPT, *host.places).stdout
    assert why in host.renew().stderr
    assert why in host.run(ADD_NAMES_SCRIPT, *host.places, tmp_path / "old", file, Path("DNS:new")).stderr
    assert read(file) == old


def _builder_of_2090(subject, issuer, key, _days) -> x509.CertificateBuilder:
    return x509.CertificateBuilder(issuer, subject, key, 1, datetime(2090, 1, 1), datetime(2099, 1, 1))


@pytest.mark.slow
@pytest.mark.parametrize("days", [366, 36500])
def test_a_certificate_is_never_shortened(days: int, tmp_path: Path) -> None:
    host = Host(tmp_path)
    old = read(file := host.issue(days))
    assert host.renew().stderr == ""
    assert (read(file).not_valid_after_utc - old.not_valid_after_utc).days in (0, 1)


@pytest.mark.slow
@pytest.mark.parametrize("more", ["-days 1", "-extfile /dev/null", "-CA {0}/ca.crt -CAkey {0}/ca.key"])
def test_a_wrong_result_of_openssl_replaces_no_file(more: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host = Host(tmp_path)
    old = read(file := host.issue(20))
    wrong = f'[ "$2" != -req ] || set -- "$@" {more.format(host.pki / "etcd")}'
    (tmp_path / "openssl").write_text(f'#!/bin/sh\n{wrong}\nexec {shutil.which("openssl")} "$@"\n')
    (tmp_path / "openssl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert str(file) in host.run(RENEWAL_LACKS_SCRIPT, *host.places).stdout
    assert (host.renew().returncode, read(file)) == (1, old)


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
def test_of_a_kubeconfig_only_the_current_users_certificate_changes(tmp_path: Path) -> None:
    host, admin, pem = Host(tmp_path), tmp_path / "admin.conf", tmp_path / "kubelet.pem"
    old, key = host.ca.issue("admin", [CLIENT], group="admins", days=20)
    chain, secret = (base64.b64encode(one).decode() for one in (old + host.ca.crt, key))
    admin.symlink_to("linked")
    admin.write_text(text := kubeconfig({"client-certificate-data": chain, "client-key-data": secret}))
    admin.chmod(0o640)
    pem.write_bytes(old + key)
    (tmp_path / "kubelet.conf").write_text(kubeconfig({"client-certificate": pem.name}))
    done = host.renew()
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    other, own = (one["user"] for one in yaml.safe_load(admin.read_text())["users"])
    new, ca = x509.load_pem_x509_certificates(base64.b64decode(own["client-certificate-data"]))
    assert {(one.not_valid_after_utc - datetime.now(UTC)).days for one in (new, read(pem))} == {364}
    assert (ca, own["client-key-data"], other["client-certificate-data"]) == (host.ca.certificate, secret, "b3RoZXI=")
    assert (admin.is_symlink(), admin.stat().st_mode & 0o777, key in pem.read_bytes()) == (True, 0o640, True)
    assert host.run(UNRENEW_SCRIPT, tmp_path / "old", tmp_path / "done").returncode == 0
    assert admin.read_text() == text


@pytest.mark.parametrize(
    ("version", "order"),
    [
        ("0.4.0", "RenewIfDown-2 RenewCertificates-1 RestartClients-1 RenewCertificates-2 RestartClients-2"),
        ("0.3.0", "RenewCertificates-1 RenewCertificates-2 RestartClients-1 RestartClients-2"),
    ],
)
def test_hosts_take_turns_and_a_run_keeps_the_order_of_its_release(version: str, order: str) -> None:
    repairs = repairs_for_journal(plan("renewCertificates: m1; renewCertificates: m2").repair)
    steps = procedure_of_run({"version": version, "nodes": ["m1", "m2"], "repair": repairs}).steps
    assert [step.id() for step in steps if step.id().startswith("Re")] == order.split()


@pytest.mark.parametrize(
    ("entries", "restarts"),
    [
        ("fence: m1; renewCertificates: m1", ["RestartOtherPods-2"]),
        ("renewCertificates: m1; replace: m1", ["RestartOtherPods-1"]),
    ],
)
def test_no_api_server_is_restarted_on_wrong_data(entries: str, restarts: list[str]) -> None:
    assert [
        step.id() for step in procedure_for_plan(plan(entries)).steps if step.id().startswith("Restart")
    ] == restarts


def test_the_mounts_of_all_static_pods_but_etcd_are_listed() -> None:
    vip = """{kind: Pod, metadata: {name: vip}, spec: {volumes: [{name: v, hostPath: {path: "/etc/k 8s"}}],  # the admin
      containers: [{name: a}, {name: b, volumeMounts: [{name: v, mountPath: /c, subPath: admin.conf}]}]}}"""
    keys = [f"io.kubernetes.{key}" for key in ("pod.namespace", "pod.name", "container.name")]
    containers = [
        {"id": f"c{at}", "state": "CONTAINER_RUNNING", "labels": dict(zip(keys, names.split(), strict=True))}
        for at, names in enumerate(["default vip-m1 a", "kube-system etcd-m1 etcd", "shop vip-m1 a", "default web a"])
    ]
    manifests = manifests_output(four_manifests(NODES[0]) | {"vip.json": vip})
    answer = f"{json.dumps({'containers': containers})}\n----\n{manifests}"
    assert mounting_pods.list_mounts(["etcd"], answer) == "c0 running default vip-m1 a /etc/k 8s/admin.conf\n"
    assert not mounting_pods.list_mounts(["etcd"], "").strip()


def files_only():
    whole = plan("renewCertificates: m1")
    return replace(whole, repair=(replace(whole.repair[0], files_only=True),))


@pytest.mark.parametrize("entries", ["", "fence: m1; renewCertificates: m1", "renewCertificates: m1; replace: m1"])
def test_without_a_restart_of_the_host_the_other_pods_restart_and_again_in_the_undo(entries, monkeypatch):
    made, spared = plan(entries) if entries else files_only(), []
    monkeypatch.setattr(mounting_pods, "restart", lambda _n, _changed, names: spared.append(set(names)) or [])
    target = Target(made, RunInputs(), made.nodes[0])
    steps = {type(step).__name__: step for step in procedure_for_plan(made).steps}
    steps["RestartOtherPods"].do(target)
    steps["RenewCertificates"].undo(target)
    assert spared == [{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"}] * 2
    old = procedure_of_run(
        {"version": "0.3.0", "nodes": ["m1", "m2", "m3"], "repair": repairs_for_journal(made.repair)}
    )
    assert not [step for step in old.steps if step.id().startswith("Restart")]


@pytest.mark.parametrize("stopped", ["systemctl", "crictl"])
def test_a_stopped_kubelet_or_runtime_leaves_no_pod_to_restart(stopped, tmp_path):
    programs = f"systemctl() {{ :; }}; crictl() {{ echo x; }}; {stopped}() {{ return 1; }}\n"
    done = Host(tmp_path).run(programs + mounting_pods.LOOK, tmp_path)
    assert (done.returncode, done.stdout) == (0, "")


def test_only_a_renewal_that_stops_the_last_api_server_warns_of_it():
    answers = serving(1)
    for made, warns in ((plan("renewCertificates: m1"), True), (files_only(), False)):
        assert any(API_IS_INTERRUPTED in one.saw for one in quorum_findings(made, answers)) == warns
