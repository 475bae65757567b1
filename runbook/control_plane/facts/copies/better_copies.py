"""Find the copies that continue a chosen backup with later changes to objects, by triage's search and ranking.

Triage reads every copy, because it explains each one. Here only a later state of the backup matters, so whatever
cannot be one is left unread.
"""

import posixpath
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from runbook.control_plane.facts.copies import history_contents, member_data
from runbook.control_plane.facts.copies.backups import Backups, SearchedHost
from runbook.control_plane.facts.copies.disk_copies import RIVAL_HISTORY, CopyOffer, SetAsideDirectory
from runbook.control_plane.facts.copies.gathering import CopyLocations, gather_copies, rank_offers
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberFacts
from runbook.control_plane.facts.records.snapshot import SnapshotCandidate, is_part_of
from runbook.hosts.programs.identity import BY_KUBEADM, ClusterMarks, Setup
from runbook.plan.fork import Forks
from runbook.plan.plan import Node
from runbook.snapshots.comparison.changes import compare
from runbook.snapshots.comparison.stamps import stamps_of, unpack_stamps
from runbook.snapshots.comparison.summary import describe_effects, summarize
from runbook.snapshots.etcd_files.format.content import Content
from runbook.snapshots.members.recovery.disks import Disk, in_parallel, read_whole_logs
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.sources.copies import lineage
from runbook.snapshots.sources.copies.copy import (
    CLOCK_TOLERANCE,
    Copy,
    SetupEvidence,
    copy_from_content,
    without_kubeadm,
)
from runbook.snapshots.sources.copies.ranking import find_history_ends
from runbook.snapshots.sources.copies.reading import ReadBackup
from runbook.snapshots.sources.copies.search import Hit, Listing
from runbook.snapshots.sources.foreign.belonging import WantedCluster
from runbook.snapshots.sources.foreign.encrypted import without_suffixes
from runbook.snapshots.sources.foreign.names import has_date
from runbook.snapshots.stores.base import Store

_UNCOMMITTED_REVISIONS = 10_000
"""The most revisions by which a log is ahead of its database. It is the default of etcd's --backend-batch-limit."""


@dataclass(frozen=True)
class ChosenBackup:
    """``content`` includes the shipped log. ``url`` and ``file`` are the snapshot alone, in its store and here."""

    content: Content
    url: str
    file: Path | None = None
    store_url: str = ""

    def describe(self, setup: Setup) -> Copy:
        """Describe the backup for the ranking."""
        copy = copy_from_content(self.url, self.content)
        return copy if setup == BY_KUBEADM else without_kubeadm(copy)


@dataclass(frozen=True)
class BetterCopy:
    """A copy with later changes. ``summary`` has them (see ``summarize``); None if its objects could not be read."""

    copy: Copy
    summary: dict[str, Any] | None
    is_restorable: bool = True
    """False if triage would not restore it unasked, for example because another account could have written it."""


@dataclass(frozen=True)
class Comparison:
    """``better`` has the last copy of each history with more than the backup, the best first."""

    better: Sequence[BetterCopy] = ()
    encrypted: ReadBackup | None = None
    """Another tool's encrypted snapshot, whose name or date is newer than all readable copies."""


def judge_members(
    backup: ChosenBackup,
    members: Sequence[MemberFacts],
    disks: Sequence[Disk],
    has_setup_object: Mapping[str, bool],
    setup: Setup,
) -> ClusterFacts:
    """Read and judge the members' disks, whose positions were read. Raises OSError for this machine's disk."""
    cluster = ClusterFacts(tuple(members), setup=setup)
    if not any(disk.applied or disk.is_changing for disk in disks):  # only logs may be left, so no database is copied
        first_index = _read_applied_index(backup)
        in_parallel(disks, lambda disk: disk.read_log(first_index))
        return replace(cluster, members=tuple(replace(member, data=MemberDataState.DAMAGED) for member in members))
    read_whole_logs(disks)
    copy = backup.describe(setup)
    marks = ClusterMarks(
        uid=copy.uid,
        set_up=copy.evidence is SetupEvidence.KUBEADM,
        workloads=copy.evidence >= SetupEvidence.WORKLOADS,
        revision=backup.content.revision,
    )
    prefix = backup.content.prefix
    cluster = member_data.judge_disks(cluster, disks, has_setup_object, time.time(), marks, prefix=prefix)
    if cluster.dispute:
        return replace(cluster, rivals=tuple(history_contents.compare_histories(cluster, disks, prefix)))
    return cluster


def _read_applied_index(backup: ChosenBackup) -> int:
    if not backup.file:
        return 0
    with backup.file.open("rb") as file:
        return open_database(file).applied()


def open_backups(
    backup: ChosenBackup,
    hosts: Sequence[SearchedHost],
    store_at: Callable[[str], Store],
    members: Sequence[Node],
    setup: Setup,
    forks: Forks,
    run: str = "",
) -> Backups:
    """Return the reader of those backups on the hosts that may be later than the chosen one. ``run`` is this run."""
    copy = backup.describe(setup)
    recorded = {f"{fork.run}.json" for fork in forks.recorded}

    def narrow(host: str, listing: Listing) -> Listing:
        hits = (hit for hit in listing.hits if _may_matter(hit, host, backup, copy, run, recorded))
        return replace(listing, hits=tuple(hits))

    narrowed = [replace(host, files=narrow(host.name, host.files), data=narrow(host.name, host.data)) for host in hosts]
    wanted = WantedCluster(members, uids={copy.uid} - {""}, by_kubeadm=setup == BY_KUBEADM)
    backups = Backups(SnapshotCandidate(), narrowed, store_at, wanted, forks)
    backups.reading.wants_only_later = True
    return backups


def _may_matter(hit: Hit, host: str, backup: ChosenBackup, chosen: Copy, run: str, recorded: Collection[str]) -> bool:
    """Return False for a file that cannot be a later state of the backup, or that is known already."""
    name = posixpath.basename(hit.path)
    if hit.kind == "fork":
        return name not in recorded
    if hit.kind not in ("file", "kept"):
        return True
    # The selector has judged its own store. If runbook runs on this host, that store has a file:// URL.
    urls = (f"host://{host}{hit.path}", f"file://{hit.path}")
    is_in_store = bool(backup.store_url) and any(is_part_of(url, backup.store_url) for url in urls)
    is_of_this_run = hit.kind == "kept" and bool(run) and f"/{run}/" in hit.path
    is_earlier = hit.modified_at < chosen.last_write - CLOCK_TOLERANCE
    chosen_name = without_suffixes(posixpath.basename(backup.url).rpartition("name=")[2])
    is_its_original = hit.kind == "file" and has_date(name) and without_suffixes(name) == unquote(chosen_name)
    return not (is_in_store or is_of_this_run or is_earlier or is_its_original)


def find_better_copies(
    backup: ChosenBackup,
    cluster: ClusterFacts,
    disks: Sequence[Disk],
    set_aside: Sequence[SetAsideDirectory],
    backups: Backups,
) -> Comparison:
    """Compare all copies with the backup. Raises OSError for this machine's disk.

    Data that a run has replaced, and writes that a recorded restore has given up, never count.
    """
    chosen = backup.describe(cluster.setup)
    offer = CopyOffer(chosen, SnapshotCandidate(backup.url, revision=chosen.revision), plain_file=backup.file)
    directories = _select_directories(set_aside, backup, backups)
    locations = CopyLocations(disks, directories, backups, backup.content.prefix)
    offers = gather_copies(cluster, locations, lambda: [offer]).offers
    are_disks = {offer.copy.source for offer in offers if offer.other_source or offer.disk}
    better = {}
    ranking = rank_offers(offers)
    for copy in ranking.copies:
        if copy.unusable or copy.abandoned or not (copy.is_ahead_of(chosen) and lineage.continues(copy, chosen)):
            continue
        summary = _summarize_changes(copy, backup.content)
        if summary is None or describe_effects(summary):
            is_readable = summary is not None or copy.source in are_disks
            better[copy] = BetterCopy(copy, summary, is_readable and copy.withheld in ("", *RIVAL_HISTORY))
    restorable = [copy for copy in better if better[copy].is_restorable]
    ends = find_history_ends(restorable or list(better))
    return Comparison([found for copy, found in better.items() if copy in ends], backups.find_newer_encrypted(ranking))


def _select_directories(
    set_aside: Sequence[SetAsideDirectory], backup: ChosenBackup, backups: Backups
) -> list[SetAsideDirectory]:
    """Return the directories that are worth a copy. Each `kubeadm upgrade` leaves one that is not."""
    present = [directory for directory in set_aside if not backups.records.why_left_behind(directory.directory)]
    in_parallel([directory.disk for directory in present], Disk.read_position)
    least_revision = backup.content.revision - _UNCOMMITTED_REVISIONS
    return [directory for directory in present if directory.disk.revision > least_revision]


def _summarize_changes(copy: Copy, backup: Content) -> dict[str, Any] | None:
    if not copy.writes:
        return None
    later = unpack_stamps(copy.writes.live, copy.writes.created)
    return summarize(compare(replaced=later, served=stamps_of(backup)))
