"""Save what a revert has selected, and find it again, because etcd's next compaction drops the earlier states."""

import hashlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass

from runbook.plan.object_name import parse_object
from runbook.plan.plan import Plan
from runbook.plan.repairs import Revert
from runbook.revert.deletions import deletion, selection
from runbook.revert.deletions.deletion import Deletion, DeletionMetadata
from runbook.revert.mistakes.reversal import Reversal, States
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import CONFLICT, ReadObject
from runbook.revert.preparation.deletion_sources import DeletionSources
from runbook.revert.saved import migrations
from runbook.revert.saved.kept_copy import REVERT_SUFFIX, KeptCopy
from runbook.revert.saved.revert_copy import EXPECTED, UNWANTED, WANTED, RevertCopy
from runbook.snapshots.etcd_files.format.object_names import kind_of
from runbook.snapshots.etcd_files.objects.decoding import Decoded
from runbook.snapshots.etcd_files.objects.index import Index


class RecordingReader:
    """Notes the keys that are read, because a saved copy needs them all."""

    def __init__(self, read: ReadObject) -> None:
        self._read = read
        self.keys: set[bytes] = set()

    def __call__(self, index: Index, key: bytes) -> Decoded:
        """Return a live key's object. Raises Refused."""
        self.keys.add(key)
        return self._read(index, key)


def build_copy(
    packed: bytes, reversal: Reversal, states: States, read: ReadObject, needed: Collection[bytes]
) -> RevertCopy:
    """Return the copy of a selection. ``needed`` are the further keys that were read for its parcel."""
    keys = {*reversal.judged, *reversal.unwanted} - set(reversal.older)
    saved_keys = {*keys, *needed, *reversal.named}
    for key in list(saved_keys):
        saved_keys.update(selection.container_keys(key))
        saved_keys.add(key.replace(b"/services/endpoints/", b"/services/specs/", 1))  # it says who writes Endpoints
    indexes = {WANTED: states.wanted, EXPECTED: states.expected, UNWANTED: states.unwanted}
    past = {name: index for name, index in indexes.items() if index and index is not states.now}
    return RevertCopy(
        packed,
        {name: _save_state(index, saved_keys, read) for name, index in past.items()},
        keys=keys,
        ended_jobs=[key for key in keys if kind_of(key) == "jobs" and states.has_job_ended(key)],
        created_again=[key for key in reversal.conflicts if states.was_created_again(key)],
        lineage=states.lineage,
        replacements=states.replacements,
        edited_between=states.edited_between,
    )


def _save_state(index: Index, keys: Collection[bytes], read: ReadObject) -> Deletion:
    state = Deletion(DeletionMetadata([], index.revision))
    for key in sorted(keys):
        if key in index.live:
            deletion.add(state, index, key, read)
    return state


@dataclass(frozen=True)
class SavedReverts:
    """The copies for the entries of one plan. ``secret`` opens this cluster's copies."""

    plan: Plan
    entries: Sequence[Revert]
    secret: bytes

    def find(self) -> Iterator[tuple[KeptCopy, RevertCopy]]:
        """Yield the copies that have all that the entries select, the newest first."""
        entry = self.entries[0]
        names = [parse_object(each.target) for each in self.entries]
        copies = KeptCopy.list_reverts(f"*-{self._hash_of_source}")
        for copy in sorted(copies, key=lambda copy: copy.saved_at, reverse=True):
            if not (saved := copy.open_revert(self.secret)):
                continue
            is_selected: Callable[..., bool] = saved.covers
            if saved.through != entry.mistake:
                if entry.through or entry.restored:
                    continue
                is_selected = saved.has_object  # the copy lacks the objects that changed only after the mistake
            if all(map(is_selected, names)):
                yield copy, saved
        for copy in KeptCopy.list_reverts(migrations.name_revert_copy(self.plan.name, self.entries)):
            if saved := copy.open_revert(self.secret):
                yield copy, saved

    def list_returned_objects(self) -> set[str]:
        """Return the objects that runs from the same source have brought back, unless they were rolled back.

        A moment is the same source in every cluster, so only the copies that this cluster's secret opens count.
        """
        copies = [*KeptCopy.list_reverts(f"*-{self._hash_of_source}"), KeptCopy.from_source(self.entries[0].source)]
        own_copies = (copy for copy in copies if copy and copy.read(self.secret))
        return {name for copy in own_copies for name in copy.read_record().settled}

    def choose_file(self, saved: RevertCopy) -> KeptCopy:
        """Return where a copy belongs. Another content gets another file, because an open run may need the first."""
        version = hashlib.sha256(saved.to_stored()).hexdigest()[:8]
        return KeptCopy.with_name(f"{self.plan.name}-{self._hash_of_source}-{version}{REVERT_SUFFIX}")

    def write(self, copy: KeptCopy, saved: RevertCopy, sources: DeletionSources) -> None:
        """Store a copy. A copy with conflicts outlasts its run, because they are not back."""
        try:
            copy.write(saved.to_stored(), self.secret)
        except OSError as error:
            sources.warn(f"the objects are not saved: {copy.path}: {error.strerror}")
            return
        with copy.recording() as record:
            record.plan = str(self.plan.file.absolute())
            record.owed = [str(item.id) for item in parcel.read_changed_items(saved.parcel) if item.change == CONFLICT]
            record.holds = []
        sources.saved_paths.append(copy.path)

    @property
    def _hash_of_source(self) -> str:
        """A hash of all that says which states are compared, except the end of the mistake."""
        entry = self.entries[0]
        sources = [entry.source, entry.restored] if entry.restored else [entry.source]
        return hashlib.sha256(repr(sources).encode()).hexdigest()[:8]
