"""`snapshot extract` of one object from 1 GiB. The goal is 5 s. Run: `python -m tests.bench.extracting`.

A real etcd writes the snapshot. The wanted object is its oldest entry, and the file is in the page cache.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from runbook.lab import toolchain
from runbook.lab.guest.etcdkv import b64
from tests.bench.reading import etcd, filled
from tests.support.snapshot_file import text

GOAL = 5.0
VALUE = b"k8s\0" + text(1, text(1, b"v1") + text(2, b"ConfigMap")) + text(2, text(1, text(1, b"needle")))


class Cost(NamedTuple):
    seconds: float
    mebibytes: int
    output: bytes


def measured(*words: str | Path, output: str = "json") -> Cost:
    """Run a command, and print its cost."""
    began = time.monotonic()
    argv = [sys.executable, "-m", "runbook", "snapshot", *words, f"--output={output}"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        assert process.stdout
        printed = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, printed
    seconds, cpu = time.monotonic() - began, usage.ru_utime + usage.ru_stime
    print(
        f"{words[0]}: {seconds:.1f} s, {cpu:.1f} s of CPU, {usage.ru_maxrss >> 10} MiB, load {os.getloadavg()[0]:.1f}"
    )
    return Cost(seconds, usage.ru_maxrss >> 10, printed)


def main() -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp", prefix="runbook-extracting-") as name:
        path = Path(name, "snapshot.db")
        with etcd(Path(name, "etcd"), Path(name, "log")) as one:
            one.call("/v3/kv/put", {"key": b64(b"/registry/configmaps/shop/needle"), "value": b64(VALUE)})
            filled(one, 1024, small=False)
            etcdctl = [str(toolchain.ensure().programs["etcdctl"]), f"--endpoints=127.0.0.1:{one.port}"]
            subprocess.run([*etcdctl, "snapshot", "save", path], check=True, capture_output=True)
        keys = json.loads(measured("diff", path, path).output)["unchanged"]
        print(f"{path.stat().st_size >> 20} MiB, {keys:,} keys")
        median, _, output = sorted(measured("extract", path, "cm/shop/needle") for _ in range(3))[1]
        assert json.loads(output)["items"][0]["metadata"] == {"name": "needle"}
    sys.exit(median > GOAL)


if __name__ == "__main__":
    main()
