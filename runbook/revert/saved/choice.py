"""Which deletion is meant, if an object was deleted more than once. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from runbook.revert.deletions.deletion import Deletion
from runbook.revert.saved.kept_copy import CopyRecord, KeptCopy


@dataclass(frozen=True)
class DeletionCandidate:
    """A deletion that has an entry's ``keys``. ``name``, ``created`` and ``volume`` are those of the first object.

    ``created`` is by this machine's clock, and 0 if it is unknown.
    """

    deletion: Deletion
    copy: KeptCopy
    record: CopyRecord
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


def one_per_life(candidates: Iterable[DeletionCandidate]) -> list[DeletionCandidate]:
    """Return one for each life of the object, the newest first. Of two with one UID, the earlier has lost less."""
    ordered = sorted(candidates, key=lambda candidate: candidate.deletion.metadata.revision)
    if from_history := [candidate for candidate in ordered if not candidate.deletion.metadata.source]:
        ordered = [candidate for candidate in ordered if candidate in from_history or candidate.is_awaited]
    else:
        ordered = ordered[-1:]
    ordered = [candidate for candidate in ordered if candidate.is_taken] or ordered[-1:]
    # An object that has outlived one deletion has the same UID in the next.
    settled = [candidate for candidate in ordered if candidate.name in candidate.record.settled]
    ordered = [*(candidate for candidate in ordered if candidate not in settled), *reversed(settled)]
    lives: dict[str, DeletionCandidate] = {}
    for candidate in sorted(ordered, key=_distance):
        life = candidate.deletion.objects[candidate.keys[0]].uid or candidate.deletion.id
        closest = lives.setdefault(life, candidate)
        if not closest.record.chosen and candidate.is_awaited:
            lives[life] = replace(closest, record=candidate.record)
    return sorted(lives.values(), key=lambda candidate: candidate.deletion.metadata.revision, reverse=True)


def _distance(candidate: DeletionCandidate) -> tuple[bool, bool]:
    """Return a sort key that is lowest for the candidate that best shows the state just before the deletion.

    A backup is older than the deletion itself, and a copy that is a bare parcel has only a part of the deletion. The
    copy of a namespace's recent deletions lacks what was written while a deletion was under way.
    """
    about = candidate.deletion.metadata
    return bool(about.source or candidate.deletion.parcel), about.is_recent


def choose_intended(candidates: Sequence[DeletionCandidate]) -> DeletionCandidate:
    """Return the deletion that somebody still waits to undo, or else the newest.

    Whoever saves an object, finds a new one in its place and deletes that, wants the first. A rollback is a deletion
    too, and never the one that is meant. But what was created after a rollback has had an accident of its own.
    """
    awaited = [candidate for candidate in candidates if candidate.is_awaited]
    if not awaited:
        return candidates[0]
    last = max(awaited, key=lambda candidate: candidate.record.chosen)
    newest = candidates[0]
    was_created_after_rollback = 0 < last.record.undone < newest.created
    return newest if was_created_after_rollback else last
