"""The memory of `snapshot diff` for 300,000 keys, a tenth of them changed. Run: `python -m tests.bench.diffing`.

The goal is 150 MiB, for text and for JSON. A real etcd writes both snapshots.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from runbook.lab import toolchain
from runbook.lab.guest.etcdkv import b64
from tests.bench.extracting import measured
from tests.bench.reading import Etcd, etcd
from tests.support.snapshot_file import text

KEYS, BATCH, GOAL = 300_000, 1000, 150


def config_map(number: int, version: str) -> dict[str, object]:
    namespace, name = f"team-{number % 300:03d}".encode(), f"settings-of-service-{number:07d}".encode()
    data = {b"version": version.encode(), b"settings": b"%07d " % number * 40}
    body = text(1, text(1, name) + text(3, namespace) + text(5, b"%036d" % number))
    body += b"".join(text(2, text(1, key) + text(2, value)) for key, value in data.items())
    value = b"k8s\0" + text(1, text(1, b"v1") + text(2, b"ConfigMap")) + text(2, body)
    return {"request_put": {"key": b64(b"/registry/configmaps/%s/%s" % (namespace, name)), "value": b64(value)}}


def write_and_save(one: Etcd, numbers: range, version: str, path: Path) -> None:
    for start in range(0, len(numbers), BATCH):
        one.call("/v3/kv/txn", {"success": [config_map(n, version) for n in numbers[start : start + BATCH]]})
    etcdctl = [str(toolchain.ensure().programs["etcdctl"]), f"--endpoints=127.0.0.1:{one.port}"]
    subprocess.run([*etcdctl, "snapshot", "save", path], check=True, capture_output=True)


def main() -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp", prefix="runbook-diffing-") as name:
        before, after = Path(name, "before.db"), Path(name, "after.db")
        with etcd(Path(name, "etcd"), Path(name, "log")) as one:
            write_and_save(one, range(KEYS), "1", before)
            write_and_save(one, range(0, KEYS, 10), "2", after)
        print(f"{after.stat().st_size >> 20} MiB, {KEYS:,} keys")
        as_text, as_json = (measured("diff", before, after, output=output) for output in ("text", "json"))
    assert as_text.output.count(b"\n~ ") + 1 == KEYS // 10
    found = json.loads(as_json.output)
    assert (len(found["changed"]), found["unchanged"]) == (KEYS // 10, KEYS - KEYS // 10)
    assert found["kinds"] == {"configmaps": {"removed": 0, "added": 0, "changed": KEYS // 10}}
    sys.exit(max(as_text.mebibytes, as_json.mebibytes) >= GOAL)


if __name__ == "__main__":
    main()
