"""The one election: which member's data is the truth. For ``member://``, rollback and triage.

Empty clusters are left out (``emptiness``), and the others are counted by their logs (``raft_order``). What the members
serve, and which cluster each database holds, can settle a dispute of that count, or raise one. A dispute is a result:
triage shows it, and a restore or a rollback refuses until a person names the member.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from runbook.base.errors import Refused
from runbook.base.text import listed
from runbook.cluster.identity import BY_KUBEADM, Marks
from runbook.members.recovery import emptiness
from runbook.members.recovery.candidate import Candidate, Relation, may_have_forced_out, membership, relation
from runbook.members.recovery.disks import Disk, in_parallel
from runbook.members.recovery.raft_order import Election, Standing, count, figures
from runbook.model.recovery_report import RecoveryReport
from runbook.model.recovery_url import FRESHEST

__all__ = ["APART", "NO_SNAPSHOT", "Election", "Standing", "choose", "elect", "field_of", "gather", "undisputed"]

APART = (Standing.EMPTY, Standing.OTHER)
NO_SNAPSHOT = Marks()


@dataclass(frozen=True)
class Field:
    """The candidates, and the names of those that look like an empty cluster: with proof, and without."""

    candidates: Sequence[Candidate]
    emptied: frozenset[str]
    suspected: frozenset[str]

    @property
    def running(self) -> list[Candidate]:
        """The candidates that are not left out as empty."""
        return [one for one in self.candidates if one.name not in self.emptied]

    def count(self, member: str) -> Election:
        """Choose by the figures alone. Raises Refused if there is no data."""
        return count(self.candidates, member, self.emptied)


def field_of(candidates: Sequence[Candidate], snapshot: Marks = NO_SNAPSHOT) -> Field:
    """Tell the empty clusters from the others. A snapshot of the cluster is further evidence."""
    candidates = emptiness.with_witnesses(candidates, snapshot)
    suspects = [one for one in candidates if emptiness.looks_empty(one, candidates)]
    emptied = frozenset(one.name for one in suspects if emptiness.is_proven(one, candidates, snapshot))
    return Field(candidates, emptied, frozenset(one.name for one in suspects) - emptied)


def elect(candidates: Sequence[Candidate], member: str = FRESHEST, snapshot: Marks = NO_SNAPSHOT) -> Election:
    """Choose among all members, also those that could not be read. ``member``: a name, or ``freshest``. Pure.

    A member that is named wins without a dispute. Raises Refused (``member-data-unreadable``) if there is no data.
    """
    field = field_of(candidates, snapshot)
    chosen = field.count(member)
    if member == FRESHEST and chosen.dispute:
        chosen = _prevailing(field) or _database_ahead(field, chosen) or chosen
    strangers = _of_other_clusters(field, chosen)
    dispute = ""
    if member == FRESHEST:
        dispute = _serving_in_doubt(field) or chosen.dispute or _two_clusters(field, chosen, strangers)
    standing = {**chosen.standing, **dict.fromkeys(strangers, Standing.OTHER)}
    return replace(chosen, standing=standing, dispute=dispute, histories=_histories(field) if dispute else ())


def undisputed(candidates: Sequence[Candidate], member: str = FRESHEST) -> Election:
    """Like :func:`elect`, for those who act on the result. Raises Refused (``members-disagree``) after a dispute."""
    chosen = elect(candidates, member)
    if chosen.dispute:
        raise Refused(f"{chosen.dispute}; {figures(candidates)}", reference="members-disagree")
    return chosen


def gather(disks: Sequence[Disk]) -> None:
    """Ask what each member serves and holds, unless the logs, which were read, already show one history."""
    field = field_of([disk.candidate() for disk in disks])
    rivals = {one.name for one in field.running if one.log or one.database.applied}
    if len(rivals) < 2:
        return
    standing = field.count(FRESHEST).standing
    if any(standing[name] is not Standing.SAME for name in rivals):
        in_parallel([disk for disk in disks if disk.name in rivals], _ask)


def _ask(disk: Disk) -> None:
    disk.serves = disk.has_quorum()
    disk.read_marks()


def choose(disks: Sequence[Disk], member: str, account: RecoveryReport) -> Election:
    """Hold the election among disks that were read, and enter its result in the account. Raises Refused."""
    gather(disks)
    candidates = [disk.candidate() for disk in disks]
    chosen = undisputed(candidates, member)
    account.member, account.complete = chosen.winner, has_every_write(chosen, candidates)
    return chosen


def _prevailing(field: Field) -> Election | None:
    """Choose the history that prevails over the others, if one does."""
    for one in field.running:
        if one.log and _prevails(chosen := field.count(one.name), field):
            return field.count(chosen.best)
    return None


def _prevails(chosen: Election, field: Field) -> bool:
    """Return True if most hosts serve this history or were restored to it, and none serves another."""
    half = len(field.candidates) // 2
    fitting = [one for one in field.running if chosen.standing[one.name] not in APART]
    ours = [one for one in fitting if chosen.standing[one.name] is Standing.SAME or one.takes_writes]
    others = [one for one in field.running if one.log and one not in ours]
    if len(ours) <= half or any(one.takes_writes for one in others):
        return False
    if sum(one.takes_writes for one in ours) > half:
        return True
    revision = max(one.database.revision for one in ours)
    if any(one.database.revision > max(own.reach for own in ours) for one in field.running):
        return False
    was_restored = any(one.log and one.log.restored for one in ours)
    return was_restored and all(_is_left_from_before_restore(one, revision) for one in others)


def _is_left_from_before_restore(candidate: Candidate, restored_revision: int) -> bool:
    database = candidate.database
    was_never_restored = bool(candidate.log and not candidate.log.restored)
    return was_never_restored and len(database.members) > 1 and database.revision < restored_revision


def _database_ahead(field: Field, by_logs: Election) -> Election | None:
    """Choose a database without a log, if no member takes writes and all other data is an earlier state of it.

    The logs of a majority have every committed entry of their history, so a database that is ahead of them has left it.
    """
    if by_logs.complete:
        return None
    with_database = (one for one in field.running if one.database.applied)
    best = max(with_database, key=lambda one: (one.database.applied, not one.log), default=None)
    if not best or best.log or any(one.takes_writes for one in field.running):
        return None
    others = [one for one in field.running if one is not best and (one.log or one.database.applied)]
    if not all(_precedes(one, best) for one in others):
        return None
    chosen = field.count(best.name)
    behind = {one.name: Standing.BEHIND for one in others if chosen.standing[one.name] is Standing.OTHER}
    return replace(chosen, standing={**chosen.standing, **behind})


def _precedes(one: Candidate, later: Candidate) -> bool:
    """Return True if the first member's data can only be an earlier state of the second one's database.

    A restore by hand begins a new history with the same IDs. Without one, each revision has an entry.
    Without a database, only a whole log with kubeadm's setup shows that there was no restore.
    ``--force-new-cluster`` begins one too, and the database may show only some of its removals, so none is accepted.
    """
    own, theirs = one.database, later.database
    if own.members:
        ids, spare = frozenset(own.members), own.applied - own.revision
        earlier = 0 < own.revision <= theirs.revision and 0 <= spare <= theirs.applied - theirs.revision
    else:
        ids = membership(one).voters
        whole = bool(one.log and one.log.first_index == 1) and one.intact and not one.shortened
        earlier = whole and len(ids) > 1 and one.configured
    return (
        earlier
        and not (one.log and one.log.restored)
        and len(theirs.members) > 1
        and ids <= theirs.members.keys()
        and max(own.term, one.log_end[0]) <= theirs.term
        and max(own.applied, one.log_end[1]) <= theirs.applied
    )


def _serving_in_doubt(field: Field) -> str:
    """Return why the cluster that serves must not overrule another disk; "" if it may.

    A cluster that started empty may have purged the log that shows it, and anybody may write a Deployment into it.
    Only kubeadm's ConfigMap, or a restore, shows that somebody has chosen the data that serves.
    """
    ours = [one for one in field.running if one.serves and one.log]
    if not ours or any(one.setup is BY_KUBEADM and one.is_set_up and not one.vouched for one in ours):
        return ""
    restored = any(one.log and one.log.restored for one in ours)
    for one in (one for one in field.running if not one.serves):
        relations = {relation(one, other) for other in ours}
        ahead = (one.database.revision or one.log_end[1]) > max(other.reach for other in ours)
        if Relation.SAME not in relations and (ahead or (Relation.DIFFERENT in relations and not restored)):
            serving = listed(other.name for other in ours)
            return f"{one.name} has diverged from the cluster on {serving}, which may have started empty"
    return ""


def _uids(field: Field) -> dict[str, str]:
    return {one.name: one.marks.real_uid for one in field.running if one.marks and one.marks.real_uid}


def _of_other_clusters(field: Field, chosen: Election) -> list[str]:
    """Return the members whose figures fit the winner's, although they hold another Kubernetes cluster.

    A cluster that is built anew has the old IDs, and any figures in time. Only the data shows that it is another.
    """
    uids = _uids(field)
    own = {uid for name, uid in uids.items() if chosen.standing[name] is Standing.SAME}
    return [name for name, uid in uids.items() if own and uid not in own and chosen.standing[name] not in APART]


def _two_clusters(field: Field, chosen: Election, strangers: Sequence[str]) -> str:
    """Return the dispute between two Kubernetes clusters; "" if there is one, or if a restore shows the choice."""
    if not strangers or any(one.name == chosen.winner and one.log and one.log.restored for one in field.running):
        return ""
    uids = listed(f"{uid} on {name}" for name, uid in _uids(field).items())
    return f"the databases are of different Kubernetes clusters: kube-system has the UID {uids}"


def _histories(field: Field) -> tuple[tuple[str, ...], ...]:
    """Group the members whose logs show one history. A database that may hide a fork stands alone."""
    left = sorted((one for one in field.running if one.log or one.database.applied), key=lambda one: one.name)
    found = []
    while left:
        first, *rest = left
        standing = field.count(first.name).standing
        same = [first, *(one for one in rest if standing[one.name] is Standing.SAME and not _are_apart(one, first))]
        found.extend(as_sources(same, [one for one in same if one.database.applied or one.serves]))
        left = [one for one in rest if one not in same]
    return tuple(found)


def _are_apart(one: Candidate, other: Candidate) -> bool:
    """Return True if two databases may be of different histories, although their members' logs are of one."""
    if may_have_forced_out(one, other) or may_have_forced_out(other, one):
        return True
    began_a_new_log_together = all(member.serves and member.is_past_its_log for member in (one, other))
    return (one.may_hide_a_fork or other.may_hide_a_fork) and not began_a_new_log_together


def as_sources(history: Sequence[Candidate], with_database: Sequence[Candidate]) -> list[tuple[str, ...]]:
    """Group the members of one history, so that the first of each group has all writes of that group.

    A named member gets no other member's log. So a log that goes beyond all those ``with_database`` stands apart.
    """
    ranked = sorted(history, key=lambda one: (one in with_database, one.end, one.intact), reverse=True)
    covered = tuple(one.name for one in ranked if one.end <= ranked[0].end)
    beyond = tuple(one.name for one in ranked if one.name not in covered)
    return [group for group in (covered, beyond) if group]


# Members that were added and never ran, as after a failed join. They have no writes of their own to lose.
def unstarted_hosts(chosen: Election, candidates: Sequence[Candidate]) -> set[str]:
    """Return the candidates that stand for such members; none if that is unclear."""
    names = _published_names(chosen, candidates)
    without_data = (candidate for candidate in candidates if not (candidate.log_end[1] or candidate.database.applied))
    unknown = {candidate.name for candidate in without_data if candidate.name not in names.values()}
    unnamed = (chosen.voters | chosen.learners) - names.keys()
    return unknown if names and len(unknown) <= len(unnamed) else set()


def has_every_write(chosen: Election, candidates: Sequence[Candidate]) -> bool:
    """Return True if the winner's log has every acknowledged write: by a majority, or by all members that ever ran."""
    if chosen.complete:
        return True
    names, idle = _published_names(chosen, candidates), unstarted_hosts(chosen, candidates)
    ran = [one for one in candidates if one.name not in idle]
    if chosen.winner != chosen.best or not names:
        return False
    if not all(c.intact and not (c.shortened or c.copy) and chosen.standing[c.name] is Standing.SAME for c in ran):
        return False
    unread = (chosen.voters | chosen.learners) - {c.log.node_id for c in ran if c.log}
    # The database may be too old to have a name. Without a majority, those members still acknowledged nothing alone.
    return bool(unread) and unread.isdisjoint(names) and 2 * len(unread & chosen.voters) <= len(chosen.voters)


def _published_names(chosen: Election, candidates: Sequence[Candidate]) -> dict[int, str]:
    """Return the names by ID. A member publishes its name when it first starts."""
    history = (one for one in candidates if chosen.standing[one.name] is Standing.SAME)
    return {id_: peer.name for one in history for id_, peer in one.database.members.items() if peer.name}
