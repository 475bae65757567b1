"""Members that were added and never ran, as after a failed join. They have no writes of their own to lose."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.members.recovery.candidate import Candidate
from runbook.members.recovery.raft_order import Election, Standing


def hosts(chosen: Election, candidates: Sequence[Candidate]) -> set[str]:
    """Return the candidates that stand for such members; none if that is unclear."""
    names = _names(chosen, candidates)
    unknown = {c.name for c in candidates if c.name not in names.values() and not (c.log_end[1] or c.database.applied)}
    unnamed = (chosen.voters | chosen.learners) - names.keys()
    return unknown if names and len(unknown) <= len(unnamed) else set()


def has_every_write(chosen: Election, candidates: Sequence[Candidate]) -> bool:
    """Return True if the winner's log has every acknowledged write: by a majority, or by all members that ever ran."""
    if chosen.complete:
        return True
    names, idle = _names(chosen, candidates), hosts(chosen, candidates)
    ran = [one for one in candidates if one.name not in idle]
    if chosen.winner != chosen.best or not names:
        return False
    if not all(c.intact and not (c.shortened or c.copy) and chosen.standing[c.name] is Standing.SAME for c in ran):
        return False
    unread = (chosen.voters | chosen.learners) - {c.log.node_id for c in ran if c.log}
    # The database may be too old to have a name. Without a majority, those members still acknowledged nothing alone.
    return bool(unread) and unread.isdisjoint(names) and 2 * len(unread & chosen.voters) <= len(chosen.voters)


def _names(chosen: Election, candidates: Sequence[Candidate]) -> dict[int, str]:
    """Return the names by ID. A member publishes its name when it first starts."""
    history = (one for one in candidates if chosen.standing[one.name] is Standing.SAME)
    return {id_: peer.name for one in history for id_, peer in one.database.members.items() if peer.name}
