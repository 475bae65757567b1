"""The actions of clusters.yaml."""

import contextlib
import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from runbook.base.shell import load
from runbook.hosts.programs.repair_files import CERTIFICATES
from runbook.lab.errors import LabError
from runbook.lab.fill import connect_etcd
from runbook.lab.units import ETCD_SETTINGS
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import takes_writes
from tests.support.patience import eventually

SCRIPT = load(__file__, "damage")
PKI = "/etc/kubernetes/pki"


def do(responder: LabDriver, *lines: str) -> None:
    """Apply lines of the form "ACTION HOST...", such as "stop m1 m3". Without a host, the action applies to m1."""
    for action, *hosts in map(str.split, lines):
        for host in hosts or ["m1"]:
            if action in ACTIONS:
                ACTIONS[action](responder, host)
            elif action in ("crash", "boot", "plug", "unplug"):
                getattr(responder.lab, action)(host)
            else:
                responder.lab.exec(host, ["sh", "-c", SCRIPT, "damage", action], check=True)


def kill_leader(responder: LabDriver, host: str) -> None:
    everyone = json.loads(responder.etcdctl(host, "endpoint", "status", "--cluster", "-w", "json"))
    (url,) = (e["Endpoint"] for e in everyone if e["Status"]["leader"] == e["Status"]["header"]["member_id"])
    (leader,) = (node.name for node in responder.lab.nodes if node.ip in url)
    do(responder, f"kill {leader}")
    responder.lab.wait_healthy(120)


def start_empty(responder: LabDriver, host: str) -> None:
    do(responder, f"start {host}")
    takes_writes(responder, host)
    assert not responder.get(host, "era")


def expire(names: tuple[str, ...], responder: LabDriver, host: str) -> None:
    """Sign the same certificates again, valid until yesterday."""

    def read(name: str) -> bytes:
        return responder.lab.exec_bytes(host, ["cat", f"{PKI}/{name}"]).stdout

    signer = read("etcd/ca.key" if "etcd" in names[0] else "ca.key")
    key, end = serialization.load_pem_private_key(signer, None), datetime.now(UTC) - timedelta(days=1)
    assert isinstance(key, ec.EllipticCurvePrivateKey)
    for name in names:
        old = x509.load_pem_x509_certificate(read(name))
        valid = (end - timedelta(days=365), end)
        new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), 1, *valid, list(old.extensions))
        pem = new.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
        responder.lab.exec(host, ["tee", f"{PKI}/{name}"], pem, check=True)


def exceed_quota(responder: LabDriver, host: str) -> None:
    do(responder, f"stop {host}", f"small-quota {host}", f"start {host}")
    takes_writes(responder, host)
    with contextlib.suppress(LabError):
        for _ in range(100):
            responder.put("ballast", "x" * 120_000)
    assert "NOSPACE" in responder.etcdctl(host, "alarm", "list")


def raise_alarm(alarm: str, responder: LabDriver, host: str) -> None:
    """The alarm is real. A call of etcd's API stands in for the fault that would raise it."""

    def call() -> None:
        with contextlib.closing(connect_etcd(responder.lab, responder.lab.host(host))) as etcd:
            member = etcd.call("/v3/maintenance/status", {})["header"]["member_id"]
            etcd.call("/v3/maintenance/alarm", {"action": "ACTIVATE", "memberID": member, "alarm": alarm})

    responder.lab.in_operator(call)


def delete_namespace(responder: LabDriver, host: str) -> None:
    if not responder.lab.host(host).api:
        host = responder.lab.api_hosts[0].name
    responder.lab.exec(
        host, ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "delete", "ns", "payments"], check=True
    )
    responder.put("after", "the deletion")


def delete_node(responder: LabDriver, host: str) -> None:
    words = ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "--request-timeout=10s", "delete", "node", host]

    def deletes(through: str) -> bool:
        with contextlib.suppress(LabError):
            return not responder.lab.exec(through, [*words, "--ignore-not-found", "--wait=false"]).returncode
        return False

    eventually(
        f"the Node {host} is deleted", lambda: any(deletes(one.name) for one in responder.lab.api_hosts), every=1
    )


def delete_two_namespaces(responder: LabDriver, host: str) -> None:
    words = ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "delete", "ns", "payments", "team-01"]
    responder.lab.exec(host, words, check=True)


def delete_config_maps(responder: LabDriver, host: str) -> None:
    responder.etcdctl(host, "del", "--prefix", "/registry/configmaps/kube-system/")


def logged(responder: LabDriver, host: str, text: str) -> None:
    """Wait until an etcd has ended with this text in its log."""
    log = 'crictl ps -a -q --state exited --name "^etcd$" | head -n 1 | xargs -r crictl logs 2>&1'
    if responder.lab.spec["units"]:
        log = "journalctl -u etcd -n 200"
    eventually(f"etcd logs {text}", lambda: text in responder.lab.exec(host, ["sh", "-c", log]).stdout, every=1)


def settle(responder: LabDriver, host: str) -> None:
    """Taking a snapshot commits the database."""
    responder.etcdctl(host, "snapshot", "save", "/root/saved.db")


def snapshot_often(responder: LabDriver, host: str) -> None:
    """Until its first snapshot, etcd 3.5 starts without knowing its peers, and so compares no hashes with them."""
    do(responder, f"stop {host}", f"frequent-snapshots {host}", f"start {host}")
    takes_writes(responder, host)


def lose_database_writes(responder: LabDriver, host: str) -> None:
    snapshot_often(responder, host)
    responder.put("era", "lost")
    settle(responder, host)
    for _ in range(25):
        responder.put("era", "kept")
    do(responder, f"stop {host}")
    responder.lab.exec(host, ["sh", "-c", "head -c -32 /root/saved.db > /var/lib/etcd/member/snap/db"], check=True)
    do(responder, f"start {host}")
    logged(responder, host, "failed to recover v3 backend")


def diverge(responder: LabDriver, host: str) -> None:
    """Change a value in the database of a running member, which then leads."""
    responder.put("balance", "GOODVALUE")
    for number in range(6):  # each commit copies the last page, so the value must be on an earlier one
        responder.put(f"filler-{number}", "x" * 4000)
    assert responder.get(host, "balance") == "GOODVALUE"
    settle(responder, host)
    do(responder, f"wrong-value {host}")
    responder.put("probe", "x")  # until the next write, etcd answers from a copy of its buffer
    assert responder.get(host, "balance") == "EVILVALUE"
    _lead(responder, host)


def _lead(responder: LabDriver, host: str) -> None:
    member = json.loads(responder.etcdctl(host, "endpoint", "status", "-w", "json"))[0]["Status"]["header"]["member_id"]
    for node in responder.lab.nodes:
        with contextlib.suppress(LabError):  # only the leader obeys
            responder.etcdctl(node.name, "move-leader", f"{member:x}")


def refused(responder: LabDriver, host: str) -> None:
    do(responder, f"kill {host}")
    logged(responder, host, "found data inconsistency with peers")


def expire_kubelet(responder: LabDriver, host: str) -> None:
    pem = "/var/lib/kubelet/pki/kubelet-client-current.pem"
    expired = f'old=$(certificate_in {pem}); signed_again "$old" {PKI}/ca.crt "$(public_key "$old")" -1'
    again = f"{CERTIFICATES}\n{expired} && openssl pkey -in {pem}"
    responder.lab.exec(host, ["sh", "-c", f"{{ {again}; }} > /root/pem && cat /root/pem > {pem}"], check=True)


def _change_members(responder: LabDriver, host: str, *words: str) -> None:
    """Etcd refuses a change until its members have been connected for five seconds."""
    eventually(f"member {words[0]}", lambda: responder.etcdctl(host, "member", *words), every=1)


def _other(responder: LabDriver, host: str) -> str:
    return next(node.name for node in responder.lab.nodes if node.name != host)


def remove_member(responder: LabDriver, host: str) -> None:
    (line,) = (line for line in responder.etcdctl(host, "member", "list").splitlines() if f" {host}," in line)
    _change_members(responder, _other(responder, host), "remove", line.partition(",")[0])


def remove_leader_and_die(responder: LabDriver, host: str) -> None:
    """Another member is killed in the election, and so usually before the next entry, which would record the commit."""
    other = _other(responder, host)
    _lead(responder, host)
    do(responder, f"stop-kubelet {other}")
    remove_member(responder, host)
    do(responder, f"stop {other}")


def add_again(responder: LabDriver, host: str, *options: str) -> None:
    remove_member(responder, host)
    _change_members(
        responder, _other(responder, host), "add", host, f"--peer-urls={responder.lab.host(host).url(2380)}", *options
    )


def add_stranger(responder: LabDriver, host: str, options: tuple[str, ...] = ()) -> None:
    """Add a member at an address of the lab that no host has."""
    _change_members(responder, host, "add", "m9", "--peer-urls=https://10.0.1.50:2380", *options)


def stay_learner(responder: LabDriver, host: str) -> None:
    add_again(responder, host, "--learner")
    do(responder, f"stop {host}", f"wipe {host}")
    everyone = ",".join(f"{node.name}={node.url(2380)}" for node in responder.lab.nodes)
    responder.lab.exec(host, ["sh", "-c", SCRIPT, "damage", "join", everyone], check=True)
    do(responder, f"start {host}")
    eventually(f"{host} follows", lambda: responder.etcdctl(host, "get", "era", "--consistency=s"), every=1)


def set_back(responder: LabDriver, host: str) -> None:
    """As when a virtual machine returns to its own snapshot: the member forgets entries that it has acknowledged."""
    do(responder, f"stop {host}", f"copy-member {host}", f"start {host}")
    takes_writes(responder, host)
    do(responder, f"stop {host}", f"copy-back {host}", f"start {host}")


def copy_files(paths: tuple[str, ...], responder: LabDriver, host: str) -> None:
    """Overwrite files with those of another host. The action ``own-files`` puts them back."""
    responder.lab.exec(host, ["tar", "--ignore-failed-read", "-cf", "/root/own.tar", *paths], check=True)
    theirs = responder.lab.exec_bytes(_other(responder, host), ["tar", "--exclude=*.tmp", "-cf", "-", *paths]).stdout
    responder.lab.exec(host, ["tar", "-xf", "-", "-C", "/"], theirs, check=True)


def copy_settings(responder: LabDriver, host: str) -> None:
    do(responder, f"end-pod {host}")
    copy_files(
        (ETCD_SETTINGS if responder.lab.spec["units"] else "/etc/kubernetes/manifests/etcd.yaml",), responder, host
    )


_OF_MEMBERS = (remove_member, remove_leader_and_die, add_again, stay_learner, set_back)
_PLAIN = (kill_leader, start_empty, exceed_quota, delete_namespace, delete_two_namespaces, delete_config_maps)
ACTIONS: dict[str, Callable[[LabDriver, str], object]] = {
    **{f.__name__: f for f in (*_PLAIN, settle, snapshot_often, lose_database_writes, diverge, refused)},
    **{f.__name__: f for f in (*_OF_MEMBERS, expire_kubelet, copy_settings, delete_node)},
    "copy_certificates": partial(copy_files, (f"{PKI}/etcd",)),
    "copy_one_certificate": partial(copy_files, (f"{PKI}/etcd/peer.crt",)),
    "copy_data": partial(copy_files, ("/var/lib/etcd/member",)),
    "add_voter": add_stranger,
    "add_learner": partial(add_stranger, options=("--learner",)),
    "corrupt_alarm": partial(raise_alarm, "CORRUPT"),
    "space_alarm": partial(raise_alarm, "NOSPACE"),
    "expire_etcd": partial(expire, ("etcd/server.crt", "etcd/peer.crt")),
    "expire_client": partial(expire, ("apiserver-etcd-client.crt",)),
    "compact": lambda responder, host: responder.etcdctl(host, "compact", "--physical", str(responder.revision(host))),
}
