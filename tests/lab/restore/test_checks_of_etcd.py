"""Each first check, made false alone on real hosts: it speaks there, and no other check does."""

import json
import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from runbook.lab import Lab
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Cluster, Plan, Snapshot, Tools, Verify
from runbook.restore.checks.preflight.connectivity import PeerNames
from tests.lab.messages import mentions
from tests.support import lab_checks
from tests.support.check_lists import all_checks
from tests.support.driver.lab import LabDriver
from tests.support.lab_checks import (
    PKI,
    SECRET,
    M,
    encrypted_snapshot,
    etcdctl,
    plan_with_encryption,
    survey,
    unexpected_findings,
)
from tests.support.patience import eventually, scale_seconds

snapshot = lab_checks.snapshot
plan = lab_checks.plan

pytestmark = pytest.mark.lab

OTHER = "prod-20260401t000000z-ffff"


@pytest.mark.gate("labs")
def test_all_are_silent_on_a_healthy_lab(lab: Lab, plan: Plan) -> None:
    found = survey(lab, plan)
    assert unexpected_findings(found) == set()
    spoke = {f.check for f in found}
    assert spoke == {c.id() for c in all_checks("preflight") if c.applies(plan)}


# --- faults on one host each; three hosts bear three of them at once ---


@dataclass(frozen=True)
class Fault:
    """One thing wrong on one host: how to make it so, how to undo it, and what its check must say."""

    check: str
    make: str
    undo: str
    says: str
    severity: str = "blocks"


def wrapper(tool: str, text: str) -> tuple[str, str]:
    """Put a script before a tool on the host's PATH, and take it away again."""
    place = f"/usr/local/sbin/{tool}"
    body = f"#!/bin/sh\nreal={{}}\n{text}\n"
    write = f"printf '%s' {shlex.quote(body)} | sed \"s|{{}}|$real|\" > {place}"
    return f"real=$(command -v {tool}); {write}; chmod 755 {place}", f"rm -f {place}"


POD = """kind: Pod
metadata: {name: second, namespace: default}
spec: {hostNetwork: true, containers: [{name: etcd, image: registry.example/etcd:3, command: [/bin/sleep, "600"]}]}
"""
LOCK = f'{{"run": "{OTHER}", "holder": "ada@desk", "since": "2026-04-01T00:00:00Z"}}'

OTHERS = "https://10.0.1.10:2379,https://10.0.1.11:2379,https://10.0.1.12:2379"

ANEW = """
while ss -Hltn | grep -q ':6443 '; do sleep 0.1; done
crictl ps -q --name '^kube-apiserver$' | xargs -r crictl stop > /dev/null
until ss -Hltn | grep -q ':6443 '; do sleep 0.1; done
"""
"""With a new manifest, the old API server first waits for its clients' watches, until it is killed."""

FAULTS = {
    "mode": Fault("Ownership", "chmod 755 /var/lib/etcd", "chmod 700 /var/lib/etcd", " 755 ", "warns"),
    "a tool missing": Fault(
        "Tools",
        "t=$(command -v ionice); mv $t $t.off; echo $t > /tmp/ionice",
        "t=$(cat /tmp/ionice); mv $t.off $t",
        "ionice",
    ),
    "no bump": Fault(
        "EtcdTools",
        *wrapper("etcdutl", '"$real" "$@" | grep -v -e --bump-revision -e --mark-compacted; exit 0'),
        "--bump-revision, --mark-compacted",
    ),
    "another version": Fault(
        "",  # the etcdctl of etcd's image is used instead
        *wrapper("etcdctl", 'if [ "$1" = version ]; then echo "etcdctl version: 3.4.27"; else exec "$real" "$@"; fi'),
        "3.4.27",
    ),
    "clock": Fault("Clocks", *wrapper("date", 'exec "$real" -d "+120 seconds" "$@"'), "ahead", "warns"),
    "runtime": Fault("Runtime", *wrapper("crictl", "echo 'no such socket' >&2; exit 1"), "no such socket"),
    "manifest missing": Fault(
        "Manifests",
        f"mv {M}/kube-scheduler.yaml {M}/.kube-scheduler.yaml",
        f"mv {M}/.kube-scheduler.yaml {M}/kube-scheduler.yaml",
        "kube-scheduler.yaml",
    ),
    "second etcd": Fault(
        "OtherManifests",
        f"printf '%s' {shlex.quote(POD)} > {M}/second.yaml",
        f"rm {M}/second.yaml",
        "second.yaml (etcd)",
    ),
    "static pod": Fault(
        "OtherManifests",
        f"printf '%s' {shlex.quote(POD.replace('etcd', 'vip'))} > {M}/vip.yaml",
        f"rm {M}/vip.yaml",
        "vip.yaml (pod second)",
        "warns",
    ),
    "another's etcd": Fault(
        "ApiServerManifest",
        f"cp {M}/kube-apiserver.yaml /root/api; sed 's|servers=https://127.0.0.1:2379|&,{OTHERS}|' "
        f"/root/api > {M}/.a; mv {M}/.a {M}/kube-apiserver.yaml; {ANEW}",
        f"cp /root/api {M}/.a; mv {M}/.a {M}/kube-apiserver.yaml; {ANEW}",
        "https://10.0.1.10:2379, https://10.0.1.11:2379",
        "warns",
    ),
    "kubelet": Fault("KubeletActive", "systemctl stop kubelet", "systemctl start kubelet", "inactive"),
    "disk": Fault(
        "DiskSpace",
        "mkdir -p /var/lib/etcd-runbook; mount -t tmpfs -o size=1m,mode=700 tmpfs /var/lib/etcd-runbook",
        "umount /var/lib/etcd-runbook; rmdir /var/lib/etcd-runbook",
        "/var/lib/etcd-runbook: 1 MiB",
    ),
    "member mounted": Fault(
        "DataDirectory",
        "mount --bind /var/lib/etcd/member /var/lib/etcd/member",
        "umount /var/lib/etcd/member",
        "/var/lib/etcd/member ",
    ),
    "leftovers": Fault(
        "DataDirectory",
        f"mkdir -p /var/lib/etcd/.{OTHER}.old/member",
        f"rm -r /var/lib/etcd/.{OTHER}.old",
        OTHER,
        "warns",
    ),
    "certificate missing": Fault(
        "Certificates",
        f"mv {PKI}/front-proxy-ca.crt /root/",
        f"mv /root/front-proxy-ca.crt {PKI}/",
        "front-proxy-ca.crt",
        "warns",
    ),
}
ROUNDS = (
    ("mode", "a tool missing", "another's etcd"),
    ("no bump", "clock", "member mounted"),
    ("runtime", "manifest missing", "another version"),
    ("second etcd", "disk", "leftovers"),
    ("kubelet", "static pod", "certificate missing"),
)


@pytest.mark.parametrize("names", ROUNDS, ids=lambda names: " | ".join(names))
@pytest.mark.gate("labs")
def test_one_fault_a_host_is_told_by_its_check_alone(lab: Lab, plan: Plan, names: Sequence[str]) -> None:
    borne = dict(zip([node.name for node in plan.nodes], (FAULTS[name] for name in names), strict=True))
    try:
        for host, fault in borne.items():
            lab.exec(host, ["sh", "-ec", fault.make], check=True)
        found = survey(lab, plan)
    finally:
        for host, fault in borne.items():
            lab.exec(host, ["sh", "-ec", fault.undo], check=True)
    borne = {host: fault for host, fault in borne.items() if fault.check}
    assert unexpected_findings(found) == {(fault.check, host, fault.severity) for host, fault in borne.items()}
    for host, fault in borne.items():
        (finding,) = [f for f in found if (f.check, f.host) == (fault.check, host)]
        assert fault.says in finding.saw
        assert finding.do


def test_the_lock_of_another_run_is_the_only_finding_and_is_reported_quickly(lab: Lab, plan: Plan) -> None:
    """Its outage explains all else, and a dead etcd would hold up whoever asks it."""
    lab.exec("m1", ["sh", "-ec", f"printf '%s\\n' {shlex.quote(LOCK)} > /var/lib/etcd-runbook.lock"], check=True)
    try:
        for node in plan.nodes:
            lab.exec(node.name, ["pkill", "-STOP", "-x", "etcd"], check=True)
        began = time.monotonic()
        found = survey(lab, plan)
        took = time.monotonic() - began
    finally:
        for node in plan.nodes:
            lab.exec(node.name, ["pkill", "-CONT", "-x", "etcd"])
        lab.exec("m1", ["rm", "/var/lib/etcd-runbook.lock"], check=True)
    assert unexpected_findings(found) == {("Locks", "m1", "held")}
    assert any(mentions(f.saw, "ada@desk", "2026-04-01T00:00:00Z") for f in found)
    assert took < scale_seconds(4), "not as long as one question to a dead etcd"


def test_each_fault_occurs_in_exactly_one_round() -> None:
    assert sorted(name for names in ROUNDS for name in names) == sorted(FAULTS)


# --- certificates, with dates that no command of a host can make ---


def pem(days: float, subject: str = "m2", key_pem: bytes = b"") -> bytes:
    key = serialization.load_pem_private_key(key_pem, None) if key_pem else ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)])
    end = datetime.now(UTC) + timedelta(days=days)
    builder = x509.CertificateBuilder().subject_name(name).issuer_name(name).public_key(key.public_key())
    builder = builder.serial_number(7).not_valid_before(end - timedelta(days=365)).not_valid_after(end)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


@pytest.fixture
def on_m2(lab: Lab) -> Iterator[Callable[[str, bytes], None]]:
    """Replaces files of m2, and puts the old ones back."""
    kept: dict[str, bytes] = {}

    def put(path: str, content: bytes) -> None:
        kept.setdefault(path, lab.exec_bytes("m2", ["cat", path]).stdout)
        lab.exec_bytes("m2", ["sh", "-c", 'cat > "$0"', path], content)

    yield put
    for path, content in kept.items():
        lab.exec_bytes("m2", ["sh", "-c", 'cat > "$0"', path], content)


@pytest.mark.parametrize(("days", "severity", "left"), [(-1, "blocks", []), (20, "warns", ["19"])])
def test_an_expiring_or_expired_certificate_is_reported_with_its_renewal_command(
    lab: Lab, plan: Plan, on_m2: Callable[[str, bytes], None], days: float, severity: str, left: list[str]
) -> None:
    certificate = pem(days, key_pem=lab.exec_bytes("m2", ["cat", f"{PKI}/apiserver-etcd-client.key"]).stdout)
    on_m2(f"{PKI}/apiserver-etcd-client.crt", certificate)
    found = survey(lab, plan)
    assert unexpected_findings(found) == {("Certificates", "m2", severity), ("Chain", "m2", "warns")}, (
        "it is of nobody's CA, too"
    )
    (finding,) = [f for f in found if f.severity.value == severity and f.check == "Certificates"]
    assert f"{x509.load_pem_x509_certificate(certificate).not_valid_after_utc:%F %T}" in finding.saw
    assert [word for word in finding.saw.split() if word.isdigit()] == left
    assert "kubeadm certs renew apiserver-etcd-client" in finding.do


def test_another_ca_on_one_host(lab: Lab, plan: Plan, on_m2: Callable[[str, bytes], None]) -> None:
    own = lab.exec_bytes("m2", ["cat", f"{PKI}/etcd/ca.crt"]).stdout
    on_m2(f"{PKI}/etcd/ca.crt", b"# the same, with a comment\n" + own)
    assert unexpected_findings(survey(lab, plan)) == set()
    on_m2(f"{PKI}/etcd/ca.crt", own + pem(900, "etcd-ca"))
    assert unexpected_findings(survey(lab, plan)) == {("SameCertificates", "", "warns")}, (
        "a rotation leaves both CAs in the file"
    )
    on_m2(f"{PKI}/etcd/ca.crt", pem(900, "etcd-ca"))
    on_m2(f"{PKI}/front-proxy-ca.crt", own)
    assert unexpected_findings(survey(lab, plan)) >= {
        ("SameCertificates", "", "blocks"),
        ("SameCertificates", "", "warns"),
    }


# --- what the plan says, against what the hosts say ---


def test_a_node_name_that_differs_from_the_manifest_blocks(lab: Lab, plan: Plan) -> None:
    m1, m2, m3 = plan.nodes
    found = survey(lab, replace(plan, nodes=(m1, replace(m2, name="cp2"), m3)))
    assert unexpected_findings(found) == {("EtcdManifest", "cp2", "blocks")}


@pytest.mark.gate("labs")
def test_a_living_member_that_is_not_in_the_plan(lab: Lab, plan: Plan) -> None:
    found = survey(lab, replace(plan, nodes=plan.nodes[:2]))
    # One fact, seen by etcd and by the API server.
    assert unexpected_findings(found) == {(check, "", "blocks") for check in ("Members", "Peers", "ControlPlaneNodes")}
    assert all("m3" in f.saw for f in found if f.severity is Severity.BLOCKS)


def test_a_plan_with_only_the_dead_member_is_blocked_by_the_peers_in_its_manifest(lab: Lab, plan: Plan) -> None:
    """Its own etcd says nothing, nor does its API server: only its manifest tells of the two that live."""
    lab.exec("m3", ["pkill", "-STOP", "-x", "etcd"])
    try:
        found = survey(lab, replace(plan, nodes=plan.nodes[2:]))
    finally:
        lab.exec("m3", ["pkill", "-CONT", "-x", "etcd"])
    assert {("Peers", "", "blocks")} <= unexpected_findings(found)
    said = "\n".join(f.saw for f in found if f.check == "Peers")
    assert mentions(said, "m1", "https://10.0.1.10:2380", "etcd.yaml", "m3")
    assert mentions(said, "m2", "https://10.0.1.11:2380")


def added(lab: Lab, name: str, peer_url: str) -> str:
    """Add a member, and give back its ID.

    etcd refuses until each peer has been connected for five seconds, and the test before may just have woken one up.
    """
    for _ in range(30):
        said = etcdctl(lab, "member", "add", name, f"--peer-urls={peer_url}", check=False)
        if said:
            return said.split()[1]
        time.sleep(1)
    raise AssertionError("etcd takes no new member")


def test_a_member_that_is_listed_and_dead(lab: Lab, plan: Plan) -> None:
    id_ = added(lab, "m4", "https://10.0.1.99:2380")
    try:
        found = survey(lab, plan)
    finally:
        etcdctl(lab, "member", "remove", id_)
    assert unexpected_findings(found) == {("Members", "", "warns")}
    assert any("https://10.0.1.99:2380" in f.saw for f in found)


def test_a_control_plane_node_that_is_not_in_the_plan(lab: Lab, plan: Plan) -> None:
    value = etcdctl(lab, "get", "/registry/minions/m3", "--print-value-only").strip()
    assert value.startswith("{")
    other = value.replace('"m3"', '"m9"').replace("10.0.1.12", "10.0.1.99")
    try:
        etcdctl(lab, "put", "/registry/minions/m9", "--", other)
        found = survey(lab, plan)
    finally:
        etcdctl(lab, "del", "/registry/minions/m9")
    assert unexpected_findings(found) == {("ControlPlaneNodes", "", "blocks")}
    assert any("m9" in f.saw for f in only(found, "ControlPlaneNodes"))


def test_a_bump_that_is_too_small(lab: Lab, plan: Plan) -> None:
    lab.fill(objects=5)
    found = survey(lab, replace(plan, cluster=Cluster(bump_revision=1)))
    assert unexpected_findings(found) == {("Bump", "", "blocks")}
    assert any("spec.cluster.bumpRevision: " in f.do for f in found)


def test_an_owner_that_does_not_exist(lab: Lab, plan: Plan) -> None:
    found = survey(lab, replace(plan, owner="nobody-here:nogroup"))
    assert unexpected_findings(found) == {("OwnerExists", node.name, "blocks") for node in plan.nodes}


def test_peers_that_cannot_be_resolved(lab: Lab, plan: Plan) -> None:
    m1, m2, m3 = plan.nodes
    known = replace(plan, nodes=(replace(m1, peer_urls=(f"https://{m1.name}:2380",)), m2, m3))
    unknown = replace(plan, nodes=(replace(m1, peer_urls=("https://nowhere-at-all:2380",)), m2, m3))
    assert unexpected_findings(survey(lab, known, checks=[PeerNames()])) == set()
    assert unexpected_findings(survey(lab, unknown, checks=[PeerNames()])) == {
        ("PeerNames", node.name, "blocks") for node in plan.nodes
    }


def test_a_damaged_snapshot_here_and_on_a_node(lab: Lab, plan: Plan, snapshot: Path, tmp_path: Path) -> None:
    whole = snapshot.read_bytes()
    broken = whole[:5000] + bytes([whole[5000] ^ 1]) + whole[5001:]
    here = tmp_path / "broken.db"
    here.touch(0o600)
    here.write_bytes(broken)
    found = survey(lab, replace(plan, snapshot=Snapshot(str(here), here)))
    assert ("SnapshotWhole", "", "blocks") in unexpected_findings(found)
    there = replace(plan, snapshot=Snapshot("host://m2/root/s.db", Path("/root/s.db"), node="m2"))
    try:
        lab.exec_bytes("m2", ["sh", "-c", "umask 022; cat > /root/s.db"], whole)
        assert unexpected_findings(survey(lab, there)) == {("SnapshotWhole", "m2", "warns")}, (
            "everybody there may read it"
        )
        lab.exec("m2", ["chmod", "600", "/root/s.db"], check=True)
        assert unexpected_findings(survey(lab, there)) == set()
        lab.exec_bytes("m2", ["sh", "-c", "cat > /root/s.db"], broken)
        assert unexpected_findings(survey(lab, there)) == {("SnapshotWhole", "m2", "blocks")}
    finally:
        lab.exec("m2", ["rm", "-f", "/root/s.db"])


def test_tools_that_are_not_brought_along(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    found = survey(lab, replace(plan, tools=Tools(upload=tmp_path)))
    assert unexpected_findings(found) == {("EtcdTools", "", "blocks")}


# --- what the snapshot holds ---


def only(found: Sequence[Finding], check: str) -> list[Finding]:
    return [f for f in found if f.check == check]


def test_the_changes_since_the_snapshot_are_counted_as_the_loss(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    pv = "/registry/persistentvolumes"
    try:
        etcdctl(lab, "put", f"{pv}/pv-old", "{}")
        etcdctl(lab, "put", "/registry/x.io/things/a/changed", "{}")
        path = lab.snapshot(tmp_path / "now.db")
        here = replace(plan, snapshot=Snapshot(str(path), path))
        fresh = survey(lab, here)
        etcdctl(lab, "del", f"{pv}/pv-old")
        etcdctl(lab, "put", f"{pv}/pv-new", "{}")
        etcdctl(lab, "put", "/registry/x.io/things/a/changed", '{"a":1}')
        etcdctl(lab, "put", "/registry/x.io/things/a/new", "{}")
        lab.exec("m1", ["pkill", "-STOP", "-x", "etcd"])  # so that the second host has to list
        try:
            checks = [c for c in all_checks("preflight") if c.id() in ("Reachable", "WhatIsLost")]
            told_, created, deleted, *_ = only(survey(lab, here, checks=checks), "WhatIsLost")
        finally:
            lab.exec("m1", ["pkill", "-CONT", "-x", "etcd"])
    finally:
        for key in (f"{pv}/pv-old", f"{pv}/pv-new", "/registry/x.io/things/a/new", "/registry/x.io/things/a/changed"):
            etcdctl(lab, "del", key)
    (nothing,) = only(fresh, "WhatIsLost")  # a kubelet may have told of its pods since
    assert not any(nothing.data.get(what) for what in ("created", "deleted")), nothing
    assert not any(name in nothing.saw for name in ("things.x.io", "pv-old")), nothing
    assert {f.severity for f in (told_, created, deleted)} == {Severity.WARNS}
    assert " m2" in told_.saw
    assert "dated" not in told_.data
    assert "2 created (1 persistentvolume, 1 things.x.io object)" in told_.saw
    assert "1 deleted (1 persistentvolume)" in told_.saw
    assert "1 changed (1 things.x.io object)" in told_.saw
    assert created.saw.endswith("pv-new")
    assert deleted.saw.endswith("pv-old")


@pytest.mark.gate("labs")
def test_encrypted_values_need_their_keys_on_every_host(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    path = encrypted_snapshot(lab, tmp_path / "enc.db")
    plan = replace(plan, snapshot=Snapshot(str(path), path))
    checks = [c for c in all_checks("preflight") if c.id() in ("Reachable", "Encryption")]
    with plan_with_encryption(lab, plan) as there:
        found = survey(lab, there, checks=checks)
    assert unexpected_findings(found) == {("Encryption", "m3", "blocks")}
    assert not any(SECRET in f.saw + f.do for f in found)
    (missing,) = [f for f in found if f.severity is Severity.BLOCKS]
    assert "aescbc key1 (secrets: 1)" in missing.saw
    bare = survey(lab, plan, checks=checks)
    assert unexpected_findings(bare) == {("Encryption", node.name, "blocks") for node in plan.nodes}


# --- connections ---


def test_a_host_that_is_unplugged_is_told_by_one_check(lab: Lab, plan: Plan) -> None:
    lab.unplug("m3")
    try:
        short = tuple(replace(node, ssh=replace(node.ssh, connect_timeout=2)) for node in plan.nodes)
        found = survey(lab, replace(plan, nodes=short))
    finally:
        lab.plug("m3")
    assert unexpected_findings(found) == {("Reachable", "m3", "blocks")}


def test_an_unknown_host_key_and_a_user_who_is_not_root(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    keys = tmp_path / "known_hosts"
    keys.write_text("\n".join(k for k in lab.known_hosts.read_text().splitlines() if "10.0.1.11" not in k))
    m1, m2, m3 = plan.nodes
    stranger = replace(m2, ssh=replace(m2.ssh, known_hosts_file=keys))
    weak = replace(m3, ssh=replace(m3.ssh, sudo="never"))
    found = survey(lab, replace(plan, nodes=(m1, stranger, weak)))
    assert unexpected_findings(found) == {("Reachable", "m2", "blocks"), ("Reachable", "m3", "blocks")}
    do = {f.host: f.do for f in found if f.severity is Severity.BLOCKS}
    assert f"ssh-keyscan -p 22 10.0.1.11 >> {keys}" in do["m2"]
    assert "NOPASSWD" in do["m3"]


# --- the serving cluster ---

OF_THE_DATA = ("EtcdHealthy", "ServesRestoredData")
"""The checks that fail on a cluster which was not restored."""


def every_pod_is_ready(lab: Lab, plan: Plan) -> None:
    """Earlier tests unplugged hosts: what crashed then starts again after a back-off that doubles."""
    pods = [c for c in all_checks("verify") if c.id() == "Pods"]
    limit = time.monotonic() + 180
    while odd := [f for f in survey(lab, plan, "verify", pods) if f.severity is not Severity.OK]:
        assert time.monotonic() < limit, odd
        time.sleep(0.5)


def test_a_cluster_that_was_not_restored_fails_only_the_checks_of_the_data(lab: Lab, plan: Plan) -> None:
    good = replace(plan, verify=Verify(secrets=("default/known",), rbac=("clusterrole/cluster-admin",)))
    every_pod_is_ready(lab, plan)
    found = survey(lab, good, "verify")
    assert unexpected_findings(found) == {(check, node.name, "blocks") for check in OF_THE_DATA for node in plan.nodes}
    status = json.loads(LabDriver(lab, Path()).etcdctl("m1", "member", "list", "-w", "json"))
    assert all(f"{status['header']['cluster_id']:x}" in f.saw for f in only(found, "EtcdHealthy"))


def test_verification_finds_a_missing_pod_secret_and_role(lab: Lab, plan: Plan) -> None:
    every_pod_is_ready(lab, plan)
    wrong = Verify(secrets=("default/none",), rbac=("role/kube-system/none",))
    try:
        lab.exec("m2", ["mv", f"{M}/kube-scheduler.yaml", f"{M}/.s"], check=True)
        gone = ["sh", "-c", "! crictl ps -o json | grep -q '\"kube-scheduler\"'"]
        eventually("the scheduler is gone", lambda: lab.exec("m2", gone).returncode == 0)
        checks = [c for c in all_checks("verify") if c.id() not in OF_THE_DATA]
        eventually(
            "its pod is missing",
            lambda: (
                ("Pods", "m2", "blocks")
                in unexpected_findings(survey(lab, replace(plan, verify=wrong), "verify", checks))
            ),
        )
        found = survey(lab, replace(plan, verify=wrong), "verify", checks)
    finally:
        lab.exec("m2", ["mv", f"{M}/.s", f"{M}/kube-scheduler.yaml"], check=True)
    every = {(check, node.name, "blocks") for check in ("Secrets", "Rbac") for node in plan.nodes}
    assert unexpected_findings(found) == {("Pods", "m2", "blocks"), *every}
