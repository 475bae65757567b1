"""bbolt files and etcd's log, read without the product's code. The reader accepts only what bbolt and etcd write."""

import struct
from collections.abc import Iterator
from typing import NamedTuple

PAGE = 4096
BRANCH, LEAF = 1, 2


class Malformed(Exception):
    pass


def require(holds: object, what: str) -> None:
    if not holds:
        raise Malformed(what)


class Entry(NamedTuple):
    """One revision of one key. A deletion has version 0."""

    revision: int
    sub: int
    key: bytes
    value: bytes = b""
    created: int = 0
    version: int = 0
    lease: int = 0


def varint(data: bytes, at: int) -> tuple[int, int]:
    number = shift = 0
    for byte in data[at : at + 10]:
        number, shift, at = number | (byte & 0x7F) << shift, shift + 7, at + 1
        if byte < 0x80:
            return number, at
    raise Malformed("a number has no end")


def as_varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + as_varint(number >> 7)


def fields(data: bytes) -> dict:
    """A protobuf message with its fields in ascending order."""
    found, at, last = {}, 0, 0
    while at < len(data):
        tag, at = varint(data, at)
        value, at = varint(data, at)
        require(tag & 7 in (0, 2) and tag >> 3 > last, "a field is out of place")
        last = tag >> 3
        if tag & 7:
            require(at + value <= len(data), "a field is cut off")
            value, at = data[at : at + value], at + value
        found[last] = value
    return found


def newest_meta(data: bytes) -> tuple[int, int, int]:
    """Transaction, root page and number of pages."""
    valid = []
    for start in (16, PAGE + 16):
        checksum = 0xCBF29CE484222325
        for byte in data[start : start + 56]:
            checksum = (checksum ^ byte) * 0x100000001B3 % 2**64
        root, _, _, pages, transaction, stored = struct.unpack_from("<6Q", data, start + 16)
        if stored == checksum:
            valid.append((transaction, root, pages))
    require(valid, "no meta page is valid")
    return max(valid)


class Bolt:
    """``buckets`` has all content. ``parts`` has where it is: (what, first byte, length). Raises Malformed."""

    def __init__(self, data: bytes) -> None:
        self.data, self.used = data, {0, 1}
        self.parts = [("meta page", start, 80) for start in (0, PAGE)]
        self.buckets: dict[bytes, dict[bytes, bytes]] = {}
        try:
            _, root, self.pages = newest_meta(data)
            for name, start, end in self._tree(root, b""):
                (below,) = struct.unpack_from("<Q", data, start)
                self.parts.append(("header", start, 16))
                found = self._tree(below, name) if below else self._node(start + 16, end, name)
                self.buckets[name] = {key: data[first:last] for key, first, last in found}
        except struct.error as error:
            raise Malformed("the file is too short") from error

    def _tree(self, page: int, bucket: bytes) -> list[tuple[bytes, int, int]]:
        require(page < self.pages, "a page is beyond the end")
        number, _, _, more = struct.unpack_from("<QHHI", self.data, page * PAGE)
        require(number == page and page + more < self.pages, "a page has a wrong header")
        pages = set(range(page, page + more + 1))
        require(not pages & self.used, "a page is used twice")
        self.used |= pages
        return self._node(page * PAGE, (page + more + 1) * PAGE, bucket)

    def _node(self, start: int, end: int, bucket: bytes) -> list[tuple[bytes, int, int]]:
        kind, count = struct.unpack_from("<HH", self.data, start + 8)
        require(kind in (BRANCH, LEAF), "a page has a wrong type")
        self.parts.append(("header", start, 16))
        found, free = [], start + 16 + 16 * count
        for at in range(start + 16, free, 16):
            if kind == LEAF:
                flags, distance, key_size, size = struct.unpack_from("<4I", self.data, at)
                require(flags == (not bucket), "an element has wrong flags")
            else:
                (distance, key_size, child), size = struct.unpack_from("<IIQ", self.data, at), 0
            require(at + distance == free and free + key_size + size <= end, "an element is out of place")
            key, value = self.data[free : free + key_size], free + key_size
            self.parts += [("element", at, 16), ("key", free, key_size)]
            free = value + size
            below = [(key, value, free)] if kind == LEAF else self._tree(child, bucket)
            require(below and below[0][0] == key, "a branch has another key than its child")
            require(not found or found[-1][0] < key, "the keys are out of order")
            found += below
            if size and bucket:
                # In the bucket `key`, the object's name and its revisions come first, and its lease last.
                self.parts += [("value", value, size), ("field", value, min(size, 48))]
                self.parts.append(("field", free - min(size, 10), min(size, 10)))
        return found


class Content:
    """What an etcd database holds. Raises Malformed."""

    def __init__(self, data: bytes) -> None:
        self.buckets = Bolt(data).buckets
        require({b"key", b"meta", b"lease"} <= set(self.buckets), "a bucket is missing")
        meta = self.buckets[b"meta"]
        self.index = int.from_bytes(meta.get(b"consistent_index", b""), "big")
        marks = (meta.get(name, b"")[:8] for name in (b"scheduledCompactRev", b"finishedCompactRev"))
        self.compacted = int.from_bytes(max(marks), "big")
        stored = [_entry(name, value) for name, value in self.buckets[b"key"].items()]
        self.revision = max(1, self.compacted, *(entry.revision for entry in stored[-1:]))
        self.entries = [entry for entry in stored if entry.key]  # --bump-revision writes an entry without a key
        self.leases = {}
        for name, value in self.buckets[b"lease"].items():
            lease = fields(value)
            require(lease.get(1) == int.from_bytes(name, "big"), "a lease is stored under another ID")
            self.leases[lease[1]] = lease.get(2, 0)

    def check_history(self) -> None:
        """Raise Malformed unless each revision above the compaction is there, and continues its key."""
        last: dict[bytes, Entry] = {}
        place = (max(1, self.compacted), -2)
        for entry in self.entries:
            require(entry.created <= entry.revision, "a key is changed before it is created")
            require((entry.version == 1) <= (entry.created == entry.revision), "a first version is not the creation")
            if entry.revision > self.compacted:
                require(entry[:2] in ((place[0], place[1] + 1), (place[0] + 1, 0)), "a revision is missing")
                place, before = entry[:2], last.get(entry.key, Entry(0, 0, b""))
                follows = (before.created or entry.revision, before.version + 1)
                require((entry.created, entry.version) == follows if entry.version else before.version, "a key jumps")
            last[entry.key] = entry
        require({entry.lease for entry in last.values()} <= {0, *self.leases}, "a key's lease is missing")


def _entry(name: bytes, stored: bytes) -> Entry:
    require(name[8:9] == b"_" and name[17:] in (b"", b"t") and len(name) >= 17, "a revision is malformed")
    revision, sub = struct.unpack_from(">QxQ", name)
    found = fields(stored)
    require(all(n <= 6 and isinstance(found[n], bytes) == (n in (1, 5)) for n in found), "a field is unknown")
    if name[17:] or not found:
        require(set(found) <= {1}, "a deletion has content")
    else:
        require(found.get(3) == revision and {1, 2, 4} <= set(found), "an entry is stored under another revision")
    return Entry(revision, sub, found.get(1, b""), found.get(5, b""), found.get(2, 0), found.get(4, 0), found.get(6, 0))


class Record(NamedTuple):
    """A record of the log, with its frame. ``index`` is 0 unless it is an entry."""

    start: int
    end: int
    index: int


def records(log: bytes) -> Iterator[Record]:
    """The records of an undamaged file of the log."""
    at = 0
    while size := int.from_bytes(log[at : at + 7], "little"):
        record, end = fields(log[at + 8 : at + 8 + size]), at + 8 + size + -size % 8
        yield Record(at, end, fields(record[3])[3] if record[1] == 2 else 0)
        at = end
