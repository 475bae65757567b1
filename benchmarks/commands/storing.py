"""The rows that use a store, which is a directory: `snapshot push`, `fetch` and `prune`, and `drill`."""

import filecmp
import shutil
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import yaml

from benchmarks.commands.costs import Cost, Shell
from benchmarks.commands.rows import OURS, RELEASE, Bench, Goal, Row, Trial
from benchmarks.commands.snapshots import write_cluster
from runbook.drill.programs import find_etcd
from runbook.snapshots.stores.sidecar import SUFFIX
from tests.support.memory_store import MemoryStore
from tests.support.store import IDENTITY, PUBLIC

NODES = [{"name": f"m{n}", "host": f"m{n}.invalid", "peerURLs": [f"https://m{n}.invalid:2380"]} for n in (1, 2, 3)]
"""No row connects to them."""


def write_plan(file: Path, kind: str, **spec: object) -> Path:
    document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}}
    file.write_text(yaml.safe_dump(document | {"spec": {"nodes": NODES, **spec}}))
    return file


def make_empty(directory: Path) -> Path:
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(0o700)
    return directory


def push(shell: Shell, file: Path, **program: Path) -> Cost:
    """Compress and encrypt the file into an empty store, which no earlier command has seen."""
    store = make_empty(shell.home / "store")
    make_empty(shell.state)
    cost = shell.runbook("snapshot", "push", file, store.as_uri(), "--name=prod", f"--recipient={PUBLIC}", **program)
    assert len(list(store.glob("*.age"))) == 1
    return cost


def fill_store(bench: Bench, count: int) -> tuple[str, str]:
    """Push a snapshot with so many objects. Return the words that name it and decrypt it."""
    shell = Shell(bench.make_directory())
    push(shell, bench.once(write_cluster, count))
    identity = shell.home / "identity"
    identity.touch(0o600)
    identity.write_text(f"{IDENTITY}\n")
    return f"{(shell.home / 'store').as_uri()}?latest=verified", f"--identity-file={identity}"


def prepare_push(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    file = bench.once(write_cluster, size)
    floor = partial(shell.script, 'sha256sum "$1"; zstd -1qf "$1" -o packed', file)
    yield Trial(bench.with_both_programs(partial(push, shell, file)) | {"zstd and sha256sum": floor})


def prepare_fetch(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    file, source = bench.once(write_cluster, size), bench.once(fill_store, size)

    def fetch(**program: Path) -> Cost:
        fetched = make_empty(shell.home / "fetched") / "etcd.db"
        cost = shell.runbook("snapshot", "fetch", *source, "-o", fetched, **program)
        assert filecmp.cmp(file, fetched, shallow=False)
        return cost

    shell.measure(["zstd", "-1q", file, "-o", "packed"])
    floor = partial(shell.script, "zstd -dqf packed -o plain; sha256sum plain")
    yield Trial(bench.with_both_programs(fetch) | {"zstd and sha256sum": floor})


def prepare_drill(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    source = bench.once(fill_store, size)
    etcdutl = find_etcd(None, "3.5").path.with_name("etcdutl")

    def by_hand() -> Cost:
        file = make_empty(shell.home / "by-hand") / "etcd.db"
        fetch = shell.runbook("snapshot", "fetch", *source, "-o", file)
        restore = shell.measure([etcdutl, "snapshot", "restore", file, "--data-dir", file.with_name("data")])
        return Cost(fetch.seconds + restore.seconds, fetch.cpu + restore.cpu, max(fetch.memory, restore.memory))

    yield Trial({OURS: partial(shell.runbook, "drill", *source), "fetch and etcdutl": by_hand})


def prepare_prune(bench: Bench, shell: Shell, size: int) -> Iterator[Trial]:
    hourly, now = MemoryStore(), datetime.now(UTC)
    for age in range(1, size + 1):
        hourly.put(now - timedelta(hours=age), 1000 * (size + 1 - age))
    store, kept = shell.home / "store", max(1, size // 10)
    keep = {"last": kept, "daily": 0, "weekly": 0, "monthly": 0}
    spec = {"store": {"url": store.as_uri()}, "encrypt": {"recipients": [PUBLIC]}, "keep": keep}
    plan = write_plan(shell.home / "backup.yaml", "EtcdBackup", **spec)

    def prune(**program: Path) -> Cost:
        make_empty(shell.state)
        make_empty(store)
        for name, content in hourly.files.items():
            (store / name).write_bytes(content)
        cost = shell.runbook("snapshot", "prune", plan, "--yes", **program)
        left = len(list(store.glob(f"*.db{SUFFIX}")))
        assert left == kept, f"prune left {left} snapshots instead of {kept}"
        return cost

    yield Trial(bench.with_both_programs(prune))


HALF = Goal("seconds", 0.5, RELEASE)
ROWS = (
    Row("push", prepare_push, 200_000, "objects, compressed and encrypted", [HALF]),
    Row("fetch", prepare_fetch, 200_000, "objects, compressed and encrypted", [HALF]),
    Row("drill", prepare_drill, 200_000, "objects, at the level data; the largest process may be etcd"),
    Row("prune", prepare_prune, 10_000, "snapshots, of which a tenth are kept", [HALF]),
)
