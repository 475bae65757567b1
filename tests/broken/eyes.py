"""What the judge sees: a writer on each member, etcd's answers, and the bytes on the disks."""

from __future__ import annotations

import contextlib
import itertools
import re
import ssl
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.guest.etcdkv import Etcd, EtcdError, b64
from runbook.lab.guest.jsonhttp import Client
from runbook.lab.health import api_client, etcd_context
from runbook.lab.layout import Host
from tests.broken.judge import State, Write
from tests.faults.triage.damage import NAMESPACE

MARK = b"era"
"""A key that every cluster with our data has."""
OBJECTS = (NAMESPACE, "/registry/configmaps/kube-system/kubeadm-config", "/registry/secrets/default/known")
VALUE = re.compile(rb"acked-m\d-\d{6}|GOODVALUE")
PAUSE = 0.4


def _etcd(lab: Lab, host: Host, timeout: float) -> contextlib.closing[Etcd]:
    """A member whose certificate has expired still counts for the quorum, so the judge must be able to ask it."""
    context = etcd_context(lab)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return contextlib.closing(Etcd(Client(f"https://{host.ip}:2379", context, timeout)))


@dataclass
class Log:
    writes: list[Write] = field(default_factory=list)
    served: list[float] = field(default_factory=list)


@contextlib.contextmanager
def writing(lab: Lab) -> Iterator[Log]:
    """Write through every member, also one that serves a cluster of its own, as clients of a load balancer do."""
    log, stop = Log(), threading.Event()

    def write(host: Host) -> None:
        lab.enter_operator()
        with _etcd(lab, host, 3) as etcd:
            for number in itertools.takewhile(lambda _: not stop.wait(PAUSE), itertools.count()):
                with contextlib.suppress(OSError):
                    _write(etcd, host.name, f"acked-{host.name}-{number:06}", log)

    threads = [threading.Thread(target=write, args=(host,), daemon=True) for host in lab.nodes]
    for thread in threads:
        thread.start()
    try:
        yield log
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def _write(etcd: Etcd, host: str, value: str, log: Log) -> None:
    put = {"key": b64(f"/registry/configmaps/default/{value.replace('-', '.')}".encode()), "value": b64(value.encode())}
    try:
        answer = etcd.call("/v3/kv/txn", {"success": [{"request_range": {"key": b64(MARK)}}, {"request_put": put}]})
    except EtcdError:  # an alarm refuses the write, but a read still needs the quorum
        ours = bool(etcd.range(MARK)[0])
    else:
        ours = bool(answer["responses"][0]["response_range"].get("kvs"))
        log.writes.append(Write(value, host, int(answer["header"]["revision"]), time.time(), not ours))
    if ours:
        log.served.append(time.time())


def on_disks(lab: Lab, backup: Path | None) -> dict[str, frozenset[str]]:
    """Return the values in the files of each host, also of one without power, and in the backup.

    The search is for bytes, so a value counts even in a file that etcd refuses.
    """
    found = {"backup": _values([backup] if backup else [])}
    for host in lab.nodes:
        disk = Path(f"/proc/{lab.holder()}/root{lab.layout.disk(host.name)}/upper")
        places = (*disk.glob("var/lib/etcd*"), disk / "etc/kubernetes/tmp")
        files = [file for place in places for pattern in ("db", "*.db", "*.wal") for file in place.rglob(pattern)]
        found[host.name] = _values(files)
    return found


def _values(files: list[Path]) -> frozenset[str]:
    found: set[str] = set()
    for file in files:
        with contextlib.suppress(FileNotFoundError), file.open("rb") as opened:
            text = b"".join(itertools.takewhile(_is_written, iter(lambda: opened.read(4 << 20), b"")))
            found.update(value.decode() for value in VALUE.findall(text))
    return frozenset(found)


def _is_written(part: bytes) -> bool:
    """Most of a log is allocated, but still empty."""
    return part != bytes(len(part))


def state(lab: Lab, patience: float) -> State:
    """Ask every member and every API server."""

    def each(question, hosts) -> dict:
        def asked(host: Host):
            lab.enter_operator()
            with contextlib.suppress(OSError), _etcd(lab, host, patience) as etcd:
                return question(etcd, host)

        with ThreadPoolExecutor(5) as pool:
            return {host: found for host, found in zip(hosts, pool.map(asked, hosts), strict=True) if found}

    def revision(etcd: Etcd, _: Host) -> int:
        pairs, at = etcd.range(MARK)
        return at if pairs else 0

    def content(etcd: Etcd, host: Host) -> dict:
        pairs = [*etcd.range(b"/registry/configmaps/default/", prefix=True)[0], *etcd.range(b"balance")[0]]
        with contextlib.closing(api_client(lab, host, patience)) as api:
            try:
                ready = api.request("GET", "/readyz")[0] == 200
            except OSError:
                ready = False
        return {
            "values": {value.decode(errors="replace") for _, value, _ in pairs},
            "missing": {key for key in OBJECTS if not etcd.range(key.encode())[0]},
            "hash": etcd.call("/v3/maintenance/hashkv", {"revision": min(revisions.values())})["hash"],
            "members": etcd.call("/v3/cluster/member/list", {})["members"],
            "alarms": {one["alarm"] for one in etcd.call("/v3/maintenance/alarm", {"action": "GET"}).get("alarms", ())},
            "ready": ready,
        }

    revisions = each(revision, lab.nodes)
    found = each(content, list(revisions))
    if not found:
        return State()
    lists = [one["members"] for one in found.values()]
    voters = [sorted(m.get("name", "unstarted") for m in members if not m.get("isLearner")) for members in lists]
    return State(
        serving=[host.name for host in found],
        ready=[host.name for host in found if found[host]["ready"]],
        voters=voters[0] if all(one == voters[0] for one in voters) else [],
        learners=sum(bool(m.get("isLearner")) for m in lists[0]),
        hashes=len({one["hash"] for one in found.values()}),
        alarms=sorted(set().union(*(one["alarms"] for one in found.values()))),
        missing=sorted(set().union(*(one["missing"] for one in found.values()))),
        values=frozenset(set.intersection(*(one["values"] for one in found.values()))),
    )
