"""The workers of a fleet, as real processes."""

import json
import os
import signal
import socket
import subprocess
from collections.abc import Iterator

import pytest

from runbook.drill.record import Json
from runbook.drill.sandbox import RUNBOOK
from tests.support.drills import DATA, Drills
from tests.support.fleets import inventory
from tests.support.patience import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
def silent(monkeypatch: pytest.MonkeyPatch) -> Iterator[socket.socket]:
    """The endpoint of a store that never answers."""
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "none")
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        yield server


def at(server: socket.socket) -> Json:
    return {"url": "s3://backups/all", "endpoint": f"http://127.0.0.1:{server.getsockname()[1]}"}


def test_verify_judges_each_cluster_and_writes_nothing(drills: Drills) -> None:
    drills.put(DATA[:-1] + b"?", cluster="bad")
    drills.put(cluster="old", hours=3)
    drills.put(cluster="good")
    gone = {"name": "gone", "store": {"url": f"{drills.shelf.url}/none"}}
    clusters = [gone, *({"name": name} for name in ("bad", "old", "good"))]
    file = inventory(drills.home, clusters, store={"url": drills.shelf.url}, targets={"rpo": "2h"})
    before = drills.shelf.store.entries()
    ended = drills.json("fleet", "verify", file, "--jobs=2", code=3)
    assert [(one["exit_code"], one["reference"]) for one in ended["clusters"]] == [
        (8, "store-failed"),
        (3, "snapshot-invalid"),
        (7, "snapshot-too-old"),
        (0, None),
    ]
    assert ended["next"] == [f"runbook fleet verify {file} --output=json --index 1"]
    assert drills.shelf.store.entries() == before
    assert [*drills.scratch.iterdir(), *(drills.home / "evidence").iterdir()] == []


def test_a_cluster_has_a_time_limit(drills: Drills, silent: socket.socket) -> None:
    file = inventory(drills.home, [{"name": "a"}], store=at(silent), timeout="1s")
    assert drills.json("fleet", "drill", file, code=8)["reference"] == "fleet-timeout"
    eventually("the sandbox is removed", lambda: not any(drills.scratch.iterdir()))


@pytest.mark.parametrize(("number", "code"), [(signal.SIGTERM, 130), (signal.SIGKILL, -9)])
def test_the_workers_end_with_the_command(drills: Drills, silent: socket.socket, number: int, code: int) -> None:
    file = inventory(drills.home, [{"name": name} for name in "abc"], store=at(silent))
    argv = [*RUNBOOK, "fleet", "drill", str(file), "--jobs=2"]
    with subprocess.Popen(argv, stderr=subprocess.PIPE) as process, silent.accept()[0], silent.accept()[0]:
        assert len(list(drills.scratch.iterdir())) == 2
        process.send_signal(number)
        process.communicate(timeout=9)  # the workers hold the pipe too
    assert (process.returncode, list(drills.scratch.iterdir())) == (code, [])


def test_a_killed_worker_does_not_stop_the_next_cluster(drills: Drills, silent: socket.socket) -> None:
    drills.put()
    clusters = [{"name": "a", "store": at(silent)}, {"name": "prod", "store": {"url": drills.shelf.url}}]
    argv = [*RUNBOOK, "fleet", "verify", str(inventory(drills.home, clusters)), "--output=json"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process, silent.accept()[0]:
        os.kill(int(subprocess.check_output(["pgrep", "-P", str(process.pid)])), signal.SIGKILL)
        ended = json.loads(process.communicate()[0])
    assert [one["exit_code"] for one in ended["clusters"]] == [8, 0]
    assert list(drills.scratch.iterdir()) == []
