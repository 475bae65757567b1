"""The election's count, by logs and figures alone. No host is asked.

Within one history, the winner is the log that would win Raft's election: the last entry's term, then its index.
Between histories, terms and indexes mean nothing, so any competition is a dispute here.
"""

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from runbook.base.errors import Refused
from runbook.plan.recovery_url import FRESHEST
from runbook.snapshots.etcd_files.wal.summary import Log
from runbook.snapshots.members.recovery.candidate import (
    Candidate,
    LogRelation,
    may_have_forced_out,
    membership,
    memberships,
    relate_logs,
)
from runbook.snapshots.members.recovery.emptiness import is_wiped


class Standing(StrEnum):
    """How a member's data is related to the winner's."""

    SAME = "same"
    BEHIND = "behind"
    """The logs share no entry, but this one can be an older state of the winner's history. It proves nothing."""
    EMPTY = "empty"
    OTHER = "other"
    NO_LOG = "no-log"
    """There is no log, or too little of a damaged one to compare it."""


@dataclass(frozen=True)
class Election:
    """``winner`` and ``best`` are names; they differ if a member was named whose log is not the newest of its history.

    ``complete``: the winner's log has every acknowledged write. Entries above ``committed`` are uncertain.
    ``is_empty``: the winner itself is an empty cluster. ``voters`` and ``learners`` are member IDs.
    """

    winner: str
    best: str
    standing: Mapping[str, Standing]
    voters: frozenset[int]
    learners: frozenset[int]
    complete: bool
    committed: int
    is_empty: bool
    dispute: str = ""
    """Why the evidence supports no choice. The winner is then only one of the rivals, and must not be used."""
    histories: tuple[tuple[str, ...], ...] = ()
    """In a dispute, the members of each history, with the best one first."""


def elect_by_logs(candidates: Sequence[Candidate], member: str, emptied: frozenset[str]) -> Election:
    """Choose by the figures. Those in ``emptied`` lose to any other data. Raises Refused if there is no data."""
    named = [candidate for candidate in candidates if member in (candidate.name, FRESHEST)]
    usable = _with_data([candidate for candidate in named if candidate.name not in emptied])
    if not usable:
        among_others = member == FRESHEST and len(candidates) > 1
        usable = _with_data([candidate for candidate in named if not (among_others and is_wiped(candidate))])
    if not usable:
        raise Refused(
            f"found no usable data of a member; {describe_figures(candidates)}", reference="member-data-unreadable"
        )
    winner = _pick_best(usable)
    later = [candidate for candidate in named if _continues(candidate, winner, candidates)]
    passed = _find_history(winner, candidates) if later else []
    winner = _pick_best(later) if later else winner
    history = _find_history(winner, candidates)
    standing = {
        candidate.name: Standing.BEHIND if candidate in passed else _judge_standing(candidate, history, emptied)
        for candidate in candidates
    }
    best = _pick_best(history)
    members = membership(
        max(history, key=lambda candidate: (candidate.is_log_intact, candidate.log_end, candidate.database.applied))
    )
    has_newest_log = winner.log_end == best.log_end
    majority = _has_majority(history, winner)
    dispute = _find_objection(candidates, history, standing, majority) if member == FRESHEST else ""
    # A cluster of one may have been started beside the real one, whose hosts were not read.
    complete = has_newest_log and majority and (len(members.voters) > 1 or len(candidates) == 1)
    # Another member's commit says nothing about a log that it has overtaken.
    known_commit = max(_known_commit(candidate, winner) for candidate in (history if has_newest_log else [winner]))
    committed = winner.log_end[1] if complete else min(known_commit, winner.log_end[1])
    empty = winner.name in emptied
    return Election(
        winner.name, best.name, standing, members.voters, members.learners, complete, committed, empty, dispute
    )


def _with_data(candidates: Sequence[Candidate]) -> list[Candidate]:
    return [candidate for candidate in candidates if candidate.log] or [
        candidate for candidate in candidates if candidate.database.applied
    ]


def describe_figures(candidates: Sequence[Candidate]) -> str:
    """Return each host's figures."""
    return "; ".join(f"{candidate.name}: {candidate.describe()}" for candidate in candidates)


def _pick_best(candidates: Sequence[Candidate]) -> Candidate:
    def rank(candidate: Candidate) -> tuple[object, ...]:
        end = candidate.log_end if candidate.log else (candidate.database.term, candidate.database.applied)
        return (
            end,
            candidate.is_log_intact,
            bool(candidate.log and candidate.log.first_index <= candidate.log.last_index),
        )

    return max(sorted(candidates, key=lambda candidate: candidate.name), key=rank)


def _continues(candidate: Candidate, logged: Candidate, candidates: Sequence[Candidate]) -> bool:
    """Return True for a database without a log that has a later term of the history of the best log, ``logged``.

    That log is then a deposed leader's. A disk from before a restore by hand also has a later term, so the log's own
    database must show that it was never restored: only then has each of its revisions an entry.
    """
    log, database, logged_database = logged.log, candidate.database, logged.database
    if candidate.log or not log or log.restored or not 0 < logged_database.revision <= logged_database.applied:
        return False
    history = _find_history(logged, candidates)
    return (
        database.term > log.last_term
        and len(database.members) > 1
        and database.members.keys() == logged_database.members.keys()
        and all(
            database.applied >= member.log.known_commit and database.revision >= member.database.revision
            for member in history
            if member.log
        )
        and database.applied - database.revision >= logged_database.applied - logged_database.revision
        and candidate.logs_setup >= logged.logs_setup
        and not _has_majority(history, logged)
    )


def _find_history(winner: Candidate, candidates: Sequence[Candidate]) -> list[Candidate]:
    """Return the winner, and all whose logs share its history, also by way of a third log."""
    history = [winner]
    for known in history:
        for other in candidates:
            relations = (
                {} if other in history else {candidate.name: relate_logs(candidate, other) for candidate in history}
            )
            if relations.get(known.name) is LogRelation.SAME and LogRelation.DIFFERENT not in relations.values():
                history.append(other)
    return history


def _judge_standing(candidate: Candidate, history: Sequence[Candidate], emptied: frozenset[str]) -> Standing:
    if candidate in history:
        return Standing.SAME
    if candidate.name in emptied:
        return Standing.EMPTY
    if any(relate_logs(candidate, known) is LogRelation.DIFFERENT for known in history):
        return Standing.OTHER
    if not (log := candidate.log if candidate.is_log_intact else None):
        return Standing.NO_LOG
    return Standing.BEHIND if _may_precede(candidate, log, history) else Standing.OTHER


def _may_precede(candidate: Candidate, log: Log, history: Sequence[Candidate]) -> bool:
    """Return True if nothing speaks against a member that was merely down while the others purged their logs."""
    best = _pick_best(history)
    if not best.log or log.last_term > best.log.last_term or log.known_commit > best.log.last_index:
        return False
    if candidate.database.revision > (_highest_revision(history) or candidate.database.revision):
        return False
    known_ids = {
        id_
        for member in history
        for id_ in (*member.database.members, *member.database.removed, *membership(member).voters)
    }
    voters = membership(candidate).voters
    if not voters <= known_ids or (len(voters) == 1 and (log.restored or len(membership(best).voters) > 1)):
        return False
    # A restore by hand keeps the IDs and begins a new log. Only a majority shows that it was the earlier event.
    return not log.restored or _has_majority(history, best)


def _find_objection(
    candidates: Sequence[Candidate], history: Sequence[Candidate], standing: Mapping[str, Standing], majority: bool
) -> str:
    """Return why the winner's history cannot be taken without a person's choice; "" if it can."""
    winner = history[0]
    if others := [name for name, member_standing in standing.items() if member_standing is Standing.OTHER]:
        return f"{others[0]} and {winner.name} do not show one history"
    # A majority that lacks the winner's first entry could not have committed it.
    voters, first_index = membership(winner).voters, winner.log.first_index if winner.log else 0
    behind = [
        candidate.log for candidate in candidates if standing[candidate.name] is Standing.BEHIND and candidate.log
    ]
    voters_left_behind = {log.node_id for log in behind if log.last_index < first_index - 1} & voters
    if len(voters_left_behind) * 2 >= len(voters) > 0:
        return f"the logs of most members end before that of {winner.name} begins, so they may have diverged"
    highest = _highest_revision(history)
    end = winner.log_end if winner.log else (winner.database.term, winner.database.applied)
    for candidate in (
        candidate
        for candidate in candidates
        if standing[candidate.name] is Standing.NO_LOG and candidate.database.applied
    ):
        # A damaged disk may claim anything. It cannot overrule a majority of intact logs.
        if (candidate.is_newer_than(end) or candidate.database.revision > highest > 0) and not (
            candidate.log and majority
        ):
            return f"{candidate.name} has no usable log, but its database is newer than the data of {winner.name}"
    alone = (
        [
            candidate
            for candidate in candidates
            if candidate.database.members and (candidate is winner or not candidate.log)
        ]
        if not winner.log
        else []
    )
    if any(
        not first.database.members.keys() & second.database.members.keys()
        for first, second in itertools.combinations(alone, 2)
    ):
        return "the databases are of different clusters"
    for candidate, other in itertools.product(candidates, alone or [winner]):
        if standing[candidate.name] is not Standing.EMPTY and may_have_forced_out(candidate, other):
            return (
                f"the database of {candidate.name} has removed members that {other.name} counts, "
                "as --force-new-cluster does"
            )
    return ""


def _highest_revision(history: Sequence[Candidate]) -> int:
    """An upper bound for the revision at the end of the history; 0 if no database was read."""
    last = _pick_best(history).log_end[1]
    return max(
        (
            candidate.highest_revision + max(0, last - candidate.log_end[1])
            for candidate in history
            if candidate.database.revision
        ),
        default=0,
    )


def _has_majority(history: Sequence[Candidate], winner: Candidate) -> bool:
    """Return True if the intact logs include one of every quorum that can have acknowledged a write.

    A change of the members takes effect when a member applies it, so those before and after it both count.
    """
    intact = {
        candidate.log.node_id
        for candidate in history
        if candidate.log and candidate.is_log_intact and not (candidate.is_log_shortened or candidate.is_copied)
    }
    informed = [
        candidate for candidate in history if candidate.log_end == winner.log_end and candidate.is_log_intact
    ] or [winner]
    newest = max(informed, key=lambda candidate: (bool(candidate.database.members), candidate.database.applied))
    if newest.is_unknown_to_its_database and newest.log and newest.log.voters == frozenset(intact):
        return True
    return all(len(intact & members.voters) > len(members.voters) // 2 for members in memberships(newest))


def _known_commit(candidate: Candidate, winner: Candidate) -> int:
    """Return the highest index that the candidate's log or database shows to be committed.

    A database of a later term does not count, because it has other entries than the winner's log at the same indexes.
    """
    applied = candidate.database.applied if candidate.database.term <= winner.log_end[0] else 0
    return max(applied, candidate.log.known_commit if candidate.log else 0)
