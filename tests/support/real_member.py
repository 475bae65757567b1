"""A real etcd member whose files a test reads."""

import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from runbook.lab import toolchain
from runbook.plan.step import Result
from runbook.restore import scripts, set_aside_data
from runbook.snapshots.etcd_files.wal.reader import WalReader
from runbook.snapshots.etcd_files.wal.source import ReplaySource, source_of
from runbook.snapshots.etcd_files.wal.summary import Log
from tests.support.local_databases import read_database
from tests.support.local_hosts import LocalHosts
from tests.support.series import EVERY


@pytest.fixture(params=EVERY)
def programs(request: pytest.FixtureRequest) -> dict[str, Path]:
    return toolchain.ensure("" if request.param == "3.5" else request.param).programs


@dataclass
class SocketMember:
    """One etcd on Unix sockets, in a directory of its own."""

    programs: dict[str, Path]
    home: Path
    wal: str = ""
    process: subprocess.Popen[bytes] | None = None
    written: list[str] = field(default_factory=list)

    @property
    def data(self) -> Path:
        return self.home / "data"

    @property
    def logs(self) -> Path:
        return Path(self.wal) if self.wal else self.data / "member/wal"

    def start(self, *flags: str) -> None:
        self.home.mkdir(exist_ok=True)
        argv = [str(self.programs["etcd"]), "--name=m1", f"--data-dir={self.data}", "--log-level=error", *flags]
        argv += [f"--listen-{kind}-urls=unix://{kind}:1" for kind in ("client", "peer")]
        argv += ["--advertise-client-urls=unix://client:1", "--initial-advertise-peer-urls=unix://peer:1"]
        argv += ["--initial-cluster=m1=unix://peer:1", *([f"--wal-dir={self.wal}"] if self.wal else [])]
        with (self.home / "log").open("ab") as log:
            self.process = subprocess.Popen(argv, cwd=self.home, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        for _ in range(100):
            if self.ctl("endpoint", "health", check=False).returncode == 0:
                return
            time.sleep(0.1)
        raise AssertionError((self.home / "log").read_text()[-2000:])

    def ctl(self, *argv: str, check: bool = True, user: str = "") -> subprocess.CompletedProcess[str]:
        words = [str(self.programs["etcdctl"]), "--endpoints=unix://client:1", "--command-timeout=10s"]
        words += [f"--user={user}", "--dial-timeout=30s"] if user else []  # bcrypt is slow on a busy machine
        return subprocess.run([*words, *argv], cwd=self.home, capture_output=True, text=True, check=check, timeout=60)

    def write(self, count: int, size: int = 20, prefix: str = "/k/") -> None:
        """So many acknowledged writes: one transaction each, from one etcdctl."""
        for _ in range(count):
            key = f"{prefix}{len(self.written):05d}"
            self.ctl("put", key, "v" * size)
            self.written.append(key)

    def status(self) -> dict[str, int]:
        found = json.loads(self.ctl("endpoint", "status", "-w", "json").stdout)[0]["Status"]
        return {"index": found["raftIndex"], "term": found["raftTerm"], **found["header"]}

    def kill(self, how: int = signal.SIGKILL) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(how)
            self.process.wait(30)

    def read(self, **how: int) -> Log:
        reader = WalReader(sink=None, **how)
        for file in sorted(self.logs.glob("*.wal")):
            reader.begin(file.name)
            with file.open("rb") as open_:
                while reader.feed(piece := open_.read(1 << 20)) and piece:
                    pass
            reader.finish()
        return reader.log()

    def applied(self) -> int:
        return read_database(LocalHosts(), str(self.data)).applied

    def source(self, log: Log, **how: bool) -> ReplaySource:
        return source_of(
            log,
            applied=self.applied(),
            data=str(self.data),
            wal=self.wal,
            work=str(self.home / ".work"),
            out=str(self.home / "old.db"),
            server=str(self.programs["etcd"]),
            **how,
        )

    def words(self, source: ReplaySource, seconds: int = 60) -> list[str]:
        """The command as ``procedure.take`` makes it."""
        return [
            *("sh", "-c", scripts.TAKE_SOURCE, "runbook", source.data, source.wal, source.work, source.out),
            *(source.server, str(self.programs["etcdctl"]), str(source.index), str(source.quota), source.file),
            *(str(source.offset), source.record, "yes" if source.gently else "no", str(seconds), "yes", *source.beyond),
        ]

    def take(self, source: ReplaySource, code: int = 0) -> str:
        # what a host's own environment must not change
        env = {**os.environ, "ETCD_DATA_DIR": "/nowhere", "ETCDCTL_USER": "x:y", "ETCD_UNSAFE_NO_FSYNC": "maybe"}
        done = subprocess.run(self.words(source), capture_output=True, text=True, env=env, timeout=120, check=False)
        assert done.returncode == code, done.stderr
        return done.stderr

    def figures(self, source: ReplaySource) -> set_aside_data.SnapshotStats:
        words = ["sh", "-c", scripts.SOURCE_FIGURES, "runbook", str(self.programs["etcdutl"]), source.out]
        return set_aside_data.parse_snapshot_stats(
            Result(0, subprocess.run(words, capture_output=True, text=True, check=True).stdout)
        )

    def kept(self, source: ReplaySource) -> set[str]:
        """The keys that a member restored from the snapshot serves."""
        again = SocketMember(self.programs, self.home / "again")
        shutil.rmtree(again.home, ignore_errors=True)
        again.home.mkdir()
        utl = [str(self.programs["etcdutl"]), "snapshot", "restore", source.out, "--data-dir", str(again.data)]
        utl += ["--name", "m1", "--initial-cluster", "m1=unix://peer:1"]
        utl += ["--initial-advertise-peer-urls", "unix://peer:1", "--bump-revision", "1000", "--mark-compacted"]
        subprocess.run(utl, capture_output=True, check=True, timeout=60)
        again.start()
        try:
            found = again.ctl("get", "--prefix", "/", "--keys-only").stdout.split()
            return set(found)
        finally:
            again.kill()


@pytest.fixture
def member(programs: dict[str, Path], tmp_path: Path) -> Iterator[SocketMember]:
    one = SocketMember(programs, tmp_path / "m1")
    try:
        yield one
    finally:
        one.kill()
