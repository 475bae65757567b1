"""The driver's back end for `init` and `triage`, on machines that only answer questions."""

import shutil
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import pytest

from runbook.hosts.upload import SourceError
from runbook.plan.step import Target
from runbook.plan.transport import Claim
from runbook.snapshots.stores.files import LocalStore
from tests.support.discovered_hosts import Machine, Machines, cluster
from tests.support.driver.base import TypedCommand
from tests.support.driver.in_process import InProcessDriver
from tests.support.healthy_cluster import DB
from tests.support.patching import everywhere

ALL = [w for ip in ("10.0.1.10", "10.0.1.11", "10.0.1.12") for w in ("--host", f"root@{ip}")]


class Disk:
    """In place of ``HostDisk``. ``files`` are by address and path."""

    def __init__(self, files, downloads, n):
        self.files, self.downloads, self.host = files, downloads, n.node.host

    def download_keys(self, path, prefixes, out):
        self.downloads.append(self.host)
        if (self.host, path) not in self.files:
            raise SourceError("the connection was lost")
        out.write(self.files[self.host, path])
        out.flush()

    def close(self):
        pass


class DiscoveryDriver(InProcessDriver):
    """A person without a plan. ``machines`` answer, ``files`` are on their disks, and ``asked`` are the hosts."""

    def __init__(self, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(home)
        self.machines = cluster()
        self.asked: list[Target] = []
        self.files: dict[tuple[str, str], bytes] = {}
        self.downloads: list[str] = []
        self.key, self.known, self.out = home / "key", home / "known_hosts", home / "plan.yaml"
        self.key.write_text("-----BEGIN OPENSSH PRIVATE KEY-----\n")
        self.known.touch()
        shutil.copy(DB, home / "etcd.db")
        (home / "etcd.db").chmod(0o600)
        everywhere(monkeypatch, "runbook.hosts.parallel.connect", self.connect)
        monkeypatch.setattr(
            "runbook.triage.plan_writing.stored_nodes.HostDisk", partial(Disk, self.files, self.downloads)
        )
        monkeypatch.setattr("runbook.snapshots.stores.schemes.host.HostStore", self.store)
        monkeypatch.chdir(home)

    def store(self, _, node: str, directory: str) -> LocalStore:
        """A host's files are below its name."""
        files = LocalStore(self.home / f"{node}{directory}")
        files.url = f"host://{node}{directory}"
        return files

    def connect(self, targets: Sequence[Target], claim: Claim) -> Machines:
        assert claim == Claim(0)
        self.asked = list(targets)
        by_host = {address: m for m in self.machines for address in (m.ip, m.alias)}
        return Machines({t.name: by_host.get(t.node.host, Machine("x", up=False)) for t in targets})

    def init(self, *args: str, code: int = 0) -> TypedCommand:
        files = ["--identity-file", str(self.key), "--known-hosts-file", str(self.known)]
        return self.runbook("init", *args, *files, code=code)


@pytest.fixture
def responder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> DiscoveryDriver:
    return DiscoveryDriver(tmp_path, monkeypatch)
