"""How much of the disks triage reads: small ones whole, and large ones if there is doubt, or no second copy."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from runbook.base import scratch
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.causes.data import DIFFERS_FROM_PEERS
from runbook.control_plane.facts.causes.exits import UNKNOWN
from runbook.control_plane.facts.records.etcd import ClusterFacts, MemberDataState, MemberListEntry
from runbook.control_plane.facts.records.gaps import NotChecked
from runbook.plan.services import ETCD
from runbook.snapshots.etcd_files.wal.records import RaftMembers
from runbook.snapshots.members.recovery import skimming
from runbook.snapshots.members.recovery.candidate import started_empty
from runbook.snapshots.members.recovery.disks import HostDisk, in_parallel, read_whole_logs
from runbook.snapshots.members.recovery.skimming import DiskSize
from runbook.triage.decision import RESTORES, WAYS, decide
from runbook.triage.situation import Situation
from runbook.triage.way import find_unverified_starters
from runbook.triage.ways.replace_member import find_members_to_replace

SMALL_DISKS_BYTES = 3_000_000
"""Compressed bytes of all disks together that are read without a reason."""
_WITHOUT_DATA = (MemberDataState.MISSING, MemberDataState.EMPTY)


def weigh_disks(disks: Sequence[HostDisk]) -> dict[HostDisk, DiskSize]:
    """Measure the disks."""
    return dict(
        zip(
            disks,
            in_parallel(disks, lambda disk: skimming.measure_disk(disk, SMALL_DISKS_BYTES // len(disks))),
            strict=True,
        )
    )


def read_whole(disks: Mapping[HostDisk, DiskSize]) -> None:
    """Read the logs, and let the databases be verified. Raises OSError at once if this machine lacks the room."""
    logs = sum(weight.log for weight in disks.values())
    databases = [weight.database for weight in disks.values()]
    scratch.require_room(scratch.directory(), logs + max(databases, default=0))
    for disk in disks:
        disk.is_skimmed = False
        disk.continues_logs_of = frozenset()
        disk.allows_threads = scratch.has_room(2 * logs + sum(databases))
    read_whole_logs(list(disks))


def read_ends(
    cluster: ClusterFacts, disks: Sequence[HostDisk], large: Collection[HostDisk], configured: Mapping[str, bool]
) -> bool:
    """Read only the ends of the ``large`` disks' logs. Return True if these are ordinary. Raises OSError.

    ``configured`` says for each etcd that answers whether its cluster was set up.
    """
    serving = {member.name for member in cluster.members if member.serves}

    def read(disk: HostDisk) -> bool:
        if disk not in large:
            disk.read_log()
            return True
        is_intact = skimming.skim(disk, serves=disk.name in serving)
        if disk.is_host_silent or not (is_intact or disk.applied or disk.entries.last):  # it has nothing more to show
            return True
        if disk.name in configured and any(configured.values()):
            is_set_up = configured[disk.name]
        else:  # if all lack the object, it may just have been deleted, and a long copy would outlast etcd's history
            is_set_up = skimming.was_set_up(disk)
        # After a change of the members, only the whole log shows how many votes a new quorum needs.
        has_membership_change = disk.log and disk.log.changes and disk.log.first_index > 1
        votes_known = cluster.has_quorum or not has_membership_change
        return is_intact and is_set_up and votes_known and not (disk.is_detached or started_empty(disk.candidate()))

    return all(in_parallel(disks, read)) and skimming.share_one_history(disks)


def take_live_member_lists(disks: Sequence[HostDisk], live: Mapping[str, Sequence[MemberListEntry]]) -> None:
    """The end of a log does not say who is a learner. Take that from the list of the etcd that writes the log."""
    for disk in disks:
        if disk.is_skimmed and disk.log and (listed := live.get(disk.name)):
            learners = frozenset(entry.id for entry in listed if entry.learner)
            disk.log = replace(
                disk.log, members=RaftMembers(frozenset(entry.id for entry in listed) - learners, learners)
            )


def is_data_in_doubt(situation: Situation) -> bool:
    """Return True if data must be chosen, or if something suggests damage in data that was not read."""
    cluster = situation.cluster
    if cluster.dispute or cluster.hashes_disagree or cluster.unconfigured or "CORRUPT" in cluster.alarms:
        return True
    if cluster.lacks_needed_object and not cluster.serves_its_data:
        return True
    if cluster.broken_members and not (
        cluster.serves_its_data and all(member.data in _WITHOUT_DATA for member in cluster.broken_members)
    ):
        return True
    unread = [member for member in cluster.members if member.unread]
    crashes = [crash.cause.id for member in unread if (crash := situation.crashes(member).get(ETCD))]
    return any(member.fault for member in unread) or UNKNOWN.id in crashes or DIFFERS_FROM_PEERS in crashes


def gives_data_up(situation: Situation) -> bool:
    """Return True if the recommended way sets a member's copy of the cluster's data aside."""
    first = decide(situation)[0].id
    if first is Cure.REPLACE:
        return any(member.data not in _WITHOUT_DATA for member in find_members_to_replace(situation))
    return first in RESTORES


def starts_last_copy(situation: Situation) -> bool:
    """Return True if the recommended way starts etcd on unread data that the quorum cannot do without.

    With a member to spare, the hashes show damage after the start, and a replacement mends it.
    """
    cluster = situation.cluster
    if (
        cluster.has_quorum
        or sum(not (member.is_broken or member.is_silent) for member in cluster.voting_members) > cluster.majority
    ):
        return False
    return any(member.unread for member in find_unverified_starters(decide(situation)[0], situation))


def is_hashed_by_its_repair(situation: Situation) -> bool:
    """Return True if the checks of the recommended plan, or of the one behind a fence, compare the members' hashes."""
    first = next(way for way in decide(situation) if way.id is not Cure.FENCE)
    return any(repair.needs_quorum for repair in WAYS[first.id].plan_work(situation).repairs)


def with_gaps(cluster: ClusterFacts, no_room: OSError | None = None) -> ClusterFacts:
    """Say which data was not read, and why."""
    why = "it is large, so damage in it may have been missed; --deep reads it"
    unknown = (member.name for member in cluster.members if member.unread and member.data is MemberDataState.UNKNOWN)
    gaps = [NotChecked("large-disk", name, f"the data of {name}: {why}") for name in unknown]
    if no_room:
        gaps = [describe_lack_of_room(no_room)]
    return replace(cluster, not_checked=(*cluster.not_checked, *gaps))


def describe_lack_of_room(error: OSError) -> NotChecked:
    """Describe an error of this machine's disk."""
    return NotChecked("no-room", "", f"the members' data, which could not be copied to TMPDIR: {error}")
