"""Write an etcd snapshot: a new bbolt file, and its SHA-256 as a trailer. ``bolt`` describes the layout.

Equal content gives equal bytes, so that a run can build its snapshot again after a crash.
"""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import IO

from runbook.snapshots.etcd_files.format import bolt

PAGE = 4096
_LEAF_SIZE = 8 * PAGE
"""Bytes of a full leaf. Several pages, because typical objects would leave half of a single page empty."""
_MAX_CHILDREN = 100
_FREELIST_PAGE_NUMBER = 2
_FREELIST_PAGE_FLAG = 0x10
_CHECKSUM_BYTES = 8
Pair = tuple[bytes, bytes]


def write_snapshot(file: IO[bytes], buckets: Mapping[bytes, Iterable[Pair]]) -> None:
    """Write into an empty file. The buckets are consumed in turn, each with its keys in descending order."""
    file.write(bytes(2 * PAGE))
    _write_page(file, _FREELIST_PAGE_FLAG, 0, [])
    roots = [(name, bolt.BUCKET.pack(_write_tree(file, pairs), 0)) for name, pairs in buckets.items()]
    root = _write_leaf(file, sorted(roots), bolt.BUCKET_LEAF)
    pages = file.tell() // PAGE
    file.seek(0)
    for txid in (0, 1):
        _write_page(file, bolt.META_PAGE, 0, [_pack_meta(root, pages, txid)])
    file.seek(0)
    digest = hashlib.sha256()
    while block := file.read(1 << 20):
        digest.update(block)
    file.write(digest.digest())
    file.flush()


def _pack_meta(root: int, pages: int, txid: int) -> bytes:
    """Return the content of a meta page. Its last field is the checksum of the others."""
    flags = sequence = blank_checksum = 0
    packed = bolt.META.pack(
        bolt.MAGIC, bolt.VERSION, PAGE, flags, root, sequence, _FREELIST_PAGE_NUMBER, pages, txid, blank_checksum
    )
    fields = packed[:-_CHECKSUM_BYTES]
    return fields + bolt.fnv1a(fields).to_bytes(_CHECKSUM_BYTES, "little")


def _write_tree(file: IO[bytes], pairs: Iterable[Pair]) -> int:
    """Write a bucket, and return the number of its root page."""
    level: list[tuple[bytes, int]] = []
    leaf: list[Pair] = []
    used = bolt.HEADER.size
    for key, value in pairs:
        size = bolt.LEAF.size + len(key) + len(value)
        if leaf and used + size > _LEAF_SIZE:
            level.append((leaf[-1][0], _write_leaf(file, leaf[::-1])))
            leaf, used = [], bolt.HEADER.size
        leaf.append((key, value))
        used += size
    level.append((leaf[-1][0] if leaf else b"", _write_leaf(file, leaf[::-1])))
    level.reverse()
    while len(level) > 1:
        # Equal shares, because bbolt panics on a branch with one child.
        count = (len(level) + _MAX_CHILDREN - 1) // _MAX_CHILDREN
        shares = [level[len(level) * i // count : len(level) * (i + 1) // count] for i in range(count)]
        level = [(share[0][0], _write_branch(file, share)) for share in shares]
    return level[0][1]


def _write_leaf(file: IO[bytes], pairs: Sequence[Pair], flags: int = 0) -> int:
    table, distance = [], len(pairs) * bolt.LEAF.size
    for key, value in pairs:
        table.append(bolt.LEAF.pack(flags, distance, len(key), len(value)))
        distance += len(key) + len(value) - bolt.LEAF.size
    return _write_page(file, bolt.LEAF_PAGE, len(pairs), [*table, *(part for pair in pairs for part in pair)])


def _write_branch(file: IO[bytes], children: Sequence[tuple[bytes, int]]) -> int:
    table, distance = [], len(children) * bolt.ELEMENT.size
    for key, page in children:
        table.append(bolt.ELEMENT.pack(distance, len(key), page))
        distance += len(key) - bolt.ELEMENT.size
    return _write_page(file, bolt.BRANCH_PAGE, len(children), [*table, *(key for key, _ in children)])


def _write_page(file: IO[bytes], flags: int, count: int, parts: Sequence[bytes]) -> int:
    number, size = file.tell() // PAGE, bolt.HEADER.size + sum(map(len, parts))
    file.write(b"".join([bolt.HEADER.pack(number, flags, count, (size - 1) // PAGE), *parts, bytes(-size % PAGE)]))
    return number
