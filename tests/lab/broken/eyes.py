"""What the judge sees: a writer on each member, etcd's answers, and the bytes on the disks."""

import contextlib
import itertools
import re
import ssl
import threading
import time
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.guest.etcdkv import Etcd, EtcdError, b64
from runbook.lab.guest.jsonhttp import Client
from runbook.lab.health import api_client, etcd_context
from runbook.lab.layout import Host
from tests.lab.broken.judge import State, Write
from tests.support.driver.witness import NAMESPACE

MARK = b"era"
"""A key that every cluster with our data has."""
OBJECTS = (NAMESPACE, "/registry/secrets/default/known")
OF_KUBEADM, OF_UNITS = "/registry/configmaps/kube-system/kubeadm-config", "/registry/deployments/kube-system/coredns"
VALUE = re.compile(rb"acked-m\d-\d{6}|GOODVALUE")
PAUSE = 0.4
IN_USE = ("var/lib/etcd/member/*/*", "var/lib/etcd-new/member/*/*", "var/lib/etcd-wal/wal/*")
Files = dict[str, list[Path]]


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


def data_files(lab: Lab) -> Files:
    """Return the databases and logs of each host, also of one without power."""
    found = {}
    for host in lab.nodes:
        disk = Path(f"/proc/{lab.holder()}/root{lab.layout.disk(host.name)}/upper")
        places = (*disk.glob("var/lib/etcd*"), disk / "etc/kubernetes/tmp")
        found[host.name] = [file for one in places for name in ("db", "*.db", "*.wal") for file in one.rglob(name)]
    return found


def in_place(files: Files, earlier: Files) -> Files:
    """Leave out what was set aside since ``earlier``."""
    known = {file.parent for own in earlier.values() for file in own}
    return {
        host: [file for file in own if file.parent in known or any(map(file.match, IN_USE))]
        for host, own in files.items()
    }


def values_in(files: Files, backup: Path | None) -> dict[str, frozenset[str]]:
    """The search is for bytes, so a value counts even in a file that etcd refuses."""
    places = {**files, "backup": [backup] if backup else []}
    return {place: _values(map(_content, own)) for place, own in places.items()}


def logs(lab: Lab) -> dict[Path, bytes]:
    files = (file for own in data_files(lab).values() for file in own if file.suffix == ".wal")
    return {file: _content(file).rstrip(b"\0") for file in files}


def undamaged(earlier: Iterable[dict[Path, bytes]], now: dict[Path, bytes]) -> frozenset[str]:
    """Return the values before the first byte of each log that has changed since an earlier look."""
    kept: dict[Path, bytes] = {}
    damaged = set()
    for look in earlier:
        for file in look.keys() - damaged:  # a later look has the damage too, and so shows no change
            kept[file] = _common_start(look[file], now.get(file, b""))
            if kept[file] != look[file]:
                damaged.add(file)
    return _values(kept.values())


def _values(texts: Iterable[bytes]) -> frozenset[str]:
    return frozenset(value.decode() for text in texts for value in VALUE.findall(text))


def _content(file: Path) -> bytes:
    with contextlib.suppress(FileNotFoundError), file.open("rb") as opened:
        return b"".join(itertools.takewhile(_is_written, iter(lambda: opened.read(4 << 20), b"")))
    return b""


def _is_written(part: bytes) -> bool:
    """Most of a log is allocated, but still empty."""
    return part != bytes(len(part))


def state(lab: Lab, patience: float) -> State:
    """Ask every member and every API server."""
    objects = (*OBJECTS, OF_UNITS if lab.spec["units"] == "all" else OF_KUBEADM)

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

    def is_ready(_: Etcd, host: Host) -> bool:
        with contextlib.closing(api_client(lab, host, patience)) as api:
            return api.request("GET", "/readyz")[0] == 200

    def content(etcd: Etcd, _: Host) -> dict:
        pairs = [*etcd.range(b"/registry/configmaps/default/", prefix=True)[0], *etcd.range(b"balance")[0]]
        return {
            "values": {value.decode(errors="replace") for _, value, _ in pairs},
            "missing": {key for key in objects if not etcd.range(key.encode())[0]},
            "hash": etcd.call("/v3/maintenance/hashkv", {"revision": min(revisions.values())})["hash"],
            "members": etcd.call("/v3/cluster/member/list", {})["members"],
            "alarms": {one["alarm"] for one in etcd.call("/v3/maintenance/alarm", {"action": "GET"}).get("alarms", ())},
        }

    revisions = each(revision, lab.nodes)
    found = each(content, list(revisions))
    if not found:
        return State()
    ready = each(is_ready, [host for host in lab.api_hosts if host in found or not host.etcd])
    lists = [one["members"] for one in found.values()]
    voters = [sorted(m.get("name", "unstarted") for m in members if not m.get("isLearner")) for members in lists]
    return State(
        serving=[host.name for host in found],
        ready=[host.name for host in ready],
        voters=voters[0] if all(one == voters[0] for one in voters) else [],
        learners=sum(bool(m.get("isLearner")) for m in lists[0]),
        hashes=len({one["hash"] for one in found.values()}),
        alarms=sorted(set().union(*(one["alarms"] for one in found.values()))),
        missing=sorted(set().union(*(one["missing"] for one in found.values()))),
        values=frozenset(set.intersection(*(one["values"] for one in found.values()))),
    )


def _common_start(one: bytes, other: bytes) -> bytes:
    differences = (index for index, (a, b) in enumerate(zip(one, other, strict=False)) if a != b)
    return one[: next(differences, len(other))]
