"""First checks of what stands around etcd: each made false on real hosts. Only it, and who must speak, are asked."""

import contextlib
import json
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.facts import peers
from runbook.lab import Lab
from runbook.plan.finding import Finding
from runbook.plan.plan import Cluster, CustomCheck, Plan, Snapshot, Tools, Verify
from runbook.restore.checks.preflight import host_locks
from tests.lab.messages import mentions
from tests.support import lab_checks
from tests.support.check_lists import all_checks
from tests.support.lab_checks import M, etcdctl, unexpected_findings
from tests.support.patience import eventually

pytestmark = pytest.mark.lab
plan = lab_checks.plan
snapshot = lab_checks.snapshot
ELSEWHERE = "/root/m"


def asked(lab: Lab, plan: Plan, *names: str, group: str = "preflight") -> list[Finding]:
    """What these checks say; the hosts must be reached for any of them."""
    return lab_checks.survey(lab, plan, group, [c for c in all_checks(group) if c.id() in ("Reachable", *names)])


@contextlib.contextmanager
def manifest_elsewhere(lab: Lab, host: str, name: str, edit: str) -> Iterator[None]:
    """A copy of a manifest, edited by sed, where no kubelet reads it."""
    make = f"mkdir {ELSEWHERE}; sed {shlex.quote(edit)} {M}/{name}.yaml > {ELSEWHERE}/{name}.yaml"
    lab.exec(host, ["sh", "-ec", make], check=True)
    try:
        yield
    finally:
        lab.exec(host, ["rm", "-r", ELSEWHERE], check=True)


def looking_elsewhere(plan: Plan) -> Plan:
    """The plan, with another manifests directory: no kubelet reads that one."""
    nodes = tuple(replace(node, paths=replace(node.paths, manifests=ELSEWHERE)) for node in plan.nodes)
    return replace(plan, nodes=nodes)


def saws(found: Sequence[Finding], check: str) -> str:
    return "\n".join(f.saw for f in found if f.check == check)


@pytest.mark.gate("labs")
def test_a_providers_host_is_named(lab: Lab, plan: Plan) -> None:
    lab.exec("m2", ["mkdir", "-p", "/etc/eks"], check=True)
    try:
        found = asked(lab, looking_elsewhere(plan), "Distribution")
    finally:
        lab.exec("m2", ["rmdir", "/etc/eks"], check=True)
    assert unexpected_findings(found) == {("Distribution", "m2", "blocks")}
    assert "EKS" in saws(found, "Distribution")


def test_an_api_server_without_an_etcd_of_its_own(lab: Lab, plan: Plan) -> None:
    external = "s|servers=https://127.0.0.1|servers=https://10.9.9.9|"
    with manifest_elsewhere(lab, "m3", "kube-apiserver", external):
        found = asked(lab, looking_elsewhere(plan), "Distribution")
    assert unexpected_findings(found) == {("Distribution", "m3", "blocks")}
    assert "etcd.yaml" in saws(found, "Distribution")


@pytest.mark.parametrize(
    ("program", "severity", "kind"),
    [
        ("etcdctl --endpoints=http://10.0.1.99:2379 snapshot save /root/x.db", "warns", "save"),
        ("etcdutl snapshot restore /root/never.db --data-dir /root/never", "blocks", "restore"),
    ],
)
def test_another_etcd_job_on_a_host_is_reported(lab: Lab, plan: Plan, program: str, severity: str, kind: str) -> None:
    """A backup of an address where nobody answers; a restore of a file that never comes: a pipe without a writer."""
    begin = f"mkfifo /root/never.db; {program} < /dev/null > /dev/null 2>&1 & echo $! > /root/job"
    lab.exec("m2", ["sh", "-c", begin], check=True)
    try:
        found = asked(lab, plan, "OtherJobs")
        seen, pid, *_ = lab.exec("m2", ["sh", "-c", host_locks.RUNNING_JOBS_SCRIPT], check=True).stdout.split()
    finally:
        lab.exec("m2", ["sh", "-c", "kill $(cat /root/job); rm -rf /root/job /root/never* /root/x.db*"])
    assert unexpected_findings(found) == {("OtherJobs", "m2", severity)}
    assert seen == kind
    assert pid in saws(found, "OtherJobs")
    assert unexpected_findings(asked(lab, plan, "OtherJobs")) == set()


def test_kubelets_that_see_no_api_server(lab: Lab, plan: Plan) -> None:
    def gone() -> bool:
        look = ["sh", "-c", "! crictl ps -o json | grep -q '\"kube-apiserver\"'"]
        return all(lab.exec(node.name, look).returncode == 0 for node in plan.nodes)

    assert unexpected_findings(asked(lab, plan, "KubeletObeys")) == set()
    try:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", f"{M}/kube-apiserver.yaml", f"{M}/.a"], check=True)
        eventually("no API server runs", gone, within=60)
        found = asked(lab, plan, "KubeletObeys")
    finally:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", f"{M}/.a", f"{M}/kube-apiserver.yaml"], check=True)
    assert unexpected_findings(found) == {("KubeletObeys", "", "warns")}


@pytest.mark.parametrize(
    ("kind", "why"), [("blackhole", "Invalid argument"), ("prohibit", "Permission denied"), ("unreachable", "No route")]
)
def test_a_peer_port_that_is_not_reached(lab: Lab, plan: Plan, kind: str, why: str) -> None:
    assert unexpected_findings(asked(lab, plan, "PeerPorts")) == set()
    lab.exec("m1", ["ip", "route", "add", kind, "10.0.1.12/32"], check=True)
    try:
        found = asked(lab, plan, "PeerPorts")
    finally:
        lab.exec("m1", ["ip", "route", "del", kind, "10.0.1.12/32"], check=True)
    assert unexpected_findings(found) == {("PeerPorts", "m1", "blocks"), ("PeerPorts", "m3", "blocks")}, (
        "m3's answers get lost, too"
    )
    assert mentions(saws(found, "PeerPorts"), "m3", f"10.0.1.12:2380 ({why}")


def test_a_peer_port_that_is_refused_though_its_etcd_lives(lab: Lab, plan: Plan) -> None:
    """As by a firewall that resets: m1 takes the address of m3 for its own, where nothing listens."""
    lab.exec("m1", ["ip", "address", "add", "10.0.1.12/32", "dev", "lo"], check=True)
    try:
        found = asked(lab, plan, "PeerPorts")
    finally:
        lab.exec("m1", ["ip", "address", "del", "10.0.1.12/32", "dev", "lo"], check=True)
    assert unexpected_findings(found) >= {("PeerPorts", "m1", "blocks")}
    assert {host for _, host, _ in unexpected_findings(found)} <= {"m1", "m3"}, "m3's answers get lost, too"
    assert mentions(saws(found, "PeerPorts"), "m3", f"10.0.1.12:2380 ({peers.REFUSED}")


def test_the_closed_peer_ports_of_a_dead_cluster_do_not_block(lab: Lab, plan: Plan) -> None:
    def gone() -> bool:
        look = ["sh", "-c", "! crictl ps -o json | grep -q '\"etcd\"'"]
        return all(lab.exec(node.name, look).returncode == 0 for node in plan.nodes)

    try:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", f"{M}/etcd.yaml", f"{M}/.e"], check=True)
        eventually("no etcd runs", gone, within=60)
        found = asked(lab, plan, "PeerPorts")
    finally:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", f"{M}/.e", f"{M}/etcd.yaml"], check=True)
    assert unexpected_findings(found) == set()
    assert saws(found, "PeerPorts").count("m2, m3") == 2, "m1 reaches both, and both refuse"


def test_a_virtual_address_in_front_of_the_api_gets_a_warning(lab: Lab, plan: Plan) -> None:
    assert unexpected_findings(asked(lab, plan, "ApiAddress")) == set()
    kubeconfig, node = "/root/admin.conf", plan.node("m2")
    make = f"sed 's|server: .*|server: https://vip.internal:6443|' {node.paths.kubeconfig} > {kubeconfig}"
    lab.exec("m2", ["sh", "-ec", make], check=True)
    vip = replace(node, paths=replace(node.paths, kubeconfig=kubeconfig))
    try:
        found = asked(lab, replace(plan, nodes=(plan.nodes[0], vip, plan.nodes[2])), "ApiAddress")
    finally:
        lab.exec("m2", ["rm", kubeconfig], check=True)
    assert unexpected_findings(found) == {("ApiAddress", "", "warns")}
    assert "https://vip.internal:6443" in saws(found, "ApiAddress")


def test_the_token_of_the_live_cluster_blocks(lab: Lab, plan: Plan) -> None:
    assert unexpected_findings(asked(lab, replace(plan, cluster=Cluster(token="a-new-one")), "Token")) == set()
    found = asked(lab, replace(plan, cluster=Cluster(token="etcd-cluster")), "Token")
    assert unexpected_findings(found) == {("Token", node.name, "blocks") for node in plan.nodes}


def test_a_quota_that_is_too_small(lab: Lab, plan: Plan) -> None:
    assert unexpected_findings(asked(lab, plan, "Quota")) == set()
    with manifest_elsewhere(lab, "m1", "etcd", r"s|^    - --data-dir=|    - --quota-backend-bytes=4096\n&|"):
        found = asked(lab, looking_elsewhere(plan), "Quota")
    assert unexpected_findings(found) == {("Quota", "m1", "blocks")}
    assert "--quota-backend-bytes" in saws(found, "Quota")


def test_objects_that_the_snapshot_lacks(lab: Lab, plan: Plan) -> None:
    known = replace(plan, verify=Verify(secrets=("default/known",), rbac=("clusterrole/cluster-admin",)))
    assert unexpected_findings(asked(lab, known, "KnownObjects", "SnapshotContent")) == set()
    unknown = replace(plan, verify=Verify(secrets=("default/never-there",)))
    found = asked(lab, unknown, "KnownObjects", "SnapshotContent")
    assert unexpected_findings(found) == {("KnownObjects", "", "blocks")}
    assert "default/never-there" in saws(found, "KnownObjects")


EMPTIED = """
etcd --data-dir data --listen-client-urls http://127.0.0.1:12379 --advertise-client-urls http://127.0.0.1:12379 \\
  --listen-peer-urls http://127.0.0.1:12380 > log 2>&1 & pid=$!
ctl() { etcdctl --endpoints=http://127.0.0.1:12379 "$@"; }
for i in $(seq 50); do ctl endpoint health && break; sleep 0.2; done
ctl put a b && ctl del a && ctl snapshot save emptied.db
code=$?
kill $pid; wait $pid
exit $code
"""


def test_a_whole_snapshot_of_an_etcd_whose_keys_were_all_deleted(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    assert unexpected_findings(asked(lab, plan, "SnapshotContent", "SnapshotWhole")) == set()
    lab.exec("operator", ["sh", "-uc", f"cd {shlex.quote(str(tmp_path))}\n{EMPTIED}"], check=True)
    there = tmp_path / "emptied.db"
    emptied = replace(plan, snapshot=Snapshot(f"file://{there}", there))
    found = asked(lab, emptied, "SnapshotContent", "SnapshotWhole")
    assert unexpected_findings(found) == {("SnapshotContent", "", "blocks")}
    assert "emptied.db" in saws(found, "SnapshotContent")


def test_a_host_that_is_unplugged_after_the_restore_fails_the_verification(lab: Lab, plan: Plan) -> None:
    assert unexpected_findings(asked(lab, plan, "StillReachable", group="verify")) == set()
    short = tuple(replace(node, ssh=replace(node.ssh, connect_timeout=2)) for node in plan.nodes)
    lab.unplug("m2")
    try:
        found = asked(lab, replace(plan, nodes=short), "StillReachable", group="verify")
    finally:
        lab.plug("m2")
    assert unexpected_findings(found) == {("StillReachable", "m2", "blocks")}


def test_a_node_that_is_not_ready(lab: Lab, plan: Plan) -> None:
    assert unexpected_findings(asked(lab, plan, "NodesReady", group="verify")) == set()
    node = json.loads(etcdctl(lab, "get", "/registry/minions/m3", "--print-value-only"))
    node["metadata"]["name"] = "w9"
    node["metadata"]["labels"] = {}  # a worker that was not seen to work before the run
    for condition in node["status"]["conditions"]:
        condition["status"] = "False"
    try:
        etcdctl(lab, "put", "/registry/minions/w9", "--", json.dumps(node))
        found = asked(lab, plan, "NodesReady", group="verify")
    finally:
        etcdctl(lab, "del", "/registry/minions/w9")
    assert unexpected_findings(found) == {("NodesReady", "", "warns")}
    assert "w9" in saws(found, "NodesReady")


def test_the_exit_code_of_a_custom_check_decides_its_result(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    """Its text goes to a shell, here or there, and its exit code decides."""
    mine = (
        CustomCheck("well", "all", "test -d /var/lib/etcd", within=0),
        CustomCheck("here", "local", f"touch {tmp_path}/ran", within=0),
        CustomCheck("wrong", "m2", "echo it is $((40 + 2)); exit 3", within=0),
    )
    found = asked(lab, replace(plan, verify=Verify(checks=mine)), "OwnChecks", group="verify")
    assert unexpected_findings(found) == {("OwnChecks", "m2", "blocks")}
    assert mentions(saws(found, "OwnChecks"), "`wrong`", " 3", "it is 42")
    assert (tmp_path / "ran").exists()


def test_hosts_without_etcdctl_ask_the_one_in_etcds_container(lab: Lab, plan: Plan, tmp_path: Path) -> None:
    """As stock kubeadm leaves them: the tools are brought along, and the first checks come before that."""
    for tool in ("etcdctl", "etcdutl"):
        (tmp_path / tool).write_bytes(lab.exec_bytes("m1", ["cat", f"/usr/local/bin/{tool}"]).stdout)
        (tmp_path / tool).chmod(0o755)
    small = replace(plan, nodes=plan.nodes[:2], tools=Tools(upload=tmp_path), cluster=Cluster(bump_revision=1))
    lab.fill(objects=3)
    names = ("Members", "Bump", "EtcdVersion", "WhatIsLost", "Peers")
    try:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", "/usr/local/bin/etcdctl", "/root/"], check=True)
        found = asked(lab, small, *names)
    finally:
        for node in plan.nodes:
            lab.exec(node.name, ["mv", "/root/etcdctl", "/usr/local/bin/"], check=True)
    said = unexpected_findings(found)
    assert {("Members", "", "blocks"), ("Bump", "", "blocks")} <= said
    assert "m3" in saws(found, "Members")
    assert " m1" in saws(found, "WhatIsLost"), "the member that was compared with"
    assert said == unexpected_findings(asked(lab, replace(small, tools=plan.tools), *names)), (
        "as where the hosts have one"
    )
