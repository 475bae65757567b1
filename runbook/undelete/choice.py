"""Which deletion is meant, if an object was deleted more than once. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from runbook.undelete.deletion import Deletion
from runbook.undelete.kept_copy import KeptCopy, Record


@dataclass(frozen=True)
class Candidate:
    """A deletion that has an entry's ``keys``. ``name``, ``created`` and ``volume`` are those of the first object.

    ``created`` is by this machine's clock, and 0 if it is unknown.
    """

    deletion: Deletion
    copy: KeptCopy
    record: Record
    keys: list[bytes]
    name: str
    created: float = 0
    volume: str = ""

    @property
    def is_awaited(self) -> bool:
        """True if a command has meant to bring the object back from here, and has not."""
        return bool(self.record.chosen) and self.name not in self.record.settled

    @property
    def is_taken(self) -> bool:
        """False if the deletion only has the object as a claim's volume."""
        return self.deletion.objects[self.keys[0]].is_taken


def distinct(candidates: Iterable[Candidate]) -> list[Candidate]:
    """Return one for each life of the object, the newest first. Of two with one UID, the earlier has lost less."""
    found = sorted(candidates, key=lambda one: one.deletion.about.revision)
    if own := [one for one in found if not one.deletion.about.source]:
        found = [one for one in found if one in own or one.is_awaited]
    else:
        found = found[-1:]
    found = [one for one in found if one.is_taken] or found[-1:]
    # An object that has outlived one deletion has the same UID in the next.
    over = [one for one in found if one.name in one.record.settled]
    found = [*(one for one in found if one not in over), *reversed(over)]
    lives: dict[str, Candidate] = {}
    for one in sorted(found, key=_distance):
        life = one.deletion.objects[one.keys[0]].uid or one.deletion.id
        closest = lives.setdefault(life, one)
        if not closest.record.chosen and one.is_awaited:
            lives[life] = replace(closest, record=one.record)
    return sorted(lives.values(), key=lambda one: one.deletion.about.revision, reverse=True)


def _distance(candidate: Candidate) -> tuple[bool, bool]:
    """A backup is older than the deletion itself, and a copy of 0.4.0 has only a part of it.

    The copy of a namespace's recent deletions lacks what was written while one was under way.
    """
    about = candidate.deletion.about
    return bool(about.source or candidate.deletion.parcel), about.is_recent


def meant(candidates: Sequence[Candidate]) -> Candidate:
    """Return the deletion that somebody still waits to undo, or else the newest.

    Whoever saves an object, finds a new one in its place and deletes that, wants the first. A rollback is a deletion
    too, and never the one that is meant. But what was created after a rollback has had an accident of its own.
    """
    awaited = [one for one in candidates if one.is_awaited]
    if not awaited:
        return candidates[0]
    last = max(awaited, key=lambda one: one.record.chosen)
    newest = candidates[0]
    was_created_after_rollback = 0 < last.record.undone < newest.created
    return newest if was_created_after_rollback else last
