"""Read an etcd database file directly: its last revision, its alarms, or any bucket from end to end.

etcd keeps its data in one bbolt file: a B+ tree of pages with a bucket of buckets at the root. The bucket ``key`` maps
revisions to values in order, so its rightmost key is the last revision. Finding it takes one page header and one
element per level, regardless of the file size. Layout: go.etcd.io/bbolt, ``page.go``, ``db.go`` and ``bucket.go`` (the
same in 1.3 and 1.4); revisions: go.etcd.io/etcd/server, ``mvcc/revision.go``. Numbers are in the writer's byte order.
This is little-endian on every platform that Kubernetes supports, except s390x; a big-endian file is refused with a
message that says so.

Read-only, by offset. Every number is checked against the file, because the file may be damaged in any way.
"""

import os
import struct
from collections.abc import Callable, Iterator
from dataclasses import dataclass

MAGIC = 0xED0CDAED
VERSION = 2
HEADER = struct.Struct("<QHHI")  # page: id, flags, count, overflow
META = struct.Struct("<IIIIQQQQQQ")  # magic, version, page size, flags, root, sequence, freelist, end, txid, checksum
ELEMENT = struct.Struct("<IIQ")  # branch element: key offset (from the element), key size, child page
LEAF = struct.Struct("<IIII")  # leaf element: flags, key offset (from the element), key size, value size
BUCKET = struct.Struct("<QQ")  # root page, sequence; if the root is 0, an inline page follows
BRANCH_PAGE, LEAF_PAGE, META_PAGE = 0x01, 0x02, 0x04
BUCKET_LEAF = 0x01
_ELEMENT_BYTES = LEAF.size
_unpack_leaf = LEAF.unpack_from
_MAX_DEPTH = 32
_MAX_WHOLE_LEAF_PAGES = 16
"""The longest leaf, in pages, that is read in one go. Of a longer one, only the table, the keys and the first bytes of
each value are read."""
_PAGE_SIZES = frozenset(2**n for n in range(9, 17))
_Bounds = tuple[bytes, bytes | None]
"""A page's first key, or b"" for a root, and the first key that belongs to a later page."""


class NotBolt(ValueError):
    """The file is damaged or not a bbolt database. The message continues a sentence that begins with "it"."""


@dataclass(frozen=True)
class Meta:
    """The contents of a meta page. ``pages`` is the number of pages in use, ``page_size`` their size in bytes."""

    page_size: int
    root: int
    pages: int
    txid: int

    @property
    def size(self) -> int:
        """The bytes in use. A snapshot consists of exactly these and its trailer."""
        return self.page_size * self.pages


@dataclass(slots=True)
class _Page:
    """A page, identified by the offset of its header. An inline page has no number and ends where its value ends."""

    offset: int
    flags: int
    count: int
    end: int


class Database:
    """A bbolt file, read by its file descriptor or by a function that takes (offset, length).

    ``size`` is the length of the database in bytes, without a snapshot's trailer. A ``meta`` replaces the file's own.

    Raises:
        NotBolt: both meta pages are invalid.
    """

    def __init__(self, file: int | Callable[[int, int], bytes], size: int, meta: Meta | None = None) -> None:
        self._read_at = file if callable(file) else lambda offset, length: os.pread(file, length, offset)
        self._size = size
        self.meta = meta or self.metas()[0]

    def last_revision(self) -> int:
        """Return the last revision's main part, as ``etcdutl snapshot status`` prints it; 0 for an empty keyspace.

        Raises:
            NotBolt: the bucket ``key`` is missing, or the path to its last key is damaged.
        """
        bucket = self._find_bucket(b"key")
        if bucket is None:
            raise NotBolt("has no database bucket `key`, which every etcd database has")
        key = self._last_key(bucket)
        if key is None:
            return 0
        if len(key) not in (17, 18) or key[8:9] != b"_" or key[0] >= 0x80:  # etcd's revisions are signed
            raise NotBolt(f"has an invalid revision in the database bucket `key` ({key[:20].hex()})")
        return int.from_bytes(key[:8], "big")

    def compacted(self) -> int:
        """Return the revision of the last compaction, complete or not; 0 if there was none. Raises NotBolt."""
        revisions = (self.value(b"meta", name, 8) or b"" for name in (b"scheduledCompactRev", b"finishedCompactRev"))
        return int.from_bytes(max(revisions), "big")

    def finished_compaction(self) -> int:
        """Return the revision of the last compaction that is complete; 0 if there was none. Raises NotBolt."""
        return int.from_bytes(self.value(b"meta", b"finishedCompactRev", 8) or b"", "big")

    def revision(self) -> int:
        """Return the revision at which etcd would start. A compaction may have removed its entry. Raises NotBolt."""
        return max(1, self.last_revision(), self.compacted())

    def applied(self) -> int:
        """Return the index of the last log entry in the database; 0 if unknown. Raises NotBolt."""
        index = self.value(b"meta", b"consistent_index") or b""
        return int.from_bytes(index, "big") if len(index) == 8 else 0

    def term(self) -> int:
        """Return the term of the last log entry in the database; 0 if unknown. Raises NotBolt."""
        term = self.value(b"meta", b"term") or b""
        return int.from_bytes(term, "big") if len(term) == 8 else 0

    def buckets(self) -> list[bytes]:
        """Return the names of all buckets. Raises NotBolt."""
        return [name for name, *_ in self.newest_first(b"", 0)]

    def offset_of(self, bucket: bytes) -> int:
        """Return where a bucket's top page begins, which may be damaged. Raises NotBolt."""
        location = self._find(self._read_page(self.meta.root), bucket)
        if location is None or not location[2] & BUCKET_LEAF:
            raise NotBolt(f"has no database bucket `{bucket.decode()}`")
        root: int = BUCKET.unpack(self._read(location[0], BUCKET.size))[0]
        return root * self.meta.page_size if root else location[0] + BUCKET.size

    def has_auth_enabled(self) -> bool:
        """Return True if etcd's own authentication is enabled (etcd's ``schema/auth.go``). Raises NotBolt."""
        auth = self._find_bucket(b"auth")
        location = self._find(auth, b"authEnabled") if auth else None
        return location is not None and self._read(location[0], location[1]) == b"\x01"

    def has_alarms(self) -> bool:
        """Return True if an alarm is active (``schema/alarm.go``: one key per alarm). Raises NotBolt."""
        alarms = self._find_bucket(b"alarm")
        return alarms is not None and self._last_key(alarms) is not None

    def value(self, bucket: bytes, name: bytes, limit: int = 4096) -> bytes | None:
        """Return up to ``limit`` bytes of a key's value; None if the bucket or key does not exist. Raises NotBolt."""
        page = self._find_bucket(bucket)
        location = self._find(page, name) if page else None
        return None if location is None else self._read(location[0], min(location[1], limit))

    def newest_first(self, bucket: bytes, head: int = 4096) -> Iterator[tuple[bytes, bytes, int, int]]:
        """Yield each key of a bucket, from last to first, with its value's first ``head`` bytes, offset and size.

        Yields nothing if the bucket does not exist. Only a few pages are in memory at a time, regardless of the file
        size. As in bbolt's ``tx_check.go``, the keys must be in order, and within the bounds that their parents give.
        A page's first key is the one in its parent, because each commit copies it there (``node.spill``).

        Raises:
            NotBolt: the tree is damaged or contains a cycle.
        """
        root = self._find_bucket(bucket) if bucket else self._read_page(self.meta.root)
        stack: list[tuple[_Page | int, int, _Bounds]] = [(root, 0, (b"", None))] if root else []
        used = bytearray(min(self.meta.pages, self._size // self.meta.page_size + 1))
        named = bytearray(len(used))
        while stack:
            number, depth, bounds = stack.pop()
            page, data = self._read_whole_page(number) if isinstance(number, int) else (number, b"")
            if depth > _MAX_DEPTH:
                raise NotBolt(f"has a tree that is more than {_MAX_DEPTH} pages deep, or has a cycle")
            self._mark_used(used, page)
            if page.flags == LEAF_PAGE:
                if depth and not page.count:
                    raise NotBolt(f"has an empty page at byte {page.offset}")
                yield from self._read_leaf(page, data, head, bounds)
            else:
                for child, within in self._read_children(page, bounds):
                    if child >= len(named) or named[child]:
                        raise NotBolt(f"has a damaged tree: page {child} has two parents, or does not exist")
                    named[child] = 1
                    stack.append((child, depth + 1, within))

    def _read_children(self, page: _Page, bounds: _Bounds) -> list[tuple[int, _Bounds]]:
        """Return the pages below a branch, each with the bounds of its keys."""
        table = self._read_table(page, b"")
        elements = list(ELEMENT.iter_unpack(table))
        start = page.offset + HEADER.size + len(table)
        data, position, keys = self._read_within(page, start, sum(size for _, size, _ in elements)), 0, []
        for index, (pos, size, _) in enumerate(elements):
            if index * ELEMENT.size + pos != len(table) + position:
                raise _misplaced(page)
            keys.append(data[position : position + size])
            position += size
        ends = [*keys[1:], bounds[1]]
        begins_elsewhere = bounds[0] not in (b"", keys[0])
        if begins_elsewhere or any(end is not None and key >= end for key, end in zip(keys, ends, strict=True)):
            raise _out_of_order(page)
        return [(child, (key, end)) for (_, _, child), key, end in zip(elements, keys, ends, strict=True)]

    def _mark_used(self, used: bytearray, page: _Page) -> None:
        """Mark a page as used. Raises NotBolt if it already was, so no page is read twice."""
        first, odd = divmod(page.offset, self.meta.page_size)
        last = (page.end + self.meta.page_size - 1) // self.meta.page_size
        if odd:  # an inline page is part of another page's value
            return
        for number in range(first, min(last, len(used))):
            if used[number]:
                raise NotBolt(f"has a damaged tree: page {first} is used twice")
            used[number] = 1

    def _read_whole_page(self, number: int) -> tuple[_Page, bytes]:
        """Return a page and its content, read in one go. The content is b"" unless the page is a short leaf."""
        page_size = self.meta.page_size
        if not 2 <= number < self.meta.pages:
            return self._read_page(number), b""
        data = self._read(number * page_size, page_size)
        claimed_number, flags, count, overflow = HEADER.unpack_from(data)
        if (
            claimed_number != number
            or overflow >= _MAX_WHOLE_LEAF_PAGES
            or number + overflow >= self.meta.pages
            or flags != LEAF_PAGE
        ):
            return self._read_page(number), b""
        if overflow:
            data += self._read((number + 1) * page_size, overflow * page_size)
        return _Page(number * page_size, flags, count, number * page_size + len(data)), data

    def _read_table(self, page: _Page, data: bytes) -> bytes:
        """Return the elements of a page: everything between its header and its first key."""
        length = page.count * LEAF.size
        start = HEADER.size
        if page.offset + start + length > page.end:
            raise NotBolt(f"has more elements at byte {page.offset} than fit on the page")
        return data[start : start + length] if data else self._read(page.offset + start, length)

    def _read_leaf(
        self, page: _Page, data: bytes, head: int, bounds: _Bounds
    ) -> Iterator[tuple[bytes, bytes, int, int]]:
        """Yield one leaf backwards. This is the inner loop: reading a snapshot spends most of its time here."""
        offset, length = page.offset, page.end - page.offset
        if not data and length <= _MAX_WHOLE_LEAF_PAGES * self.meta.page_size:
            data = self._read(offset, length)
        table = self._read_table(page, data)
        (lowest, above), following = bounds, 0
        for position in range(len(table), 0, -_ELEMENT_BYTES):  # the header is as long as an element
            _, pos, size, value = _unpack_leaf(table, position - _ELEMENT_BYTES)
            key_start = position + pos
            start = key_start + size
            end = start + value
            if end > length:
                raise NotBolt(f"has a value at byte {offset + start} that exceeds its page")
            is_first = position == _ELEMENT_BYTES
            # bbolt leaves no gaps, so a wrong count or size shows here.
            if (following and end != following) or (is_first and pos != len(table)):
                raise _misplaced(page)
            following = key_start
            key = data[key_start:start] if data else self._read_within(page, offset + key_start, size)
            if key < lowest or (above is not None and key >= above) or (is_first and lowest and lowest != key):
                raise _out_of_order(page)
            above = key
            if value > head:
                end = start + head
            yield key, data[start:end] if data else self._read(offset + start, end - start), offset + start, value

    def read(self, offset: int, length: int) -> bytes:
        """Return bytes of the file, for a value that :meth:`newest_first` returned only in part. Raises NotBolt."""
        return self._read(offset, length)

    def _read(self, offset: int, length: int) -> bytes:
        if offset < 0 or offset + length > self._size:
            raise NotBolt(f"is truncated: it needs at least {offset + length} bytes, but has only {self._size}")
        data = self._read_at(offset, length)
        if len(data) != length:
            raise NotBolt("became shorter while it was being read")
        return data

    def metas(self) -> list[Meta]:
        """Return the valid meta pages, the newer one first. The second one's offset depends on the page size."""
        faults: list[str] = []
        valid: list[Meta] = []
        for offset in (0, *sorted(_PAGE_SIZES)):
            try:
                meta = self._meta_at(offset)
            except NotBolt as error:
                faults.append(str(error))
                continue
            if offset in (0, meta.page_size):
                valid.append(meta)
        if not valid:
            raise NotBolt(faults[0])
        return sorted(valid, key=lambda meta: -meta.txid)

    def _meta_at(self, offset: int) -> Meta:
        raw = self._read(offset + HEADER.size, META.size)
        magic, version, page_size, _, root, _, _, pages, txid, checksum = META.unpack(raw)
        if magic != MAGIC:
            if int.from_bytes(raw[:4], "big") == MAGIC:
                raise NotBolt("was written on a big-endian machine, which runbook does not support")
            raise NotBolt("has an invalid header")
        if version != VERSION:
            raise NotBolt(f"has version {version} of bbolt's format, not {VERSION}")
        if checksum != fnv1a(raw[:-8]):
            raise NotBolt("has meta pages with wrong checksums")
        if page_size not in _PAGE_SIZES or not 2 <= root < pages:
            raise NotBolt(f"has invalid meta pages (page size {page_size}, root {root} of {pages})")
        return Meta(page_size, root, pages, txid)

    def _read_page(self, number: int) -> _Page:
        if not 2 <= number < self.meta.pages:
            raise NotBolt(f"refers to the invalid page {number}: it has {self.meta.pages} pages")
        offset = number * self.meta.page_size
        claimed_number, flags, count, overflow = HEADER.unpack(self._read(offset, HEADER.size))
        if claimed_number != number:
            raise NotBolt(f"has page {claimed_number} where page {number} should be")
        if number + overflow >= self.meta.pages:
            raise NotBolt(f"has a page {number} that goes beyond the end of the file")
        return self._require_sound(_Page(offset, flags, count, offset + (1 + overflow) * self.meta.page_size))

    def _require_sound(self, page: _Page) -> _Page:
        if page.flags not in (BRANCH_PAGE, LEAF_PAGE):
            raise NotBolt(f"has a page of unknown type {page.flags:#x} at byte {page.offset}")
        if page.flags == BRANCH_PAGE and not page.count:
            raise NotBolt(f"has an empty branch page at byte {page.offset}")
        return page

    def _key_at(self, page: _Page, index: int) -> tuple[bytes, int, int, int]:
        """Return an element's key, then (child page, 0, 0) for a branch, or (value offset, size, flags) for a leaf."""
        position = page.offset + HEADER.size + index * LEAF.size
        if position + LEAF.size > page.end:
            raise NotBolt(f"has more elements at byte {page.offset} than fit on the page")
        raw = self._read(position, LEAF.size)
        if page.flags == BRANCH_PAGE:
            pos, size, child = ELEMENT.unpack(raw)
            return self._read_within(page, position + pos, size), child, 0, 0
        flags, pos, size, value = LEAF.unpack(raw)
        key = self._read_within(page, position + pos, size)
        if position + pos + size + value > page.end:
            raise NotBolt(f"has a value at byte {position + pos + size} that exceeds its page")
        return key, position + pos + size, value, flags

    def _read_within(self, page: _Page, offset: int, size: int) -> bytes:
        if offset + size > page.end or size > self.meta.page_size * 64:
            raise NotBolt(f"has a key at byte {offset} that exceeds its page")
        return self._read(offset, size)

    def _find(self, page: _Page, name: bytes) -> tuple[int, int, int] | None:
        """Search for a key below ``page``. Return its value's offset, size and flags, or None."""
        for _ in range(_MAX_DEPTH):
            low, high = 0, page.count
            while low < high:  # the first element with a greater key
                middle = (low + high) // 2
                low, high = (middle + 1, high) if self._key_at(page, middle)[0] <= name else (low, middle)
            if page.flags == LEAF_PAGE:
                key, offset, size, flags = self._key_at(page, low - 1) if low else (b"", 0, 0, 0)
                return (offset, size, flags) if key == name and low else None
            page = self._read_page(self._key_at(page, max(low - 1, 0))[1])
        raise NotBolt(f"has a tree that is more than {_MAX_DEPTH} pages deep")

    def _find_bucket(self, name: bytes) -> _Page | None:
        """Return the root page of the bucket, or None if it does not exist."""
        location = self._find(self._read_page(self.meta.root), name)
        if location is None or not location[2] & BUCKET_LEAF:
            return None
        offset, size, _ = location
        if size < BUCKET.size:
            raise NotBolt(f"has a truncated database bucket `{name.decode()}`")
        root, _ = BUCKET.unpack(self._read(offset, BUCKET.size))
        if root:
            return self._read_page(root)
        start = offset + BUCKET.size  # the only page of a small bucket is inline, in its value
        if size < BUCKET.size + HEADER.size:
            raise NotBolt(f"has a truncated database bucket `{name.decode()}`")
        _, kind, count, _ = HEADER.unpack(self._read(start, HEADER.size))
        if kind != LEAF_PAGE:
            raise NotBolt(f"has an inline page of the wrong type {kind:#x}")
        return _Page(start, kind, count, offset + size)

    def _last_key(self, page: _Page) -> bytes | None:
        """Return the rightmost key below ``page``, or None if the tree is empty."""
        for _ in range(_MAX_DEPTH):
            if not page.count:
                return None
            key, child, _, _ = self._key_at(page, page.count - 1)
            if page.flags == LEAF_PAGE:
                return key
            page = self._read_page(child)
        raise NotBolt(f"has a tree that is more than {_MAX_DEPTH} pages deep, or has a cycle")


def _misplaced(page: _Page) -> NotBolt:
    return NotBolt(f"has gaps or overlaps between the keys and values at byte {page.offset}")


def _out_of_order(page: _Page) -> NotBolt:
    return NotBolt(f"has keys out of order at byte {page.offset}")


def fnv1a(data: bytes) -> int:
    """Return the 64-bit FNV-1a hash, bbolt's checksum of a meta page."""
    value = 0xCBF29CE484222325
    for byte in data:
        value = ((value ^ byte) * 0x100000001B3) & 0xFFFF_FFFF_FFFF_FFFF
    return value
