"""The keys of a snapshot's objects with the revisions of their last changes, packed: a large cluster has a million."""

from __future__ import annotations

import base64
import zlib
from collections.abc import Iterable, Iterator, Sequence

from runbook.etcd_files.format.protobuf import varint

_CREATE_REVISION = 0x10
CHUNK = 20_000
"""Keys that are packed together."""


def creation_revision(entry: bytes, key_end: int, revision: bytes) -> bytes:
    """Return the revision that has created a ``mvccpb.KeyValue``, in eight bytes; b"" if that is its ``revision``."""
    try:
        first = varint(entry, key_end + 1)[0].to_bytes(8) if entry[key_end] == _CREATE_REVISION else b""
    except (IndexError, ValueError, OverflowError):
        return b""
    return b"" if revision.startswith(first) else first


def pack(entries: Sequence[bytes]) -> str:
    """Pack entries, each of them eight bytes of a revision, then the key."""
    joined = b"".join([len(entry).to_bytes(4, "big") + entry for entry in entries])
    return base64.b64encode(zlib.compress(joined, 1)).decode()


def unpack(chunks: Iterable[str]) -> Iterator[tuple[bytes, int]]:
    """Yield each key and its revision."""
    for chunk in chunks:
        data, offset = zlib.decompress(base64.b64decode(chunk)), 0
        while offset < len(data):
            end = offset + 4 + int.from_bytes(data[offset : offset + 4], "big")
            yield data[offset + 12 : end], int.from_bytes(data[offset + 4 : offset + 12], "big")
            offset = end
