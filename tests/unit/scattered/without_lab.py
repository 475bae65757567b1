"""Triage of a scene in directories that stand for hosts. Each disk is read once for all scenes."""

import contextlib
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cache, partial
from pathlib import Path
from unittest import mock

from runbook.base import age_keys
from runbook.base.errors import Refused
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import own_snapshots
from runbook.control_plane.facts.copies.backups import Backups, SearchedHost
from runbook.control_plane.facts.copies.disk_copies import SetAsideDirectory
from runbook.control_plane.facts.records import Facts, HostFacts
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState
from runbook.control_plane.facts.records.setup import DatabaseOnDisk, FileStat
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.plan.plan import Ssh
from runbook.snapshots.members.recovery.disks import CopiedDisk
from runbook.snapshots.sources.copies import reading
from runbook.snapshots.sources.copies.search import Hit, Listing
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.files import LocalStore
from runbook.triage.plan_writing import init, stored_snapshot
from runbook.triage.run import replay
from runbook.triage.search import CopySearch
from runbook.triage.ways.restoring import find_source
from tests.support import local_copies
from tests.support.driver.in_process import invoke
from tests.unit.scattered import dry_run
from tests.unit.scattered.generator import DATA, NAMED, Placed, Scene
from tests.unit.scattered.judge import Judgement
from tests.unit.scattered.pool import Pool
from tests.unit.triage.sketches import cluster, facts_of


@dataclass(frozen=True)
class Answer:
    """What triage says, and what the dry run of its plan and ``snapshot list`` say. None or "" if nobody asked."""

    judgement: Judgement
    text: str
    you_lose: str = ""
    restored: int | None = None
    """The revision of the data that the plan restores."""
    refusal: str = ""
    max_age_code: int | None = None
    latest: tuple[float, str] = (0, "")
    """The last write of what ``?latest`` restores from the named store, and its warnings of newer copies."""


class Triage:
    def __init__(self, pool: Pool, work: Path, held: contextlib.ExitStack) -> None:
        self.pool, self.work, self.home, self.held = pool, work, work / "scene", held
        self.disks: dict[object, CopiedDisk] = {}

    def judged(self, scene: Scene, *, searches: bool) -> tuple[Judgement, str]:
        """Return the judgement, and triage's text. ``searches``: the hosts' real script lists the files."""
        with self.staged(scene, searches):
            answer, _ = self._ask_triage(scene, searches)
        return answer.judgement, answer.text

    def answer(self, scene: Scene, max_age: float) -> Answer:
        """Also make the dry run of the recommended plan, and ask for the age of a store that was named."""
        with self.staged(scene, searches=False):
            answer, source = self._ask_triage(scene, searches=False)
            held_copy.release_all()
            if (chosen := answer.judgement.chosen) and chosen in scene.usable and scene.has_key:
                try:
                    you_lose, restored = dry_run.summarize(self.home, source, partial(self._open_disks, scene))
                    answer = replace(answer, you_lose=you_lose, restored=restored)
                except Refused as error:
                    answer = replace(answer, refusal=error.message)
            if scene.given == NAMED:
                age = f"{max_age + time.time() - self.pool.now:.0f}s"
                done = invoke("snapshot", "list", str(self.home / NAMED), "--max-age", age)
                assert done.exit_code != 1, done.output
                answer = replace(
                    answer, max_age_code=done.exit_code, latest=dry_run.choose_latest(self.home, self.home / NAMED)
                )
        return answer

    @contextlib.contextmanager
    def staged(self, scene: Scene, searches: bool) -> Iterator[None]:
        (self.home / NAMED).mkdir(parents=True)
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self.home)
            stack.callback(held_copy.release_all)
            for one in scene.placed.values():
                if searches or not one.is_disk or one == scene.named:
                    one.write(self.home)
            for path, content in scene.other_files.items():
                (self.home / path).parent.mkdir(parents=True, exist_ok=True)
                (self.home / path).write_bytes(content)
            denied = {self.home / one.path for one in scene.placed.values() if one.flaw == "denied"}
            stack.enter_context(_denying(denied))
            stack.enter_context(mock.patch.object(stored_snapshot, "store_at", self._open_store))
            if not scene.has_key:
                stack.enter_context(mock.patch.dict(os.environ, {age_keys.IDENTITY_VARIABLE: ""}))
            yield

    def _open_store(self, url: str, _hosts: object) -> contextlib.AbstractContextManager[LocalStore]:
        return contextlib.nullcontext(local_copies.store_at(self.home, url))

    def _ask_triage(self, scene: Scene, searches: bool) -> tuple[Answer, SnapshotCandidate]:
        facts = self._facts(scene, searches)
        warnings = (("snapshot-doubtful", facts.snapshot.damage),) if facts.snapshot.damage else ()
        report = replay(facts_of(replace(facts, notes=warnings)), Path("facts.json"))
        way = next(way for way in report.ways if way.id is not Cure.FENCE)
        text = report.text()
        judgement = Judgement.of(scene, way.source, text, report.text(explain=True))
        return Answer(judgement, text), find_source(facts, way)

    def _given(self, scene: Scene) -> SnapshotCandidate:
        """Parse ``--snapshot`` as triage does. The hosts only answer what kind of file a path is."""
        on_host = scene.given and not scene.given.startswith(NAMED)
        word = f"host://{scene.given}" if on_host else scene.given and str(self.home / scene.given)
        hosts = []
        for member in cluster("wiped").members:
            place = self.home / scene.given
            kind = "directory" if place.is_dir() else "regular file" if place.exists() else ""
            stats = {scene.given.removeprefix(member.name): FileStat(0, 0, "600", "root", kind) if kind else None}
            hosts.append(HostFacts(member.node, named_file=DatabaseOnDisk(stats=stats)))
        with mock.patch.multiple(
            init,
            _survey_hosts=lambda *_: tuple(hosts),
            require_distinct_machines=mock.DEFAULT,
            shared_copy=mock.DEFAULT,
        ):
            _, given = init.ask_hosts(init.InitRequest(("cp1",), Ssh(), word, verb="triage"))
        return given

    def _open_disks(self, scene: Scene, member_dir: str) -> list[CopiedDisk]:
        return [self._disk(name, scene.placed.get(f"{name}{member_dir or f'/{DATA}'}")) for name in self.pool.peers]

    def _facts(self, scene: Scene, searches: bool) -> ClusterFacts:
        names = list(self.pool.peers)
        hosts = [local_copies.host(self.home / name) if searches else self._listed(scene, name) for name in names]
        hosts = [replace(host, unplanned_address="cp2") if host.name == scene.reset else host for host in hosts]
        own = {name: scene.placed.get(f"{name}/{DATA}") for name in names}
        disks = [self._disk(*pair) for pair in own.items()]
        c = cluster(" ".join("stopped" if own[name] else "reset" if name == scene.reset else "wiped" for name in names))
        members = []
        for m in c.members:
            node = replace(m.node, peer_urls=(self.pool.loopback[m.name],))
            members.append(replace(m, node=node, data=MemberDataState.UNKNOWN, has_database=bool(own[m.name])))
        c = replace(c, members=tuple(members))

        def open_set_aside(backups: Backups) -> contextlib.AbstractContextManager[list[SetAsideDirectory]]:
            aside = []
            for host in hosts:
                for hit in backups.list_data_directories(host):
                    disk = self._disk(host.name, scene.placed[host.name + hit.path])
                    aside.append(SetAsideDirectory(disk, hit.path, host.why_withheld(hit), host.unplanned_address))
            return contextlib.nullcontext(aside)

        search = CopySearch(self._given(scene), (), None, (), Facts(), self.held)
        search._search_hosts = lambda _: (hosts, [self.pool.new_ca if scene.has_new_ca else self.pool.ca])
        search._store_at = partial(local_copies.store_at, self.home)
        search._open_set_aside = open_set_aside
        c = search.judge_members(replace(c, snapshot=search.given), disks, {}, self.pool.now, "/registry")
        return search.with_copies(c, disks, "/registry", self.pool.now)

    def _listed(self, scene: Scene, name: str) -> SearchedHost:
        files, data = [], []
        for one in (one for one in scene.placed.values() if one.host == name and one != scene.named):
            hit = Hit(one.path.removeprefix(name), exposed="it is another user's" if one.exposed else "")
            if one.kind == "set-aside":
                data.append(replace(hit, kind="data"))
            elif one.kind in ("file", "base"):
                files.append(replace(hit, size=(self.home / one.path).stat().st_size, modified_at=one.written))
        for path, content in scene.other_files.items():
            if path.startswith(f"{name}/"):
                files.append(Hit(path.removeprefix(name), len(content), int((self.home / path).stat().st_mtime)))
        return SearchedHost(name, Listing(tuple(files)), Listing(tuple(data)))

    def _disk(self, host: str, one: Placed | None) -> CopiedDisk:
        key = (host, one.kind, one.state, one.flaw) if one else host
        if key not in self.disks:
            home = self.work / f"disk-{len(self.disks)}"
            if one:
                replace(one, path=f"{host}/member", exposed=False).write(home)
            disk = self.disks[key] = self.held.enter_context(contextlib.closing(CopiedDisk(home / host, host)))
            disk.allows_threads = False
            disk.read_position()
            disk.read_log, disk.verify = cache(disk.read_log), cache(disk.verify)
            disk.read_log()
            disk.verify()
        return self.disks[key]


def _denying(paths: set[Path]) -> contextlib.AbstractContextManager[object]:
    """Let the stores refuse these files, as a bucket does with an archived one."""
    read = LocalStore.read

    def read_unless_denied(store: LocalStore, name: str) -> Iterator[bytes]:
        if store.path / name in paths:
            raise StoreTrouble(f"cannot read {store.url}/{name}: Permission denied", "check its permissions", "denied")
        return read(store, name)

    return mock.patch.object(LocalStore, "read", read_unless_denied)


@contextlib.contextmanager
def triage(pool: Pool) -> Iterator[Triage]:
    with contextlib.ExitStack() as held:
        work = Path(held.enter_context(tempfile.TemporaryDirectory()))
        held.enter_context(
            mock.patch.dict(
                os.environ, {age_keys.IDENTITY_VARIABLE: str(pool.key)}, RUNBOOK_STATE_DIR=str(work / "state")
            )
        )
        held.enter_context(mock.patch.multiple(reading, SPARE_BYTES=0, TINY_FILE_BYTES=0))  # real snapshots are large
        held.enter_context(mock.patch.object(own_snapshots, "SMALL_SNAPSHOT_BYTES", 0))
        held.callback(os.umask, os.umask(0o077))
        yield Triage(pool, work, held)
