"""The keys of a snapshot's objects with the revisions of their last changes, packed: a large cluster has a million."""

import base64
from collections.abc import Iterable, Iterator, Sequence
from compression import zstd

from runbook.snapshots.etcd_files.format.protobuf import varint

_CREATE_REVISION = 0x10
CHUNK = 2000
"""Keys that are packed together. So few stay in the processor's cache until then."""


def creation_revision(entry: bytes, key_end: int, revision: bytes) -> bytes:
    """Return the revision that has created a ``mvccpb.KeyValue``, in eight bytes; b"" if that is its ``revision``."""
    try:
        if entry[key_end] != _CREATE_REVISION:
            return b""
        first = varint(entry, key_end + 1)[0].to_bytes(8)
    except IndexError, OverflowError:
        return b""
    return b"" if first == revision[:8] else first


def pack(entries: Sequence[bytes]) -> str:
    """Pack entries, each of them eight bytes of a revision, then the key."""
    joined = b"".join([len(entry).to_bytes(4, "big") + entry for entry in entries])
    return base64.b64encode(zstd.compress(joined, 1)).decode()


def unpack(chunks: Iterable[str]) -> Iterator[tuple[bytes, int]]:
    """Yield each key and its revision."""
    for chunk in chunks:
        data, offset = zstd.decompress(base64.b64decode(chunk)), 0
        while offset < len(data):
            end = offset + 4 + int.from_bytes(data[offset : offset + 4], "big")
            yield data[offset + 12 : end], int.from_bytes(data[offset + 4 : offset + 12], "big")
            offset = end
