"""Compute from a snapshot file what `etcdctl endpoint hashkv` prints for an etcd that serves it.

The hash is a CRC-32C over the bucket's name and its entries, oldest first. An entry at or below the compaction counts
only if it is still the current value of its key. Source: etcd's ``mvcc/hash.go`` and ``keyIndex.keep``.
"""

import struct
from pathlib import Path

import google_crc32c

from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.etcd_files.format.protobuf import varint

_ENTRY = struct.Struct("<19pQI")
"""Revision, offset and size. Packed, because a snapshot may have millions of entries."""
_TOMBSTONE = 18
"""Length of a deletion's revision, in bytes."""


def hashkv(path: Path, compacted: int) -> int:
    """Return the hash at the newest revision of an intact snapshot. ``compacted`` is the last compacted revision."""
    with path.open("rb") as file:
        size = path.stat().st_size
        database = Database(file.fileno(), size - size % 512)
        entries = _collect_hashed_entries(database, compacted)
        crc: int = google_crc32c.value(b"key")
        for position in reversed(range(0, len(entries), _ENTRY.size)):
            revision, offset, length = _ENTRY.unpack_from(entries, position)
            crc = google_crc32c.extend(google_crc32c.extend(crc, revision), database.read(offset, length))
        return crc


def _collect_hashed_entries(database: Database, compacted: int) -> bytearray:
    """Return the entries that are part of the hash, newest first."""
    entries, seen = bytearray(), set[int]()
    for revision, head, offset, size in database.newest_first(b"key"):
        key = b""  # the entry of --bump-revision has none
        if size:
            length, start = varint(head, 1)
            key = head[start : start + length] if start + length <= len(head) else database.read(offset + start, length)
        current = hash(key) not in seen and len(revision) != _TOMBSTONE
        seen.add(hash(key))
        if current or int.from_bytes(revision[:8], "big") > compacted:
            entries += _ENTRY.pack(revision, offset, size)
    return entries
