"""Apply the logs of members without a usable database to the best copy that they continue."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.control_plane.facts.copies.candidates import open_plain_file
from runbook.control_plane.facts.copies.disk_copies import CopyOffer
from runbook.control_plane.facts.copies.member_data import list_members
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, OtherSource
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate
from runbook.hosts.upload import SourceError
from runbook.plan.plan import Recovery
from runbook.plan.recovery_url import with_option
from runbook.snapshots.etcd_files.format.bolt import NotBolt
from runbook.snapshots.members.recovery import as_copy, comparison
from runbook.snapshots.members.recovery.disks import Disk
from runbook.snapshots.members.recovery.history import read_events
from runbook.snapshots.members.recovery.keyspace import Keyspace
from runbook.snapshots.members.recovery.rebuild import open_database, refusing_damage
from runbook.snapshots.members.recovery.sources import build_from_snapshot
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.sources.copies.copy import Copy, CopyKind, Presence, RaftPosition

_MAX_TRIES = 5
"""How many copies are opened for that. Each has a position within the log."""


def find_member_logs(cluster: ClusterFacts, disks: Sequence[Disk]) -> list[Disk]:
    """Return the disks with a log of the cluster, the longest first."""
    left_out = {
        member.name
        for member in cluster.members
        if member.data in (MemberDataState.EMPTY, MemberDataState.FOREIGN) or member.bare
    }
    logs = [disk for disk in disks if disk.log and disk.name not in left_out]
    return sorted(logs, key=lambda disk: disk.candidate().log_end, reverse=True)


def apply_to_best_base(
    logs: Sequence[Disk], bases: Sequence[CopyOffer], disks: Sequence[Disk], prefix: str
) -> CopyOffer | None:
    """Return the first of the ``bases`` that a log continues, with that log; None if none adds a write to it."""
    within_reach = [
        base for base in bases if _as_snapshot_source(base) and any(_may_reach(log, base.copy) for log in logs)
    ]
    for base in within_reach[:_MAX_TRIES]:
        with contextlib.suppress(Refused, NotBolt, SourceError, Unreadable):
            if offer := _continue_with_log(base, logs, disks, prefix):
                return offer if offer.copy.is_ahead_of(base.copy) else None
    return None


def describe_unused_logs(logs: Sequence[Disk], chosen: Copy | None) -> Iterator[str]:
    """Yield a warning if logs have writes that the chosen copy lacks."""
    ahead = []
    for disk in logs:
        if chosen and disk.log and chosen.presence is not Presence.MEMBER and not as_copy.is_just_restored(disk):
            last_revision = max((event.revision for event in read_events(disk, uncertain=True)), default=0)
            is_of_its_log = _knows_member(chosen, disk) and chosen.is_restored >= disk.log.restored
            is_reached = chosen.revision is not None and 0 < last_revision <= chosen.revision
            goes_further = chosen.raft.index < disk.log.last_index and not is_reached
            if not is_of_its_log or goes_further:
                ahead.append(disk.name)
    if ahead:
        saw = (
            f"the log of {listed(ahead)} may have newer writes, but triage has no usable copy of the data on top of "
            "which it can be replayed"
        )
        yield f"{saw}: keep that log, and name a later backup with --snapshot if there is one"


def _knows_member(copy: Copy, disk: Disk) -> bool:
    ids = {f"{number:x}" for number in (disk.log.node_id, *(disk.log.voters or ()))} if disk.log else set()
    return not copy.raft.member_ids or not ids.isdisjoint(copy.raft.member_ids)


def _may_reach(disk: Disk, copy: Copy) -> bool:
    index = copy.raft.index
    return _knows_member(copy, disk) and (not index or disk.entries.first - 1 <= index <= disk.entries.last)


def _as_snapshot_source(base: CopyOffer) -> SnapshotCandidate | None:
    """Return the snapshot that this copy offers as a base for a log; None if it offers none.

    A directory's database counts as a snapshot without a checksum. A shipped log offers none, because its base is
    listed as a separate copy.
    """
    if base.copy.kind is not CopyKind.MEMBER and (disk := base.disk):
        is_local = base.copy.source.startswith("file://")
        url = Path(disk.database_path).as_uri() if is_local else f"host://{disk.name}{disk.database_path}"
        return SnapshotCandidate(url, revision=disk.revision, is_database=True, members=list_members(disk.position))
    return None if base.other_source else base.snapshot


def _continue_with_log(base: CopyOffer, logs: Sequence[Disk], disks: Sequence[Disk], prefix: str) -> CopyOffer | None:
    snapshot = _as_snapshot_source(base)
    if not snapshot:
        return None
    with contextlib.ExitStack() as stack:
        file = _open_base(base, snapshot, disks, stack)
        for disk in logs:
            copy = _replay_log(base.copy, file, disk, prefix) if file else _estimate_replay(base.copy, disk)
            if copy:
                url = with_option(snapshot.url, f"until={copy.revision}")
                origin = "the database that was set aside" if base.copy.kind is CopyKind.SET_ASIDE else "the snapshot"
                what = f"the log of {disk.name} brings {origin} forward to revision {copy.revision}"
                loses = f"only writes that the log of {disk.name} lacks; "
                loses += "there are none if that member was up to date and its log is complete"
                copy = replace(copy, source=url, kind=CopyKind.BACKUP, by_clock=False, presence=Presence.MEMBER)
                return CopyOffer(copy, snapshot, OtherSource(url, copy.revision, what, loses))
    return None


def _open_base(
    base: CopyOffer, snapshot: SnapshotCandidate, disks: Sequence[Disk], stack: contextlib.ExitStack
) -> IO[bytes] | None:
    if base.plain_file:
        return stack.enter_context(base.plain_file.open("rb"))
    if not base.disk:
        return open_plain_file(snapshot, disks, stack)
    file = stack.enter_context(scratch.create_file(0))
    base.disk.copy_database(file)
    return file


def _replay_log(copy: Copy, file: IO[bytes], disk: Disk, prefix: str) -> Copy | None:
    """Build the snapshot as a run would. After a restore by hand, a log of another history has the same IDs."""
    with (
        contextlib.suppress(Refused),
        scratch.create_file(0) as out,
        scratch.create_file(0) as spool,
        refusing_damage(),
    ):
        keyspace = Keyspace(open_database(file), spool)
        comparison.verify_end_against_log(keyspace, disk.entries)
        continued = as_copy.with_log(copy, keyspace, disk, prefix)
        del keyspace  # it has all keys in memory
        build_from_snapshot(file, [disk], Recovery(base=copy.source), out)
        return continued
    return None


def _estimate_replay(copy: Copy, disk: Disk) -> Copy | None:
    """Return the copy as it would be after the log is replayed on it; None if the log does not reach back to it.

    This is for a snapshot that cannot be read yet, so the estimate uses the revisions that the log's requests show.
    """
    first = last = 0
    for event in read_events(disk, uncertain=True):
        first = first or event.revision
        last = max(last, event.revision)
    if not (copy.revision and 0 < first <= copy.revision + 1):
        return None
    written = as_copy.last_write(disk) or copy.last_write
    return replace(
        copy, revision=last, last_write=written, writes=None, raft=RaftPosition(cluster_id=copy.raft.cluster_id)
    )
