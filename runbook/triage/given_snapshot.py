"""Look into the snapshot that was named: it knows the other members, and it may be of an empty cluster."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.pasting import format_word
from runbook.control_plane.facts.copies.backups import Backups
from runbook.control_plane.facts.copies.candidates import open_plain_file
from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.control_plane.facts.records.etcd import ClusterFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, UnreadSource
from runbook.hosts.programs.identity import BY_WORKLOADS, ClusterMarks, ClusterProfile, SetupStage
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.members.recovery.candidate import started_empty
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.sources.copies import copy as copies
from runbook.snapshots.sources.copies.copy import Copy, CopyState, Presence, SetupEvidence, copy_from_content
from runbook.snapshots.sources.copies.ranking import EMPTY
from runbook.snapshots.sources.opening.flaws import NO_TRAILER, Flaw, Flawed, Use
from runbook.snapshots.sources.opening.opener import OpenedSnapshot, open_snapshot
from runbook.triage.local_directories import offer_directories
from runbook.triage.unread_source import describe_missing_key


def read_content(cluster: ClusterFacts, disks: Sequence[Disk]) -> Content | None:
    """Return what the snapshot holds, if that is at hand. Raises OSError."""
    snapshot = _open_given_snapshot(cluster, disks)
    return snapshot.content if isinstance(snapshot, OpenedSnapshot) else None


def _open_given_snapshot(cluster: ClusterFacts, disks: Sequence[Disk]) -> OpenedSnapshot | Flaw | None:
    """Return the given snapshot opened for reading, or the flaw that prevents that.

    Return None if the snapshot is out of reach, or would have to be downloaded although no restore is due.
    """
    if not (cluster.snapshot.url and _is_worth_opening(cluster)):
        return None
    with contextlib.suppress(SourceError), contextlib.ExitStack() as stack:
        if file := open_plain_file(cluster.snapshot, disks, stack):
            try:
                return open_snapshot(file, Use.READ, name=cluster.snapshot.url)
            except Flawed as error:
                return error.flaw
    return None


def _is_worth_opening(cluster: ClusterFacts) -> bool:
    """Return True if a restore may be due, or if the snapshot is on this machine already."""
    is_needless = cluster.serves_its_data or any(member.unread for member in cluster.members)
    return not is_needless or bool(cluster.snapshot.members)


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


def offer_named_source(
    backups: Backups, cluster: ClusterFacts, disks: Sequence[Disk], prefix: str
) -> Iterator[CopyOffer]:
    """Yield the snapshot or the data directories that the user has named. Raises OSError.

    If the source cannot be read, ``backups`` learns of that, and the source is listed as unusable.
    """
    given = backups.given
    in_store = (Path(path) for path in backups.list_named_directories("file://"))
    urls = [f"{path.parent.as_uri()}/" for path in in_store if path.name == "member"]  # a plan can name no other
    yield from offer_directories(urls, backups.wanted, cluster.setup, prefix)
    if backups.is_named and given.url:
        if given.url.startswith("file://") and given.url.endswith("/"):
            (offer,) = offer_directories([given.url], backups.wanted, cluster.setup, prefix)
            _note_named_directory(offer, backups)
        else:
            offer = _offer_named_file(backups, replace(cluster, snapshot=given), disks)
        if backups.is_named:
            yield replace(offer, copy=replace(offer.copy, presence=Presence.NAMED), snapshot=backups.given)
            return
    if (unreadable := backups.unreadable) and not given.store:
        state = CopyState.DAMAGED if unreadable.is_damaged else CopyState.UNREAD
        yield CopyOffer(Copy(unreadable.url, state=state, unusable=unreadable.why))


def _note_named_directory(offer: CopyOffer, backups: Backups) -> None:
    copy = offer.copy
    if copy.state is not CopyState.VERIFIED:
        why = f"{copy.source} cannot be read: {copy.unusable}; check its permissions, or copy the directory again"
        backups.unreadable = UnreadSource(copy.source, why, is_damaged=copy.state is CopyState.DAMAGED)
    elif offer.snapshot and not copy.unusable:
        backups.given = replace(backups.given, members=offer.snapshot.members)
    else:
        backups.given = SnapshotCandidate(damage=f"the named backup is not used: {copy.source}: {copy.unusable}")


def _offer_named_file(backups: Backups, cluster: ClusterFacts, disks: Sequence[Disk]) -> CopyOffer:
    given = backups.given
    copy = Copy(given.url, state=CopyState.UNREAD, revision=given.revision)
    snapshot = _open_given_snapshot(cluster, disks)
    wanted = backups.wanted
    if isinstance(snapshot, Flaw):
        backups.unreadable = UnreadSource(given.url, snapshot.describe(given.url), snapshot.is_damage)
        copy = replace(copy, state=CopyState.DAMAGED, unusable=snapshot.saw)
    elif snapshot:
        # A copy of member/snap/db has no checksum, but all of its pages and revisions were checked.
        flaw = next((flaw for flaw in snapshot.flaws if flaw.rules_out(Use.TRUST) and flaw.id != NO_TRAILER), None)
        copy = replace(
            copy_from_content(given.url, snapshot.content),
            unusable=wanted.find_objection_to_uid(snapshot.cluster),
            doubt=flaw.saw if flaw else wanted.find_objection(snapshot.content),
        )
        doubts = () if given.members else snapshot.warnings()  # whoever has read its members has named its flaws
        damage = "; ".join(filter(None, (given.damage, *doubts)))
        backups.given = replace(given, damage=damage, is_database=not (snapshot.facts.has_trailer or flaw))
    elif _is_worth_opening(cluster):
        why = f"{given.url} could not be downloaded; `runbook snapshot verify {format_word(given.url)}` shows why"
        backups.unreadable = UnreadSource(given.url, describe_missing_key(given) or why)
    elif given.revision is None:
        copy = replace(copy, unusable="it was not read, because the members have their data")
    if drop_empty_snapshot(cluster, snapshot.content if isinstance(snapshot, OpenedSnapshot) else None).empty_snapshot:
        copy = replace(copy, unusable=EMPTY)
    copy = copies.with_misfits(copy, wanted)
    return CopyOffer(copy if wanted.by_kubeadm else copies.without_kubeadm(copy))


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
