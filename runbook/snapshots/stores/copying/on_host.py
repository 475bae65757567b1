"""Runs on a host that has Python 3.8, to send less than the whole of etcd's files. It only reads.

Nothing here verifies data: the receiver does that, with the readers in ``format`` and ``wal``, which also describe the
formats. ``send.sh`` starts this file with a compressor, a task and its arguments. Standard input has two lines: the
order in JSON, and the checksums of the blocks that the receiver has. ``wire`` describes the output.
"""

from __future__ import annotations

import base64
import calendar
import collections
import contextlib
import gzip
import hashlib
import json
import os
import re
import struct
import subprocess
import sys
import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    Place = tuple[int, str, int, int]

BLOCK = 1 << 20
LARGE_VALUE = 1024
"""Bytes. A shorter value costs less than its checksum saves."""
COMMIT_BYTES = 4096
PUT = 4
DELETE = 5
TXN = 6
REVOKE = 9
ALARM = 10
HEADER = 100
ACTIVATE = 1
DEACTIVATE = 2
NOSPACE = 1
CORRUPT = 2
SHORT_VALUE = 100
"""Bytes. A transaction may compare such a value, as that of a lock. Kubernetes compares only revisions."""
MAY_DELETE = re.compile(rb"[\x1a*][\x80-\xff]*[\0-\x7f]\n[\x80-\xff]*[\0-\x7f](?!\n..?/)[\0-/]", re.DOTALL)
"""A delete's tag and length, its key's tag and length, and a key from which a range can reach Kubernetes' keys.
The exception is the read with which each of Kubernetes' updates ends."""


_NUMBER = rb"[\x80-\xff]*[\0-\x7f]"
GUARDED_WRITE = re.compile(
    rb"\x08\x02\x10N\x1aN\x08\0\x10N\x18(N)\x22N\x32N\nN(?:\x08\0)?\x10\x02\x1a(N)(?=/registry/)".replace(b"N", _NUMBER)
)
"""The record of one of Kubernetes' writes, up to its key. The groups are the entry's index and the key's length."""


def checksum(data: bytes) -> str:
    """Return the name of a block."""
    return hashlib.sha256(data).hexdigest()[:32]


def value_name(value: bytes) -> str:
    """Return the name of a value. It can be short, because the log's own checksums confirm the value."""
    return checksum(value)[:16]


class Output:
    """The way to the receiver, which takes a long silence for a lost connection."""

    def __init__(self, packer: str, known: str) -> None:
        self.packer = packer.split()
        self.known = set(known.split())
        self.last_tick_at = time.monotonic()

    def write(self, data: bytes) -> None:
        """Send bytes as they are."""
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
        self.tick()

    def tick(self) -> None:
        """Show that the work goes on. Standard output would not do, because its encryption holds data back."""
        if time.monotonic() > self.last_tick_at + 2:
            print(file=sys.stderr, flush=True)
            self.last_tick_at = time.monotonic()

    def write_compressed(self, data: bytes) -> None:
        """Send data compressed."""
        if self.packer[:1] == ["zstd"]:
            self.write(subprocess.run(self.packer, input=data, stdout=subprocess.PIPE, check=True).stdout)
        else:
            self.write(gzip.compress(data, 1))

    def write_block(self, data: bytes, blanks: Iterable[list[int]] = ()) -> None:
        """Send a block's name if that is enough, or else the block with zeros at each offset and length."""
        if self.known and (name := checksum(data)) in self.known:
            self.write(b"=" + name.encode())
            return
        rest = bytearray(data)
        for at, length in blanks:
            rest[at : at + length] = bytes(length)
        self.write_compressed(bytes(rest))

    def write_rows(self, rows: Iterable[list[Any]]) -> None:
        """Send lines of JSON. Bytes are in base64."""
        lines = bytearray()
        for row in rows:
            lines += json.dumps(row, default=lambda data: base64.b64encode(data).decode()).encode() + b"\n"
            if len(lines) >= BLOCK:
                self.write_compressed(bytes(lines))
                lines.clear()
        self.write_compressed(bytes(lines))


def varint(data: bytes, at: int) -> tuple[int, int]:
    """Return a number, and the offset after it."""
    value = shift = 0
    while data[at] & 0x80:
        value = value | (data[at] & 0x7F) << shift
        shift = shift + 7
        at = at + 1
    return value | data[at] << shift, at + 1


def fields(data: bytes) -> Iterator[tuple[int, Any]]:
    """Yield the fields of one of etcd's messages, which have only numbers and bytes."""
    at = 0
    while at < len(data):
        tag, at = varint(data, at)
        number, at = varint(data, at)
        if tag & 7:
            yield tag >> 3, data[at : at + number]
            at += number
        else:
            yield tag >> 3, number


def entry_records(out: Output, path: str) -> Iterator[tuple[int, bytes]]:
    """Yield offset and record of each entry in a file of the log."""
    with open(path, "rb", BLOCK) as file:
        at = 0
        while size := int.from_bytes(file.read(8)[:7], "little"):
            if size > 32 * BLOCK:
                raise ValueError
            record = file.read(size + -size % 8)
            if record[:2] == b"\x08\x02":
                out.tick()
                yield at + 8, record[:size]
            at += 8 + len(record)


class Request:
    """An entry of the log. ``writes`` are its puts and deletes if its comparisons hold; none if it is unreadable."""

    def __init__(self, record: bytes) -> None:
        self.index = 0
        self.kind = 0
        self.data = b""
        self.compared = 0
        """The revision at which the writer has read the key."""
        self.alarm: dict[int, Any] = {}
        self.writes: list[tuple[int, dict[int, Any]]] = []
        try:
            entry = dict(fields(dict(fields(record))[3]))
            self.index, self.data = entry[3], b"" if entry.get(1) else entry.get(4, b"")
            bodies = (field for field in fields(self.data) if isinstance(field[1], bytes) and field[0] != HEADER)
            self.kind, body = next(bodies, (0, b""))
            self._take(self.kind, body)
        except (LookupError, TypeError):
            self.writes = []

    def _take(self, kind: int, body: bytes) -> None:
        if kind == ALARM:
            self.alarm = dict(fields(body))
        if kind in (PUT, DELETE):
            self.writes.append((kind, dict(fields(body))))
        for number, part in fields(body) if kind == TXN else ():
            if number == 1:
                self.compared = dict(fields(part)).get(6, 0)
            elif number == 2:
                for operation, inner in fields(part):
                    self._take(operation + 2, inner)


def values(out: Output, _: object, path: str) -> Iterator[list[Any]]:
    """Yield offset, length and name of the large values in a file of the log, except in known blocks."""
    with open(path, "rb") as file:
        known = [checksum(block) in out.known for block in iter(lambda: file.read(BLOCK), b"")]
    for offset, record in entry_records(out, path):
        if len(record) < LARGE_VALUE or all(known[offset // BLOCK : (offset + len(record)) // BLOCK + 1]):
            continue
        at = 0
        for value in (write.get(2, b"") for kind, write in Request(record).writes if kind == PUT):
            if len(value) >= LARGE_VALUE:
                at = record.index(value, at) + len(value)
                yield [offset + at - len(value), len(value), value_name(value)]


class Excerpt:
    """The entries about some keys, with what shows their times and revisions. ``recovery.log_search`` has the order."""

    def __init__(self, order: dict[str, Any]) -> None:
        self.order = order
        self.keys = {name: tuple(key.encode() for key in order[name]) for name in ("put", "deleted", "restless")}
        self.entries: list[list[Any]] = []
        self.writes = self.lasting = 0
        self.renewal = 0
        """The number of the last write to a Lease."""
        self.clocks = re.compile(order["clocks"].encode())
        self.clock = (b"", b"")
        """Key and value of the last write to one of the control plane's Leases; to any Lease until there is one."""
        self.leases: dict[bytes, tuple[int, int]] = {}
        self.revisions: dict[int, int] = {}
        """By the number of a write. The next renewal of a Lease shows the revision of the one before."""
        self.alarms: list[tuple[int, set[tuple[int, int]]]] = [(0, set())]
        """From each index on, member and type of the active alarms. A request that they refuse gets no revision."""

    def take(self, request: Request) -> None:
        """Count the next entry, and keep it if it matters."""
        while self.entries and self.entries[-1][1] >= request.index:  # a new leader has replaced these
            self.entries.pop()
        while self.alarms[-1][0] >= request.index:
            self.alarms.pop()
        if request.kind == ALARM:
            self._change_alarms(request)
        may_write = (request.writes or request.kind == REVOKE) and not self._is_refused(request)
        if request.kind == ALARM or any(self._matters(*write) for write in request.writes):
            self.entries.append(["entry", request.index, self.writes, self.lasting, request.data, *self.clock])
            self.revisions.setdefault(self.renewal, 0)
            if may_write:
                self.writes += 1
        elif may_write:
            self._count(request)
        if request.index == self.order["applied"]:
            self.revisions[self.writes] = self.order["revision"]

    def _change_alarms(self, request: Request) -> None:
        action, member, alarm = (request.alarm.get(number, 0) for number in (1, 2, 3))
        _, active = self.alarms[-1]
        if action == ACTIVATE:
            self.alarms.append((request.index, active | {(member, alarm)}))
        elif action == DEACTIVATE:
            self.alarms.append((request.index, active - {(member, alarm)}))

    def _is_refused(self, request: Request) -> bool:
        active = {alarm for _, alarm in self.alarms[-1][1]}
        return CORRUPT in active or (NOSPACE in active and any(kind == PUT for kind, _ in request.writes))

    def _matters(self, kind: int, write: dict[int, Any]) -> bool:
        key = write.get(1, b"")
        is_range = kind == DELETE and 2 in write
        return is_range or bool(key.startswith(self.keys["put" if kind == PUT else "deleted"]))

    def _count(self, request: Request) -> None:
        for key, value in ((write.get(1, b""), write.get(2, b"")) for kind, write in request.writes if kind == PUT):
            if key.startswith(b"/registry/leases/"):
                before, compared = self.leases.get(key, (0, 0))
                if 0 < request.compared <= compared:
                    return  # another writer was faster
                if before and (before in self.revisions or not any(self.revisions.values())):
                    self.revisions[before] = self.revisions.get(before) or request.compared
                self.leases[key] = (self.writes + 1, request.compared)
                self.renewal = self.writes + 1
                if self.clocks.fullmatch(key) or not self.clocks.fullmatch(self.clock[0]):
                    self.clock = (key, value)
            elif not key.startswith(self.keys["restless"]):
                self.lasting += 1
        self.writes += 1


def excerpt(out: Output, order: dict[str, Any], *paths: str) -> Iterator[list[Any]]:
    """Yield the rows of an excerpt. Unless it is to be ``counted``, most entries need not be parsed."""
    collected = Excerpt(order)
    for path in paths:
        for _, record in entry_records(out, path):
            if order["counted"] or any(key in record for key in collected.keys["put"]) or MAY_DELETE.search(record):
                request = Request(record)
                if 0 < request.index <= order["last"]:
                    collected.take(request)
    yield from collected.entries
    yield ["entry", order["last"], collected.writes, collected.lasting, b"", b"", b""]
    yield from (["revision", write, revision] for write, revision in collected.revisions.items() if revision)


def recognise_write(record: bytes) -> tuple[int, bytes, int] | None:
    """Return index, key and compared revision of one of Kubernetes' writes. Parsing would take ten times as long."""
    match = GUARDED_WRITE.match(record)
    if not match:
        return None
    end = match.end() + varint(match[2], 0)[0]
    return varint(match[1], 0)[0], record[match.end() : end], varint(record, end + 1)[0] if record[end] == 0x30 else 0


def renewal_time(record: bytes) -> int:
    """Return when an entry has renewed a Lease, in seconds since 1970; 0 if its value does not show that."""
    with contextlib.suppress(LookupError, TypeError, ValueError):
        value = Request(record).writes[0][1][2]
        if not value.startswith(b"k8s\0"):
            return calendar.timegm(time.strptime(json.loads(value)["spec"]["renewTime"][:19], "%Y-%m-%dT%H:%M:%S"))
        message: Any = value[4:]
        for number in (2, 2, 4, 1):
            message = dict(fields(message))[number]
        return int(message)
    return 0


def time_of_revision(out: Output, order: dict[str, Any], *paths: str) -> list[list[int]]:
    """Return the time of the last renewal before the first one that shows that a revision has been written."""
    clocks, renewal = re.compile(order["clocks"].encode()), b""
    for record in (record for path in paths for _, record in entry_records(out, path)):
        write = recognise_write(record)
        if write and clocks.fullmatch(write[1]):
            if write[2] >= order["revision"]:
                break
            renewal = record
    return [[renewal_time(renewal)]]


class Window:
    """Finds where the recent part of a log begins, and the earlier entries that it needs.

    ``recovery.log_window`` has the order. An entry's place is its index, its file, its offset and its size.
    """

    def __init__(self, order: dict[str, Any]) -> None:
        self.since = order["since"]
        self.clocks = re.compile(order["clocks"].encode())
        self.long_lived = re.compile(order["long_lived"].encode())
        self.restless = tuple(key.encode() for key in order["restless"])
        self.start: Place | None = None
        """The last renewal of one of the control plane's Leases before the wanted time."""
        self.last: Place = (0, "", 0, 0)
        self.has_begun = False
        self.is_usual = True
        self.has_leased_keys = False
        self.kept: set[Place] = set()
        self.versions: dict[bytes, tuple[int, list[Place]]] = {}
        """For each key, the highest revision that it was compared with, and its requests from the first such one on."""
        self.pending: list[tuple[bytes, int, Place]] = []
        """The writes since ``start``, until the next renewal shows whether they are in the window."""

    def take(self, path: str, offset: int, record: bytes) -> None:
        """Take the next entry."""
        if write := recognise_write(record):
            index, key, compared = write
            self._take_write(key, compared, (index, path, offset, len(record)), record)
        else:
            request = Request(record)
            index = request.index
            self._take_other(request, (index, path, offset, len(record)), record)
        self.is_usual = self.is_usual and (not self.last[0] or index == self.last[0] + 1)
        self.last = (index, path, offset, len(record))

    def _take_other(self, request: Request, place: Place, record: bytes) -> None:
        for kind, write in request.writes:
            key = write.get(1, b"")
            if kind == DELETE and 2 in write:  # it may delete any earlier key
                self.is_usual = False
            elif kind == PUT and write.get(3) and not key.startswith(self.restless):  # the key may expire
                self.has_leased_keys = True
                self.kept.add(place)
            self._take_write(key, request.compared, place, record)
        if request.kind == ALARM or (request.kind == REVOKE and self.has_leased_keys):
            self.kept.add(place)

    def _take_write(self, key: bytes, compared: int, place: Place, record: bytes) -> None:
        if not key.startswith(self.restless):
            self._note_write(key, compared, place)
        elif not self.has_begun and self.clocks.fullmatch(key):
            self._take_renewal(renewal_time(record), place)

    def _note_write(self, key: bytes, compared: int, place: Place) -> None:
        if self.has_begun:
            self.kept.update(self.versions.pop(key, (0, ()))[1])
        else:
            self.pending.append((key, compared, place))

    def _take_renewal(self, renewed_at: int, place: Place) -> None:
        if not renewed_at:
            return
        pending, self.pending = self.pending, []
        self.has_begun = renewed_at >= self.since
        for key, compared, written in pending:
            if self.has_begun:
                self._note_write(key, compared, written)
            else:
                self._add_version(key, compared, written)
        if not self.has_begun:
            if not self.start:
                self.kept.add(place)  # it shows when the log begins
            self.start = place

    def _add_version(self, key: bytes, compared: int, place: Place) -> None:
        highest, places = self.versions.get(key, (0, []))
        if compared > highest:
            highest, places = compared, []
        places.append(place)
        self.versions[key] = (highest, places)
        if self.long_lived.match(key):
            self.kept.update([place, self.start or place])


def window(out: Output, order: dict[str, Any], *paths: str) -> Iterator[list[Any]]:
    """Yield the earlier entries, and then where the window is in each file; nothing if there is no such window."""
    found = Window(order)
    for path in paths:
        for offset, record in entry_records(out, path):
            found.take(path, offset, record)
            if not found.is_usual or (found.has_begun and not found.start):
                return
    if not (found.start and found.has_begun):
        return
    first_index, first_path, first_offset, _ = found.start
    with contextlib.ExitStack() as stack:
        files = {path: stack.enter_context(open(path, "rb")).fileno() for path in paths}
        for index, path, offset, size in sorted(found.kept):
            if index < first_index:
                entry = dict(fields(dict(fields(os.pread(files[path], size, offset)))[3]))
                yield ["earlier", index, entry[4]]
        for path in paths[paths.index(first_path) : paths.index(found.last[1]) + 1]:
            # The records of the last commits follow the last entry.
            end = sum(found.last[2:]) + COMMIT_BYTES if path == found.last[1] else os.fstat(files[path]).st_size
            yield ["file", path, first_offset - 8 if path == first_path else 0, end, os.pread(files[path], 512, 0)]


def newest_first(out: Output, path: str, name: bytes = b"key") -> Iterator[tuple[bytes, bytes]]:
    """Yield revision and entry of each change in a database. Raises ValueError if etcd wrote to it meanwhile."""
    with open(path, "rb") as file:
        fd = file.fileno()
        (size,) = struct.unpack("<I", os.pread(fd, 4, 24))
        pages_left = os.fstat(fd).st_size // size

        def meta() -> tuple[int, ...]:
            return max(struct.unpack("<Q24xQ", os.pread(fd, 40, at + 32))[::-1] for at in (0, size))

        def page(number: int) -> bytes:
            nonlocal pages_left
            out.tick()
            data = os.pread(fd, size, number * size)
            stored_number, overflow = struct.unpack_from("<Q4xI", data)
            pages_left -= 1 + overflow
            if stored_number != number or pages_left < 0 or overflow * size > 64 * BLOCK:
                raise ValueError
            return data + os.pread(fd, overflow * size, (number + 1) * size)

        def walk(data: bytes) -> Iterator[tuple[bytes, bytes]]:
            flags, count = struct.unpack_from("<HH", data, 8)
            for at in range(16 * count, 0, -16):
                if flags == 1:
                    yield from walk(page(*struct.unpack_from("<Q", data, at + 8)))
                else:
                    distance, key, value = struct.unpack_from("<III", data, at + 4)
                    start = at + distance + key
                    yield data[start - key : start], data[start : start + value]

        before = meta()
        buckets = dict(walk(page(before[1])))
        if name not in buckets and b"key" in buckets:
            return
        bucket = buckets[name]
        root = int.from_bytes(bucket[:8], "little")
        yield from walk(page(root) if root else bucket[16:])
        if meta() != before:
            raise ValueError


def position(_out: Output, _: object, path: str) -> list[list[Any]]:
    """Return what ``position_pages.sh`` prints. That script may be slower than a busy etcd's commits."""

    def read(at: int, length: int) -> bytes:
        if len(rows) > 100:
            raise ValueError
        rows.append([at, os.pread(fd, min(length, 4 * size), at).hex()])
        return bytes.fromhex(rows[-1][1])

    def tree(number: int, bucket: bytes) -> None:
        data = read(number * size, size)
        flags, count, overflow = struct.unpack_from("<HHI", data, 8)
        if overflow and bucket != b"key":
            data = read(number * size, (1 + overflow) * size)
        for at in [16 * count] if bucket == b"key" else range(16 * count, 0, -16):
            distance, length = struct.unpack_from("<II", data, at + 4)
            name = data[at + distance :][:length]
            if flags == 1:
                tree(struct.unpack_from("<Q", data, at + 8)[0], bucket)
            elif bucket == b"key":
                read(number * size + at + distance, 18)
            elif not bucket and name in (b"key", b"meta", b"cluster", b"members", b"members_removed"):
                (root,) = struct.unpack_from("<Q", data, at + distance + length)
                if root:
                    tree(root, name)

    with open(path, "rb") as file:
        fd = file.fileno()
        (size,) = struct.unpack("<I", os.pread(fd, 4, 24))
        for _ in range(50):
            rows: list[list[Any]] = []
            with contextlib.suppress(ValueError, OSError, OverflowError, struct.error):  # a page was used again
                metas = [read(at, 80) for at in (0, size)]
                tree(max(struct.unpack_from("<Q24xQ", meta, 32)[::-1] for meta in metas)[1], b"")
                if metas == [os.pread(fd, 80, at) for at in (0, size)]:
                    return [[os.fstat(fd).st_size], *rows]
    raise ValueError


def newest(out: Output, _: object, path: str, *prefixes: str) -> Iterator[list[Any]]:
    """Yield the last change of each key with one of these prefixes, the newest first."""
    seen = set()
    wanted = tuple(prefix.encode() for prefix in prefixes)
    for revision, stored in newest_first(out, path):
        key = next(fields(stored))[1] if stored else b""
        if key.startswith(wanted) and key not in seen:
            seen.add(key)
            yield [revision, stored]


def shortened(value: bytes) -> bytes:
    """Return a checksum in place of a long value. It only has to tell two values of one key and revision apart."""
    return value if len(value) <= SHORT_VALUE else hashlib.sha256(value).digest()[:4]


def outline(out: Output, _: object, path: str, *buckets: str) -> Iterator[list[Any]]:
    """Yield each bucket with shortened values, and then an empty row. Text and hex compress better than base64."""
    for bucket in buckets:
        for name, stored in newest_first(out, path, bucket.encode()):
            key, rest = _without_value(stored) if bucket == "key" and stored else (b"", stored)
            yield [name.hex(), key.decode("latin-1"), rest.hex()]
        yield []


def _without_value(stored: bytes) -> tuple[bytes, bytes]:
    """Return an entry up to the end of its key, and the rest with the value shortened."""
    at = after_key = sum(varint(stored, 1))
    while at < len(stored):
        size, start = varint(stored, at + 1)
        if stored[at] == 0x2A and start + size <= len(stored):
            value = shortened(stored[start : start + size])
            return stored[:after_key], stored[after_key : at + 1] + bytes([len(value)]) + value + stored[start + size :]
        at = start
    return stored[:after_key], stored[after_key:]


def log_end(out: Output, _: object, *paths: str) -> Iterator[list[Any]]:
    """Yield the cluster's ID, the index of the log's last entry, and one above which no entry writes."""
    with open(paths[-1], "rb") as file:
        for _ in ("checksum", "metadata"):
            size = int.from_bytes(file.read(8)[:7], "little") % BLOCK
            record = file.read(size + -size % 8)[:size]
    last = collections.deque((entry for path in paths for _, entry in entry_records(out, path)), 20)
    requests = [Request(entry) for entry in last]
    writes = [request.index for request in requests if request.kind in (PUT, DELETE, TXN, REVOKE)]
    yield [dict(fields(dict(fields(record))[3]))[2], requests[-1].index, max([requests[0].index, *writes])]


TASKS: dict[str, Any] = {
    "values": values,
    "position": position,
    "excerpt": excerpt,
    "time_of_revision": time_of_revision,
    "window": window,
    "newest": newest,
    "outline": outline,
    "log_end": log_end,
}


def main(packer: str, task: str, *arguments: str) -> None:
    """Carry out a task. An error is named only by its kind, because its text might quote a Secret."""
    order = json.loads(sys.stdin.readline())
    out = Output(packer, sys.stdin.readline())
    try:
        if task == "file":
            with open(arguments[0], "rb") as file:
                for at in range(file.seek(int(arguments[1])), int(arguments[2]), BLOCK):
                    out.write_block(file.read(min(BLOCK, int(arguments[2]) - at)), order.get(str(at), ()))
        elif task == "snapshot":
            with open(3, "rb") as stream:
                while block := stream.read(BLOCK):
                    out.write_block(block)
        else:
            out.write_rows(TASKS[task](out, order, *arguments))
    except Exception as error:
        out.write(f"!{getattr(error, 'strerror', '') or type(error).__name__}\n".encode())
    else:
        out.write(b".")


if __name__ == "__main__":
    main(*sys.argv[1:])
