"""The disks of one real cluster of three, at several points of its life."""

import contextlib
import copy
import http.client
import json
import shutil
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from runbook.drill import programs
from runbook.drill.sandbox import Sandbox, sandbox
from tests.integration.damage.writer import Truth, Writer, b64
from tests.support.members import Member

DATABASE = "member/snap/db"
NEVER_ACKNOWLEDGED = b"/registry/pods/never/"
BLOCK = 1 << 16
FLAGS = (
    "--unsafe-no-fsync",  # a killed process loses nothing that it has written
    "--heartbeat-interval=50",
    "--election-timeout=600",
    "--strict-reconfig-check=false",  # or etcd makes each new member wait for five seconds
    "--snapshot-count=30",
    "--backend-batch-limit=8",  # many commits, and a killed member's database is behind its log
    "--backend-batch-interval=5s",
    "--log-level=warn",
)


@dataclass(frozen=True)
class Disk:
    """A copy of a data directory. It has all writes up to ``revision``."""

    name: str
    path: Path
    revision: int

    @property
    def logs(self) -> list[str]:
        return sorted(f"member/wal/{path.name}" for path in self.path.glob("member/wal/*.wal"))

    def read(self, file: str) -> bytes:
        return written(self.path / file)


@dataclass
class Corpus:
    """Three undamaged disks. ``earlier`` has copies of each from while it ran, the oldest first.

    The logs have the requests of all revisions above ``logged_after``. ``strangers`` are disks of the same members
    with another history, by their kind of damage.
    """

    series: str
    name: str
    truth: Truth
    disks: list[Disk]
    earlier: dict[str, list[Disk]]
    logged_after: int
    strangers: list[tuple[str, Disk]] = field(default_factory=list)


def written(path: Path) -> bytes:
    """A file's content; of a log, without most of the zeros that etcd has allocated for later."""
    if path.suffix != ".wal":
        return path.read_bytes()
    blocks = []
    with path.open("rb") as file:
        while block := file.read(BLOCK):
            blocks.append(block)
            if block == bytes(len(block)):
                break
    return b"".join(blocks)


def write_sparse(path: Path, data: bytes, size: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file:
        file.write(data)
        file.truncate(size)


def until(holds: Callable[[], object]) -> None:
    limit = time.monotonic() + 120
    while time.monotonic() < limit:
        with contextlib.suppress(OSError, KeyError):
            if holds():
                return
        time.sleep(0.02)
    raise AssertionError("etcd did not get there in two minutes")


class ClusterDriver:
    """Runs the cluster. Each method that returns a corpus leaves all members stopped."""

    def __init__(self, box: Sandbox, series: str, home: Path, seed: int) -> None:
        self.box, self.series, self.home, self.copies = box, series, home, 0
        self.members = [Member(box, programs.find_etcd(None, series).path, name) for name in ("m1", "m2", "m3")]
        self.writer = Writer(self.members[0], seed)
        self.running: list[Member] = []
        self.reached: dict[str, int] = {}
        self.earlier: dict[str, list[Disk]] = {member.name: [] for member in self.members}
        self.logged_after = 0

    def grow(self) -> None:
        """As kubeadm does: the first member starts alone, and each other one joins as a learner."""
        first = self.members[0]
        self.start([first], cluster=[first])
        for member in self.members[1:]:

            def listed(member: Member = member) -> dict:
                found = first.call("cluster/member/list")["members"]
                return next((one for one in found if one["peerURLs"] == [member.peer]), {})

            def add(member: Member = member) -> dict:
                first.call("cluster/member/add", peerURLs=[member.peer], isLearner=True)
                return listed()

            def promote() -> bool:
                first.call("cluster/member/promote", ID=listed()["ID"])
                return not listed().get("isLearner")

            until(add)
            member.start([*self.running, member], *FLAGS, "--initial-cluster-state=existing")
            until(promote)
            member.wait()
            self.running.append(member)
        first.call("cluster/member/add", peerURLs=[first.peer])  # etcd rejects this, but it stays in the log

    def start(self, members: Sequence[Member], *flags: str, cluster: Sequence[Member] = ()) -> None:
        for member in members:
            member.start(cluster or self.members, *FLAGS, *flags)
        self.running += members
        for member in members:
            member.wait()
        self.writer.member = self.running[-1]

    def stop(self, members: Sequence[Member], *, kill: bool = True) -> None:
        self._catch_up()
        for member in list(members):
            if kill:
                member.kill()
            else:
                member.process.terminate()
                member.process.wait()
            self.running.remove(member)

    def work(self, rounds: int) -> None:
        """Write, and copy the running members after each round. Each fourth round compacts."""
        for number in range(rounds):
            self.writer.write(12)
            if number % 4 == 2:
                self.writer.compact(25)
            self._catch_up()
            for member in self.running:
                self.earlier[member.name].append(self.copy(member))
        for _ in range(5):  # a deletion would commit the database
            self.writer.swap(b"/registry/pods/default/at-%d" % self.writer.truth.revision, 0)

    def copy(self, member: Member) -> Disk:
        self.copies += 1
        disk = Disk(member.name, self.home / f"{self.copies}-{member.name}", self.reached[member.name])
        for file in member.data.glob("member/*/*"):
            with contextlib.suppress(FileNotFoundError):  # etcd removes old files
                if file.suffix in ("", ".wal", ".snap"):
                    data = written(file)
                    while data != (data := written(file)):
                        pass
                    size = file.stat().st_size if file.suffix == ".wal" else len(data)
                    write_sparse(disk.path / file.relative_to(member.data), data, size)
        return disk

    def end(self, name: str, *, kill: bool = True) -> Corpus:
        self.writer.confirm()
        self.stop(self.running, kill=kill)
        disks = [self.copy(member) for member in self.members]
        truth, earlier = copy.deepcopy((self.writer.truth, self.earlier))
        return Corpus(self.series, name, truth, disks, earlier, self.logged_after)

    def _catch_up(self) -> None:
        for member in self.running:
            member.wait()  # a linearizable read
            self.reached[member.name] = self.writer.truth.revision

    def killed(self) -> Corpus:
        self.grow()
        self.work(8)
        return self.end("killed")

    def stopped(self) -> Corpus:
        self.start(self.members)
        self.work(3)
        return self.end("stopped", kill=False)

    def two_files(self) -> tuple[Corpus, int]:
        """Also returns the last revision in the first file."""
        self.start(self.members)
        while not all(len(list(member.data.glob("member/wal/*.wal"))) > 1 for member in self.members):
            # Small steps at the end, so that the second file stays small.
            self.writer.fill_log(min(1_400_000, max(10_000, self._room() - 20_000)))
            self._catch_up()
        first = self.writer.truth.revision
        self.writer.write(70)  # two of etcd's snapshots, after which it needs only the second file
        return self.end("two files"), first

    def _room(self) -> int:
        """Bytes until the fullest of the first files is full."""
        rooms = []
        for member in self.members:
            with min(member.data.glob("member/wal/*.wal")).open("rb") as file:
                low, high = 0, 64_000_000 // 4096
                while low < high:
                    file.seek((middle := (low + high) // 2) * 4096)
                    low, high = (middle + 1, high) if any(file.read(4096)) else (low, middle)
            rooms.append(64_000_000 - low * 4096)
        return min(rooms)

    def purged(self) -> Corpus:
        self.start(self.members, "--max-wals=1")
        until(lambda: all(len(list(member.data.glob("member/wal/*.wal"))) == 1 for member in self.members))
        self.work(4)
        return self.end("purged")

    def lagging(self) -> Corpus:
        self.start(self.members)
        self.work(1)
        self.stop(self.members[:1])
        self.work(6)
        return self.end("lagging")

    def caught_up(self) -> Corpus:
        """A leader that was restarted has no entries before its snapshot. So it sends m1 its database."""
        self.start(self.members[1:])
        self.start(self.members[:1])
        self.work(2)
        return self.end("caught up", kill=False)

    def deposed(self) -> Corpus:
        """The old leader has entries that were never committed, and more of them than the next term has."""
        self.start(self.members)
        self.work(1)
        leader = self._leader()
        others = [member for member in self.members if member is not leader]
        self.stop(others)
        with contextlib.ExitStack() as held:
            for number in range(12):
                client = held.enter_context(contextlib.closing(http.client.HTTPConnection(leader.host, leader.port)))
                client.request("POST", "/v3/kv/put", json.dumps({"key": b64(NEVER_ACKNOWLEDGED + b"%d" % number)}))
            time.sleep(0.3)
            leader.kill()
        self.running = []
        self.start(others)
        self.writer.write(3)
        return self.end("deposed leader")

    def _leader(self) -> Member:
        status = {member: member.call("maintenance/status") for member in self.running}
        leaders = (member for member, said in status.items() if said.get("leader") == said["header"]["member_id"])
        return next(leaders, self.running[0])

    def restored(self, base: Corpus, name: str, bump: int) -> Corpus:
        """Restore m1 by hand, and let the others join. With the default token, the cluster gets its old ID."""
        first, truth = self.members[0], copy.deepcopy(base.truth)
        self._wipe()
        argv = [first.program.with_name("etcdutl"), "snapshot", "restore", base.disks[0].path / DATABASE]
        argv += ["--skip-hash-check", "--name=m1", f"--data-dir={first.data}", f"--initial-cluster=m1={first.peer}"]
        argv += [f"--initial-advertise-peer-urls={first.peer}"]
        self.box.run("etcdutl", [*argv, *([f"--bump-revision={bump}", "--mark-compacted"] if bump else [])], 120)
        truth.revision += bump
        self.writer.truth, self.writer.leases, self.writer.compacted = truth, [], truth.revision
        self.logged_after = truth.revision
        self.grow()
        self.work(4)
        return self.end(name)

    def started_empty(self, writes: Sequence[int]) -> list[Disk]:
        """m1 has lost its data, and starts a cluster of its own with its old IDs."""
        first, disks = self.members[0], []
        self._wipe()
        self.writer = Writer(first, 0)
        self.start([first], cluster=[first])
        for count in writes:
            for number in range(count):
                self.writer.put(b"/registry/leases/default/%d" % (number % 10))
            self._catch_up()
            disks.append(self.copy(first))
        self.stop([first])
        return disks

    def _wipe(self) -> None:
        for member in self.members:
            shutil.rmtree(member.data, ignore_errors=True)
            self.earlier[member.name] = []


def corpora(series: str, home: Path, seed: int = 0) -> list[Corpus]:
    """Run a cluster, and keep its disks in ``home``."""
    with sandbox() as box:
        driver = ClusterDriver(box, series, home, seed)
        killed, stopped = driver.killed(), driver.stopped()
        two_files, driver.logged_after = driver.two_files()
        old = [killed, stopped, two_files, driver.purged(), driver.lagging(), driver.caught_up(), driver.deposed()]
        new = [driver.restored(stopped, "restored", 1_000_000), driver.restored(stopped, "restored, no bump", 0)]
        empty = driver.started_empty([3, killed.truth.revision + 20])
    for corpus in new:
        corpus.strangers += [("before a restore", disk) for before in (stopped, old[-1]) for disk in before.disks]
    for corpus in (*old, *new):
        corpus.strangers += [("wiped", replace(disk, revision=0)) for disk in empty]
    return [*old, *new]


def only_member(series: str, home: Path, seed: int = 0) -> Corpus:
    """Run a cluster of one, whose disk has no second copy."""
    with sandbox() as box:
        driver = ClusterDriver(box, series, home, seed)
        driver.members = driver.members[:1]
        driver.start(driver.members)
        driver.work(8)
        return driver.end("only member")
