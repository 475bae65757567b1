"""Measure a log of 320 MB, and a restore of 500 MB with and without ``until=``, on a lab."""

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.fill import connect_etcd
from runbook.lab.guest.etcdkv import b64
from tests.support.driver.lab import LabDriver
from tests.support.wal import new_cluster_log, put

OBJECT = 4000
"""Bytes of a typical pod."""
MEASURE = """
import resource, subprocess, sys, time
began = time.monotonic()
subprocess.run([sys.executable, *sys.argv[1:]], stdout=subprocess.DEVNULL, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
cpu = used.ru_utime + used.ru_stime
print(f"{time.monotonic() - began:.1f} s, {cpu:.1f} s of CPU, {used.ru_maxrss * 1.024e-3:.0f} MB")
"""
"""In a small process, because a child inherits its parent's peak memory."""
READ = """
import pathlib, sys
from runbook.snapshots.members.recovery.disks import CopiedDisk
disk = CopiedDisk(pathlib.Path(sys.argv[1]))
disk.read_log()
assert disk.entries.last == 80_001 and not disk.log.why
"""


def measured(*words: str | Path) -> str:
    return subprocess.check_output([sys.executable, "-c", MEASURE, *words], text=True).strip()


def write_log(directory: Path) -> None:
    """80,000 objects in five files, each with its own entry and state."""
    directory.mkdir()
    log = new_cluster_log()
    for index in range(2, 80_002):
        log.entry(index, 2, put(f"/registry/pods/a/{index}", "v" * OBJECT)).state(2, 1, index)
        with (directory / log.name).open("ab") as file:
            file.write(log.files[log.name])
        log.files[log.name] = b""
        if index % 16_001 == 0:
            log.cut(index + 1)


def fill(lab: Lab, count: int, batch: int) -> None:
    value = b64(os.urandom(OBJECT))
    with contextlib.closing(connect_etcd(lab, lab.nodes[0])) as etcd:
        for first in range(0, count, batch):
            keys = (b64(b"/registry/lab.runbook/ballast/%d" % number) for number in range(first, first + batch))
            etcd.call("/v3/kv/txn", {"success": [{"request_put": {"key": key, "value": value}} for key in keys]})


def restores(responder: LabDriver) -> None:
    responder.lab.in_operator(lambda: fill(responder.lab, 122_000, 100))
    responder.take_snapshot()
    responder.lab.in_operator(lambda: fill(responder.lab, 5000, 1))
    seconds: list[float] = []
    for option in (f"?until={responder.revision('m1') - 100}", ""):
        plan = responder.write_plan(
            snapshot={"from": f"snapshot.db{option}"}, cluster={"bumpRevision": 10 ** (9 + len(seconds))}
        )
        began = time.monotonic()
        responder.runbook("run", plan, "--yes")
        seconds.append(time.monotonic() - began)
        responder.runbook("finish", "--yes")
    size = responder.snapshot.stat().st_size / 1e6
    print(f"{size:.0f} MB: {seconds[0]:.1f} s with until=, {seconds[1]:.1f} s without: {seconds[0] / seconds[1]:.2f}")


def main() -> None:
    with tempfile.TemporaryDirectory() as home:
        write_log(Path(home, "wal"))
        print(f"320 MB of log, verified and copied: {measured('-c', READ, home)}")
        lab = Lab.up(f"bench-{os.getpid()}", nodes=3)
        try:
            restores(LabDriver(lab, Path(home)))
        finally:
            lab.down()


if __name__ == "__main__":
    main()
