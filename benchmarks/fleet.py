"""The figures of a fleet: ``python -m benchmarks.fleet report [NIGHTS…]`` and ``… drill [CLUSTERS]``."""

import contextlib
import json
import os
import re
import resource
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest

from benchmarks.tampering import Signed
from runbook.base import sshsig
from runbook.drill.evidence.signatures import NAMESPACE
from runbook.drill.sandbox import RUNBOOK
from runbook.lab.guest.etcdkv import Etcd
from runbook.lab.guest.jsonhttp import Client
from runbook.plan.plan import StoreLocation
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.stores.registry import open_store
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.integration.stores.conftest import access
from tests.integration.stores.servers import Server, running
from tests.support.drills import source
from tests.support.fleets import drill_statement, inventory

CLUSTERS, MIB = 500, 20
VALUE = 256 << 10


def timed(*argv: str | Path) -> tuple[float, int]:
    """Return the seconds and the peak MiB of a command."""
    began, peak = time.monotonic(), 0
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        while process.poll() is None:
            found = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{process.pid}/status").read_text())
            peak = int(found[1]) >> 10 if found else peak
            time.sleep(0.02)
    assert process.returncode == 0, argv
    return time.monotonic() - began, peak


def stored(place: StoreLocation, mib: int) -> None:
    """Put a snapshot of about this size into the store."""
    with source() as etcd, contextlib.closing(Etcd(Client(etcd.url, etcd.tls, 60))) as client:
        for number in range((mib << 20) // VALUE):
            revision = client.put(b"/registry/configmaps/default/%d" % number, os.urandom(VALUE))
        etcd.etcdctl("snapshot", "save", "taken.db")
        with (etcd.box.directory / "taken.db").open("rb") as file:
            pieces = iter(lambda: file.read(1 << 20), b"")
            upload_snapshot(open_store(place, None), pieces, SnapshotMetadata("prod", datetime.now(UTC), revision))


def report(home: Path, server: Server, nights: list[int]) -> None:
    """Time the page from a directory and from S3. The statements are invented; their signatures are real."""
    place = server.place("evidence")
    signed = Signed(home / "evidence")
    for night in range(max(nights)):
        for number in range(CLUSTERS):
            made = drill_statement(f"c{number}", 1 + 24 * night)
            file, data = signed.folder / made["predicate"]["file"], json.dumps(made, indent=2).encode()
            files = {file: data, Path(f"{file}.sig"): sshsig.sign(data, signed.key, NAMESPACE)}
            for suffix in (".dsse", ".md", ".html"):  # listed, but never read
                files[file.with_suffix(suffix)] = b""
            for path, body in files.items():
                path.write_bytes(body)
                server.put(f"evidence/{path.name}", body)
        for kind, url in (("a directory", str(signed.folder)), ("S3", place.url)) if night + 1 in nights else ():
            options = ("--endpoint", place.endpoint, "--region", place.region, "--output=html", "--exit-code")
            before = _cpu()
            seconds, peak = timed(*RUNBOOK, "fleet", "report", url, "--allowed-signers", signed.allowed, *options)
            took = f"{seconds:.1f} s ({_cpu() - before:.1f} s of CPU), {peak} MiB"
            print(f"{CLUSTERS} clusters, {night + 1} nights, from {kind}: {took}", flush=True)


def _cpu() -> float:
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def drill(home: Path, server: Server, count: int) -> None:
    """Drill from S3 with two workers. Memory is the resident size of all processes, with etcd."""
    stored(StoreLocation(home.as_uri()), MIB)
    plain, place = home / "plain.db", server.place("evidence")
    timed(*RUNBOOK, "snapshot", "fetch", f"{home.as_uri()}?latest=verified", "-o", plain)
    revision, clusters = content.read(plain).revision, []
    for name in (f"c{number}" for number in range(count)):
        upload_snapshot(
            open_store(server.place(name), None),
            [plain.read_bytes()],
            SnapshotMetadata(name, datetime.now(UTC), revision),
        )
        clusters.append({"name": name, "store": {"url": server.place(name).url}})
    store = {"endpoint": place.endpoint, "region": place.region}
    file = inventory(home, clusters, store=store, evidence={"url": place.url})
    began, before, samples = time.monotonic(), _cpu(), []
    with subprocess.Popen([*RUNBOOK, "fleet", "drill", file, "--jobs=2"], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            samples.append(_resident(process.pid) >> 10)
            time.sleep(0.25)
    assert process.returncode == 0
    print(f"{count} clusters of {MIB} MiB: {time.monotonic() - began:.0f} s ({_cpu() - before:.0f} s of CPU)")
    thirds = [max(samples[len(samples) * n // 3 : len(samples) * (n + 1) // 3]) for n in range(3)]
    print(f"peak MiB in each third of that time: {thirds}")
    signers = home / "state/drill-key/allowed_signers"
    timed(*RUNBOOK, "fleet", "report", file, "--allowed-signers", signers, "--exit-code")


def _resident(pid: int) -> int:
    """Return the KiB of a process and its descendants."""
    table = subprocess.check_output(["ps", "-e", "-o", "pid=,ppid=,rss="]).splitlines()
    rows, family = [tuple(map(int, line.split())) for line in table], [pid]
    for member in family:
        family += [child for child, parent, _ in rows if parent == member]
    return sum(size for member, _, size in rows if member in family)


if __name__ == "__main__":
    numbers = list(map(int, sys.argv[2:]))
    with (
        tempfile.TemporaryDirectory(dir="/var/tmp") as folder,
        running("s3", Path(folder)) as s3,
        pytest.MonkeyPatch.context() as patch,
    ):
        access(s3, patch, Path(folder))
        patch.setenv("RUNBOOK_STATE_DIR", f"{folder}/state")
        if sys.argv[1] == "report":
            report(Path(folder), s3, numbers or [1, 8])
        else:
            drill(Path(folder), s3, numbers[0] if numbers else 200)
