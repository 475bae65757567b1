"""A drill at the level data from an S3 server, compared with `snapshot fetch` and `etcdutl snapshot restore`.

Run: ``python -m tests.bench.drills [MIB…]``. Memory is that of runbook's own process, without etcd.
"""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from pathlib import Path

import pytest

from runbook.drill.sandbox import RUNBOOK
from runbook.lab.guest.etcdkv import Etcd
from runbook.lab.guest.jsonhttp import Client
from runbook.model.plan import StoreLocation
from runbook.stores.registry import open_store
from runbook.stores.upload import SnapshotMetadata, upload_snapshot
from tests.stores.conftest import access
from tests.stores.servers import running
from tests.support.drills import source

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


def stored(place: StoreLocation, mib: int) -> Path:
    """Put a snapshot of about this size into the store, and return etcdutl."""
    with source() as etcd, contextlib.closing(Etcd(Client(etcd.url, etcd.tls, 60))) as client:
        for number in range((mib << 20) // VALUE):
            revision = client.put(b"/registry/configmaps/default/%d" % number, os.urandom(VALUE))
        etcd.etcdctl("snapshot", "save", "taken.db")
        with (etcd.box.directory / "taken.db").open("rb") as file:
            pieces = iter(lambda: file.read(1 << 20), b"")
            upload_snapshot(open_store(place, None), pieces, SnapshotMetadata("prod", datetime.now(UTC), revision))
        return etcd.etcd.with_name("etcdutl")


def measure(mib: int, home: Path) -> None:
    with running("s3", home) as server, pytest.MonkeyPatch.context() as patch:
        access(server, patch, home)
        patch.setenv("RUNBOOK_STATE_DIR", str(home / "state"))
        place = server.place("bench")
        etcdutl = stored(place, mib)
        words = (f"{place.url}?latest=verified", "--endpoint", place.endpoint, "--region", place.region)
        for turn in range(2):
            file = home / f"{turn}.db"
            by_hand = timed(*RUNBOOK, "snapshot", "fetch", *words, "-o", file)[0]
            by_hand += timed(etcdutl, "snapshot", "restore", file, "--data-dir", home / str(turn))[0]
            seconds, peak = timed(*RUNBOOK, "drill", *words)
            print(
                f"{mib} MiB: {seconds:.1f} s and {peak} MiB; {seconds / by_hand:.2f} of fetch and restore", flush=True
            )


if __name__ == "__main__":
    for size in map(int, sys.argv[1:] or (100, 1024)):
        with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
            measure(size, Path(folder))
