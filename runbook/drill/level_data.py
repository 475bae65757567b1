"""The level *data*: a throwaway etcd serves the restored snapshot on loopback, and must agree with the file."""

import base64
import contextlib
import ssl
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

from runbook.base.errors import Refused
from runbook.base.text import plural
from runbook.drill.record import DrillRecord
from runbook.drill.sandbox import LOOPBACK, ProgramFailed, Sandbox, free_ports
from runbook.lab.guest.etcdkv import Etcd, EtcdError, b64, range_end
from runbook.lab.guest.jsonhttp import Client
from runbook.snapshots.etcd_files.format.content import kind_of_place
from runbook.snapshots.etcd_files.format.hashkv import hashkv
from runbook.snapshots.etcd_files.format.tally import as_text, kind_path_of
from runbook.snapshots.sources.opening.opener import OpenedSnapshot

RESTORE_TIMEOUT = 1800.0
REQUEST_TIMEOUT = 120.0
"""Time limits in seconds."""
QUOTA = 16 << 30
REGISTRY = b"/registry/"
_TLS = ("cert-file=tls.crt", "key-file=tls.key", "trusted-ca-file=ca.crt", "client-cert-auth")


def run_level(
    sandbox: Sandbox, tls: ssl.SSLContext, program: Path, snapshot: OpenedSnapshot, record: DrillRecord
) -> str:
    """Restore, serve and compare. Return the URL of etcd, which keeps running. Raises Refused and Unavailable."""
    member = ["--data-dir=data", "--name=default"]
    try:
        with record.phase("restore"):
            sandbox.run(
                "etcdutl",
                [program.with_name("etcdutl"), "snapshot", "restore", snapshot.path, *member],
                RESTORE_TIMEOUT,
            )
        url, peer = (f"https://{LOOPBACK}:{port}" for port in free_ports(2))
        with record.phase("etcd"), contextlib.closing(Client(url, tls, 1.0)) as client:
            flags = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}", f"--listen-peer-urls={peer}"]
            flags += [f"--{side}{flag}" for side in ("", "peer-") for flag in _TLS]
            # A single member need not wait a second for its election. The quota of the real cluster is unknown.
            flags += ["--heartbeat-interval=20", "--election-timeout=100", f"--quota-backend-bytes={QUOTA}"]
            sandbox.serve("etcd", [program, *member, *flags], lambda: client.request("GET", "/version")[0] == 200)
            _unblock(sandbox, program.with_name("etcdctl"), url, snapshot, record)
        with record.phase("compare"), contextlib.closing(Etcd(Client(url, tls, REQUEST_TIMEOUT))) as etcd:
            _compare(etcd, snapshot, record)
    except (ProgramFailed, EtcdError) as error:
        raise Refused(str(error), reference="drill-restore-failed") from error
    return url


def _unblock(sandbox: Sandbox, etcdctl: Path, url: str, snapshot: OpenedSnapshot, record: DrillRecord) -> None:
    """Let the copy serve the drill, which is no user of etcd, and take writes."""
    access = [f"--endpoints={url}", "--cacert=ca.crt", "--cert=tls.crt", "--key=tls.key"]
    content = snapshot.content
    for needed, arguments in ((content.asks_for_a_login, ("auth", "disable")), (content.alarms, ("alarm", "disarm"))):
        if not needed:
            continue
        sandbox.run("etcdctl", [etcdctl, *access, *arguments], REQUEST_TIMEOUT)
        if b"alarm:CORRUPT" in sandbox.log_path("etcdctl").read_bytes():
            record.note("alarm", "failed", "the cluster had a CORRUPT alarm: its members had different data")


def _compare(etcd: Etcd, snapshot: OpenedSnapshot, record: DrillRecord) -> None:
    """Compare etcd's hash and its number of keys of each kind with the snapshot's, and record the results.

    Everything is read at the snapshot's revision, because etcd soon deletes the keys of expired leases.
    """
    try:
        served = etcd.call("/v3/maintenance/hashkv", {"revision": snapshot.revision})
    except EtcdError:  # some versions refuse the revision of the compaction
        served = etcd.call("/v3/maintenance/hashkv", {})
    file_hash = hashkv(snapshot.path, int(served.get("compact_revision", 0)))
    record.snapshot["hashkv"] = file_hash
    served_hash = served.get("hash", 0)
    record.judge("hash", served_hash == file_hash, f"etcd's hash is {served_hash}, the file's is {file_hash}")
    mismatch = describe_differences(
        snapshot.content.kinds, count_by_kind(etcd, snapshot.revision, f"{snapshot.content.prefix}/".encode())
    )
    saw = mismatch or f"etcd serves all {plural(snapshot.content.keys, 'key')}, counted by kind"
    record.judge("counts", not mismatch, saw)


def count_by_kind(etcd: Etcd, revision: int, prefix: bytes = REGISTRY) -> dict[str, int]:
    """Count the keys by kind, with two requests for each kind. Raises OSError."""

    def count(key: bytes, end: bytes) -> int:
        request = {"key": b64(key), "range_end": b64(end), "revision": revision, "count_only": True}
        return int(etcd.call("/v3/kv/range", request).get("count", 0))

    counts: Counter[str] = Counter()
    first_key_only = {"range_end": b64(range_end(prefix)), "revision": revision, "limit": 1, "keys_only": True}
    start = prefix
    while pairs := etcd.call("/v3/kv/range", {"key": b64(start), **first_key_only}).get("kvs"):
        key = base64.b64decode(pairs[0]["key"])
        start = key + b"\0"
        if place := kind_path_of(REGISTRY + key.removeprefix(prefix)):
            start = range_end(prefix + place + b"/")
            counts[kind_of_place(as_text(place))] += count(key, start)
    counts["other"] += count(b"\0", b"\0") - counts.total()
    return {kind: number for kind, number in counts.items() if number > 0}


def describe_differences(in_file: Mapping[str, int], served: Mapping[str, int]) -> str:
    """Describe the kinds with different counts; "" if there are none."""
    mismatches = []
    for kind in sorted({*in_file, *served}):
        served_count = served.get(kind, 0)
        file_count = in_file.get(kind, 0)
        if served_count != file_count:
            mismatches.append(f"{kind}: {served_count} served, {file_count} in the file")
    return "; ".join(mismatches)
