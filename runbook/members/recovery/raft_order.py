"""The election's count, by logs and figures alone. No host is asked.

Within one history, the winner is the log that would win Raft's election: the last entry's term, then its index.
Between histories, terms and indexes mean nothing, so any competition is a dispute here.
"""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from runbook.base.errors import Refused
from runbook.etcd_files.wal.summary import Log
from runbook.members.recovery.candidate import (
    Candidate,
    Relation,
    may_have_forced_out,
    membership,
    memberships,
    relation,
)
from runbook.members.recovery.emptiness import is_wiped
from runbook.model.recovery_url import FRESHEST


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

    ``complete``: the winner's log has every acknowledged write. Entries above ``committed`` are uncertain. ``empty``:
    the winner itself is an empty cluster. ``voters`` and ``learners`` are member IDs.
    """

    winner: str
    best: str
    standing: Mapping[str, Standing]
    voters: frozenset[int]
    learners: frozenset[int]
    complete: bool
    committed: int
    empty: bool
    dispute: str = ""
    """Why the evidence supports no choice. The winner is then only one of the rivals, and must not be used."""
    histories: tuple[tuple[str, ...], ...] = ()
    """In a dispute, the members of each history, with the best one first."""


def count(candidates: Sequence[Candidate], member: str, emptied: frozenset[str]) -> Election:
    """Choose by the figures. Those in ``emptied`` lose to any other data. Raises Refused if there is no data."""
    named = [c for c in candidates if member in (c.name, FRESHEST)]
    usable = _with_data([c for c in named if c.name not in emptied])
    if not usable:
        among_others = member == FRESHEST and len(candidates) > 1
        usable = _with_data([c for c in named if not (among_others and is_wiped(c))])
    if not usable:
        raise Refused(f"found no usable data of a member; {figures(candidates)}", reference="member-data-unreadable")
    winner = _best(usable)
    later = [c for c in named if _continues(c, winner, candidates)]
    passed = _history(winner, candidates) if later else []
    winner = _best(later) if later else winner
    history = _history(winner, candidates)
    standing = {c.name: Standing.BEHIND if c in passed else _standing(c, history, emptied) for c in candidates}
    best = _best(history)
    members = membership(max(history, key=lambda c: (c.intact, c.log_end, c.database.applied)))
    leads = winner.log_end == best.log_end
    majority = _has_majority(history, winner)
    dispute = _objection(candidates, history, standing, majority) if member == FRESHEST else ""
    # A cluster of one may have been started beside the real one, whose hosts were not read.
    complete = leads and majority and (len(members.voters) > 1 or len(candidates) == 1)
    # Another member's commit says nothing about a log that it has overtaken.
    known = max(_known_commit(c, winner) for c in (history if leads else [winner]))
    committed = winner.log_end[1] if complete else min(known, winner.log_end[1])
    empty = winner.name in emptied
    return Election(
        winner.name, best.name, standing, members.voters, members.learners, complete, committed, empty, dispute
    )


def _with_data(candidates: Sequence[Candidate]) -> list[Candidate]:
    return [c for c in candidates if c.log] or [c for c in candidates if c.database.applied]


def figures(candidates: Sequence[Candidate]) -> str:
    """Return each host's figures."""
    return "; ".join(f"{c.name}: {c.described()}" for c in candidates)


def _best(candidates: Sequence[Candidate]) -> Candidate:
    def rank(c: Candidate) -> tuple[object, ...]:
        end = c.log_end if c.log else (c.database.term, c.database.applied)
        return end, c.intact, bool(c.log and c.log.first_index <= c.log.last_index)

    return max(sorted(candidates, key=lambda c: c.name), key=rank)


def _continues(candidate: Candidate, logged: Candidate, candidates: Sequence[Candidate]) -> bool:
    """Return True for a database without a log that has a later term of the history of the best log, ``logged``.

    That log is then a deposed leader's. A disk from before a restore by hand also has a later term, so the log's own
    database must show that it was never restored: only then has each of its revisions an entry.
    """
    log, own, theirs = logged.log, candidate.database, logged.database
    if candidate.log or not log or log.restored or not 0 < theirs.revision <= theirs.applied:
        return False
    history = _history(logged, candidates)
    return (
        own.term > log.last_term
        and len(own.members) > 1
        and own.members.keys() == theirs.members.keys()
        and all(own.applied >= c.log.known_commit and own.revision >= c.database.revision for c in history if c.log)
        and own.applied - own.revision >= theirs.applied - theirs.revision
        and candidate.configured >= logged.configured
        and not _has_majority(history, logged)
    )


def _history(winner: Candidate, candidates: Sequence[Candidate]) -> list[Candidate]:
    """Return the winner, and all whose logs share its history, also by way of a third log."""
    found = [winner]
    for known in found:
        for other in candidates:
            relations = {} if other in found else {c.name: relation(c, other) for c in found}
            if relations.get(known.name) is Relation.SAME and Relation.DIFFERENT not in relations.values():
                found.append(other)
    return found


def _standing(candidate: Candidate, history: Sequence[Candidate], emptied: frozenset[str]) -> Standing:
    if candidate in history:
        return Standing.SAME
    if candidate.name in emptied:
        return Standing.EMPTY
    if any(relation(candidate, known) is Relation.DIFFERENT for known in history):
        return Standing.OTHER
    if not (log := candidate.log if candidate.intact else None):
        return Standing.NO_LOG
    return Standing.BEHIND if _may_precede(candidate, log, history) else Standing.OTHER


def _may_precede(candidate: Candidate, log: Log, history: Sequence[Candidate]) -> bool:
    """Return True if nothing speaks against a member that was merely down while the others purged their logs."""
    best = _best(history)
    if not best.log or log.last_term > best.log.last_term or log.known_commit > best.log.last_index:
        return False
    if candidate.database.revision > (_highest_revision(history) or candidate.database.revision):
        return False
    ever = {id_ for c in history for id_ in (*c.database.members, *c.database.removed, *membership(c).voters)}
    own = membership(candidate).voters
    if not own <= ever or (len(own) == 1 and (log.restored or len(membership(best).voters) > 1)):
        return False
    # A restore by hand keeps the IDs and begins a new log. Only a majority shows that it was the earlier event.
    return not log.restored or _has_majority(history, best)


def _objection(
    candidates: Sequence[Candidate], history: Sequence[Candidate], standing: Mapping[str, Standing], majority: bool
) -> str:
    """Return why the winner's history cannot be taken without a person's choice; "" if it can."""
    winner = history[0]
    if others := [name for name, stands in standing.items() if stands is Standing.OTHER]:
        return f"{others[0]} and {winner.name} do not show one history"
    # A majority that lacks the winner's first entry could not have committed it.
    voters, begins = membership(winner).voters, winner.log.first_index if winner.log else 0
    behind = [c.log for c in candidates if standing[c.name] is Standing.BEHIND and c.log]
    voters_left_behind = {log.node_id for log in behind if log.last_index < begins - 1} & voters
    if len(voters_left_behind) * 2 >= len(voters) > 0:
        return f"the logs of most members end before that of {winner.name} begins, so they may have diverged"
    highest = _highest_revision(history)
    end = winner.log_end if winner.log else (winner.database.term, winner.database.applied)
    for c in (c for c in candidates if standing[c.name] is Standing.NO_LOG and c.database.applied):
        # A damaged disk may claim anything. It cannot overrule a majority of intact logs.
        if (c.is_newer_than(end) or c.database.revision > highest > 0) and not (c.log and majority):
            return f"{c.name} has no usable log, but its database is newer than the data of {winner.name}"
    alone = [c for c in candidates if c.database.members and (c is winner or not c.log)] if not winner.log else []
    if any(not a.database.members.keys() & b.database.members.keys() for a, b in itertools.combinations(alone, 2)):
        return "the databases are of different clusters"
    for c, other in itertools.product(candidates, alone or [winner]):
        if standing[c.name] is not Standing.EMPTY and may_have_forced_out(c, other):
            return f"the database of {c.name} has removed members that {other.name} counts, as --force-new-cluster does"
    return ""


def _highest_revision(history: Sequence[Candidate]) -> int:
    """An upper bound for the revision at the end of the history; 0 if no database was read."""
    last = _best(history).log_end[1]
    return max((c.highest_revision + max(0, last - c.log_end[1]) for c in history if c.database.revision), default=0)


def _has_majority(history: Sequence[Candidate], winner: Candidate) -> bool:
    """Return True if the intact logs include one of every quorum that can have acknowledged a write.

    A change of the members takes effect when a member applies it, so those before and after it both count.
    """
    intact = {c.log.node_id for c in history if c.log and c.intact and not (c.shortened or c.copy)}
    informed = [c for c in history if c.log_end == winner.log_end and c.intact] or [winner]
    newest = max(informed, key=lambda c: (bool(c.database.members), c.database.applied))
    if newest.is_unknown_to_its_database and newest.log and newest.log.voters == frozenset(intact):
        return True
    return all(len(intact & members.voters) > len(members.voters) // 2 for members in memberships(newest))


def _known_commit(candidate: Candidate, winner: Candidate) -> int:
    """A database of a later term has other entries than the winner's log at the same indexes."""
    applied = candidate.database.applied if candidate.database.term <= winner.log_end[0] else 0
    return max(applied, candidate.log.known_commit if candidate.log else 0)
