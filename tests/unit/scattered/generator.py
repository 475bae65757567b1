"""Scatter copies from the pool over hosts and a named directory. Nothing here knows how triage chooses.

One lie is left out: new data amid a script's old files, with both their kind of name and their time. Only reading
every backup would show it.
"""

import gzip
import os
import zlib
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path

from tests.support import seeds
from tests.support.cron_backups import tar
from tests.unit.scattered.pool import CLONES, HOUR, OURS, ROLLED_BACK_AFTER, Pool, State, copy_disk

NAMED = "named"
"""Stands in the place of a host for the responder's directory."""
DATA = "var/lib/etcd/member"
PLACES = ("var/backups/etcd", "var/backups", "opt/backup", "backup/k8s/prod", "root/etcd-backup", "var/lib/etcd/backup")
FOLDERS = ("", "", "", "old/", "daily/", "cp1/etcd/")
ASIDE = (f"{DATA}.bak", "var/lib/etcd.old/member", "root/etcd-copy/member", "var/backups/etcd-2099-01-01/member")
SCRIPTS = (
    *("etcd-%Y-%m-%d_%H%M%S.db", "snapshot-%d-%m-%Y_%H%M.db", "etcd-%m-%d-%Y-%H.db", "etcd-%d%m%y%H%M.db"),
    *("etcd_%Y-%m-%d_%I-%M%p.db", "snap-{seconds}.db", "etcd.db.{age}", "etcd-%a-%H.db", "%Y/%m/%d/%H/snapshot.db"),
)
BY_HAND = ("etcd-before-upgrade.db", "snapshot-latest.db", "etcd-old.bak", "etcd-2099-01-01.db", "snap-2019-03-01.db")
PACKERS = {"": bytes, ".gz": lambda data: gzip.compress(data, 1), ".tar": lambda data: tar({"etcd.db": data})}


def flipped(data: bytes) -> bytes:
    """Flip a bit that counts. In a gzip file, some only make it copy the same bytes from another place."""
    for at in range(len(data) // 3, len(data)):
        changed = data[:at] + bytes([data[at] ^ 1]) + data[at + 1 :]
        try:
            gzip.decompress(changed)
        except gzip.BadGzipFile, EOFError, zlib.error:
            return changed
    raise ValueError("no bit of this file counts")


DAMAGE = {"cut": lambda data: data[: len(data) // 3], "zero": lambda _: b"", "flipped": flipped}


@dataclass(frozen=True)
class Placed:
    """A copy. Its ``path`` begins with the host. ``kind``: file, base, log, metadata, set-aside or member."""

    path: str
    kind: str
    state: State
    written: int = 0
    flaw: str = ""
    """A key of DAMAGE; or raw (no checksum), no-log, orphan (a segment after damage), denied or missing."""
    exposed: bool = False
    origin: Path | None = None

    @property
    def host(self) -> str:
        return self.path.partition("/")[0]

    @property
    def is_disk(self) -> bool:
        return self.kind in ("member", "set-aside")

    def __repr__(self) -> str:
        late = f"{(self.written - self.state.at) / HOUR:+.1f} h" if self.written else ""
        return " ".join(filter(None, (self.path, repr(self.state), late, self.flaw, "exposed" if self.exposed else "")))

    def write(self, home: Path) -> None:
        path = home / self.path
        path.parent.mkdir(parents=True, exist_ok=True)
        if self.is_disk:
            path.mkdir()
            for part in ("snap",) if self.flaw == "no-log" else ("snap", "wal"):
                copy_disk(self.state.home / self.host / "member" / part, path / part)
            if self.flaw in DAMAGE:
                (path / "snap/db").write_bytes(DAMAGE[self.flaw]((path / "snap/db").read_bytes()))
        else:
            data = (self.origin or self.state.snapshot).read_bytes()
            data = PACKERS.get(path.suffix, bytes)(data[:-32] if self.flaw == "raw" else data)
            path.write_bytes(DAMAGE.get(self.flaw, bytes)(data))
            os.utime(path, (self.written, self.written))
        if self.exposed and os.geteuid() == 0:
            os.chown(path, 4711, 4711)
        elif self.exposed:
            path.chmod(0o777)


@dataclass
class Scene:
    """``given`` is the path for ``--snapshot``. ``reset`` is a host after `kubeadm reset`."""

    placed: dict[str, Placed] = field(default_factory=dict)
    given: str = ""
    reset: str = ""
    has_new_ca: bool = False
    has_lies: bool = False
    """Whether a name or a file's time says nothing of its content, or something false."""
    line: list[State] = field(default_factory=list)
    """The states that the cluster has gone through."""
    named: Placed | None = None
    """The one copy that ``given`` means, if it lies where no search looks."""
    other_files: dict[str, bytes] = field(default_factory=dict)
    """Files that are not snapshots."""
    has_key: bool = True

    @property
    def member(self) -> Placed | None:
        """The member that still has data of the cluster."""
        return next((one for one in self.placed.values() if one.kind == "member" and one.state.history in OURS), None)

    @property
    def has_one_history(self) -> bool:
        states = [one.state for one in self.placed.values() if one.state.history in (*OURS, *CLONES)]
        last = max(states, key=lambda state: state.at)
        return last.history in OURS and all(last.continues(state) for state in states)

    @property
    def usable(self) -> list[Placed]:
        ours = [one for one in self.placed.values() if one.state.history in OURS and one.kind != "metadata"]
        if member := self.member:  # its UID shows which cluster is meant
            ours = [one for one in ours if (one.state.history == "rebuilt") == (member.state.history == "rebuilt")]
        return [one for one in ours if one.flaw in ("", "raw", "no-log")]

    @property
    def eligible(self) -> list[Placed]:
        """The copies that triage may choose by itself."""
        trusted = (one for one in self.usable if one.host == NAMED or not one.exposed)
        if self.has_new_ca and not self.member:
            trusted = (one for one in trusted if one.state.history == "new-ca")
        return [one for one in trusted if one.flaw != "raw" and one.host != self.reset]

    @property
    def best(self) -> Placed | None:
        return max(self.eligible, key=lambda one: (one.state.at, one.kind != "log"), default=None)

    @property
    def needs_a_person(self) -> bool:
        """A file was named, all named files are corrupt, histories compete, or triage may not choose the best copy."""
        if not (best := self.best) or self.given in self.placed:
            return True
        named = [one for one in self.placed.values() if one.host == NAMED and one.kind != "metadata"]
        if named and all(one.flaw in DAMAGE for one in named):
            return True
        return any(one.state.writes - best.state.writes for one in self.usable)

    def __str__(self) -> str:
        shown = (repr(one) for one in self.placed.values() if one.kind != "metadata")
        facts = f"reset: {self.reset or None}; new CA: {self.has_new_ca}; key: {self.has_key}"
        return "\n".join((f"--snapshot: {self.given or None}; {facts}", *shown, *self.other_files))


class _Generator:
    def __init__(self, pool: Pool, seed: int) -> None:
        self.pool, self.chance, self.scene = pool, seeds.random_for("scattered", seed), Scene()
        self.hosts = list(pool.peers)
        self.line = list(pool.states["first"])
        self.is_tidy = seed % 5 == 0  # one history, and no file that was copied or made by hand
        simulation = self.one_of("", "", "new-ca") if self.is_tidy else self.one_of("", "", "", "", *OURS[1:])
        if simulation == "rolled-back":
            self.line += pool.states["bumped"][:ROLLED_BACK_AFTER]
        if simulation:
            self.line += pool.states[simulation][: self.chance.randint(1, 10)]
        self.scene.line = self.line
        self.scene.has_new_ca = simulation == "new-ca"
        self.empty = pool.states["empty"][: self.one_of(0, 0, 0, 1, 2, 5, 7)]
        self.scene.given = self.one_of("", NAMED)
        if len(self.hosts) > 1 and self.sometimes():
            self.scene.reset = "m2"

    def one_of(self, *choices):
        return self.chance.choice(choices)

    def sometimes(self, share: float = 0.1) -> bool:
        return self.chance.random() < share

    def add(self, one: Placed) -> None:
        self.scene.placed.setdefault(one.path, one)

    def directory(self) -> str:
        if self.scene.given and self.sometimes(0.6):
            return f"{NAMED}/{self.one_of(*FOLDERS)}"
        return f"{self.one_of(*self.hosts)}/{self.one_of(*PLACES)}/"

    def name(self, script: str, at: int, age: int = 0) -> str:
        return datetime.fromtimestamp(at, UTC).strftime(script).format(seconds=at, age=age)

    def cron_job(self, script: str) -> None:
        """It may have stopped early, have gone on into the empty cluster, or be another cluster's."""
        states = [*self.line, *self.empty] if self.sometimes(0.4) else self.line[: -self.chance.randint(1, 12)]
        states = self.pool.states[self.one_of("foreign", *CLONES)] if self.sometimes(0.2) else states
        script = self.directory() + script + self.one_of("", "", *PACKERS)
        zone, was_copied, exposed = self.one_of(0, 0, -8, 9) * HOUR, self.sometimes(0.3), self.sometimes()
        was_copied = was_copied and not self.is_tidy
        self.scene.has_lies |= was_copied or not ("%Y" in script or "{seconds}" in script)
        for age, state in enumerate(states[:: -self.one_of(1, 1, 2, 3)][: self.one_of(1, 2, 3, 5, 10, 16)]):
            written = self.pool.now - self.chance.randrange(60) if was_copied else state.at + 5
            flaw = self.one_of(*DAMAGE) if self.sometimes(0.05 if age else 0.25) else ""
            self.add(Placed(self.name(script, state.at + 3 + zone, age), "file", state, written, flaw, exposed))
        for _ in range(0 if self.is_tidy else self.one_of(0, 0, 0, 1, 2)):  # any data under a name of this script
            at = self.pool.now + self.one_of(-9600, -1, 0, 9600) * HOUR
            state = self.one_of(*self.line)
            self.scene.has_lies = True
            self.add(Placed(self.name(script, at, 99), "file", state, self.one_of(state.at + 5, self.pool.now)))

    def file_by_hand(self) -> None:
        state = self.one_of(*self.line, *self.line[-4:], *self.empty, *self.pool.states["foreign"])
        self.scene.has_lies = True
        at_work = f"{self.one_of(*self.hosts)}/{self.one_of('root', 'tmp', 'opt')}/"
        path = (at_work if self.sometimes(0.2) else self.directory()) + self.one_of(*BY_HAND)
        written = self.one_of(state.at + 5, self.pool.now, self.pool.now - 9600 * HOUR, self.pool.now + 9600 * HOUR)
        flaw = self.one_of("raw", "raw", *DAMAGE) if self.sometimes(0.2) else ""
        self.add(Placed(path, "file", state, written, flaw, self.sometimes(0.15)))

    def store(self) -> None:
        """The last snapshots of runbook, perhaps with their logs, and perhaps with one bad file."""
        directory, states = self.directory(), self.line[: len(self.line) - self.one_of(0, 0, 1, 3, 8)]
        files = {file: state for file, state in self.pool.shipped.items() if state in states}
        bases = [file for file in files if file.name.endswith(".age")][-self.one_of(1, 2, 3) :]
        has_log, was_copied, exposed = self.sometimes(0.7), self.sometimes(0.3), self.sometimes(0.05)
        for base in bases:
            own = [file for file in files if file.name.startswith(base.name) and file != base]
            log = [file for file in own if file.suffix != ".json" and has_log]
            bad, flaw = self.one_of(base, *log) if self.sometimes(0.2) else None, ""
            kinds = {file: "metadata" for file in own if file.suffix == ".json"} | {base: "base"}
            for file, kind in (kinds | dict.fromkeys(log, "log")).items():
                flaw = self.one_of(*DAMAGE) if file == bad else flaw and "orphan"
                written = self.pool.now if was_copied else files[file].at + 5
                self.add(Placed(directory + file.name, kind, files[file], written, flaw, exposed, file))

    def disk_state(self, states: list[State]) -> State:
        return self.one_of(*[one for one in states if one.has_disks][-5:])

    def set_aside(self, place: str) -> None:
        if self.sometimes(0.2):
            other = self.pool.states[self.one_of("empty", "foreign")]
            self.add(Placed(f"m1/{place}", "set-aside", self.disk_state(other)))
            return
        for host in self.chance.sample(self.hosts, self.one_of(1, 1, len(self.hosts))):
            flaw = self.one_of("no-log", "no-log", "zero") if self.sometimes(0.2) else ""
            self.add(Placed(f"{host}/{place}", "set-aside", self.disk_state(self.line), 0, flaw, self.sometimes()))

    def members(self) -> None:
        """An only member with its log needs no restore."""
        if self.sometimes(0.35):
            flaw = "no-log" if len(self.hosts) == 1 or self.sometimes(0.2) else ""
            self.add(Placed(f"{self.hosts[-1]}/{DATA}", "member", self.disk_state(self.line), flaw=flaw))
        if (empty := [one for one in self.empty if one.has_disks]) and self.sometimes(0.5):
            self.add(Placed(f"m1/{DATA}", "member", empty[-1]))


def scatter(pool: Pool, seed: int) -> Scene:
    """Return a scene with at least one copy that triage may choose."""
    made = _Generator(pool, seed)
    scene = made.scene
    made.members()
    for script in made.chance.sample(SCRIPTS, made.one_of(0, 1, 1, 2, 3)):
        made.cron_job(script)
    for place in made.chance.sample(ASIDE, made.one_of(0, 0, 0, 1, 2)):
        made.set_aside(place)
    if made.sometimes(0.35):
        made.store()
    for _ in range(0 if made.is_tidy else made.one_of(0, 1, 2, 3)):
        made.file_by_hand()
    while not scene.best:
        made.file_by_hand()
    if not scene.given and made.sometimes(0.15):
        scene.given = f"{NAMED}/chosen.db"
        made.add(Placed(scene.given, "file", made.one_of(*made.line), pool.now))
    return scene
