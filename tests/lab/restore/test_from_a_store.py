"""Whole runs whose snapshot lies encrypted in a store: killed, resumed with the same one, adopted; nothing is left."""

import base64
import hashlib
import json
import os
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pyrage
import pytest

from runbook.engine.runs.journal import Line
from runbook.lab import Lab
from runbook.snapshots.stores.files import LocalStore
from runbook.snapshots.stores.sealing import SealedStream
from runbook.snapshots.stores.sidecar import SUFFIX, Sidecar, StoredFile, new_name
from tests.lab.messages import mentions
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP
from tests.support.journal_commands import begins, ends
from tests.support.patience import eventually

pytestmark = pytest.mark.lab


class Keeper(LabDriver):
    """A responder whose snapshots are kept in a directory, encrypted; the identity lies elsewhere."""

    def __init__(self, lab: Lab, home: Path) -> None:
        super().__init__(lab, home)
        for name in ("store", "tmp"):
            (home / name).mkdir()
        self.snapshots = LocalStore(home / "store")
        self.age_key = pyrage.x25519.Identity.generate()
        self.keys = home / "keys.txt"
        self.keys.write_text(f"{self.age_key}\n")

    def write_plan(self, **changes: Any) -> Path:
        source = {"from": f"{self.snapshots.url}?latest=verified", "identityFile": str(self.keys)}
        return super().write_plan(**{"snapshot": source, **changes})

    def keep(self, *, hours: float = 1) -> str:
        """Seal the snapshot that was taken last, as one that is so many hours old; its name in the store."""
        at = datetime.now(UTC) - timedelta(hours=hours)
        name = new_name("lab", at, compressed=True, encrypted=True)
        recipients = (str(self.age_key.to_public()),)
        sealed = SealedStream(pieces(self.snapshot), recipients)
        self.snapshots.write(name, sealed)
        stored = StoredFile(sealed.stored.size, sealed.stored.sha256, "zstd", recipients)
        when, now = at.isoformat(), datetime.now(UTC).isoformat()
        told = Sidecar(name, "lab", when, sealed.plain.sha256, sealed.plain.size, stored, 1, verified=now)
        self.snapshots.write(name + SUFFIX, [told.to_json().encode()])
        self.snapshot.unlink()
        return name

    def assert_nothing_left(self) -> None:
        """No plain copy on this machine, and what opens one is written nowhere."""
        assert list((self.home / "tmp").iterdir()) == []
        for path in (self.home / "state").rglob("*"):
            assert not path.is_file() or str(self.age_key).encode() not in path.read_bytes()


def pieces(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        while piece := file.read(1 << 20):
            yield piece


def copies(pid: int, tmp: Path) -> list[str]:
    """The files below ``tmp`` that a process holds open."""
    found = []
    for fd in Path(f"/proc/{pid}/fd").iterdir():
        try:
            link = os.readlink(fd)
        except OSError:
            continue
        found += [link] if link.startswith(str(tmp)) else []
    return found


@pytest.fixture
def responder(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Keeper:
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.delenv("RUNBOOK_AGE_IDENTITY", raising=False)
    return Keeper(lab, tmp_path)


def found(responder: Keeper) -> str:
    """Which snapshot the journal says that the run has."""
    return str(responder.lines()[0]["snapshot_found"]).rpartition("/")[2]


def test_the_latest_snapshot_of_a_store_is_restored_and_finished(responder: Keeper) -> None:
    before = responder.tree()
    responder.write_plan()
    revision = responder.take_snapshot()
    name = responder.keep()
    responder.runbook("validate", responder.plan)
    digest = responder.runbook("preview", responder.plan).stdout.splitlines()[-1]
    checked = responder.runbook("preview", "--check", responder.plan)
    assert checked.stdout.splitlines()[-1] != digest, "only this one covers the content"
    assert f"{responder.snapshots.url}/{name}" in checked.stdout
    responder.runbook("run", responder.plan, "--approve", digest.removeprefix("digest: "), code=2)
    done = responder.runbook("run", responder.plan, "--yes")
    assert f"{responder.snapshots.url}?latest=verified selects {name}" in done.stderr
    responder.assert_restored(revision + BUMP)
    assert responder.status()["snapshot"] == f"{responder.snapshots.url}/{name}"
    said = done.stdout + done.stderr + "".join(map(str, responder.lines())) + checked.stderr
    assert not any(f"/proc/{n}" in said for n in range(1, 10))
    responder.assert_nothing_left()
    responder.runbook("finish", "--yes")
    assert responder.tree() == before


def test_a_store_on_a_node(responder: Keeper) -> None:
    url = "host://m2/opt/backup/store"
    responder.write_plan(snapshot={"from": f"{url}?latest=verified", "identityFile": str(responder.keys)})
    revision = responder.take_snapshot()
    name = responder.keep()
    responder.lab.exec("m2", ["mkdir", "-p", "-m", "700", "/opt/backup/store"], check=True)
    try:
        for path in (responder.home / "store").iterdir():
            put = ["sh", "-c", "cat > /opt/backup/store/$1", "sh", path.name]
            responder.lab.exec_bytes("m2", put, input=path.read_bytes())
        responder.kill_at(("run", responder.plan, "--yes"), begins("StageSnapshot"))
        responder.runbook("resume")
        responder.assert_restored(revision + BUMP)
        assert responder.status()["snapshot"] == f"{url}/{name}"
        responder.assert_nothing_left()
        responder.runbook("finish", "--yes")
    finally:
        responder.lab.exec("m2", ["rm", "-r", "/opt/backup/store"], check=True)


def test_a_killed_run_resumes_with_the_same_snapshot_and_later_needs_no_store(responder: Keeper) -> None:
    """The same snapshot is taken again, although a newer one was verified meanwhile; then none is needed any more."""
    responder.write_plan()
    revision = responder.take_snapshot()
    name = responder.keep()
    responder.kill_at(("run", responder.plan, "--yes"), begins("StageSnapshot"))
    responder.assert_nothing_left()
    assert found(responder) == name
    responder.put("era", "of a newer snapshot")
    responder.lab.snapshot(responder.snapshot)
    newer = responder.keep(hours=0.01)
    assert newer != name
    seen = len(responder.lines())
    responder.kill_at(("resume",), ends("SwapData"), after=seen)
    for path in (responder.home / "store").iterdir():
        path.unlink()
    responder.keys.unlink()
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    assert found(responder) == name
    responder.assert_nothing_left()
    responder.runbook("finish", "--yes")


def test_taken_over_on_another_machine(responder: Keeper, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With that machine's own identity: the plan's file is not there."""
    responder.write_plan()
    revision = responder.take_snapshot()
    name = responder.keep()
    responder.kill_at(("run", responder.plan, "--yes"), begins("StageSnapshot"))
    run = responder.status()["run"]
    responder.keys.rename(tmp_path / "other.txt")
    (responder.home / "state").rename(responder.home / "lost")
    ssh = ["--identity-file", str(responder.lab.identity), "--known-hosts-file", str(responder.lab.known_hosts)]
    hosts = [word for host in responder.lab.nodes for word in ("--host", f"root@{host.ip}")]
    responder.runbook("adopt", *hosts, *ssh)
    halted = responder.runbook("resume", run, code=4)
    assert "keys.txt" in halted.stderr
    assert "export RUNBOOK_AGE_IDENTITY" in halted.stderr or "ls -l" in halted.stderr
    monkeypatch.setenv("RUNBOOK_AGE_IDENTITY", str(tmp_path / "other.txt"))
    responder.runbook("resume", run)
    responder.assert_restored(revision + BUMP)
    assert found(responder) == name
    responder.assert_nothing_left()
    responder.runbook("finish", run, "--yes")


def test_a_large_snapshot_is_sent_by_the_system_ssh_and_leaves_no_copy(
    fresh_lab: Callable[..., Lab], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The process that sends it reads a file that has no name; it is killed with it open, and nothing is left."""
    monkeypatch.setenv("TMPDIR", str(tmp_path / "tmp"))
    monkeypatch.delenv("RUNBOOK_AGE_IDENTITY", raising=False)
    responder = Keeper(fresh_lab(nodes=1), tmp_path)
    responder.write_plan()
    pki = "/etc/kubernetes/pki/etcd"
    put = f"etcdctl --cacert={pki}/ca.crt --cert={pki}/server.crt --key={pki}/server.key put /noise/$1"
    for number in range(36):
        data = base64.b64encode(os.urandom(900_000))
        responder.lab.exec_bytes("m1", ["sh", "-c", put, "sh", str(number)], input=data)
    revision = responder.take_snapshot()
    plain = hashlib.sha256(responder.snapshot.read_bytes()).hexdigest()
    assert responder.snapshot.stat().st_size > 32 << 20
    responder.keep()
    process = responder.popen("run", responder.plan, "--yes")
    eventually("the copy is open", lambda: copies(process.pid, tmp_path / "tmp"), within=60, every=0.002)
    assert list((tmp_path / "tmp").iterdir()) == []
    eventually("staging has begun", lambda: any(map(begins("StageSnapshot"), responder.lines())), within=60, every=0.01)
    assert copies(process.pid, tmp_path / "tmp")
    process.kill()
    process.communicate(timeout=30)
    responder.assert_nothing_left()
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    first: Line = responder.lines()[0]
    assert first["snapshot_sha256"] == plain
    responder.assert_nothing_left()


def test_what_is_wrong_in_the_store_is_refused_before_a_run(responder: Keeper) -> None:
    before = responder.tree()
    responder.write_plan()
    responder.take_snapshot()
    name = responder.keep()
    path = responder.home / "store" / name
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    refused = responder.runbook("run", responder.plan, "--yes", "--output", "json", code=3)
    assert json.loads(refused.stdout.splitlines()[-1])["exit_code"] == 3
    assert f"{responder.snapshots.url}/{name}: " in refused.stderr
    told = responder.runbook("preview", "--check", responder.plan, code=3).stderr
    assert mentions(told, "✗", f"{responder.snapshots.url}/{name}: ")
    assert responder.lines() == []
    responder.assert_nothing_left()
    assert responder.tree() == before
