"""Real etcd members on loopback, and snapshots built from their disks."""

import base64
import contextlib
import http.client
import json
import secrets
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from runbook.drill import programs
from runbook.drill.sandbox import Sandbox, free_ports, sandbox
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.members.recovery import sources
from runbook.snapshots.members.recovery.disks import CopiedDisk

Json = dict[str, Any]


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Member:
    """One etcd. The sandbox ends it."""

    process: subprocess.Popen[bytes]

    def __init__(self, box: Sandbox, program: Path, name: str) -> None:
        self.box, self.program, self.name, self.data = box, program, name, box.directory / name
        # An address of its own, so that no other test's connection takes its ports while it is down.
        self.host = ".".join(["127", *(str(2 + secrets.randbelow(250)) for _ in range(3))])
        self.port, peer = free_ports(2)
        self.url, self.peer = f"http://{self.host}:{self.port}", f"http://{self.host}:{peer}"

    def start(self, cluster: Sequence[Member], *flags: str) -> None:
        urls = [f"--{flag}-client-urls={self.url}" for flag in ("listen", "advertise")]
        urls += [f"--{flag}-peer-urls={self.peer}" for flag in ("listen", "initial-advertise")]
        urls += [f"--initial-cluster={','.join(f'{m.name}={m.peer}' for m in cluster)}"]
        # Several members keep etcd's own second: with less, a busy machine causes elections, and those fail writes.
        pace = ["--heartbeat-interval=10", f"--election-timeout={50 if len(cluster) == 1 else 1000}"]
        argv = [self.program, f"--name={self.name}", f"--data-dir={self.data}", *urls, *pace, *flags]
        self.process = self.box.start(self.name, list(map(str, argv)))

    def wait(self) -> None:
        limit = time.monotonic() + 90
        while self.process.poll() is None and time.monotonic() < limit:
            with contextlib.suppress(OSError):
                if "header" in self.call("kv/range", key=b64("x")):
                    return
            time.sleep(0.02)
        raise AssertionError(self.box.log_path(self.name).read_text()[-2000:])

    def has_cluster_version(self) -> bool:
        """A new cluster serves before it has stored its version, by which a drill chooses its etcd."""
        with contextlib.closing(http.client.HTTPConnection(self.host, self.port, timeout=30)) as connection:
            connection.request("GET", "/version")
            said = json.load(connection.getresponse())
        return said["etcdcluster"].split(".")[:2] == said["etcdserver"].split(".")[:2]

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def call(self, path: str, **body: object) -> Json:
        """An answer without ``header`` is a refusal. Raises OSError."""
        with contextlib.closing(http.client.HTTPConnection(self.host, self.port, timeout=30)) as connection:
            try:
                connection.request("POST", f"/v3/{path}", json.dumps(body))
                answer: Json = json.loads(connection.getresponse().read())
            except (http.client.HTTPException, ValueError) as error:
                raise OSError from error
            return answer

    def put(self, key: str, value: str = "v") -> int:
        return int(self.call("kv/put", key=b64(key), value=b64(value))["header"]["revision"])

    def delete(self, key: str) -> int:
        return int(self.call("kv/deleterange", key=b64(key))["header"]["revision"])

    def state(self) -> tuple[int, int]:
        """Revision and hash."""
        answer = self.call("maintenance/hashkv")
        return int(answer["header"]["revision"]), answer["hash"]

    def keys(self) -> set[str]:
        pairs = self.call("kv/range", key=b64("\0"), range_end=b64("\0"), keys_only=True).get("kvs", ())
        return {base64.b64decode(pair["key"]).decode() for pair in pairs}

    def snapshot(self) -> Path:
        path = self.box.directory / f"{secrets.token_hex(4)}.db"
        argv = (self.program.with_name("etcdctl"), f"--endpoints={self.url}", "snapshot", "save", path)
        self.box.run("etcdctl", argv, 120)
        return path

    @contextlib.contextmanager
    def restored(self, *flags: str) -> Iterator[Member]:
        """Yield a new etcd that serves the snapshot of :func:`recover`. `snapshot status` runs bbolt's own check."""
        new, etcdutl = Member(self.box, self.program, f"r{secrets.token_hex(4)}"), self.program.with_name("etcdutl")
        self.box.run("etcdutl", [etcdutl, "snapshot", "status", "built.db"], 120)
        self.box.run("etcdutl", [etcdutl, "snapshot", "restore", "built.db", f"--data-dir={new.data}", *flags], 120)
        new.start([new])
        new.wait()
        yield new
        new.kill()
        shutil.rmtree(new.data)


@contextlib.contextmanager
def cluster(count: int = 1, series: str = "3.5", *flags: str) -> Iterator[list[Member]]:
    program = programs.find_etcd(None, series).path
    with sandbox() as box:
        members = [Member(box, program, f"m{number + 1}") for number in range(count)]
        for member in members:
            member.start(members, *flags)
        for member in members:
            member.wait()
        yield members


@contextlib.contextmanager
def disks_of(members: Sequence[Member]) -> Iterator[list[CopiedDisk]]:
    with contextlib.ExitStack() as held:
        disks = [held.enter_context(contextlib.closing(CopiedDisk(m.data, m.name))) for m in members]
        for disk in disks:
            disk.read_position()
        yield disks


def recover(members: Sequence[Member], until: object = "", base: Path | None = None, **how: Any) -> RecoveryReport:
    """Build ``built.db`` in the sandbox."""
    with disks_of(members) as disks, (members[0].box.directory / "built.db").open("w+b") as out:
        if base is None:
            return sources.build_from_members(
                disks, Recovery(how.pop("member", FRESHEST), until=str(until), **how), out
            )
        with base.open("rb") as file:
            return sources.build_from_snapshot(file, disks, Recovery(base=str(base), until=str(until), **how), out)


def notes_by_id(account: RecoveryReport) -> dict[str, Json]:
    return {note["id"]: note["data"] for note in account.notes}
