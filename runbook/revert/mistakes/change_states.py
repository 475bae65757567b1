"""The states before and after the writes of one change, with each object at its own revision.

Others write to the same objects while Helm waits, for example, and also between two writes of the change. Their fields
are the same in both states, so a revert does not take them back.
"""

import contextlib
import itertools
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from runbook.base.errors import NoSuchState, Refused
from runbook.plan.revision_list import RevisionList
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.merge.authorship import is_edited
from runbook.revert.merge.content import content_of
from runbook.revert.merge.field_sets import find_shape
from runbook.revert.merge.merging import Merge, ValuePath, list_changes
from runbook.revert.parcel.helm import release_of_record
from runbook.snapshots.etcd_files.format.protobuf import is_terminating
from runbook.snapshots.etcd_files.objects.decoding import Decoded, Json, decode
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys, read_entries
from runbook.snapshots.etcd_files.objects.key_table import EntryLocation, KeyTable
from runbook.snapshots.members.recovery.keyspace import KeyChange


class _Version(NamedTuple):
    """Where a key's value is in the database of ``reader``. ``place`` is None if the key does not exist."""

    revision: int
    reader: Index
    place: EntryLocation | None

    def is_lasting(self, key: bytes) -> bool:
        """Return True if the object exists, and is not known to be in the course of its deletion."""
        if not self.place:
            return False
        with contextlib.suppress(Refused):
            return not is_terminating(self.reader.read_plain(key, self.place))
        return True

    def read_body(self, key: bytes) -> Json:
        """Return the object. Raises Refused."""
        decoded = decode(self.reader.read_plain(key, self.place))
        if decoded.unknown:
            raise Refused("it has fields that this version of runbook does not know", reference="object-undecodable")
        return decoded.body


class _Span(NamedTuple):
    """The versions around some of the change's writes of one key, between which nobody else has written that key."""

    before: _Version
    after: _Version


class _PatchedIndex(Index):
    """An index in which some keys have another version. The objects in ``built`` are made of several versions."""

    def __init__(
        self, index: Index, versions: Mapping[bytes, _Version], built: Mapping[bytes, Callable[[], Json]]
    ) -> None:
        vars(self).update(vars(index))
        self._index = index
        self._versions = versions
        self._built = built
        patches = (
            (key, *version.place, 0) if version.place else (key, 0, 0, version.revision)
            for key, version in versions.items()
            if index.wanted(key)
        )
        self.live = KeyTable(itertools.chain(patches, ((key, *place, 0) for key, place in index.live.items())))

    def with_wanted(self, wanted: WantedKeys) -> Index:
        return _PatchedIndex(self._index.with_wanted(wanted), self._versions, self._built)

    def read_stored(self, key: bytes, place: EntryLocation | None = None) -> tuple[int, bytes]:
        version = self._versions.get(key)
        return version.reader.read_stored(key, version.place) if version else self._index.read_stored(key, place)

    def object(self, key: bytes) -> Decoded:
        if key not in self._built:
            return super().object(key)
        body = self._built[key]()
        body["metadata"]["resourceVersion"] = str(self._versions[key].revision)
        return Decoded(body)


class _SharedObject(NamedTuple):
    """An object that others have written between the change's writes. ``earlier`` has the newest span first.

    If somebody has given a third value to a field which the change has not written again, both states have the change's
    own values in that field. So it is a conflict, as it would be after the change's last write.
    """

    key: bytes
    last: _Span
    earlier: Sequence[_Span]

    def build_before(self) -> Json:
        """Return the object without the change. Raises Refused."""
        body = self.last.before.read_body(self.key)
        for before, after, overwritten in self._read_earlier():
            body = _copy_fields(overwritten, before, after, _take_back(before, after, body))
        return body

    def build_after(self) -> Json:
        """Return the object as the change has left it. Raises Refused."""
        body = self.last.after.read_body(self.key)
        for before, after, overwritten in self._read_earlier():
            body = _copy_fields(overwritten, after, before, body)
        return body

    def _read_earlier(self) -> Iterator[tuple[Json, Json, list[ValuePath]]]:
        """Yield the versions around each earlier span, and its fields that others have overwritten for good."""
        start = self.last.before.read_body(self.key)
        written_later: list[ValuePath] = [()]  # a deletion writes every field
        if self.last.after.is_lasting(self.key):
            written_later = _list_written(start, self.last.after.read_body(self.key))
        for span in self.earlier:
            before, after = (version.read_body(self.key) for version in span)
            merge = Merge(find_shape(before, after, start))
            merge.apply(content_of(before), content_of(after), content_of(start))
            yield before, after, [path for path in merge.conflicts if not _overlaps(path, written_later)]
            written_later += _list_written(before, after)


def _list_written(before: Json, after: Json) -> list[ValuePath]:
    return list(list_changes(content_of(before), content_of(after), find_shape(before, after)))


def _overlaps(path: ValuePath, others: Iterable[ValuePath]) -> bool:
    return any(path[: len(other)] == other[: len(path)] for other in others)


def _copy_fields(paths: Sequence[ValuePath], source: Json, other: Json, body: Json) -> Json:
    """Return ``body`` with the values of ``source`` in these fields, in which ``source`` and ``other`` differ."""
    merge = Merge(find_shape(source, other, body), lambda path: not _overlaps(path, paths), overwrites=True)
    copied: Json = merge.apply(source, other, body)
    return copied


def _take_back(before: Json, after: Json, later: Json) -> Json:
    """Return ``later`` without the change from ``before`` to ``after``. A field that has a third value keeps it."""
    body: Json = Merge(find_shape(before, after, later)).apply(before, after, later)
    earlier_managers, own_managers, later_managers = (
        version["metadata"].get("managedFields") or [] for version in (before, after, later)
    )
    entries = [*earlier_managers, *(entry for entry in later_managers if entry not in own_managers)]
    managers = {(entry.get("manager"), entry.get("operation"), entry.get("subresource")): entry for entry in entries}
    return {**body, "metadata": {**body["metadata"], "managedFields": list(managers.values())}}


class ChangeStates(NamedTuple):
    """``last_writes`` has the keys of the change, each with the revision at which it is in ``after``."""

    before: Index
    after: Index
    last_writes: Mapping[bytes, int]
    replacements: Collection[bytes]
    """The objects that the change has created after somebody else had deleted one of the same name."""
    edited_between: Collection[bytes]
    """The objects that the change has created, and that somebody else has edited before its last write."""


def read_change(revisions: RevisionList, open_at: Callable[[int], tuple[DeletionHistory, Index]]) -> ChangeStates:
    """Return the states around these writes. ``open_at`` returns data as of a revision. Raises NoSuchState.

    A change can outlast a compaction, so the data at its end may lack its first writes.
    """
    spans: defaultdict[bytes, list[_Span]] = defaultdict(list)
    indexes = []
    remaining = revisions.last
    while remaining:
        history, index = open_at(remaining)
        compacted = history.database.compacted()
        if compacted >= remaining:
            message = f"etcd had compacted the state before revision {remaining} when this data was saved"
            raise NoSuchState(message, reference="moment-outside-window")
        _note_spans(history, index, revisions, spans)
        indexes.append(index)
        remaining = revisions.find_last_up_to(compacted)

    before, after, shared = {}, {}, {}
    for key, newest_first in spans.items():
        after[key] = newest_first[0].after
        before[key], undone = _find_earlier_state(key, newest_first)
        if undone:
            shared[key] = _SharedObject(key, _Span(before[key], after[key]), undone)
    last_writes = {key: version.revision for key, version in after.items()}
    after |= _hide_other_releases(indexes[0], last_writes)
    at_beginning = history.index(revisions.first - 1)
    created = {key: version for key, version in before.items() if not version.is_lasting(key)}
    return ChangeStates(
        _PatchedIndex(at_beginning, before, {key: each.build_before for key, each in shared.items()}),
        _PatchedIndex(indexes[0], after, {key: each.build_after for key, each in shared.items() if after[key].place}),
        last_writes,
        replacements={key for key, version in created.items() if version.revision not in revisions},
        edited_between={key for key in created if _is_edited_between(key, spans[key])},
    )


def _is_edited_between(key: bytes, newest_first: Sequence[_Span]) -> bool:
    """Return True if somebody has edited an object between two writes of the change, or if that is unknown."""
    for later, earlier in itertools.pairwise(newest_first):
        if not (earlier.after.is_lasting(key) and later.before.is_lasting(key)):
            return False  # the earlier writes were to another object of this name
        try:
            if is_edited(earlier.after.read_body(key), later.before.read_body(key)):
                return True
        except Refused:
            return True
    return False


def _find_earlier_state(key: bytes, newest_first: Sequence[_Span]) -> tuple[_Version, list[_Span]]:
    """Return what a key would be without the change: a version, and the spans to take back in that version."""
    version = newest_first[0].before
    undone: list[_Span] = []
    for later, span in itertools.pairwise(newest_first):
        exists = span.after.is_lasting(key)
        if exists != later.before.is_lasting(key):
            break  # somebody else has deleted or created the object, so nothing is left of the earlier writes
        if exists and span.before.is_lasting(key):
            undone.append(span)
        else:
            version, undone = span.before, []
    return version, undone


def _hide_other_releases(index: Index, keys: Iterable[bytes]) -> dict[bytes, _Version]:
    """Remove the records of the releases that the change has not written. Their upgrades are no part of it."""
    own_releases = {None, *map(release_of_record, keys)}
    removed = _Version(index.revision, index, None)
    return {key: removed for key in index.live if release_of_record(key) not in own_releases}


def _note_spans(
    history: DeletionHistory, index: Index, revisions: RevisionList, spans: defaultdict[bytes, list[_Span]]
) -> None:
    """Note the writes since the database's compaction, newest first, and the versions that they have replaced."""
    compacted = history.database.compacted()
    wanting_predecessor: set[bytes] = set()
    for key, name, offset, size in read_entries(history.database):
        write = KeyChange(name, b"")
        is_selected = compacted < write.revision <= index.revision and write.revision in revisions
        if not (is_selected or key in wanting_predecessor):
            continue
        version = _Version(write.revision, index, None if write.deletes else EntryLocation(offset, size))
        newest_first = spans[key]
        if not is_selected:
            newest_first[-1] = newest_first[-1]._replace(before=version)
            wanting_predecessor.remove(key)
            continue
        # The data after a compaction still has the last write before it, as the predecessor of a later one.
        continues = key in wanting_predecessor or (newest_first and newest_first[-1].before.revision == write.revision)
        after = newest_first.pop().after if continues else version
        newest_first.append(_Span(version._replace(place=None), after))
        wanting_predecessor.add(key)
