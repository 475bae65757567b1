"""Run the checks on the lab's hosts, and read their findings."""

import contextlib
import json
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.clock import RealClock
from runbook.hosts.parallel import connect
from runbook.hosts.programs.etcd_versions import KNOWN_BUGS
from runbook.lab import Lab
from runbook.plan.check import Check, CheckList
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Node, Plan, RestorePlan, Snapshot, Ssh, Timeouts
from runbook.plan.step import RunInputs, Target
from runbook.plan.transport import Claim
from runbook.restore.checks.runner import inspect
from tests.support.check_lists import all_checks
from tests.support.patience import PATIENT

RUN = "checks-20260409t140000z-0a1b"
Told = set[tuple[str, str, str]]


@pytest.fixture(scope="module")
def snapshot(shared_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    shared_lab.fill(objects=20)
    return shared_lab.snapshot(tmp_path_factory.mktemp("checks") / "snapshot.db")


@pytest.fixture
def plan(lab: Lab, snapshot: Path) -> Plan:
    """What `init` would say of the lab."""
    ssh = Ssh(user="ops", identity_file=lab.identity, known_hosts_file=lab.known_hosts)
    nodes = tuple(Node(h.name, h.ip, (f"https://{h.ip}:2380",), (f"https://{h.ip}:2379",), ssh) for h in lab.nodes)
    quick = Timeouts(nodes_ready=1, quorum=1, command=1)
    return RestorePlan("checks", nodes, timeouts=quick, snapshot=Snapshot(f"file://{snapshot}", snapshot))


def survey(lab: Lab, plan: Plan, group: str = "preflight", checks: Sequence[Check] | None = None) -> list[Finding]:
    inputs = RunInputs(run=RUN)
    targets = [Target(plan, inputs, node) for node in plan.nodes]
    asked = CheckList(group, all_checks(group) if checks is None else tuple(checks))

    def ask() -> list[Finding]:
        hosts = connect(targets, Claim(1))
        try:
            return inspect(asked, plan, inputs, hosts, targets, RealClock())
        finally:
            hosts.close()

    if group != "verify":
        return lab.in_operator(ask)
    with snapshot_facts_on_hosts(lab, targets):
        return lab.in_operator(ask)


@contextlib.contextmanager
def snapshot_facts_on_hosts(lab: Lab, targets: Sequence[Target]) -> Iterator[None]:
    """Put the file there that `StageSnapshot` leaves on each host: the checks of VERIFY read the revision from it."""
    facts = json.dumps({"hash": 1, "revision": 1, "totalKey": 1, "totalSize": 1})
    for target in targets:
        text = f"mkdir -p {target.generation_dir}; echo '{facts}' > {target.generation_dir}/snapshot.json"
        lab.exec(target.name, ["sh", "-ec", text], check=True)
    try:
        yield
    finally:
        for target in targets:
            lab.exec(target.name, ["rm", "-r", target.run_dir], check=True)


def unexpected_findings(found: Sequence[Finding]) -> Told:
    """What is not ok, without three warnings that most tests here are not about.

    The lab's etcd may be of a version with known faults, the cluster has changed since the snapshot, and it is healthy.
    """
    odd = [f for f in found if f.severity is not Severity.OK and f.check not in ("WhatIsLost", "RestoreNeeded")]
    return {(f.check, f.host, f.severity.value) for f in odd if not any(bug in f.saw for *_, bug in KNOWN_BUGS)}


M = "/etc/kubernetes/manifests"
PKI = "/etc/kubernetes/pki"


def etcdctl(lab: Lab, *words: str, check: bool = True) -> str:
    flags = [f"--cacert={PKI}/etcd/ca.crt", f"--cert={PKI}/etcd/server.crt", f"--key={PKI}/etcd/server.key", *PATIENT]
    return lab.exec("m1", ["etcdctl", "--endpoints=https://127.0.0.1:2379", *flags, *words], check=check).stdout


SECRET = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U="


def encrypted_snapshot(lab: Lab, to: Path) -> Path:
    """A snapshot with one encrypted Secret, whose key is called key1."""
    try:
        etcdctl(lab, "put", "/registry/secrets/default/enc", f"k8s:enc:aescbc:v1:key1:{SECRET}")
        return lab.snapshot(to)
    finally:
        etcdctl(lab, "del", "/registry/secrets/default/enc")


@contextlib.contextmanager
def plan_with_encryption(lab: Lab, plan: Plan) -> Iterator[Plan]:
    """The plan on hosts of which all but the third have key1.

    The manifests are looked for elsewhere, so that the lab's own API servers need not know the flag.
    """
    head = "kind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers:\n"
    keys = f"  - aescbc: {{keys: [{{name: NAME, secret: {SECRET}}}]}}\n  - identity: {{}}\n"
    make = (
        f"mkdir -p /root/m {PKI}/enc; cp {M}/*.yaml /root/m; printf %s {{}} > {PKI}/enc/c.yaml; "
        f"sed -i 's|^    - --etcd-servers=|    - --encryption-provider-config={PKI}/enc/c.yaml\\n&|' /root/m/kube-api*"
    )
    try:
        for node, name in zip(plan.nodes, ("key1", "key1", "key2"), strict=True):
            text = shlex.quote(head + keys.replace("NAME", name))
            lab.exec(node.name, ["sh", "-ec", make.replace("{}", text)], check=True)
        nodes = tuple(replace(n, paths=replace(n.paths, manifests="/root/m")) for n in plan.nodes)
        yield replace(plan, nodes=nodes)
    finally:
        for node in plan.nodes:
            lab.exec(node.name, ["rm", "-rf", "/root/m", f"{PKI}/enc"])
