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
from runbook.cluster.identity import BY_WORKLOADS, ClusterMarks, ClusterProfile, SetupStage
from runbook.etcd_files.format.content import Content
from runbook.hosts.upload import SourceError
from runbook.members.recovery.candidate import started_empty
from runbook.members.recovery.disks import Disk, HostDisk
from runbook.members.recovery.keyspace import Keyspace
from runbook.members.recovery.rebuild import open_database, refusing_damage
from runbook.model.snapshot_url import is_store_reference
from runbook.sources.copies import copy as copies
from runbook.sources.copies.copy import Copy, SetupEvidence, copy_from_content
from runbook.sources.copies.ranking import EMPTY
from runbook.sources.download import UNAVAILABLE, open_stored
from runbook.sources.opening import held_copy
from runbook.sources.opening.flaws import Flaw, Flawed, Use
from runbook.sources.opening.opener import OpenedSnapshot, open_snapshot
from runbook.survey.facts.etcd import ClusterFacts
from runbook.survey.facts.snapshot import SnapshotCandidate
from runbook.triage.backups import Backups
from runbook.triage.disk_copies import CopyOffer


def read_content(cluster: ClusterFacts, disks: Sequence[Disk]) -> Content | None:
    """Return what the snapshot holds, if that is at hand. Raises OSError."""
    snapshot = _open_given_snapshot(cluster, disks)
    return snapshot.content if isinstance(snapshot, OpenedSnapshot) else None


def _open_given_snapshot(cluster: ClusterFacts, disks: Sequence[Disk]) -> OpenedSnapshot | Flaw | None:
    """Return None if it is out of reach, or would have to be downloaded although no restore is due."""
    is_needless = cluster.serves_its_data or any(member.unread for member in cluster.members)
    if not cluster.snapshot.url or (is_needless and not cluster.snapshot.members):
        return None
    with contextlib.suppress(SourceError), contextlib.ExitStack() as stack:
        if file := open_plain_file(cluster.snapshot, disks, stack):
            try:
                return open_snapshot(file, Use.READ, name=cluster.snapshot.url)
            except Flawed as error:
                return error.flaw
    return None


def drop_empty_snapshot(cluster: ClusterFacts, snapshot_content: Content | None) -> ClusterFacts:
    """Return the facts without the snapshot if it is of an empty cluster, so that no way can choose it."""
    is_empty = cluster.snapshot.marked_empty
    if snapshot_content:
        is_empty = ClusterProfile(snapshot_content.identity, snapshot_content.kinds).stage is not SetupStage.SET_UP
    if (
        snapshot_content
        and cluster.setup == BY_WORKLOADS
        and copy_from_content("", snapshot_content).evidence is SetupEvidence.NAMESPACES
    ):
        return cluster
    return (
        replace(cluster, snapshot=SnapshotCandidate(store=cluster.snapshot.store), empty_snapshot=cluster.snapshot.url)
        if is_empty
        else cluster
    )


def offer_named_snapshot(backups: Backups, cluster: ClusterFacts, disks: Sequence[Disk]) -> Iterator[CopyOffer]:
    """Yield the snapshot that the user has chosen, if there is one. Raises OSError."""
    given = backups.given
    if not (backups.is_named and given.url):
        return
    cluster = replace(cluster, snapshot=given)
    copy = Copy(given.url, state=copies.CopyState.UNREAD, revision=given.revision)
    snapshot = _open_given_snapshot(cluster, disks)
    wanted = backups.wanted
    if isinstance(snapshot, Flaw):
        copy = replace(copy, state=copies.CopyState.DAMAGED, unusable=snapshot.saw)
        doubts = [snapshot.describe(given.url)]
    elif snapshot:
        flaw = snapshot.find_obstacle(Use.TRUST)
        copy = replace(
            copy_from_content(given.url, snapshot.content), unusable=wanted.find_objection_to_uid(snapshot.cluster)
        )
        copy = replace(copy, doubt=flaw.saw if flaw else wanted.find_objection(snapshot.content))
        doubts = [] if given.members else list(snapshot.warnings())  # whoever has read its members has named its flaws
    else:
        doubts = []
    if drop_empty_snapshot(cluster, snapshot.content if isinstance(snapshot, OpenedSnapshot) else None).empty_snapshot:
        copy = replace(copy, unusable=EMPTY)
    backups.given = replace(given, damage="; ".join(filter(None, (given.damage, *doubts))))
    copy = replace(copies.with_misfits(copy, wanted), presence=copies.Presence.NAMED)
    yield CopyOffer(copy if wanted.by_kubeadm else copies.without_kubeadm(copy), given)


def read_snapshot_marks(cluster: ClusterFacts, disks: Sequence[Disk]) -> ClusterMarks | None:
    """Read which cluster the snapshot holds, if that can decide whether a member's data is empty. Raises OSError."""
    snapshot_revision = cluster.snapshot.revision or 0
    suspects = (candidate for candidate in map(Disk.candidate, disks) if started_empty(candidate))
    if not any(
        candidate.cluster_identity
        and (candidate.cluster_identity.workloads or candidate.revision_bound >= snapshot_revision)
        for candidate in suspects
    ):
        return None
    with contextlib.suppress(Refused, SourceError), contextlib.ExitStack() as stack, refusing_damage():
        if file := open_plain_file(cluster.snapshot, disks, stack):
            marks = Keyspace(open_database(file), stack.enter_context(scratch.create_file(0))).marks(cluster.setup)
            is_named = not (cluster.snapshot.searched or cluster.snapshot.store)
            return marks if marks.set_up or is_named else ClusterMarks()  # cron also saves a cluster that started empty
    return None


def open_plain_file(
    snapshot: SnapshotCandidate, disks: Sequence[Disk], stack: contextlib.ExitStack
) -> IO[bytes] | None:
    """Open the snapshot; None if it cannot be read yet, for example because only the plan will name its key."""
    if copy := held_copy.reopen(snapshot.url):
        return stack.enter_context(copy)
    parts = urlsplit(snapshot.url)
    if is_store_reference(snapshot.url):
        with contextlib.suppress(*UNAVAILABLE):  # a known revision shows that the store answers
            return stack.enter_context(open_stored(snapshot.url)) if snapshot.revision else None
        return None
    if parts.query or parts.path.endswith("/"):
        return None
    if parts.scheme == "file":
        return stack.enter_context(Path(unquote(parts.path)).open("rb"))
    disk = next((disk for disk in disks if disk.name == parts.netloc), None)
    if parts.scheme == "host" and isinstance(disk, HostDisk):
        copy = stack.enter_context(scratch.create_file(0))
        disk.download(parts.path, copy)
        return copy
    return None
