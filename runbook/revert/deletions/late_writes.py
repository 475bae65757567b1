"""What was written after a deletion began, and went with it. A finalizer may hold an owner for minutes."""

from collections.abc import Iterator
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.revert.deletions import selection
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.parcel.item import ReadObject
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.decoding import Json
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.etcd_files.objects.key_table import EntryLocation

SHORT_LIVED_KINDS = ("pods", "replicasets", "jobs", "endpoints", "endpointslices", "controllerrevisions")


class LateWrite(NamedTuple):
    """The last write of an object before its own deletion."""

    revision: int
    key: bytes


class LaterIndex(Index):
    """Reads values as of a later revision, without another pass over the database. ``live`` stays that of ``index``."""

    def __init__(self, index: Index, history: DeletionHistory, revision: int) -> None:
        vars(self).update(vars(index))
        self.revision = revision
        self._history = history

    def place(self, key: bytes) -> EntryLocation | None:
        """Return where the newest value of a key is."""
        return self._history.location_at(key, self.revision) or self.live.locate(key)

    def read_stored(self, key: bytes, place: EntryLocation | None = None) -> tuple[int, bytes]:
        """Return the revision and the value of that write. Raises Refused."""
        return super().read_stored(key, place or self.place(key))


def find(chosen: selection.Selection, index: Index, read: ReadObject, history: DeletionHistory) -> list[LateWrite]:
    """Return the late writes to the chosen objects, and to their new content and dependents, the oldest first."""
    keys = (key for key in history.written_keys() if kind_of(key) not in (*SHORT_LIVED_KINDS, "other"))
    unspared = (key for key in keys if key not in chosen.spared)
    remaining = {
        LateWrite(revision, key) for key in unspared for revision in history.last_write_revisions(key, index.revision)
    }
    since = dict.fromkeys(chosen.keys, index.revision)
    uids = set(chosen.uids)

    def is_within(write: LateWrite) -> bool:
        """True if the write is to a deleted object, or inside one, before that object was finally removed.

        A namespace of the same name may have been created again since.
        """
        enclosing = (key for key in (write.key, *selection.container_keys(write.key)) if key in since)
        return any(not history.is_removed(key, since[key], write.revision) for key in enclosing)

    def metadata(write: LateWrite) -> Json:
        try:
            return dict(read(LaterIndex(index, history, write.revision), write.key).body["metadata"])
        except Refused:
            return {}

    def owned() -> Iterator[LateWrite]:
        ends = selection.uid_ends(uids)
        for write in remaining:
            try:
                is_suspect = selection.mentions(LaterIndex(index, history, write.revision).read_plain(write.key), ends)
            except Refused:
                is_suspect = history.is_deleted_after(write.key, write.revision)
            if is_suspect and any(owner["uid"] in uids for owner in metadata(write).get("ownerReferences") or ()):
                yield write

    writes: list[LateWrite] = []
    while new := {*filter(is_within, remaining), *owned()}:
        remaining -= new
        writes += new
        for write in sorted(new):
            since.setdefault(write.key, write.revision)
            uids.add(str(metadata(write).get("uid")))
    return sorted(writes)
