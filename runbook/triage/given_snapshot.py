"""Look into the snapshot that was named: it knows the other members, and it may be of an empty cluster."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO
from urllib.parse import unquote, urlsplit

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.cluster.identity import BY_WORKLOADS, Marks, Profile, Stage
from runbook.etcd_files.format.content import Content
from runbook.hosts.upload import SourceError
from runbook.members.recovery.candidate import started_empty
from runbook.members.recovery.disks import Disk, HostDisk
from runbook.members.recovery.keyspace import Keyspace
from runbook.members.recovery.rebuild import opened, readable
from runbook.model.snapshot_url import is_store_reference
from runbook.sources.copies import copy as copies
from runbook.sources.copies.copy import Copy, Evidence, of_content
from runbook.sources.copies.ranking import EMPTY
from runbook.sources.download import UNAVAILABLE, downloaded
from runbook.sources.opening import held_copy
from runbook.sources.opening.flaws import Flaw, Flawed, Use
from runbook.sources.opening.opener import Opened, open_snapshot
from runbook.survey.facts.etcd import Cluster
from runbook.survey.facts.snapshot import Source
from runbook.triage.backups import Backups
from runbook.triage.disk_copies import Offer


def content(cluster: Cluster, disks: Sequence[Disk]) -> Content | None:
    """Return what the snapshot holds, if that is at hand. Raises OSError."""
    snapshot = _opened(cluster, disks)
    return snapshot.content if isinstance(snapshot, Opened) else None


def _opened(cluster: Cluster, disks: Sequence[Disk]) -> Opened | Flaw | None:
    """Return None if it is out of reach, or would have to be downloaded although no restore is due."""
    is_needless = cluster.serves_its_data or any(member.unread for member in cluster.members)
    if not cluster.snapshot.url or (is_needless and not cluster.snapshot.members):
        return None
    with contextlib.suppress(SourceError), contextlib.ExitStack() as stack:
        if file := plain_file(cluster.snapshot, disks, stack):
            try:
                return open_snapshot(file, Use.READ, name=cluster.snapshot.url)
            except Flawed as error:
                return error.flaw
    return None


def judged(cluster: Cluster, snapshot_content: Content | None) -> Cluster:
    """Return the facts without the snapshot if it is of an empty cluster, so that no way can choose it."""
    is_empty = cluster.snapshot.marked_empty
    if snapshot_content:
        is_empty = Profile(snapshot_content.identity, snapshot_content.kinds).stage is not Stage.SET_UP
    if (
        snapshot_content
        and cluster.setup == BY_WORKLOADS
        and of_content("", snapshot_content).evidence is Evidence.NAMESPACES
    ):
        return cluster
    return (
        replace(cluster, snapshot=Source(store=cluster.snapshot.store), empty_snapshot=cluster.snapshot.url)
        if is_empty
        else cluster
    )


def offers(backups: Backups, cluster: Cluster, disks: Sequence[Disk]) -> Iterator[Offer]:
    """Yield the snapshot that the user has chosen, if there is one. Raises OSError."""
    given = backups.given
    if not (backups.is_named and given.url):
        return
    cluster = replace(cluster, snapshot=given)
    copy = Copy(given.url, state=copies.State.UNREAD, revision=given.revision or 0)
    snapshot = _opened(cluster, disks)
    wanted = backups.wanted
    if isinstance(snapshot, Flaw):
        copy = replace(copy, state=copies.State.DAMAGED, unusable=snapshot.found)
        doubts = [snapshot.text(given.url)]
    elif snapshot:
        flaw = snapshot.obstacle(Use.TRUST)
        copy = replace(of_content(given.url, snapshot.content), unusable=wanted.other_uid(snapshot.cluster))
        copy = replace(copy, doubt=flaw.found if flaw else wanted.objection(snapshot.content))
        doubts = [] if given.members else list(snapshot.warnings())  # whoever has read its members has named its flaws
    else:
        doubts = []
    if judged(cluster, snapshot.content if isinstance(snapshot, Opened) else None).empty_snapshot:
        copy = replace(copy, unusable=EMPTY)
    backups.given = replace(given, damage="; ".join(filter(None, (given.damage, *doubts))))
    copy = replace(copies.on_hosts(copy, wanted), presence=copies.Presence.NAMED)
    yield Offer(copy if wanted.by_kubeadm else copies.without_kubeadm(copy), given)


def marks_of_snapshot(cluster: Cluster, disks: Sequence[Disk]) -> Marks | None:
    """Read which cluster the snapshot holds, if that can decide whether a member's data is empty. Raises OSError."""
    snapshot_revision = cluster.snapshot.revision or 0
    suspects = (candidate for candidate in map(Disk.candidate, disks) if started_empty(candidate))
    if not any(
        candidate.marks and (candidate.marks.workloads or candidate.reach >= snapshot_revision)
        for candidate in suspects
    ):
        return None
    with contextlib.suppress(Refused, SourceError), contextlib.ExitStack() as stack, readable():
        if file := plain_file(cluster.snapshot, disks, stack):
            marks = Keyspace(opened(file), stack.enter_context(scratch.room(0))).marks(cluster.setup)
            is_named = not (cluster.snapshot.searched or cluster.snapshot.store)
            return marks if marks.set_up or is_named else Marks()  # cron also saves a cluster that started empty
    return None


def plain_file(snapshot: Source, disks: Sequence[Disk], stack: contextlib.ExitStack) -> IO[bytes] | None:
    """Open the snapshot; None if it cannot be read yet, for example because only the plan will name its key."""
    if copy := held_copy.reopened(snapshot.url):
        return stack.enter_context(copy)
    parts = urlsplit(snapshot.url)
    if is_store_reference(snapshot.url):
        with contextlib.suppress(*UNAVAILABLE):  # a known revision shows that the store answers
            return stack.enter_context(downloaded(snapshot.url)) if snapshot.revision else None
        return None
    if parts.query or parts.path.endswith("/"):
        return None
    if parts.scheme == "file":
        return stack.enter_context(Path(unquote(parts.path)).open("rb"))
    disk = next((disk for disk in disks if disk.name == parts.netloc), None)
    if parts.scheme == "host" and isinstance(disk, HostDisk):
        copy = stack.enter_context(scratch.room(0))
        disk.download(parts.path, copy)
        return copy
    return None
