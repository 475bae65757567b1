"""Tell the work that a restore has lost from the older states that the replaced data may have too.

Usually the replaced data continues the restored data. But after a restore that went too far back, the next restore
replaces data that is older than what it serves.
"""

from dataclasses import dataclass

from runbook.snapshots.etcd_files.objects.index import Index

_SMALLEST_BUMP = 100_000_000
"""A gap of so many revisions comes from a restore, and not from writes."""


@dataclass(frozen=True)
class Lineage:
    """How the replaced data is related to the restored data."""

    restored_through: int = 0
    """The restored data knows the replaced data's writes up to this revision."""
    forked_at: int = 0
    """The replaced data does not know the restored data's writes after this revision; 0 if it knows all of them."""

    def is_lost(self, replaced: int, restored: int) -> bool:
        """Return True if the replaced data has the later state of a key. 0 is the revision of a missing key."""
        if not replaced:
            return not self.is_unknown(restored)
        return replaced > (restored or self.restored_through)

    def is_unknown(self, restored: int) -> bool:
        """Return True if the replaced data has never had the restored data's write with this revision."""
        return 0 < self.forked_at < restored


def find_lineage(replaced: Index, restored: Index) -> Lineage:
    """Compare the revisions of all keys. Raises Refused."""
    replaced_revisions, restored_revisions = (
        {key: index.read_stored(key, place)[0] for key, place in index.live.items()} for index in (replaced, restored)
    )
    restored_through = restored.revision
    if restored.revision - replaced.revision >= _SMALLEST_BUMP:
        restored_through = _latest_up_to(replaced.revision, restored_revisions)
    has_older_state = any(revision < restored_revisions.get(key, 0) for key, revision in replaced_revisions.items())
    if has_older_state or replaced.revision - restored.revision >= _SMALLEST_BUMP:
        return Lineage(restored_through, max(1, _latest_up_to(restored.revision, replaced_revisions)))
    return Lineage(restored_through)


def _latest_up_to(limit: int, revisions: dict[bytes, int]) -> int:
    return max((revision for revision in revisions.values() if revision <= limit), default=0)
