"""Verify that an etcd database is whole. bbolt has no checksums for its data, so this relies on what etcd guarantees.

- The pages form a tree with its keys in order (``bolt``).
- Each revision above the last compaction has an entry, and the entries of one revision count from 0.
- An entry repeats its revision, and continues the previous version of its key.
- A finished compaction leaves at most one entry of a key.

Source: etcd's ``mvcc/kvstore_txn.go`` and ``kvstore_compaction.go``. A changed bit inside a value breaks none of these
rules: only another member's database, or the log, can show it (``runbook.snapshots.members.recovery.comparison``).
"""

import functools
import re
import struct
from collections.abc import Callable, Iterator

from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt
from runbook.snapshots.etcd_files.format.protobuf import varint

WHOLE_VALUE = 1 << 32
_NUMBER = rb"([\x80-\xff]{0,9}[\x00-\x7f])"
AFTER_KEY = re.compile(rb"\x10%b\x18%b\x20%b(?:\x2a%b)?" % (_NUMBER, _NUMBER, _NUMBER, _NUMBER))
"""An ``mvccpb.KeyValue`` after its key: the revisions of creation and change, the version, the length of the value."""
LEASE = re.compile(rb"\x30" + _NUMBER)
_REVISION_BYTES = 17
_unpack_revision = struct.Struct(">qcQ").unpack_from
"""The name of an entry: its main revision, an underscore, and its number within that revision."""
_VERSION = re.compile(rb"\d\.\d{1,2}\.\d{1,3}")


def verified_changes(
    database: Database, on_entry: Callable[[int, bytes, bytes, bytes], None] | None = None
) -> Iterator[tuple[bytes, bool, int, int, int]]:
    """Yield each entry of the bucket ``key``, newest first: its key, whether it deletes, its lease, offset and size.

    ``on_entry`` is called with an entry's revision, name, content and key.
    Raises NotBolt at the first fault. The database is verified only when the iterator is exhausted.
    """
    _verify_small_buckets(database)
    compacted = database.compacted()
    finished = database.finished_compaction()
    _verify_compaction(database, finished)
    sequence = RevisionGaps(compacted)
    awaited: dict[bytes, tuple[int, int] | None] = {}
    """The creation and the version that a key's next older entry must have; None after a deletion: any version."""
    compacted_keys: set[bytes] = set()
    for name, stored, offset, size in database.newest_first(b"key", WHOLE_VALUE):
        revision, deletes = sequence.take(name), len(name) == 18
        if sequence.missing:
            raise NotBolt(f"lacks {sequence.first_gap}")
        if not stored and revision <= compacted:  # the entry of --bump-revision
            continue
        key, created, version, lease = _parse_entry(stored, revision, deletes)
        if key in awaited and (awaited.pop(key) not in (None, (created, version)) or deletes):
            raise NotBolt(f"has an entry at revision {revision} that does not fit the next version of its key")
        if revision > compacted and version != 1:
            awaited[key] = None if deletes else (created, version - 1)
        elif revision <= finished:
            if key in compacted_keys:
                raise NotBolt(f"has an entry at revision {revision} that a compaction has removed")
            compacted_keys.add(key)
        if on_entry:
            on_entry(revision, name, stored, key)
        yield key, deletes, lease, offset, size
    sequence.end()
    if sequence.missing:
        raise NotBolt(f"lacks {sequence.first_gap}")
    if awaited:
        raise NotBolt(f"lacks the earlier version of {len(awaited)} of its keys")


class RevisionGaps:
    """Count the revisions above the last compaction that are missing, or are not whole."""

    def __init__(self, compacted: int) -> None:
        self._floor = max(compacted, 1)  # an empty etcd is at revision 1
        self._main = self._sub = 0
        self.missing = 0
        self.first_gap = ""
        """The newest gap, in words."""

    def take(self, name: bytes) -> int:
        """Take the name of the next older entry, and return its revision. Raises NotBolt."""
        if len(name) != _REVISION_BYTES and name[_REVISION_BYTES:] != b"t":
            raise _invalid_revision(name)
        main, separator, sub = _unpack_revision(name)
        if separator != b"_" or main < 0:
            raise _invalid_revision(name)
        is_next = self._sub == sub + 1 if main == self._main else self._main == main + 1 and not self._sub
        if not is_next and self._main > self._floor:
            self._step(main, sub)
        self._main, self._sub = main, sub
        return int(main)

    def end(self) -> None:
        """Check for a gap before the oldest entry. Call this once there is no older entry to take."""
        if self._main > self._floor:
            self._step(0, 0)

    def _step(self, main: int, sub: int) -> None:
        if self._sub != (sub + 1 if main == self._main else 0):
            self.missing += 1
            self.first_gap = self.first_gap or f"a part of revision {self._main}"
        low, high = max(main, self._floor) + 1, self._main - 1
        if low <= high:
            self.missing += high - low + 1
            self.first_gap = self.first_gap or (f"revision {low}" if low == high else f"the revisions {low} to {high}")


def _invalid_revision(name: bytes) -> NotBolt:
    return NotBolt(f"has an invalid revision in the database bucket `key` ({name[:20].hex()})")


def _parse_entry(stored: bytes, revision: int, deletes: bool) -> tuple[bytes, int, int, int]:
    """Return key, revision of creation, version and lease. Only etcd's exact form is valid."""
    if len(stored) > 2 and stored[0] == 0x0A and stored[1]:
        length, start = (stored[1], 2) if stored[1] < 0x80 else _varint_or_rest(stored, 1)
        key, end = stored[start : start + length], start + length
        if deletes and end == len(stored):
            return key, 0, 0, 0
        if not deletes and (match := AFTER_KEY.match(stored, end)):
            created, changed, version, size = map(_parse_number, match.groups(b"\0"))
            end = match.end() + size
            lease = LEASE.fullmatch(stored, end) if end < len(stored) else None
            if changed == revision >= created and version and (lease or end == len(stored)):
                return key, created, version, _parse_number(lease[1]) if lease else 0
    raise NotBolt(f"has an entry at revision {revision} that etcd did not write")


@functools.lru_cache(maxsize=1024)
def _parse_number(encoded: bytes) -> int:
    return varint(encoded, 0)[0]


def _varint_or_rest(data: bytes, offset: int) -> tuple[int, int]:
    try:
        return varint(data, offset)
    except IndexError, ValueError:
        return len(data), offset


def _verify_compaction(database: Database, finished: int) -> None:
    """Raise NotBolt if the revisions of the scheduled and of the finished compaction are impossible.

    A compaction is scheduled before it finishes, and only to a revision that etcd has.
    """
    scheduled = int.from_bytes(database.value(b"meta", b"scheduledCompactRev", 8) or b"", "big")
    if 0 < scheduled < finished or scheduled > max(1, finished, database.last_revision()):
        raise NotBolt(f"has an impossible compaction: scheduled to revision {scheduled}, finished to {finished}")


def _verify_small_buckets(database: Database) -> None:
    for bucket in database.buckets():
        if bucket != b"key":
            for _ in database.newest_first(bucket, 0):
                pass
    for name, lease, *_ in database.newest_first(b"lease"):
        if lease[:1] != b"\x08" or _varint_or_rest(lease, 1)[0] != int.from_bytes(name, "big"):
            raise NotBolt(f"has a lease that is stored under another ID ({name[:8].hex()})")
    for bucket, name in ((b"cluster", b"clusterVersion"), (b"meta", b"storageVersion")):
        version = database.value(bucket, name)
        if version is not None and not _VERSION.fullmatch(version):
            raise NotBolt(f"has an invalid {name.decode()}")
