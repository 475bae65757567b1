"""The expensive half of the survey: what the members' disks, their hashes and the snapshot show."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.base.text import listed
from runbook.checks.repair import newer_data
from runbook.cluster import data_location
from runbook.cluster.identity import setup_of
from runbook.discovery.draft import Draft
from runbook.members.recovery import kept_history
from runbook.members.recovery.disks import Disk, HostDisk, host_disks, in_parallel
from runbook.model.plan import Plan
from runbook.model.step import Result, Target
from runbook.model.transport import Hosts
from runbook.survey import members as own_views
from runbook.survey.cause import Cure
from runbook.survey.discovering.cluster import is_serving_voter
from runbook.survey.facts import Facts, HostFacts, etcd_prefix
from runbook.survey.facts.etcd import Advice, Cluster, Data, History, Listed, Member
from runbook.survey.members import process_of
from runbook.survey.requests import PATIENT, etcdctl
from runbook.triage import (
    best_copy,
    depth,
    etcd_hashes,
    given_snapshot,
    history_contents,
    membership,
    unexamined,
    unnamed_hosts,
)
from runbook.triage.choices import taken_as_right
from runbook.triage.decision import decide
from runbook.triage.deletions import window_closes
from runbook.triage.last_history import with_last_history
from runbook.triage.search import Search
from runbook.triage.situation import Situation

_APART = (Data.EMPTY, Data.FOREIGN, Data.REMOVED)


@dataclass(frozen=True)
class Visit:
    """The open connections to the members' hosts, and what these have answered. ``since`` is in seconds since 1970."""

    plan: Plan
    draft: Draft
    seen: Sequence[HostFacts]
    hosts: Hosts
    nodes: Sequence[Target]
    hosts_of: Mapping[str, HostFacts]
    since: float
    tell: Callable[[str], object]
    facts: Facts
    search: Search
    deep: bool = False
    monitor: bool = False

    @property
    def prefix(self) -> str:
        """That of Kubernetes' objects in etcd."""
        return etcd_prefix(self.seen)

    @cached_property
    def _answers(self) -> Mapping[str, Sequence[Result]]:
        asked = {target.name: [data_location.question(target.node)] for target in self.nodes}
        for target in self.nodes:
            if (host := self.facts.host(target.name)) and host.statuses:
                asked[target.name].append(
                    etcdctl(target, *setup_of(target.plan).question(self.prefix), timeout=PATIENT, form="simple")
                )
        return self.hosts.ask(asked)

    @property
    def places(self) -> dict[str, data_location.Location]:
        """Where each member's data really is."""
        return {n: data_location.answered(self._answers[n][0], s.setup.member) for n, s in self.hosts_of.items()}

    @property
    def configured(self) -> dict[str, bool]:
        """For each etcd that has answered, whether it has the object of the cluster's setup."""
        return {
            name: bool(one.out.strip()) for name, (_, *of_etcd) in self._answers.items() for one in of_etcd if one.ok
        }


def with_disks(cluster: Cluster, visit: Visit) -> Cluster:
    """Return the facts with the members' data. Raises OSError if the answer needs more room than this machine has."""
    visit.tell(f"the logs and databases of {listed(visit.hosts_of)}")
    with host_disks(visit.nodes) as disks:
        for disk in disks:
            disk.detached = bool(visit.places[disk.name].running_on)
        weights = depth.weights(disks)
        large = [disk for disk in disks if weights[disk].is_large and not visit.deep]
        is_needed = False
        try:
            found = _by_their_ends(cluster, visit, disks, large) if large else None
            if found and not (depth.starts_a_last_copy(_situation(found, visit)) or _needs_objects(found, visit)):
                return depth.with_gaps(found)
            is_needed = bool(large) and not found
            visit.tell(f"the logs and databases of {listed(visit.hosts_of)}")
            depth.read_whole(weights)
            cluster = _judged(cluster, visit, disks)
        except OSError as no_room:
            if not is_needed and (found := _by_their_ends(cluster, visit, disks, disks)):
                return depth.with_gaps(found, no_room)
            raise
        cluster = _with_hashes(cluster, visit)
        cluster = _with_other_data(cluster, visit, disks)
        return with_last_history(cluster, disks)


def _needs_objects(c: Cluster, visit: Visit) -> bool:
    """Only the members' objects show whether a copy of another log has writes that they lack."""
    own = c.copy_of(c.survivor)
    for copy in c.newer_than(c.survivor):
        is_clone = own and copy.revision > own.revision and c.is_stranger(copy, c.survivor)  # it has writes of its own
        if not (is_clone or visit.monitor):
            return True
    return bool(c.unexplained)


def _by_their_ends(c: Cluster, visit: Visit, disks: Sequence[HostDisk], large: Collection[HostDisk]) -> Cluster | None:
    """Judge without copying the ``large`` disks. Return None as soon as the answer depends on their data."""
    if not depth.read_ends(c, disks, large, visit.configured):
        return None
    depth.take_members(disks, {m.name: _member_list(visit, [m]) for m in c.members})
    c = _judged(c, visit, disks)
    if depth.is_in_doubt(_situation(c, visit)):
        return None
    c = _with_hashes(c, visit)
    if depth.is_in_doubt(_situation(c, visit)):
        return None
    c = _with_other_data(c, visit, disks)
    return None if depth.gives_data_up(_situation(c, visit)) else c


def _judged(unjudged: Cluster, visit: Visit, disks: Sequence[HostDisk]) -> Cluster:
    """Add what the disks and the member list show. The logs were read."""
    # This makes a disk copy its file: a member that runs without quorum would never send a snapshot.
    waiting = {m.name for m in unjudged.members if not m.serves and not process_of(visit.facts, m.name).is_stopped}
    in_parallel([disk for disk in disks if disk.name in waiting and not disk.skimmed], lambda disk: disk.has_quorum())
    c = visit.search.with_members(unjudged, disks, visit.configured, visit.since)
    if c.dispute and not any(disk.skimmed for disk in disks):
        visit.tell("the objects on each side of the split brain")
        rivals = history_contents.compared(c, disks, visit.prefix)
        c = replace(c, rivals=tuple(replace(one, if_chosen=_if_chosen(c, one, visit)) for one in rivals))
    live = _member_list(visit, [m for m in c.members if m.data not in _APART])
    return membership.completed(c, visit.plan, visit.draft, visit.seen, live, visit.facts)


def _if_chosen(c: Cluster, history: History, visit: Visit) -> Cluster | None:
    """Return the cluster as this history sees it; None unless it has a quorum."""
    serving = [m for m in c.members if m.serves and m.name in history.hosts]
    live = _member_list(visit, serving)
    if not live:
        return None
    unconfigured = any(visit.configured.get(m.name) is False for m in serving)
    c = replace(taken_as_right(c, history.hosts), unconfigured=unconfigured)
    return _with_hashes(membership.completed(c, visit.plan, visit.draft, visit.seen, live, visit.facts), visit)


def _with_hashes(c: Cluster, visit: Visit) -> Cluster:
    visit.tell("the members' hashes")
    ours = [m.name for m in c.members if m.data not in _APART]
    alarms = own_views.alarms([host for host in visit.facts.hosts if host.name in ours])
    c = etcd_hashes.by_revisions(c, visit.hosts, visit.nodes, visit.facts)
    for_repair = depth.is_hashed_by_its_repair(_situation(c, visit))
    is_well = not (visit.deep or alarms) and decide(_situation(c, visit))[0].id is Cure.NOTHING
    c = etcd_hashes.compared(
        c, visit.hosts, visit.nodes, fresh=not visit.monitor, for_repair=for_repair, is_well=is_well
    )
    return _with_etcds_view(c, alarms)


def _situation(c: Cluster, visit: Visit) -> Situation:
    return Situation.of(replace(visit.facts, etcd=c))


def _with_other_data(c: Cluster, visit: Visit, disks: Sequence[HostDisk]) -> Cluster:
    """Add the snapshot, the data that was set aside, and the members elsewhere."""
    hosts = visit.hosts
    nodes = visit.nodes
    if any(deletion.revision <= c.compacted for deletion in c.deletions):
        c = replace(c, saved_since=kept_history.first_revision(nodes, disks, c.logged))
    visit.tell("backups, and data that was set aside")
    c = _with_copies(c, visit, disks)
    if c.deletions and c.snapshot.store:
        c = replace(c, before_deletion=visit.search.before_deletion(c, disks))
    content = given_snapshot.content(c, disks)
    c = given_snapshot.judged(c, content)
    visit.tell("members on other hosts")
    c = unnamed_hosts.added(c, unnamed_hosts.find(c, hosts, nodes, visit.hosts_of, content), visit.seen)
    c = _with_newer_data(c, hosts, nodes, disks, visit.prefix)
    return unexamined.marked(c, visit.places, visit.facts)


def _with_copies(c: Cluster, visit: Visit, disks: Sequence[HostDisk]) -> Cluster:
    """Rank all copies if a restore is in question. Before a start, or if asked, look for newer ones."""
    search = visit.search
    first = decide(_situation(c, visit))[0].id
    if best_copy.is_in_question(c) or first is Cure.SURVIVOR:
        return search.with_copies(c, disks, visit.prefix, visit.since, deep=visit.deep)
    if c.snapshot.unread and (c.deletions or not c.serves_its_data):
        c = replace(c, snapshot=search.best_backup(c, disks, on_hosts=False))
    # The next compaction would end an undelete, so a deletion does not wait for this.
    is_asked = visit.deep or (search.given.url and not window_closes(c))
    # Whatever brings a quorum back starts the members' data: a plan, a former manifest, or a person's work.
    if c.survivor and (is_asked or not c.quorum):
        return best_copy.beside_the_members(c, search.with_copies(c, disks, visit.prefix, visit.since, deep=visit.deep))
    return c


def _with_newer_data(c: Cluster, hosts: Hosts, nodes: Sequence[Target], disks: Sequence[Disk], prefix: str) -> Cluster:
    """This is the last look at the disks, because the comparison keeps only the end of a log."""
    targets = {target.name: target for target in nodes}
    read = {disk.name: disk for disk in disks}
    return with_own_writes(c, lambda name, by: newer_data.objection(read[name], hosts, targets[by], prefix))


def with_own_writes(c: Cluster, objection: Callable[[str, str], str]) -> Cluster:
    """Mark the former members with writes that the cluster lacks. ``objection`` compares one with a serving member."""
    if c.dispute or not (c.sound and c.viable):
        return c
    members = []
    in_list = {entry.id for entry in c.roster}
    for m in c.members:
        would_join = m.id not in in_list and (m.broken or not m.serves) and not m.silent
        if would_join and m.has_database and (lacked := objection(m.name, c.sound[0].name)):
            found = Advice("newer-data", f"the data of {m.name} {lacked}", newer_data.keep_or_give_up(m.node))
            members.append(replace(m, own_writes=found))
        else:
            members.append(m)
    return replace(c, members=tuple(members))


def _member_list(visit: Visit, members: Sequence[Member]) -> tuple[Listed, ...]:
    """Return the list of the first of these members that has a quorum."""
    hosts = filter(None, (visit.facts.host(m.name) for m in members))
    lists = (host.roster.members for host in hosts if is_serving_voter(host))
    return tuple(Listed(m.id, m.name, m.peer_urls, m.is_learner) for m in next(filter(None, lists), ()))


def _with_etcds_view(cluster: Cluster, alarms: set[tuple[int, str]]) -> Cluster:
    """Add the alarms. A CORRUPT alarm without an ID blames everyone, except a majority with equal hashes.

    A leader with wrong data may blame the others. So where the hashes differ, they decide, and not the alarm.
    """
    cluster = replace(cluster, alarms=tuple(sorted({alarm for _, alarm in alarms})))
    compared = [m for m in cluster.members if m.hash is not None and not m.broken]
    cleared = compared if sum(not m.learner for m in compared) >= cluster.majority else []
    everyone = (0, "CORRUPT") in alarms
    blamed = [m for m in cluster.members if (m.id and (m.id, "CORRUPT") in alarms) or (everyone and m not in cleared)]
    if not blamed or cluster.dispute or cluster.disputed or any(m.data is Data.CORRUPT for m in cluster.members):
        return cluster
    members = tuple(_mark_blamed(m) if m in blamed else m for m in cluster.members)
    best = max((m for m in members if m.data is Data.INTACT), key=lambda m: m.revision, default=None)
    return replace(cluster, members=members, survivor=f"member://{best.name}" if best else "", complete=False)


def _mark_blamed(member: Member) -> Member:
    return replace(member, blamed=True, data=member.data if member.silent else Data.CORRUPT)
