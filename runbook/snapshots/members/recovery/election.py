"""The one election: which member's data is the truth. For ``member://``, rollback and triage.

Empty clusters are left out (``emptiness``), and the others are counted by their logs (``raft_order``). What the members
serve, and which cluster each database holds, can settle a dispute of that count, or raise one. A dispute is a result:
triage shows it, and a restore or a rollback refuses until a person names the member.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.hosts.programs.identity import BY_KUBEADM, ClusterMarks
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.members.recovery import emptiness
from runbook.snapshots.members.recovery.candidate import (
    Candidate,
    LogRelation,
    may_have_forced_out,
    membership,
    relate_logs,
)
from runbook.snapshots.members.recovery.disks import Disk, in_parallel
from runbook.snapshots.members.recovery.raft_order import Election, Standing, describe_figures, elect_by_logs

OUTSIDE_HISTORY = (Standing.EMPTY, Standing.OTHER)
NO_SNAPSHOT = ClusterMarks()


@dataclass(frozen=True)
class Ballot:
    """The candidates, and the names of those that look like an empty cluster: with proof, and without."""

    candidates: Sequence[Candidate]
    emptied: frozenset[str]
    suspected: frozenset[str]

    @property
    def running(self) -> list[Candidate]:
        """The candidates that are not left out as empty."""
        return [candidate for candidate in self.candidates if candidate.name not in self.emptied]

    def count(self, member: str) -> Election:
        """Choose by the figures alone. Raises Refused if there is no data."""
        return elect_by_logs(self.candidates, member, self.emptied)


def make_ballot(candidates: Sequence[Candidate], snapshot: ClusterMarks = NO_SNAPSHOT) -> Ballot:
    """Tell the empty clusters from the others. A snapshot of the cluster is further evidence."""
    candidates = emptiness.with_witnesses(candidates, snapshot)
    suspects = [candidate for candidate in candidates if emptiness.looks_empty(candidate, candidates)]
    emptied = frozenset(
        candidate.name for candidate in suspects if emptiness.is_proven(candidate, candidates, snapshot)
    )
    return Ballot(candidates, emptied, frozenset(candidate.name for candidate in suspects) - emptied)


def elect(candidates: Sequence[Candidate], member: str = FRESHEST, snapshot: ClusterMarks = NO_SNAPSHOT) -> Election:
    """Choose among all members, also those that could not be read. ``member``: a name, or ``freshest``. Pure.

    A member that is named wins without a dispute. Raises Refused (``member-data-unreadable``) if there is no data.
    """
    ballot = make_ballot(candidates, snapshot)
    election = ballot.count(member)
    if member == FRESHEST and election.dispute:
        election = _find_prevailing(ballot) or _find_database_ahead(ballot, election) or election
    of_other_clusters = _find_other_clusters(ballot, election)
    dispute = ""
    if member == FRESHEST:
        dispute = (
            _doubt_serving_cluster(ballot)
            or election.dispute
            or _describe_two_clusters(ballot, election, of_other_clusters)
        )
    standing = {**election.standing, **dict.fromkeys(of_other_clusters, Standing.OTHER)}
    return replace(election, standing=standing, dispute=dispute, histories=group_histories(ballot) if dispute else ())


def elect_undisputed(candidates: Sequence[Candidate], member: str = FRESHEST) -> Election:
    """Return the result of :func:`elect`, or raise Refused (``members-disagree``) if the result is disputed.

    This is for callers that act on the result.
    """
    election = elect(candidates, member)
    if election.dispute:
        raise Refused(f"{election.dispute}; {describe_figures(candidates)}", reference="members-disagree")
    return election


def gather_evidence(disks: Sequence[Disk]) -> None:
    """Ask what each member serves and holds, unless the logs, which were read, already show one history."""
    ballot = make_ballot([disk.candidate() for disk in disks])
    rivals = {candidate.name for candidate in ballot.running if candidate.log or candidate.database.applied}
    if len(rivals) < 2:
        return
    standing = ballot.count(FRESHEST).standing
    if any(standing[name] is not Standing.SAME for name in rivals):
        in_parallel([disk for disk in disks if disk.name in rivals], _ask_member)


def _ask_member(disk: Disk) -> None:
    disk.serves = disk.has_quorum()
    disk.read_cluster_identity()


def choose(disks: Sequence[Disk], member: str, report: RecoveryReport) -> Election:
    """Hold the election among disks that were read, and enter its result in the account. Raises Refused."""
    gather_evidence(disks)
    candidates = [disk.candidate() for disk in disks]
    election = elect_undisputed(candidates, member)
    report.member, report.complete = election.winner, has_every_write(election, candidates)
    return election


def _find_prevailing(ballot: Ballot) -> Election | None:
    """Choose the history that prevails over the others, if one does."""
    for candidate in ballot.running:
        if candidate.log and _prevails(election := ballot.count(candidate.name), ballot):
            return ballot.count(election.best)
    return None


def _prevails(election: Election, ballot: Ballot) -> bool:
    """Return True if most hosts serve this history or were restored to it, and none serves another."""
    half = len(ballot.candidates) // 2
    fitting = [candidate for candidate in ballot.running if election.standing[candidate.name] not in OUTSIDE_HISTORY]
    supporters = [
        candidate
        for candidate in fitting
        if election.standing[candidate.name] is Standing.SAME or candidate.takes_writes
    ]
    others = [candidate for candidate in ballot.running if candidate.log and candidate not in supporters]
    if len(supporters) <= half or any(candidate.takes_writes for candidate in others):
        return False
    if sum(candidate.takes_writes for candidate in supporters) > half:
        return True
    revision = max(candidate.database.revision for candidate in supporters)
    if any(
        candidate.database.revision > max(member.revision_bound for member in supporters)
        for candidate in ballot.running
    ):
        return False
    was_restored = any(candidate.log and candidate.log.restored for candidate in supporters)
    return was_restored and all(_is_left_from_before_restore(candidate, revision) for candidate in others)


def _is_left_from_before_restore(candidate: Candidate, restored_revision: int) -> bool:
    database = candidate.database
    was_never_restored = bool(candidate.log and not candidate.log.restored)
    return was_never_restored and len(database.members) > 1 and database.revision < restored_revision


def _find_database_ahead(ballot: Ballot, by_logs: Election) -> Election | None:
    """Choose a database without a log, if no member takes writes and all other data is an earlier state of it.

    The logs of a majority have every committed entry of their history, so a database that is ahead of them has left it.
    """
    if by_logs.complete:
        return None
    with_database = (candidate for candidate in ballot.running if candidate.database.applied)
    best = max(with_database, key=lambda candidate: (candidate.database.applied, not candidate.log), default=None)
    if not best or best.log or any(candidate.takes_writes for candidate in ballot.running):
        return None
    others = [
        candidate
        for candidate in ballot.running
        if candidate is not best and (candidate.log or candidate.database.applied)
    ]
    if not all(_precedes(candidate, best) for candidate in others):
        return None
    election = ballot.count(best.name)
    behind = {
        candidate.name: Standing.BEHIND for candidate in others if election.standing[candidate.name] is Standing.OTHER
    }
    return replace(election, standing={**election.standing, **behind})


def _precedes(candidate: Candidate, later: Candidate) -> bool:
    """Return True if the first member's data can only be an earlier state of the second one's database.

    A restore by hand begins a new history with the same IDs. Without one, each revision has an entry.
    Without a database, only a whole log with kubeadm's setup shows that there was no restore.
    ``--force-new-cluster`` begins one too, and the database may show only some of its removals, so none is accepted.
    """
    database, later_database = candidate.database, later.database
    if database.members:
        ids, entries_without_revision = frozenset(database.members), database.applied - database.revision
        is_earlier = (
            0 < database.revision <= later_database.revision
            and 0 <= entries_without_revision <= later_database.applied - later_database.revision
        )
    else:
        ids = membership(candidate).voters
        is_whole_log = (
            bool(candidate.log and candidate.log.first_index == 1)
            and candidate.is_log_intact
            and not candidate.is_log_shortened
        )
        is_earlier = is_whole_log and len(ids) > 1 and candidate.logs_setup
    return (
        is_earlier
        and not (candidate.log and candidate.log.restored)
        and len(later_database.members) > 1
        and ids <= later_database.members.keys()
        and max(database.term, candidate.log_end[0]) <= later_database.term
        and max(database.applied, candidate.log_end[1]) <= later_database.applied
    )


def _doubt_serving_cluster(ballot: Ballot) -> str:
    """Return why the cluster that serves must not overrule another disk; "" if it may.

    A cluster that started empty may have purged the log that shows it, and anybody may write a Deployment into it.
    Only kubeadm's ConfigMap, or a restore, shows that somebody has chosen the data that serves.
    """
    serving_members = [candidate for candidate in ballot.running if candidate.serves and candidate.log]
    if not serving_members or any(
        candidate.cluster_setup is BY_KUBEADM and candidate.is_set_up and not candidate.is_vouched_for
        for candidate in serving_members
    ):
        return ""
    was_restored = any(candidate.log and candidate.log.restored for candidate in serving_members)
    for candidate in (candidate for candidate in ballot.running if not candidate.serves):
        relations = {relate_logs(candidate, other) for other in serving_members}
        is_ahead = (candidate.database.revision or candidate.log_end[1]) > max(
            other.revision_bound for other in serving_members
        )
        if LogRelation.SAME not in relations and (
            is_ahead or (LogRelation.DIFFERENT in relations and not was_restored)
        ):
            serving = listed(other.name for other in serving_members)
            return f"{candidate.name} has diverged from the cluster on {serving}, which may have started empty"
    return ""


def _cluster_uids(ballot: Ballot) -> dict[str, str]:
    return {
        candidate.name: candidate.cluster_identity.real_uid
        for candidate in ballot.running
        if candidate.cluster_identity and candidate.cluster_identity.real_uid
    }


def _find_other_clusters(ballot: Ballot, election: Election) -> list[str]:
    """Return the members whose figures fit the winner's, although they hold another Kubernetes cluster.

    A cluster that is built anew has the old IDs, and any figures in time. Only the data shows that it is another.
    """
    uids = _cluster_uids(ballot)
    winner_uids = {uid for name, uid in uids.items() if election.standing[name] is Standing.SAME}
    return [
        name
        for name, uid in uids.items()
        if winner_uids and uid not in winner_uids and election.standing[name] not in OUTSIDE_HISTORY
    ]


def _describe_two_clusters(ballot: Ballot, election: Election, of_other_clusters: Sequence[str]) -> str:
    """Return the dispute between two Kubernetes clusters; "" if there is one, or if a restore shows the choice."""
    if not of_other_clusters or any(
        candidate.name == election.winner and candidate.log and candidate.log.restored for candidate in ballot.running
    ):
        return ""
    uids = listed(f"{uid} on {name}" for name, uid in _cluster_uids(ballot).items())
    return f"the databases are of different Kubernetes clusters: kube-system has the UID {uids}"


def group_histories(ballot: Ballot) -> tuple[tuple[str, ...], ...]:
    """Group the members whose logs show one history. A database that may hide a fork stands alone."""
    remaining = sorted(
        (candidate for candidate in ballot.running if candidate.log or candidate.database.applied),
        key=lambda candidate: candidate.name,
    )
    histories = []
    while remaining:
        first, *rest = remaining
        standing = ballot.count(first.name).standing
        same = [
            first,
            *(
                candidate
                for candidate in rest
                if standing[candidate.name] is Standing.SAME and not _may_have_diverged(candidate, first)
            ),
        ]
        histories.extend(
            group_as_sources(same, [candidate for candidate in same if candidate.database.applied or candidate.serves])
        )
        remaining = [candidate for candidate in rest if candidate not in same]
    return tuple(histories)


def _may_have_diverged(candidate: Candidate, other: Candidate) -> bool:
    """Return True if two databases may be of different histories, although their members' logs are of one."""
    if may_have_forced_out(candidate, other) or may_have_forced_out(other, candidate):
        return True
    began_a_new_log_together = all(member.serves and member.is_past_its_log for member in (candidate, other))
    return (candidate.may_hide_a_fork or other.may_hide_a_fork) and not began_a_new_log_together


def group_as_sources(history: Sequence[Candidate], with_database: Sequence[Candidate]) -> list[tuple[str, ...]]:
    """Group the members of one history, so that the first of each group has all writes of that group.

    A named member gets no other member's log. So a log that goes beyond all those ``with_database`` stands apart.
    """
    ranked = sorted(
        history,
        key=lambda candidate: (candidate in with_database, candidate.end, candidate.is_log_intact),
        reverse=True,
    )
    covered = tuple(candidate.name for candidate in ranked if candidate.end <= ranked[0].end)
    beyond = tuple(candidate.name for candidate in ranked if candidate.name not in covered)
    return [group for group in (covered, beyond) if group]


# Members that were added and never ran, as after a failed join. They have no writes of their own to lose.
def unstarted_hosts(election: Election, candidates: Sequence[Candidate]) -> set[str]:
    """Return the candidates that stand for such members; none if that is unclear."""
    names = _published_names(election, candidates)
    without_data = (candidate for candidate in candidates if not (candidate.log_end[1] or candidate.database.applied))
    unknown = {candidate.name for candidate in without_data if candidate.name not in names.values()}
    unnamed = (election.voters | election.learners) - names.keys()
    return unknown if names and len(unknown) <= len(unnamed) else set()


def has_every_write(election: Election, candidates: Sequence[Candidate]) -> bool:
    """Return True if the winner's log has every acknowledged write: by a majority, or by all members that ever ran."""
    if election.complete:
        return True
    names, unstarted = _published_names(election, candidates), unstarted_hosts(election, candidates)
    ran = [candidate for candidate in candidates if candidate.name not in unstarted]
    if election.winner != election.best or not names:
        return False
    if not all(
        candidate.is_log_intact
        and not (candidate.is_log_shortened or candidate.is_copied)
        and election.standing[candidate.name] is Standing.SAME
        for candidate in ran
    ):
        return False
    unread = (election.voters | election.learners) - {candidate.log.node_id for candidate in ran if candidate.log}
    # The database may be too old to have a name. Without a majority, those members still acknowledged nothing alone.
    return bool(unread) and unread.isdisjoint(names) and 2 * len(unread & election.voters) <= len(election.voters)


def _published_names(election: Election, candidates: Sequence[Candidate]) -> dict[int, str]:
    """Return the names by ID. A member publishes its name when it first starts."""
    history = (candidate for candidate in candidates if election.standing[candidate.name] is Standing.SAME)
    return {id_: peer.name for candidate in history for id_, peer in candidate.database.members.items() if peer.name}
