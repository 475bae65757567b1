"""Files to upload to the lab's hosts, and what has arrived there."""

import hashlib
import os
from pathlib import Path

import pytest

from runbook.plan.step import Result, Upload
from tests.lab.hosts.ssh_bench import RUN_DIR, Bench, ListRecorder

DEST = f"{RUN_DIR}/it's the file"


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """200 MiB: enough to be cut in the middle, and above the size that gets a process of its own."""
    path = tmp_path_factory.mktemp("large") / "the snapshot.db"
    with path.open("wb") as file:
        for _ in range(200):
            file.write(os.urandom(1 << 20))
    return path


def large_sha(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def files_left(bench: Bench, host: str = "m1") -> list[str]:
    """Everything that an upload could have left beside the wrapper's own files, and a file's own note of its proof."""
    names = bench.sh(f"ls -A {RUN_DIR}", host).splitlines()
    notes = [f"{n}.proven" for n in names]
    return [n for n in names if n not in ("commands", "epoch", "epoch.lock", "format", "lock", "running", *notes)]


def only_a_part(bench: Bench, host: str = "m1") -> bool:
    """Nothing is there but what the next attempt continues."""
    return all(name.endswith(".part") for name in files_left(bench, host))


def upload_one(bench: Bench, upload: Upload, user: str = "ops", host: str = "m1") -> Result:
    return bench.connect(host, user=user).act({host: [upload]}, bench.key(), ListRecorder())[host]


def wait_for_half(bench: Bench) -> None:
    """Until the host has received a good part of the large file."""
    # asked in one loop there: to start a shell for each look takes too long on a busy machine
    much = f"[ $(stat -c %s {RUN_DIR}/*.part 2>/dev/null || echo 0) -gt 20000000 ]"
    look = f"for i in $(seq 600); do {much} && exit 0; sleep 0.05; done; exit 1"
    assert bench.lab.exec("m1", ["sh", "-c", look]).returncode == 0, "nothing came"
