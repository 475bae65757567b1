"""The states before and after the writes of one change, with each object at its own revision.

Others write to the same objects while Helm waits, for example. Their fields are the same in both states, so a revert
does not take them back.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from runbook.base import typed_command
from runbook.base.errors import NoSuchState, RepeatCommand
from runbook.etcd_files.objects.index import Index, WantedKeys, read_entries
from runbook.etcd_files.objects.key_table import EntryLocation, KeyTable
from runbook.members.recovery.keyspace import KeyChange
from runbook.model.revision_list import RevisionList
from runbook.undelete.helm import release_of_record
from runbook.undelete.history import DeletionHistory
from runbook.undelete.parcel import ParcelNote

_MAX_NAMED_CHANGES = 10


class _Version(NamedTuple):
    """Where a key's value is in the database of ``reader``. ``place`` is None if the key does not exist."""

    revision: int
    reader: Index
    place: EntryLocation | None


class _PatchedIndex(Index):
    """An index in which some keys have another version."""

    def __init__(self, index: Index, versions: Mapping[bytes, _Version]) -> None:
        vars(self).update(vars(index))
        self._index = index
        self._versions = versions
        patches = (
            (key, *version.place, 0) if version.place else (key, 0, 0, version.revision)
            for key, version in versions.items()
            if index.wanted(key)
        )
        self.live = KeyTable(itertools.chain(patches, ((key, *place, 0) for key, place in index.live.items())))

    def with_wanted(self, wanted: WantedKeys) -> Index:
        return _PatchedIndex(self._index.with_wanted(wanted), self._versions)

    def read_stored(self, key: bytes, place: EntryLocation | None = None) -> tuple[int, bytes]:
        version = self._versions.get(key)
        return version.reader.read_stored(key, version.place) if version else self._index.read_stored(key, place)


class ChangeStates(NamedTuple):
    """``last_writes`` has the keys of the change, each with the revision at which it is in ``after``."""

    before: Index
    after: Index
    last_writes: Mapping[bytes, int]


def read_change(revisions: RevisionList, open_at: Callable[[int], tuple[DeletionHistory, Index]]) -> ChangeStates:
    """Return the states around these writes. ``open_at`` returns data as of a revision. Raises NoSuchState.

    A change can outlast a compaction, so the data at its end may lack its first writes.
    """
    before: dict[bytes, _Version] = {}
    after: dict[bytes, _Version] = {}
    indexes = []
    remaining = revisions.last
    while remaining:
        history, index = open_at(remaining)
        compacted = history.database.compacted()
        if compacted >= remaining:
            message = f"etcd had compacted the state before revision {remaining} when this data was saved"
            raise NoSuchState(message, reference="moment-outside-window")
        _note_versions(history, index, revisions, before, after)
        indexes.append(index)
        remaining = revisions.find_last_up_to(compacted)
    at_beginning = history.index(revisions.first - 1)
    last_writes = {key: version.revision for key, version in after.items()}
    after |= _hide_other_releases(indexes[0], last_writes)
    return ChangeStates(_PatchedIndex(at_beginning, before), _PatchedIndex(indexes[0], after), last_writes)


def _hide_other_releases(index: Index, keys: Iterable[bytes]) -> dict[bytes, _Version]:
    """Remove the records of the releases that the change has not written. Their upgrades are no part of it."""
    own_releases = {None, *map(release_of_record, keys)}
    removed = _Version(index.revision, index, None)
    return {key: removed for key in index.live if release_of_record(key) not in own_releases}


def _note_versions(
    history: DeletionHistory,
    index: Index,
    revisions: RevisionList,
    before: dict[bytes, _Version],
    after: dict[bytes, _Version],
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
        if is_selected:
            after.setdefault(key, version)
            before[key] = version._replace(place=None)
            wanting_predecessor.add(key)
        else:
            before[key] = version
            wanting_predecessor.remove(key)


def describe_unattributed_changes(changes: Sequence[str]) -> ParcelNote:
    """Return the warning about the changes in a plan's `unattributed`. It is no task, because they may be meant."""
    numbers = [change.partition(":")[0] for change in changes]
    named = "; ".join(f"change {change}" for change in changes[:_MAX_NAMED_CHANGES])
    more = f"; and {len(changes) - _MAX_NAMED_CHANGES} more" if len(changes) > _MAX_NAMED_CHANGES else ""
    saw = f"not reverted, because nothing shows who has made them at that time: {named}{more}"
    do = "if they are part of the mistake, decline, and "
    if typed_command.current().takes("--change"):
        do += f"type `{RepeatCommand.adding({'--change': numbers}).command}`"
    else:
        options = " ".join(f"--change {number}" for number in numbers)
        do += f"add `{options}` to the `runbook revert` command that has written this plan"
    return ParcelNote("unattributed-changes", saw, do)
