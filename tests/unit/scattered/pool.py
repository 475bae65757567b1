"""Snapshots, disks and shipped logs of real etcd members, each with the record of the writes that it has.

The cluster runs for a day. Then it gets a new CA, is restored with or without a bump, is rolled back, or is built anew.
Two clones are made of it, and at last it starts empty. Each step stands for an hour: the follower's clock says so, and
all Leases but one worker's.
"""

import contextlib
import json
import shutil
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from runbook.backup.follow.follower import Follower
from runbook.drill import programs
from runbook.drill.sandbox import sandbox
from runbook.plan.generation import REVISION_MARGIN, round_up_bump
from runbook.snapshots.stores.files import LocalStore
from tests.support import cluster_data, seeds
from tests.support.backup_plan import make_backup_plan
from tests.support.cron_backups import authority
from tests.support.following import LocalMember
from tests.support.members import Member
from tests.support.store import IDENTITY, PUBLIC

HOUR = 3600
OBJECTS = "/registry/configmaps/ledger/"
NAMESPACE, CONFIG = cluster_data.NAMESPACE.decode(), cluster_data.CONFIG.decode()
DEPLOYMENT = "/registry/deployments/default/shop"
OURS = ("first", "new-ca", "bumped", "unbumped", "rolled-back", "rebuilt")
"""The histories that have run on the cluster's hosts."""
LIFE = "life"
"""Begins the name of each history in ``lives``. Those have run on the cluster's hosts too."""
CLONES = ("clone", "clone-with-our-ca")
ROLLED_BACK_AFTER = 5
"""Hours for which the restore with a bump has run, if it is rolled back."""
WRONG_BY = (0, 600, HOUR, -HOUR, 12 * HOUR, 9600 * HOUR)


@dataclass(frozen=True, eq=False)
class State:
    """What etcd had acknowledged at one time. ``writes`` are the creations, changes and deletions of ``objects``."""

    history: str
    at: int
    revision: int
    writes: frozenset[str]
    objects: dict[str, str]
    home: Path
    """Has snapshot.db, and for some states each member's data directory."""
    earlier: frozenset[Path] = frozenset()
    """The homes of the states that have led to it."""

    def continues(self, other: State) -> bool:
        return other is self or other.home in self.earlier

    @property
    def snapshot(self) -> Path:
        return self.home / "snapshot.db"

    @property
    def has_disks(self) -> bool:
        return (self.home / "m1").exists()

    def __repr__(self) -> str:
        return f"{self.home.name} (revision {self.revision})"


@dataclass
class Pool:
    """``peers`` has the members' URLs by their names; "" for one on loopback. ``ca`` is the cluster's."""

    home: Path
    peers: dict[str, str]
    ca: str
    new_ca: str = field(default_factory=authority)
    now: int = field(default_factory=lambda: int(time.time()))
    states: dict[str, list[State]] = field(default_factory=dict)
    shipped: dict[Path, State] = field(default_factory=dict)
    """The follower's files, each with the state at which it was written."""
    loopback: dict[str, str] = field(default_factory=dict)
    """The peer URLs on which the members listen. They stay, so a restore by hand gives the members their old IDs."""

    @property
    def key(self) -> Path:
        """Decrypts the follower's files."""
        return self.home / "age.key"


class Writer:
    """Writes one history, which may go on from a restored state."""

    def __init__(self, pool: Pool, history: str, members: list[Member], restored: State | None) -> None:
        self.pool, self.history, self.members, self.etcd = pool, history, members, members[0]
        self.chance = seeds.random_for(history, 1)
        self.writes, self.objects = (set(restored.writes), dict(restored.objects)) if restored else (set(), {})
        self.earlier = {restored.home, *restored.earlier} if restored else set()
        self.store = pool.home / f"store-{history}"
        self.store.mkdir()
        plan = make_backup_plan(
            pool.home, name="prod", store={"url": self.store.as_uri()}, encrypt={"recipients": [PUBLIC]}
        )
        self.follower = Follower(plan, LocalStore(self.store), [LocalMember(plan, self.etcd.data, self.etcd)], str)

    def set_up(self, objects: dict[str, str], ca: str) -> None:
        name = "extension-apiserver-authentication"
        published = {"metadata": {"name": name, "namespace": "kube-system"}, "data": {"client-ca-file": ca}}
        for key, value in (objects | {f"/registry/configmaps/kube-system/{name}": json.dumps(published)}).items():
            self.etcd.put(key, value)

    def live(self, hours: range, renewals: int = 2) -> None:
        """In some hours, only Leases are written, or one object is deleted."""
        for hour in hours:
            at = self.pool.now - (41 - hour) * HOUR
            for _ in range(self.chance.choice((0, 1, 1, 2, 3, 5)) if hour else 12):
                self._write()
            self._renew("worker", at + self.chance.choice(WRONG_BY))
            for number in reversed(range(renewals)):
                revision = self._renew(f"node-{number % 2}", at - number)
            if hour % 5 == 3:
                assert "header" in self.etcd.call("kv/compaction", revision=revision - 1, physical=True)
            home = self.pool.home / f"{self.history}-{hour}"
            state = State(
                self.history, at, revision, frozenset(self.writes), dict(self.objects), home, frozenset(self.earlier)
            )
            self._keep(state, hour)
            self.earlier.add(home)

    def _write(self) -> None:
        name = f"{self.history}-{len(self.writes)}"
        verb = self.chance.choice(("create", "change", "delete")) if len(self.objects) > 8 else "create"
        key = OBJECTS + name if verb == "create" else self.chance.choice(sorted(self.objects))
        if verb == "delete":
            self.etcd.delete(key)
            del self.objects[key]
        else:
            metadata = {"name": key.removeprefix(OBJECTS), "namespace": "ledger"}
            self.objects[key] = json.dumps({"metadata": metadata, "data": {"write": name}})
            self.etcd.put(key, self.objects[key])
        self.writes.add(name)

    def _renew(self, name: str, at: int) -> int:
        spec = {"renewTime": f"{datetime.fromtimestamp(at, UTC):%Y-%m-%dT%H:%M:%S}.000000Z"}
        return self.etcd.put(f"/registry/leases/default/{name}", json.dumps({"metadata": {"name": name}, "spec": spec}))

    def _keep(self, state: State, hour: int) -> None:
        state.home.mkdir()
        shutil.move(self.etcd.snapshot(), state.snapshot)
        for member in self.members if hour % 3 == 2 else ():
            member.keys()  # waits until it has applied all writes
            member.state()  # commits the database
            copy_disk(member.data, state.home / member.name)
        self.pool.states.setdefault(self.history, []).append(state)
        if self.history in OURS or self.history.startswith(LIFE):
            with _clock(state.at + 2):
                self.follower.run_round()
            for file in sorted(self.store.iterdir()):
                self.pool.shipped.setdefault(file, state)


def copy_disk(source: Path, target: Path) -> None:
    subprocess.run(["cp", "-rT", "--sparse=always", source, target], check=True)


@contextlib.contextmanager
def _clock(at: int) -> Iterator[None]:
    clock = SimpleNamespace(time=lambda: at, sleep=time.sleep, now=lambda zone: datetime.fromtimestamp(at, zone))
    with contextlib.ExitStack() as held:
        for name in ("follower.time", "member.time", "chain.datetime"):
            held.enter_context(mock.patch(f"runbook.backup.follow.{name}", clock))
        yield


@contextlib.contextmanager
def start_writer(pool: Pool, history: str, restored: State | None = None, *flags: str) -> Iterator[Writer]:
    program = programs.find_etcd(None, "3.5").path
    with sandbox() as box:
        members = [Member(box, program, name) for name in (pool.peers if history in OURS else ["m1"])]
        is_at_home = history not in (*CLONES, "foreign")
        for m in members if is_at_home else ():
            m.peer = pool.loopback.setdefault(m.name, m.peer)
        urls = {m.name: (is_at_home and pool.peers[m.name]) or m.peer for m in members}
        token = "etcd-cluster" if history == "unbumped" else history
        initial = ",".join(f"{name}={url}" for name, url in urls.items())
        for m in members:
            own = (f"--initial-cluster={initial}", f"--initial-advertise-peer-urls={urls[m.name]}")
            if restored:
                where = (f"--name={m.name}", f"--data-dir={m.data}", f"--initial-cluster-token={token}")
                words = ("snapshot", "restore", restored.snapshot, *where, *own, *flags)
                box.run("etcdutl", [program.with_name("etcdutl"), *words], 120)
            m.start(members, *own, "--heartbeat-interval=100", "--election-timeout=2000")
        for m in members:
            m.wait()
        yield Writer(pool, history, members, restored)


def begin_pool(home: Path, peers: dict[str, str], ca: str = "") -> Pool:
    """Return a pool without states."""
    pool = Pool(home, peers, ca or authority())
    pool.key.touch(0o600)
    pool.key.write_text(str(IDENTITY))
    return pool


def usual_objects() -> dict[str, str]:
    return {NAMESPACE: cluster_data.namespace_json(), CONFIG: "{}", DEPLOYMENT: "{}"}


def make(home: Path, peers: dict[str, str] | None = None, ca: str = "", objects: dict[str, str] | None = None) -> Pool:
    """Make a pool in an empty directory. The cluster begins with these ``objects``."""
    pool = begin_pool(home, peers or dict.fromkeys(("m1", "m2", "m3"), ""), ca)
    usual = usual_objects()
    with start_writer(pool, "first") as writer:
        writer.set_up(objects or usual, pool.ca)
        writer.live(range(24))
        writer.history = "new-ca"
        writer.set_up({}, pool.new_ca)
        writer.live(range(24, 30))
    first = pool.states["first"]
    with start_writer(pool, "bumped", first[14], "--bump-revision=1000000000", "--mark-compacted") as writer:
        writer.live(range(24, 34))
    with start_writer(pool, "unbumped", first[19]) as writer:
        writer.live(range(24, 34))
    bump = round_up_bump(pool.states["bumped"][ROLLED_BACK_AFTER - 1].revision + REVISION_MARGIN - first[-1].revision)
    with start_writer(pool, "rolled-back", first[-1], f"--bump-revision={bump}", "--mark-compacted") as writer:
        writer.live(range(24 + ROLLED_BACK_AFTER, 34))
    with start_writer(pool, "rebuilt") as writer:
        anew = cluster_data.namespace_json("rebuilt", pool.now - 17 * HOUR - 600)
        writer.set_up((objects or usual) | {NAMESPACE: anew}, pool.ca)
        writer.live(range(24, 30))
    with start_writer(pool, "clone", first[17], "--bump-revision=1000000000", "--mark-compacted") as writer:
        writer.set_up({}, authority())
        writer.live(range(36, 41))
    with start_writer(pool, "clone-with-our-ca", first[-1]) as writer:
        writer.live(range(36, 41), renewals=30)
    with start_writer(pool, "empty") as writer:
        writer.set_up({NAMESPACE: cluster_data.namespace_json("started-empty", pool.now - 7 * HOUR - 600)}, pool.ca)
        writer.live(range(34, 37), renewals=30)
        writer.etcd.put(DEPLOYMENT, "{}")
        writer.live(range(37, 41), renewals=30)
    with start_writer(pool, "foreign") as writer:
        writer.set_up(usual | {NAMESPACE: cluster_data.namespace_json(cluster_data.OTHER_UID)}, authority())
        writer.live(range(5, 41, 11), renewals=50)
    return pool
