"""The actions of clusters.yaml."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from runbook.base.shell import load
from runbook.lab.errors import LabError
from runbook.lab.fill import etcd_of
from tests.lab.conftest import eventually
from tests.lab.kit import Desk

SCRIPT = load(__file__, "damage")
PKI, NAMESPACE = "/etc/kubernetes/pki", "/registry/namespaces/payments"


def do(desk: Desk, *lines: str) -> None:
    for action, *hosts in map(str.split, lines):
        for host in hosts or ["m1"]:
            if action in ACTIONS:
                ACTIONS[action](desk, host)
            elif action in ("crash", "boot", "plug", "unplug"):
                getattr(desk.lab, action)(host)
            else:
                desk.lab.exec(host, ["sh", "-c", SCRIPT, "damage", action], check=True)


def takes_writes(desk: Desk, host: str) -> None:
    def written() -> bool:
        with contextlib.suppress(LabError):
            return bool(desk.etcdctl(host, "put", "probe", host))
        return False

    eventually(f"{host} takes writes", written, every=1)


def kill_leader(desk: Desk, host: str) -> None:
    everyone = json.loads(desk.etcdctl(host, "endpoint", "status", "--cluster", "-w", "json"))
    (url,) = (e["Endpoint"] for e in everyone if e["Status"]["leader"] == e["Status"]["header"]["member_id"])
    (leader,) = (node.name for node in desk.lab.nodes if node.ip in url)
    do(desk, f"kill {leader}")
    desk.lab.wait_healthy(120)


def start_empty(desk: Desk, host: str) -> None:
    do(desk, f"start {host}")
    takes_writes(desk, host)
    assert not desk.get(host, "era")


def expire(names: tuple[str, ...], desk: Desk, host: str) -> None:
    """Sign the same certificates again, valid until yesterday."""

    def read(name: str) -> bytes:
        return desk.lab.exec_bytes(host, ["cat", f"{PKI}/{name}"]).stdout

    key, end = serialization.load_pem_private_key(read("etcd/ca.key"), None), datetime.now(UTC) - timedelta(days=1)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    for name in names:
        old = x509.load_pem_x509_certificate(read(name))
        valid = (end - timedelta(days=365), end)
        new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), 1, *valid, list(old.extensions))
        pem = new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        desk.lab.exec(host, ["tee", f"{PKI}/{name}"], pem, check=True)


def exceed_quota(desk: Desk, host: str) -> None:
    do(desk, f"stop {host}", f"small-quota {host}", f"start {host}")
    takes_writes(desk, host)
    with contextlib.suppress(LabError):
        for _ in range(100):
            desk.put("ballast", "x" * 120_000)
    assert "NOSPACE" in desk.etcdctl(host, "alarm", "list")


def corrupt_alarm(desk: Desk, host: str) -> None:
    """The alarm is real. A call of etcd's API stands in for the corruption that would raise it."""

    def call() -> None:
        with contextlib.closing(etcd_of(desk.lab, desk.lab.host(host))) as etcd:
            member = etcd.call("/v3/maintenance/status", {})["header"]["member_id"]
            etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": member, "alarm": "CORRUPT"})

    desk.lab.in_operator(call)


def delete_namespace(desk: Desk, host: str) -> None:
    desk.lab.exec(host, ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "delete", "ns", "payments"], check=True)
    desk.put("after", "the deletion")


ACTIONS: dict[str, Callable[[Desk, str], object]] = {
    **{f.__name__: f for f in (kill_leader, start_empty, exceed_quota, corrupt_alarm, delete_namespace)},
    "expire_etcd": partial(expire, ("etcd/server.crt", "etcd/peer.crt")),
    "expire_client": partial(expire, ("apiserver-etcd-client.crt",)),
    "compact": lambda desk, host: desk.etcdctl(host, "compact", "--physical", str(desk.revision(host))),
}
