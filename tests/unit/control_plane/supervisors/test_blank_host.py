"""The scripts that give a blank host its files, in a real shell. kubectl and kubeadm are stand-ins."""

import os
import subprocess
from pathlib import Path

import pytest
import yaml

from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.kubeadm import capture, donation
from runbook.control_plane.supervisors.static_pods import blank_host, pod_manifest
from runbook.plan.step import RunInputs, Target
from tests.support.kubeadm_host import KEYS, MANIFESTS, KubeadmHost, pod
from tests.support.repair_plans import plan

pytestmark = pytest.mark.slow
PLAN = plan("add: m3")
KUBEADM = '#!/bin/sh\necho half > "$TOP/pki/apiserver.key"; exit "$FAILS"\n'


class Hosts:
    """Both hosts have the same directory, so the donor's files go once it has packed them."""

    def __init__(self, home: Path) -> None:
        self.donor = KubeadmHost(home)
        self.home = home = self.donor.at("/etc")
        self.top = home / "kubernetes"
        self.places = (self.top / "manifests", self.top / "pki/etcd", self.top / "pki", self.top)
        self.encryption, self.pack, self.work = home / "encryption.yaml", home / "pack", home / "issued"
        flags = ["--encryption-provider-config", "/in/keys", "--audit-log-path=/audit", "--oidc=https://10.0.1.10:5556"]
        self.donor.api_server(flags, {"/in/keys": "/etc/encryption.yaml", "/audit": "/etc/audit"})
        self.donor.put({"/etc/encryption.yaml": KEYS, "/etc/audit": "log"})
        (home / "kubeadm").write_text(KUBEADM)
        (home / "kubeadm").chmod(0o755)

    def sh(self, script: str, *words: object, fails: int = 0) -> subprocess.CompletedProcess[str]:
        """The kubelet's directory is below the test's own, and nothing is synced."""
        text = f"sync() {{ :; }}\n{script}".replace("/var/lib/kubelet", f"{self.home}/kubelet")
        env = os.environ | {"PATH": f"{self.home}:{os.environ['PATH']}", "TOP": str(self.top), "FAILS": str(fails)}
        argv = ["sh", "-c", text, "runbook", *map(str, words)]
        return subprocess.run(argv, env=env, capture_output=True, text=True, check=False)

    def packed(self) -> None:
        answer = self.donor.ask(capture.bundle_question(Target(PLAN, RunInputs(), PLAN.nodes[0])))
        self.pack.write_text(donation.pack(PLAN, 0, PLAN.nodes[0], answer.out).replace(" /", f" {self.donor.root}/"))

    def files(self) -> dict[str, bytes]:
        found = (*self.top.rglob("*"), self.encryption)
        return {str(file.relative_to(self.home)): file.read_bytes() for file in found if file.is_file()}

    def reset(self) -> None:
        for name in self.files():
            (self.home / name).unlink()

    def issue(self, fails: int = 0) -> int:
        return self.sh(blank_host.ISSUE_FILES, *self.places, self.pack, self.work, fails=fails).returncode

    def undo(self) -> int:
        return self.sh(blank_host.UNISSUE, self.pack, self.work, self.home / "saved", self.places[0]).returncode

    def has_files(self) -> bool:
        return self.sh(blank_host.HAS_FILES, *self.places, self.work).returncode == 0


@pytest.fixture
def hosts(tmp_path: Path) -> Hosts:
    return Hosts(tmp_path)


def test_a_blank_host_gets_the_shared_files_and_hidden_manifests_for_its_own_address(hosts: Hosts) -> None:
    before = hosts.files()
    hosts.packed()
    assert f"{hosts.home}/audit" not in hosts.pack.read_text()
    hosts.reset()
    assert (hosts.has_files(), hosts.issue(), hosts.has_files(), hosts.pack.exists()) == (False, 0, True, False)
    after = hosts.files()
    shared = [f"{stem}.{kind}" for stem in ("ca", "etcd/ca", "front-proxy-ca") for kind in ("crt", "key")]
    same = {"encryption.yaml", *(f"kubernetes/pki/{name}" for name in (*shared, "sa.key", "sa.pub"))}
    assert {name for name in after if after[name] == before.get(name)} == same
    assert (hosts.top / "pki/ca.key").stat().st_mode & 0o777 == 0o600
    assert not list(hosts.places[0].glob("[!.]*"))
    etcd, api = (
        pod_manifest.parse_manifest((hosts.places[0] / f".{name}.yaml.removed").read_text())
        for name in ("etcd", "kube-apiserver")
    )
    flags = ("name", "listen-peer-urls", "initial-cluster", "initial-cluster-state")
    assert list(map(etcd.flag, flags)) == ["m3", "https://10.0.1.12:2380", PLAN.initial_cluster, "existing"]
    assert (api.flag("advertise-address"), api.flag("oidc")) == ("10.0.1.12", "https://10.0.1.10:5556")
    init, cluster = yaml.safe_load_all((hosts.work / "kubeadm.yaml").read_text())
    assert init["apiVersion"] == cluster["apiVersion"]
    assert (init["localAPIEndpoint"]["advertiseAddress"], init["nodeRegistration"]["name"]) == ("10.0.1.12", "m3")


def test_a_host_with_its_files_is_not_touched(hosts: Hosts) -> None:
    before = hosts.files()
    hosts.packed()
    assert (hosts.has_files(), hosts.issue()) == (True, 0)
    assert hosts.undo() == 0
    assert hosts.files() == before


def test_the_undo_removes_what_a_failed_kubeadm_has_left_and_spares_what_was_there(hosts: Hosts) -> None:
    hosts.packed()
    hosts.reset()
    hosts.encryption.write_text(KEYS)
    assert (hosts.issue(fails=1), hosts.issue(fails=1), hosts.has_files()) == (1, 1, False)
    assert hosts.undo() == 0
    assert hosts.files() == {"encryption.yaml": KEYS.encode()}


def test_another_encryption_key_on_the_host_is_neither_used_nor_overwritten(hosts: Hosts) -> None:
    hosts.packed()
    hosts.reset()
    hosts.encryption.write_text("older key")
    assert hosts.issue() == 1
    assert hosts.files() == {"encryption.yaml": b"older key"}


@pytest.mark.parametrize(
    "missing", ["pki/sa.key", "pki/etcd/ca.key", "manifests/kube-scheduler.yaml", "../encryption.yaml"]
)
def test_packing_fails_if_the_donor_lacks_a_file(hosts: Hosts, missing: str) -> None:
    (hosts.top / missing).unlink()
    with pytest.raises(ParseError, match=Path(missing).name):
        hosts.packed()


@pytest.mark.parametrize("then", [Hosts.undo, Hosts.issue])
@pytest.mark.parametrize("role", ["control plane", "worker"])
def test_a_host_that_was_joined_by_hand_during_a_halt_keeps_its_files(hosts: Hosts, role: str, then) -> None:
    hosts.packed()
    hosts.reset()
    assert hosts.issue(fails=1) == 1
    theirs = ["pki/ca.crt", "kubelet.conf"]
    if role == "worker":
        hosts.reset()
    else:
        theirs.append("manifests/etcd.yaml")
    for name in theirs:
        (hosts.top / name).write_text("by hand")
    assert then(hosts) == 0
    assert [(hosts.top / name).read_text() for name in theirs] == ["by hand"] * len(theirs)
    assert not list(hosts.places[0].glob(".*"))


def test_other_static_pods_start_last_and_never_replace_the_hosts_own(hosts: Hosts) -> None:
    pods = {"kube-vip": pod("kube-vip"), "own": pod("own"), "bgp": pod("bgp", args=["--router-id=10.0.1.10"])}
    hosts.donor.put({f"{MANIFESTS}/{name}.yaml": text for name, text in pods.items()})
    hosts.packed()
    hosts.reset()
    hosts.donor.put({f"{MANIFESTS}/own.yml": "its own"})
    assert hosts.issue() == 0
    assert [file.name for file in hosts.places[0].glob("[!.]*")] == ["own.yml"]
    assert [hosts.sh(blank_host.START_OTHERS, *hosts.places).returncode for _ in range(2)] == [0, 0]
    assert {file.name for file in hosts.places[0].glob("[!.]*")} == {"own.yml", "kube-vip.yaml"}


def test_a_preview_names_the_files_that_the_scripts_issue() -> None:
    places = ("/etc/kubernetes/manifests", "/pki/etcd", "/pki", blank_host.KUBEADM_DIRECTORY)
    said = subprocess.check_output(["sh", "-c", f"{blank_host.FUNCTIONS}issued_files", "runbook", *places], text=True)
    assert said.split() == blank_host.issued_files("/pki")
