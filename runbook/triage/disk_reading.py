"""The expensive half of the survey: what the members' disks, their hashes and the snapshot show."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.base.text import listed
from runbook.control_plane.facts import members as own_views
from runbook.control_plane.facts.cause import Cure
from runbook.control_plane.facts.copies import history_contents
from runbook.control_plane.facts.copies.deletions import is_undo_window_closing
from runbook.control_plane.facts.discovering.cluster import is_serving_voter
from runbook.control_plane.facts.members import process_of
from runbook.control_plane.facts.records import Facts, HostFacts, etcd_prefix
from runbook.control_plane.facts.records.etcd import (
    FORKED,
    Advice,
    ClusterFacts,
    CompetingHistory,
    MemberDataState,
    MemberFacts,
    MemberListEntry,
)
from runbook.control_plane.facts.requests import PATIENT_TIMEOUT, etcdctl
from runbook.hosts.programs import data_location
from runbook.hosts.programs.identity import setup_of
from runbook.plan.plan import Plan
from runbook.plan.step import Result, Target
from runbook.plan.transport import Hosts
from runbook.repair.checks import newer_data
from runbook.snapshots.members.recovery import kept_history
from runbook.snapshots.members.recovery.disks import Disk, HostDisk, open_host_disks
from runbook.snapshots.sources.copies.timing import Timing
from runbook.triage import best_copy, depth, etcd_hashes, given_snapshot, membership, unexamined, unnamed_hosts
from runbook.triage.choices import assume_history_is_right
from runbook.triage.decision import decide
from runbook.triage.deleted_ranges import with_key_counts
from runbook.triage.former_data import find_former_directories
from runbook.triage.last_history import with_last_history
from runbook.triage.plan_writing.draft import Draft
from runbook.triage.search import CopySearch
from runbook.triage.situation import Situation

_OUTSIDE_CLUSTER = (MemberDataState.EMPTY, MemberDataState.FOREIGN, MemberDataState.REMOVED)


@dataclass(frozen=True)
class DiskVisit:
    """The open connections to the members' hosts, and what these have answered. ``since`` is in seconds since 1970."""

    plan: Plan
    draft: Draft
    seen: Sequence[HostFacts]
    hosts: Hosts
    nodes: Sequence[Target]
    facts_by_member: Mapping[str, HostFacts]
    since: float
    tell: Callable[[str], object]
    facts: Facts
    search: CopySearch
    deep: bool = False
    monitor: bool = False

    @property
    def prefix(self) -> str:
        """The prefix of the keys of Kubernetes' objects in etcd."""
        return etcd_prefix(self.seen)

    @cached_property
    def _answers(self) -> Mapping[str, Sequence[Result]]:
        questions = {target.name: [data_location.location_question(target.node)] for target in self.nodes}
        for target in self.nodes:
            if (host := self.facts.host(target.name)) and host.statuses:
                questions[target.name].append(
                    etcdctl(
                        target, *setup_of(target.plan).question(self.prefix), timeout=PATIENT_TIMEOUT, form="simple"
                    )
                )
        return self.hosts.ask(questions)

    @property
    def data_locations(self) -> dict[str, data_location.DataLocation]:
        """Where each member's data really is."""
        return {
            name: data_location.parse_location(self._answers[name][0], situation.setup.member)
            for name, situation in self.facts_by_member.items()
        }

    @property
    def has_setup_object(self) -> dict[str, bool]:
        """For each etcd that has answered, whether it has the object of the cluster's setup."""
        return {
            name: bool(result.out.strip())
            for name, (_, *etcd_results) in self._answers.items()
            for result in etcd_results
            if result.ok
        }


def with_disks(cluster: ClusterFacts, visit: DiskVisit) -> ClusterFacts:
    """Return the facts with the members' data. Raises OSError if the answer needs more room than this machine has."""
    visit.tell(f"the logs and databases of {listed(visit.facts_by_member)}")
    with open_host_disks(visit.nodes) as disks:
        for disk in disks:
            disk.is_detached = bool(visit.data_locations[disk.name].running_on)
        weights = depth.weigh_disks(disks)
        large = [disk for disk in disks if weights[disk].is_large and not visit.deep]
        is_needed = False
        try:
            skimmed = _judge_by_log_ends(cluster, visit, disks, large) if large else None
            if skimmed and not (
                depth.starts_last_copy(_make_situation(skimmed, visit)) or _needs_objects(skimmed, visit)
            ):
                return depth.with_gaps(skimmed)
            is_needed = bool(large) and not skimmed
            visit.tell(f"the logs and databases of {listed(visit.facts_by_member)}")
            depth.read_whole(weights)
            cluster = _judge_disks(cluster, visit, disks)
        except OSError as no_room:
            if not is_needed and (skimmed := _judge_by_log_ends(cluster, visit, disks, disks)):
                return depth.with_gaps(skimmed, no_room)
            raise
        cluster = _with_hashes(cluster, visit)
        cluster = _with_other_data(cluster, visit, disks)
        return with_last_history(cluster, disks)


def _needs_objects(cluster: ClusterFacts, visit: DiskVisit) -> bool:
    """Return True if the members' objects must be read before the copies can be judged.

    Only those objects show whether a copy from another log has writes that the members lack.
    """
    members_copy = cluster.copy_of(cluster.survivor)
    for copy in cluster.copies_lacked_by(cluster.survivor, Timing.NEWER, Timing.OLDER):
        reached = members_copy.revision if members_copy else None
        is_ahead = reached is not None and copy.revision is not None and copy.revision > reached
        is_clone = is_ahead and cluster.may_be_of_other_cluster(copy, cluster.survivor)  # it has writes of its own
        if not (is_clone or visit.monitor):
            return True
    return bool(cluster.unexplained)


def _judge_by_log_ends(
    cluster: ClusterFacts, visit: DiskVisit, disks: Sequence[HostDisk], large: Collection[HostDisk]
) -> ClusterFacts | None:
    """Judge without copying the ``large`` disks. Return None as soon as the answer depends on their data."""
    if not depth.read_ends(cluster, disks, large, visit.has_setup_object):
        return None
    depth.take_live_member_lists(
        disks, {member.name: _find_live_member_list(visit, [member]) for member in cluster.members}
    )
    cluster = _judge_disks(cluster, visit, disks)
    if depth.is_data_in_doubt(_make_situation(cluster, visit)):
        return None
    cluster = _with_hashes(cluster, visit)
    if depth.is_data_in_doubt(_make_situation(cluster, visit)):
        return None
    cluster = _with_other_data(cluster, visit, disks)
    return None if depth.gives_data_up(_make_situation(cluster, visit)) else cluster


def _judge_disks(unjudged: ClusterFacts, visit: DiskVisit, disks: Sequence[HostDisk]) -> ClusterFacts:
    """Add what the disks and the member list show. The logs were read."""
    # This makes a disk copy its file: a member that runs without quorum would never send a snapshot.
    waiting = {
        member.name
        for member in unjudged.members
        if not member.serves and not process_of(visit.facts, member.name).is_stopped
    }
    for disk in disks:
        if disk.name in waiting and not disk.is_skimmed:
            disk.assume_no_quorum()
    cluster = visit.search.judge_members(unjudged, disks, visit.has_setup_object, visit.since, visit.prefix)
    if cluster.dispute and not any(disk.is_skimmed for disk in disks):
        visit.tell("the objects on each side of the split brain")
        rivals = history_contents.compare_histories(cluster, disks, visit.prefix)
        cluster = replace(
            cluster,
            rivals=tuple(replace(history, if_chosen=_cluster_if_chosen(cluster, history, visit)) for history in rivals),
        )
    live = _find_live_member_list(visit, [member for member in cluster.members if member.data not in _OUTSIDE_CLUSTER])
    return membership.match_member_list(cluster, visit.plan, visit.draft, visit.seen, live, visit.facts)


def _cluster_if_chosen(cluster: ClusterFacts, history: CompetingHistory, visit: DiskVisit) -> ClusterFacts | None:
    """Return the cluster as this history sees it; None unless it has a quorum."""
    serving = [member for member in cluster.members if member.serves and member.name in history.hosts]
    live = _find_live_member_list(visit, serving)
    if not live:
        return None
    unconfigured = any(visit.has_setup_object.get(member.name) is False for member in serving)
    cluster = replace(assume_history_is_right(cluster, history.hosts), unconfigured=unconfigured)
    return _with_hashes(
        membership.match_member_list(cluster, visit.plan, visit.draft, visit.seen, live, visit.facts), visit
    )


def _with_hashes(cluster: ClusterFacts, visit: DiskVisit) -> ClusterFacts:
    visit.tell("the members' hashes")
    member_names = [member.name for member in cluster.members if member.data not in _OUTSIDE_CLUSTER]
    alarms = own_views.find_alarms([host for host in visit.facts.hosts if host.name in member_names])
    cluster = etcd_hashes.compare_revisions(cluster, visit.hosts, visit.nodes, visit.facts)
    for_repair = depth.is_hashed_by_its_repair(_make_situation(cluster, visit))
    is_healthy = not (visit.deep or alarms) and decide(_make_situation(cluster, visit))[0].id is Cure.NOTHING
    cluster = etcd_hashes.compare_hashes(
        cluster, visit.hosts, visit.nodes, fresh=not visit.monitor, for_repair=for_repair, is_healthy=is_healthy
    )
    return _with_alarms(cluster, alarms)


def _make_situation(cluster: ClusterFacts, visit: DiskVisit) -> Situation:
    return Situation.from_facts(replace(visit.facts, etcd=cluster))


def _with_other_data(cluster: ClusterFacts, visit: DiskVisit, disks: Sequence[HostDisk]) -> ClusterFacts:
    """Add the snapshot, the data that was set aside, and the members elsewhere."""
    hosts = visit.hosts
    nodes = visit.nodes
    if any(deletion.revision <= cluster.compacted for deletion in cluster.deletions):
        cluster = replace(cluster, saved_since=kept_history.find_first_revision(nodes, disks, cluster.logged))
    cluster = with_key_counts(cluster, hosts, nodes)
    visit.tell("backups, and data that was set aside")
    cluster = _with_copies(cluster, visit, disks)
    if cluster.deletions and cluster.snapshot.store:
        cluster = replace(cluster, before_deletion=visit.search.find_backup_before_deletion(cluster, disks))
    content = given_snapshot.read_content(cluster, disks)
    cluster = given_snapshot.drop_empty_snapshot(cluster, content)
    visit.tell("members on other hosts")
    cluster = unnamed_hosts.with_outsiders(
        cluster, unnamed_hosts.find_unnamed_members(cluster, hosts, nodes, visit.facts_by_member, content), visit.seen
    )
    cluster = _with_newer_data(cluster, hosts, nodes, disks, visit.prefix)
    return unexamined.mark_unexamined(cluster, visit.data_locations, visit.facts)


def _with_copies(cluster: ClusterFacts, visit: DiskVisit, disks: Sequence[HostDisk]) -> ClusterFacts:
    """Rank all copies if a restore is in question. Before a start, or if asked, look for newer ones."""
    search = visit.search
    first = decide(_make_situation(cluster, visit))[0].id
    if best_copy.may_need_other_copies(cluster) or first is Cure.SURVIVOR:
        return search.with_copies(cluster, disks, visit.prefix, visit.since, deep=visit.deep)
    needs_a_backup = bool(cluster.deleted_range and cluster.deleted_range.revision <= cluster.compacted)
    if cluster.snapshot.unread and (cluster.deletions or not cluster.serves_its_data):
        cluster = replace(cluster, snapshot=search.find_best_backup(cluster, disks, on_hosts=False))
    elif needs_a_backup and not cluster.snapshot.url:
        cluster = replace(cluster, snapshot=search.find_best_backup(cluster, disks, on_hosts=True))
    # The next compaction would end an undelete, so a deletion does not wait for this.
    is_asked = visit.deep or (search.given.url and not is_undo_window_closing(cluster))
    may_have_gone_back = cluster.has_quorum and not visit.monitor and not is_undo_window_closing(cluster)
    if may_have_gone_back and cluster.survivor and visit.plan.is_stacked:
        search.former_directories = find_former_directories(visit.hosts, visit.nodes, disks)
        is_asked = is_asked or bool(search.former_directories)
    # Whatever brings a quorum back starts the members' data: a plan, a former manifest, or a person's work.
    if cluster.survivor and (is_asked or not cluster.has_quorum):
        return best_copy.with_copies_beside_members(
            cluster, search.with_copies(cluster, disks, visit.prefix, visit.since, deep=visit.deep)
        )
    return cluster


def _with_newer_data(
    cluster: ClusterFacts, hosts: Hosts, nodes: Sequence[Target], disks: Sequence[Disk], prefix: str
) -> ClusterFacts:
    """Mark the former members whose disks have writes that the cluster lacks.

    This must be the last look at the disks, because the comparison keeps only the end of a log.
    """
    targets = {target.name: target for target in nodes}
    read = {disk.name: disk for disk in disks}
    return mark_members_with_own_writes(
        cluster, lambda name, by: newer_data.why_cannot_join(read[name], hosts, targets[by], prefix)
    )


def mark_members_with_own_writes(cluster: ClusterFacts, objection: Callable[[str, str], str]) -> ClusterFacts:
    """Mark the former members with writes that the cluster lacks. ``objection`` compares one with a serving member."""
    if cluster.dispute or not (cluster.healthy_voters and cluster.is_viable):
        return cluster
    members = []
    listed_ids = {entry.id for entry in cluster.roster}
    for member in cluster.members:
        would_join = member.id not in listed_ids and (member.is_broken or not member.serves) and not member.is_silent
        is_uncompared = member.has_database and member.fault != FORKED
        if would_join and is_uncompared and (lacked := objection(member.name, cluster.healthy_voters[0].name)):
            advice = Advice(
                "newer-data", f"the data of {member.name} {lacked}", newer_data.advise_on_newer_data(member.node)
            )
            members.append(replace(member, own_writes=advice))
        else:
            members.append(member)
    return replace(cluster, members=tuple(members))


def _find_live_member_list(visit: DiskVisit, members: Sequence[MemberFacts]) -> tuple[MemberListEntry, ...]:
    """Return the list of the first of these members that has a quorum."""
    hosts = filter(None, (visit.facts.host(member.name) for member in members))
    lists = (host.roster.members for host in hosts if is_serving_voter(host))
    return tuple(
        MemberListEntry(member.id, member.name, member.peer_urls, member.is_learner)
        for member in next(filter(None, lists), ())
    )


def _with_alarms(cluster: ClusterFacts, alarms: set[tuple[int, str]]) -> ClusterFacts:
    """Add the alarms. A CORRUPT alarm without an ID blames everyone, except a majority with equal hashes.

    A leader with wrong data may blame the others. So where the hashes differ, they decide, and not the alarm.
    """
    cluster = replace(cluster, alarms=tuple(sorted({alarm for _, alarm in alarms})))
    compared = [member for member in cluster.members if member.hash is not None and not member.is_broken]
    cleared = compared if sum(not member.learner for member in compared) >= cluster.majority else []
    blames_everyone = (0, "CORRUPT") in alarms
    blamed = [
        member
        for member in cluster.members
        if (member.id and (member.id, "CORRUPT") in alarms) or (blames_everyone and member not in cleared)
    ]
    if (
        not blamed
        or cluster.dispute
        or cluster.hashes_disagree
        or any(member.data is MemberDataState.CORRUPT for member in cluster.members)
    ):
        return cluster
    members = tuple(_mark_blamed(member) if member in blamed else member for member in cluster.members)
    best = max(
        (member for member in members if member.data is MemberDataState.INTACT),
        key=lambda member: member.revision,
        default=None,
    )
    return replace(cluster, members=members, survivor=f"member://{best.name}" if best else "", complete=False)


def _mark_blamed(member: MemberFacts) -> MemberFacts:
    return replace(member, blamed=True, data=member.data if member.is_silent else MemberDataState.CORRUPT)
