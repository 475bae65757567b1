"""The snapshots in the directories of runs that are not finished: a repair takes one, and a restore stages one."""

from __future__ import annotations

import contextlib
import posixpath
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base.errors import Refused, RunbookError
from runbook.base.state_directory import state_path
from runbook.cluster import writers
from runbook.hosts.upload import SourceTrouble
from runbook.model.plan import Node
from runbook.model.step import Result
from runbook.planfile import load as planfile
from runbook.planfile.locations import snapshot_url
from runbook.snapshots import scratch
from runbook.snapshots.format.integrity import inspect_open
from runbook.snapshots.format.position import position_of
from runbook.snapshots.recovery.disks import HostDisk
from runbook.snapshots.recovery.keyspace import Keyspace
from runbook.snapshots.recovery.rebuild import opened, readable
from runbook.survey.facts.etcd import Cluster, OtherSource
from runbook.survey.facts.snapshot import Source
from runbook.triage.member_data import members_in

_RUNS = 10
"""How many of this machine's newest runs are asked for their workspace."""


def workspaces(node: Node) -> list[str]:
    """Return the usual workspace, and those that this machine's runs have used on that host."""
    found = [node.paths.workspace]
    with contextlib.suppress(OSError, RunbookError):
        for file in sorted(state_path().glob("runs/*/plan.yaml"), key=lambda file: file.stat().st_mtime)[-_RUNS:]:
            with contextlib.suppress(OSError, RunbookError):
                if b"workspace" in (text := file.read_bytes()):
                    found += [n.paths.workspace for n in planfile.read(text, file)[0].nodes if n.name == node.name]
    return list(dict.fromkeys(found))


def offered(cluster: Cluster, disks: Sequence[HostDisk], found: Mapping[str, Result]) -> Cluster:
    """Add the kept snapshot with the highest revision, beside a given one if it is newer. Raises OSError."""
    kept = max(_verified(cluster, disks, found), key=lambda source: source.revision or 0, default=None)
    if not kept or not kept.revision:
        return cluster
    cluster = replace(cluster, kept=kept)
    if any(m.bare and kept.url.startswith(f"host://{m.name}/") for m in cluster.members):  # no plan has that host
        return cluster
    run = posixpath.basename(posixpath.dirname(kept.url))
    if cluster.other_source and kept.url.endswith("/before-repair.db") and f"/.{run}." in cluster.other_source.url:
        # That repair has replaced this member's data by the data in its snapshot.
        cluster = replace(cluster, other_source=None, deletions=())
    other = cluster.snapshot
    if not other.url or (other.searched and kept.revision >= (other.revision or 0)):
        best = replace(kept, damage=other.damage, store=other.store)
        return replace(cluster, snapshot=best, kept=best)
    if kept.revision <= max(
        cluster.snapshot.revision or 0, cluster.other_source.revision if cluster.other_source else 0
    ):
        return cluster
    if cluster.survivor or cluster.snapshot.revision is None:
        return cluster
    what = f"the snapshot that a run has kept, {kept.url} (revision {kept.revision}),"
    return replace(cluster, other_source=OtherSource(kept.url, kept.revision, what, "every change since that snapshot"))


def _verified(cluster: Cluster, disks: Sequence[HostDisk], found: Mapping[str, Result]) -> Iterator[Source]:
    """Yield those that are whole, and not of an empty cluster. A restore has staged the same file on every host."""
    read, bare = set(), {m.name for m in cluster.members if m.bare}
    for disk in sorted(disks, key=lambda disk: disk.name in bare):
        for line in writers.lines(found[disk.name].out):
            word, _, path = line.text.partition(" ")
            url = f"host://{disk.name}{path}"
            if word != "kept" or line.exposed or path in read or snapshot_url(url):
                continue
            try:
                with scratch.room(0) as copy, scratch.room(0) as spool, readable():
                    disk.download(path, copy)
                    facts = inspect_open(Path(path), copy.fileno())
                    marks = Keyspace(opened(copy), spool).marks(cluster.setup)
                    members = members_in(position_of(opened(copy)))
            except (Refused, SourceTrouble):
                continue
            read.add(path)
            if marks.set_up or marks.workloads:
                yield Source(url, facts.sha256, facts.revision, members=members)
