"""Judge the members' disks: which are verified, which have the cluster's history, and what was deleted in it."""

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Refused
from runbook.base.text import printable
from runbook.control_plane.facts.copies import forked_members, hashes, young_log
from runbook.control_plane.facts.copies.deletions import with_deletions
from runbook.control_plane.facts.records.etcd import (
    COPIED,
    DATA_STATE_BY_REFUSAL,
    EMPTIED,
    FORKED,
    ClusterFacts,
    MemberDataState,
    MemberFacts,
    MemberListEntry,
    OtherSource,
)
from runbook.hosts.programs import divergence
from runbook.hosts.programs.divergence import RevisionPoint
from runbook.hosts.programs.host_config import ETCD_PREFIX
from runbook.hosts.programs.identity import BY_WORKLOADS, ClusterMarks
from runbook.hosts.programs.member_database import StoredMember
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.etcd_files.format.position import Position
from runbook.snapshots.members.recovery import dissent, passed_over
from runbook.snapshots.members.recovery.candidate import Candidate, voters_at_start
from runbook.snapshots.members.recovery.database_choice import Disputed, Shortlist
from runbook.snapshots.members.recovery.disks import Disk, DiskState, DiskVerdict, in_parallel
from runbook.snapshots.members.recovery.election import OUTSIDE_HISTORY, elect, elect_undisputed, make_ballot
from runbook.snapshots.members.recovery.fingerprint import Fingerprint
from runbook.snapshots.members.recovery.raft_order import Election, Standing

LOSS_WITHOUT_LOG = (
    "the writes after revision {}, which were only in the log; a running etcd saves writes to its database within 0.1 s"
)


@dataclass(frozen=True)
class _DiskStates:
    """The first stage: each disk's verdict, the election among the logs, and the members with their states."""

    disks: Sequence[Disk]
    verdicts: Mapping[Disk, DiskVerdict]
    candidates: Sequence[Candidate]
    election: Election | None
    horizon: int
    """The cluster's last compaction."""
    suspected: frozenset[str]
    """The members that may have started empty."""
    members: tuple[MemberFacts, ...]
    forked: tuple[str, ...]
    """The members whose writes since a fork have raised the election's dispute."""


@dataclass(frozen=True)
class _Vote:
    """The second stage. ``cluster`` has the members that were outvoted, or a dispute.

    The log of ``winner`` can be applied to each of the ``databases``, of which ``best`` is the first choice.
    """

    cluster: ClusterFacts
    election: Election
    winner: Disk
    databases: Sequence[Disk] = ()
    best: Disk | None = None


def judge_disks(
    cluster: ClusterFacts,
    disks: Sequence[Disk],
    configured: Mapping[str, bool],
    since: float,
    snapshot: ClusterMarks | None = None,
    *,
    prefix: str = ETCD_PREFIX,
) -> ClusterFacts:
    """Add what the disks show; they are in the order of the members.

    ``configured`` says for each etcd that answers whether it has the object in ``cluster.setup``. ``snapshot`` has the
    marks of the cluster's snapshot, if they were read. ``prefix`` is that of Kubernetes' keys.
    """
    snapshot = snapshot or ClusterMarks(revision=cluster.snapshot.revision or 0)
    states = _verify_and_elect(cluster, disks, configured, snapshot, prefix)
    cluster = replace(cluster, members=states.members, survivor="", forked=states.forked)
    if not states.election:
        return cluster
    if states.election.dispute:
        return _with_dispute(cluster, states.election, states.candidates)
    vote = _compare_databases(cluster, states, states.election)
    if vote.cluster.dispute:
        return vote.cluster
    cluster = with_deletions(vote.cluster, vote.winner, since)
    cluster = replace(cluster, unconfigured=_is_unconfigured(cluster, states, vote.winner, configured, snapshot))
    return _with_source(_with_history(cluster, states, vote), disks, vote)


def _verify_and_elect(
    cluster: ClusterFacts, disks: Sequence[Disk], configured: Mapping[str, bool], snapshot: ClusterMarks, prefix: str
) -> _DiskStates:
    # The verification needs the winner's compaction, and the final election needs the verified databases.
    by_logs = _hold_election(_make_candidates(cluster, disks, configured), snapshot)
    horizon = _find_last_compaction(disks, by_logs)
    verdicts = dict(zip(disks, in_parallel(disks, lambda disk: disk.verify(horizon)), strict=True))
    candidates = _make_candidates(cluster, disks, configured)
    election = _hold_election(candidates, snapshot)
    field = make_ballot(candidates, snapshot)
    empty = set(field.emptied)
    if not election:  # a database that cannot be read may be older than its log, and the last copy
        empty -= {disk.name for disk in disks if verdicts[disk].state is DiskState.DAMAGED and not disk.applied}
    if any(candidate.cluster_identity and candidate.cluster_identity.set_up for candidate in candidates):
        empty |= {disk.name for disk in disks if disk.is_detached and configured.get(disk.name) is False}
    forks = {}
    if election and not election.dispute:
        forks = forked_members.compare_members(disks, verdicts, candidates, election, prefix)
        election = forked_members.with_forks(election, forks, candidates)
    forked = tuple(name for name, own_writes in forks.items() if own_writes.needs_choice)
    members = []
    for member, disk in zip(cluster.members, disks, strict=True):
        has_a_side = election and election.dispute and disk.log and (disk.name in forked or not forked)
        side_election = elect(candidates, disk.name, snapshot) if has_a_side else election
        judged = _judge_member(member, disk, verdicts[disk], side_election, is_empty=disk.name in empty)
        is_forked = disk.name in forks and judged.data is MemberDataState.FOREIGN
        members.append(replace(judged, fault=FORKED) if is_forked else judged)
    suspected = frozenset(field.suspected)
    return _DiskStates(disks, verdicts, candidates, election, horizon, suspected, tuple(members), forked)


def _judge_member(
    member: MemberFacts, disk: Disk, verdict: DiskVerdict, election: Election | None, *, is_empty: bool
) -> MemberFacts:
    data = MemberDataState.EMPTY if is_empty else _judge_data(member, disk, election, verdict)
    judged = _with_exit(_with_disk(member, disk, data, verdict, election))
    if data is MemberDataState.DAMAGED and disk.is_blank():
        return _mark_emptied(judged)
    if judged.id and disk.copied_from:
        return _mark_copied(judged, disk.copied_from)
    if data is MemberDataState.REMOVED and disk.candidate().is_unknown_to_its_database:
        return _mark_mismatched(judged)
    return judged


def _compare_databases(cluster: ClusterFacts, states: _DiskStates, election: Election) -> _Vote:
    """Compare the databases of the elected history."""
    disks = states.disks
    winner = next(disk for disk in disks if disk.name == election.winner)
    fingerprints = {}
    for member, disk in zip(states.members, disks, strict=True):
        if member.data is MemberDataState.INTACT and (fingerprint := states.verdicts[disk].fingerprint):
            fingerprints[disk.name] = fingerprint
    with_same_log = [disk for disk in disks if election.standing[disk.name] is Standing.SAME]
    compared = _outvote_members(
        replace(cluster, voters=len(election.voters), compacted=states.horizon), with_same_log, winner, fingerprints
    )
    if compared.dispute:
        return _Vote(compared, election, winner)
    outvoted = {member.name for member in compared.members if member.data is MemberDataState.CORRUPT}
    eligible = (disk for disk in disks if _is_of_elected_history(disk, election) and disk.name not in outvoted)
    databases = [disk for disk in eligible if _can_apply_log(disk, states.verdicts[disk], winner)]
    try:
        best = Shortlist(disks, databases, election).choose_among_verified() if databases else None
    except Disputed as dispute:
        election = replace(election, dispute=dispute.why, histories=dispute.sides)
        return _Vote(_with_dispute(cluster, election, states.candidates), election, winner)
    return _Vote(compared, election, winner, databases, best)


def _is_unconfigured(
    cluster: ClusterFacts, states: _DiskStates, winner: Disk, configured: Mapping[str, bool], snapshot: ClusterMarks
) -> bool:
    """Return True if the serving members lack the object of the cluster's setup, and nothing explains that."""
    answers = [configured[member.name] for member in states.members if member.serves and member.name in configured]
    if not answers or any(answers) or any(deletion.key for deletion in cluster.deletions):
        return False
    is_the_snapshots = (
        winner.cluster_identity and snapshot.real_uid and winner.cluster_identity.uid == snapshot.real_uid
    )
    if is_the_snapshots and not snapshot.set_up:
        return False
    return not (cluster.setup == BY_WORKLOADS and winner.candidate().is_set_up)  # etcd was asked only for a Deployment


def _with_history(cluster: ClusterFacts, states: _DiskStates, vote: _Vote) -> ClusterFacts:
    """Add what the elected log says of the members and of itself."""
    keeping = {member.name for member in states.members if not (member.is_broken or member.learner)}
    voters = [len(voters_at_start(candidate)) for candidate in states.candidates if candidate.name in keeping]
    return replace(
        cluster,
        voters_at_start=min(voters, default=0),
        roster=_build_member_list(vote.winner, states.disks, vote.election),
        began_empty=vote.winner.name in states.suspected,
        log_lacks_writes=vote.winner.name in keeping and young_log.lacks_writes(vote.winner),
        complete=vote.election.complete and not any(member.unread for member in states.members),
    )


def _with_source(cluster: ClusterFacts, disks: Sequence[Disk], vote: _Vote) -> ClusterFacts:
    """The last stage: name the members' best data as the source of a restore."""
    best = vote.best
    if not best:
        return cluster
    if vote.winner.log:
        member = _member_to_name(disks, vote.election, vote.databases)
        used = next((disk for disk in vote.databases if disk.name == member), best)
        others = cluster.passed_over.merge(passed_over.find_passed_over(used, disks, vote.election))
        return replace(cluster, survivor=f"member://{member}", passed_over=others)
    without_log = OtherSource(
        url=f"member://{_member_to_name(disks, vote.election, [best])}",
        revision=best.revision,
        what=f"the verified database of {best.name}, without its log,",
        loses=LOSS_WITHOUT_LOG.format(best.revision),
        passed_over=passed_over.find_passed_over(best, disks, vote.election),
    )
    return replace(cluster, other_source=without_log)


def list_members(position: Position) -> tuple[StoredMember, ...]:
    """Return the members that a database lists."""
    return tuple(StoredMember(peer.name, tuple(sorted(peer.peer_urls)), ()) for peer in position.members.values())


def _make_candidates(cluster: ClusterFacts, disks: Sequence[Disk], configured: Mapping[str, bool]) -> list[Candidate]:
    """Add what each running etcd has said, if it runs on that disk."""
    return [
        disk.candidate()
        if disk.is_detached
        else replace(disk.candidate(), serves=member.serves, shows_setup=configured.get(member.name))
        for member, disk in zip(cluster.members, disks, strict=True)
    ]


def _hold_election(candidates: Sequence[Candidate], snapshot: ClusterMarks) -> Election | None:
    """Return the election of the freshest disk; None if it is refused, or no disk has more than an empty cluster."""
    try:
        election = elect(candidates, FRESHEST, snapshot)
    except Refused:
        return None
    return None if election.is_empty else election


def _find_last_compaction(disks: Sequence[Disk], election: Election | None) -> int:
    """Return the cluster's last compaction."""
    dissenting = dissent.find_minority(
        [disk for disk in disks if election and election.standing[disk.name] is Standing.SAME]
    )
    return max(
        (disk.compacted for disk in disks if _is_of_elected_history(disk, election) and disk.name not in dissenting),
        default=0,
    )


def _with_dispute(cluster: ClusterFacts, election: Election, candidates: Sequence[Candidate]) -> ClusterFacts:
    """Show each member's figures, by which a person can choose."""
    members = tuple(
        member if member.is_silent else replace(member, why=candidate.describe())
        for member, candidate in zip(cluster.members, candidates, strict=True)
    )
    return replace(cluster, members=members, dispute=election.dispute, histories=election.histories)


def _is_of_elected_history(disk: Disk, election: Election | None) -> bool:
    return bool(election and election.standing.get(disk.name, Standing.EMPTY) not in OUTSIDE_HISTORY)


def _judge_data(
    member: MemberFacts, disk: Disk, election: Election | None, verdict: DiskVerdict | None = None
) -> MemberDataState:
    # A member that serves changes its files while they are read. A failed read proves no damage there.
    if disk.is_host_silent or (member.serves and member.has_database and not disk.log):
        return MemberDataState.UNKNOWN
    if not disk.log or not election:
        return MemberDataState.DAMAGED if member.has_database or disk.revision else MemberDataState.MISSING
    if not _is_of_elected_history(disk, election):
        return MemberDataState.FOREIGN
    if election.voters and disk.log.node_id not in election.voters | election.learners:
        return MemberDataState.REMOVED
    state = (verdict or disk.verify()).state
    if state is DiskState.UNKNOWN:
        return MemberDataState.UNKNOWN if member.has_database or disk.revision else MemberDataState.DAMAGED
    return MemberDataState.INTACT if state is DiskState.VERIFIED else MemberDataState.DAMAGED


def _with_disk(
    member: MemberFacts, disk: Disk, data: MemberDataState, verdict: DiskVerdict, election: Election | None
) -> MemberFacts:
    is_outside_cluster = data in (MemberDataState.EMPTY, MemberDataState.FOREIGN, MemberDataState.REMOVED)
    member_id = disk.log.node_id if disk.log and not is_outside_cluster else 0
    if data is MemberDataState.FOREIGN:
        why = disk.candidate().describe()
    elif is_outside_cluster:
        why = ""
    else:
        why = verdict.why or disk.read_error
    return replace(
        member,
        data=data,
        id=member_id,
        has_workloads=bool(disk.cluster_identity and disk.cluster_identity.workloads),
        learner=bool(election and member_id in election.learners),
        unread=disk.is_skimmed and data is MemberDataState.UNKNOWN and not disk.is_host_silent,
        unverified=data is MemberDataState.UNKNOWN and not disk.is_host_silent,
        why="" if data is MemberDataState.INTACT else why,
        fault=verdict.fault_id if data in (MemberDataState.DAMAGED, MemberDataState.UNKNOWN) else "",
        revision=member.revision or disk.revision,
        serves=member.serves and not is_outside_cluster,
    )


def _mark_emptied(member: MemberFacts) -> MemberFacts:
    """Return the member with its data marked as missing, because it has only an empty database and no log.

    On an emptied disk, etcd creates a database before it finds out that it cannot start.
    """
    return replace(
        member, data=MemberDataState.MISSING, fault=EMPTIED, why="its database is empty, and it has no log", revision=0
    )


def _mark_mismatched(member: MemberFacts) -> MemberFacts:
    why = "its log and its database list different members, as happens after a restore with etcdctl 3.4"
    return replace(member, data=MemberDataState.DAMAGED, fault="members-mismatch", why=why)


def _mark_copied(member: MemberFacts, source: str) -> MemberFacts:
    why = f"its data belongs to the member at {printable(source)}"
    return replace(
        member, data=MemberDataState.DAMAGED, fault=COPIED, why=why, id=0, serves=False, unread=False, unverified=False
    )


def _with_exit(member: MemberFacts) -> MemberFacts:
    """Return the member with the fault for which its etcd has refused to start, if that refusal still counts.

    Etcd knows more than its disk shows, for example that its log lacks entries which it had acknowledged.
    """
    refusal = member.refusal
    if not refusal or member.is_broken or member.is_silent:
        return member
    if member.data is MemberDataState.INTACT and refusal.may_be_outdated:
        return member
    return replace(
        member,
        data=DATA_STATE_BY_REFUSAL[refusal.cause],
        why=refusal.line,
        fault=f"exit-{refusal.cause}",
        unverified=False,
    )


def _can_apply_log(disk: Disk, verdict: DiskVerdict, winner: Disk) -> bool:
    """Return True if the winner's log can be applied to this database."""
    first_index = winner.log.first_index if winner.log and not winner.is_skimmed else 0
    return bool(disk.applied) and verdict.fault_id != "database-damaged" and disk.applied + 1 >= first_index


def _member_to_name(disks: Sequence[Disk], election: Election, databases: Sequence[Disk]) -> str:
    """Name a member unless the disks alone elect its history, because etcd may have stopped by the restore."""
    with contextlib.suppress(Refused):
        if election.standing.get(elect_undisputed([disk.candidate() for disk in disks]).winner) is Standing.SAME:
            return FRESHEST
    return max(databases, key=lambda disk: (disk.name == election.winner, disk.applied)).name


def _build_member_list(winner: Disk, disks: Sequence[Disk], election: Election) -> tuple[MemberListEntry, ...]:
    """Return the member list of the elected history; empty if an address, or every name, is unknown.

    The election says who is a member. Names and addresses come from the databases, and the log supplies addresses that
    no database has yet.
    """
    changes = winner.log.changes if winner.log else ()
    urls = {change.node: change.peer_urls for change in changes if change.peer_urls}
    names: dict[int, str] = {}
    for disk in sorted(
        (disk for disk in disks if _is_of_elected_history(disk, election)), key=lambda disk: disk.applied
    ):
        urls |= {member_id: peer.peer_urls for member_id, peer in disk.position.members.items()}
        names |= {member_id: peer.name for member_id, peer in disk.position.members.items() if peer.name}
    member_ids = sorted(election.voters | election.learners)
    if not names or not urls.keys() >= set(member_ids):
        return ()
    return tuple(
        MemberListEntry(
            member_id, names.get(member_id, ""), tuple(sorted(urls[member_id])), member_id in election.learners
        )
        for member_id in member_ids
    )


def _outvote_members(
    cluster: ClusterFacts, disks: Sequence[Disk], winner: Disk, fingerprints: Mapping[str, Fingerprint]
) -> ClusterFacts:
    """Mark the members that are outvoted, or raise a dispute. Raises OSError for this machine's disk.

    ``disks`` are proven to have the log of ``winner``. ``fingerprints`` are those of all verified databases.
    """
    usable = {member.name for member in cluster.members if not (member.is_broken or member.is_silent)}
    by_name = {disk.name: disk for disk in disks if disk.name in usable}
    points = {name: dissent.point_of(disk) for name, disk in by_name.items()}
    index = max((point.applied for point in points.values()), default=0)
    fingerprints = dict(fingerprints)
    for name in _find_lagging(points, fingerprints, cluster.compacted):
        if later := dissent.fingerprint_at(by_name[name], winner.entries, index, cluster.compacted):
            fingerprints[name] = later
            points[name] = RevisionPoint(later.applied, later.revision)
    voted = hashes.vote_on_revisions(cluster, points)
    if voted.dispute:
        return voted
    outvoted = {member.name for member in voted.broken_members}
    voted = hashes.vote_on_fingerprints(
        voted, {name: fingerprint for name, fingerprint in fingerprints.items() if name not in outvoted}
    )
    return voted if any(disk.is_skimmed for disk in disks) else _reconsider_vote(cluster, voted, by_name, winner)


def _find_lagging(
    points: Mapping[str, RevisionPoint], fingerprints: Mapping[str, Fingerprint], horizon: int
) -> list[str]:
    """Return the verified members that must catch up before they can be compared, or can take a side."""
    on_a_side = {name for side in divergence.group_into_sides(points) for name in side}
    undecided = (name for name in points if name in fingerprints and name not in on_a_side)
    return [name for name in undecided if on_a_side or fingerprints[name].revision < horizon]


def _reconsider_vote(
    before: ClusterFacts, voted: ClusterFacts, disks: Mapping[str, Disk], winner: Disk
) -> ClusterFacts:
    """Take the vote back if it would give up the better data."""
    minority = [
        member.name for member in voted.members if member.data is MemberDataState.CORRUPT and member.name in disks
    ]
    majority = sorted((name for name in disks if name not in minority), key=lambda name: -disks[name].applied)
    if not majority:
        return voted
    for name in minority:
        majority_data, minority_data = dissent.read_both_holdings(disks[majority[0]], disks[name], winner.entries)
        lacking = dissent.describe_difference(majority_data, minority_data)
        if not majority_data.outweighs(minority_data):
            return hashes.mark_disputed(
                before, [*((outvoted,) for outvoted in minority), tuple(sorted(majority))], lacking
            )
        members = tuple(
            replace(member, why=f"{member.why}; {lacking}") if member.name == name else member
            for member in voted.members
        )
        voted = hashes.record_outvoted_loss(
            replace(voted, members=members), name, majority_data.describe_lack(minority_data)
        )
    return voted
