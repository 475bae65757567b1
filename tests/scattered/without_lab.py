"""Triage of a scene in directories that stand for hosts. Each disk is read once for all scenes."""

from __future__ import annotations

import contextlib
import functools
import os
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from unittest import mock

from runbook.base import age_keys
from runbook.members.recovery.disks import CopiedDisk
from runbook.sources.copies import reading
from runbook.sources.copies.search import Hit, Listing
from runbook.sources.opening import held_copy
from runbook.survey.cause import Cure
from runbook.survey.facts import Facts
from runbook.survey.facts.etcd import ClusterFacts, MemberDataState
from runbook.triage import own_snapshots
from runbook.triage.backups import SearchedHost
from runbook.triage.disk_copies import SetAsideDirectory
from runbook.triage.run import replay
from runbook.triage.search import CopySearch
from tests.scattered.generator import DATA, NAMED, Placed, Scene
from tests.scattered.judge import Judgement
from tests.scattered.pool import Pool
from tests.support import local_copies
from tests.unit.triage.sketches import cluster, facts_of


class Triage:
    def __init__(self, pool: Pool, work: Path, held: contextlib.ExitStack) -> None:
        self.pool, self.work, self.home, self.held = pool, work, work / "scene", held
        self.disks: dict[object, CopiedDisk] = {}

    def judged(self, scene: Scene, *, searches: bool) -> tuple[Judgement, str]:
        """Return the judgement, and triage's text. ``searches``: the hosts' real script lists the files."""
        (self.home / NAMED).mkdir(parents=True)
        try:
            for one in scene.placed.values():
                if searches or not one.is_disk:
                    one.write(self.home)
            report = replay(facts_of(self._facts(scene, searches)), Path("facts.json"))
        finally:
            held_copy.release_all()
            shutil.rmtree(self.home)
        way, text = next(way for way in report.ways if way.id is not Cure.FENCE), report.text()
        return Judgement.of(scene, way.source, text, report.text(explain=True)), text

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
        aside = [
            SetAsideDirectory(
                self._disk(host.name, scene.placed[host.name + hit.path]),
                hit.path,
                host.why_withheld(hit),
                host.unplanned_address,
            )
            for host in hosts
            for hit in host.data.hits_of_kind("data")
        ]
        search = CopySearch(
            local_copies.given(scene.given and self.home / scene.given), (), None, (), Facts(), self.held
        )
        search._search_hosts = lambda _: (hosts, [self.pool.new_ca if scene.has_new_ca else self.pool.ca])
        search._store_at = functools.partial(local_copies.store_at, self.home)
        search._open_set_aside = lambda _: contextlib.nullcontext(aside)
        c = search.judge_members(replace(c, snapshot=search.given), disks, {}, self.pool.now)
        return search.with_copies(c, disks, "/registry", self.pool.now)

    def _listed(self, scene: Scene, name: str) -> SearchedHost:
        files, data = [], []
        for one in (one for one in scene.placed.values() if one.host == name):
            hit = Hit(one.path.removeprefix(name), exposed="it is another user's" if one.exposed else "")
            if one.kind == "set-aside":
                data.append(replace(hit, kind="data"))
            elif one.kind in ("file", "base"):
                files.append(replace(hit, size=(self.home / one.path).stat().st_size, modified_at=one.written))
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
            disk.read_log, disk.verify = functools.cache(disk.read_log), functools.cache(disk.verify)
            disk.read_log()
            disk.verify()
        return self.disks[key]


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
