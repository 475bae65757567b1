"""A store with snapshots, a drill plan for it, and the command line."""

import contextlib
import json
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from runbook.drill import level_data, programs
from runbook.drill.record import DrillRecord, Json
from runbook.drill.sandbox import Sandbox, sandbox
from runbook.snapshots.sources.opening.flaws import Use
from runbook.snapshots.sources.opening.opener import open_snapshot
from tests.support.driver.in_process import invoke
from tests.support.events import check_events
from tests.support.patience import PATIENT
from tests.support.snapshot_file import snapshot
from tests.support.store import SAMPLE, FilledStore

DATA = snapshot(SAMPLE.read_bytes()[:-32].replace(b"/registry/leases/", b"/registry/leasez/"))
"""The sample without its Leases, which show how old it really is."""


class Drills:
    """``scratch`` is the drills' TMPDIR."""

    def __init__(self, home: Path, patch: pytest.MonkeyPatch) -> None:
        self.home, self.scratch, self.shelf = home, home / "scratch", FilledStore(home / "store")
        self.scratch.mkdir()
        patch.setenv("TMPDIR", str(self.scratch))
        patch.setenv("RUNBOOK_STATE_DIR", str(home / "state"))
        patch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)

    def put(self, data: bytes | None = None, **facts: Any) -> Path:
        """Store a snapshot of the cluster prod, by default one hour old."""
        return self.shelf.path / self.shelf.put(DATA if data is None else data, now=datetime.now(UTC), **facts).name

    def put_taken(self, data: bytes) -> Path:
        """Store a snapshot that a test has taken, with its true revision in the metadata."""
        (self.home / "taken.db").write_bytes(data)
        return self.put(data, revision=open_snapshot(self.home / "taken.db", Use.READ).facts.revision)

    def plan(self, **spec: Any) -> Path:
        document = {"apiVersion": "runbook/v1", "kind": "EtcdDrill", "metadata": {"name": "prod"}}
        file = self.home / "drill.yaml"
        file.write_text(yaml.safe_dump({**document, "spec": {"store": {"url": self.shelf.url}, **spec}}))
        return file

    def type(self, *words: object, code: int = 0) -> str:
        done = invoke(*words)
        assert done.exit_code == code, done.output
        return done.stdout

    def json(self, *words: object, code: int = 0) -> Json:
        document: Json = json.loads(self.type(*words, "--output=json", code=code))
        return document

    def run(self, *words: object, code: int = 0, **spec: Any) -> Json:
        """Run a drill, by default from a plan. Check its events and that it leaves nothing. Return its last event."""
        words = ("drill", *(words or [self.plan(**spec)]), "--output=json")
        out = self.type(*words, code=code)
        check_events(words, out)
        assert (list(self.scratch.iterdir()), self.processes()) == ([], [])
        result: Json = json.loads(out.splitlines()[-1])
        return result

    def processes(self) -> list[Path]:
        """Return the /proc entries of all programs that work in a sandbox."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                found += [process] if (process / "cwd").readlink().is_relative_to(self.scratch) else []
        return found


class SourceEtcd:
    """A real etcd that a test fills and takes snapshots of."""

    def __init__(self, box: Sandbox, series: str) -> None:
        self.box, self.tls, self.etcd = box, box.create_credentials(), programs.find_etcd(None, series).path
        self.url = level_data.run_level(box, self.tls, self.etcd, open_snapshot(SAMPLE, Use.DRILL), DrillRecord(print))

    def etcdctl(self, *words: str) -> str:
        access = [f"--endpoints={self.url}", "--cacert=ca.crt", "--cert=tls.crt", "--key=tls.key", *PATIENT]
        self.box.run("etcdctl", [self.etcd.with_name("etcdctl"), *access, *words], 60)
        return self.box.log_path("etcdctl").read_text()

    def snapshot(self) -> bytes:
        self.etcdctl("snapshot", "save", "taken.db")
        return (self.box.directory / "taken.db").read_bytes()


@contextlib.contextmanager
def source(series: str = "3.5") -> Iterator[SourceEtcd]:
    with sandbox() as box:
        yield SourceEtcd(box, series)
