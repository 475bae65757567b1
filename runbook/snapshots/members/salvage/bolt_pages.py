"""Find the entries of the bucket ``key`` in a damaged bbolt file. ``format.bolt`` describes the layout.

An entry repeats its revision, and has its own length. So it can be recognised without its page's header and table.
"""

import contextlib
import itertools
import mmap
import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass, field

from runbook.snapshots.etcd_files.format import bolt
from runbook.snapshots.etcd_files.format.protobuf import varint
from runbook.snapshots.etcd_files.format.verification import AFTER_KEY, LEASE
from runbook.snapshots.members.salvage.mending import PageFlaw, bit_range, find_flipped_bit, mend
from runbook.snapshots.members.salvage.spans import ENDLESS, Span
from runbook.snapshots.members.salvage.values import Value

REVISION_NAME = struct.Struct(">QcQ")
"""A revision as a key of the bucket. A ``t`` after it marks a deletion."""
_BEGINNING = re.compile(rb"_\0{5}...t?\n", re.DOTALL)
"""From the middle of an entry's name to the tag of its key."""
_TEXT = re.compile(rb"[^\0-\x1f]+")
_PAGE_SIZES = (4096, 8192, 16384, 32768, 65536)
"""A new database takes the kernel's page size: 16 KiB on a Raspberry Pi 5, and 64 KiB on some arm64 servers."""
_BLOCK = 4096
"""What a file system loses at once, whatever the page size."""
_SUSPICIOUS_ZEROS = 8
"""So many zeros at the end of a value are a sign of damage, if nothing else is in their block."""
_MAX_SEARCHES = 32
"""So many pages are searched for a changed bit. Each search reads its page some hundred times."""
_BEFORE_KEY, _BEFORE_VALUE, _AFTER_VALUE = REVISION_NAME.size + 4, 32, 11
"""An entry has at most so many bytes of tags and numbers in these places."""
_DAMAGE = (struct.error, ValueError, OverflowError)
_Child = tuple[int, bytes, bytes]
"""A page's offset, its first name, and the first name of a later page."""


@dataclass(slots=True, eq=False)
class StoredEntry:
    """One revision of a key; without a ``value``, its deletion. ``start`` and ``end`` are offsets in the file."""

    revision: int
    sub: int
    key: bytes
    start: int
    end: int
    value: Value | None = None
    created: int = 0
    version: int = 0
    in_tree: bool = False
    """Whether a sound leaf has it. Any other entry was true once, but a compaction may have removed it since."""
    torn: bool = False
    """Whether a page of its value seems overwritten."""
    mended: bool = False
    """Whether a bit of its tags or lengths was corrected."""
    logged: bool = False
    """Whether the log has the same write."""
    suspect: bool = False
    """Whether the log should have the same write, and does not."""

    @property
    def name(self) -> tuple[int, int]:
        """Its place in the bucket."""
        return self.revision, self.sub


@dataclass
class Leaf:
    """A place in the tree, for the revisions of ``span``. ``entries`` is None if the page there is damaged."""

    page: int
    span: Span
    entries: list[StoredEntry] | None = None
    pages: range = field(default=range(0))


class Pages:
    """The content of the open ``file``, a copy in which single bits are corrected. Damage raises no error."""

    def __init__(self, data: mmap.mmap, file: int, size: int) -> None:
        self.data, self.file, self.size = data, file, size
        self.count = (len(data) + size - 1) // size
        self.mended: dict[int, int | None] = {}
        """The pages that were searched for a changed bit, with its byte's offset if it was found."""

    @classmethod
    def guess_page_size(cls, data: mmap.mmap, file: int) -> Pages:
        """Without a meta page, take the size with which most pages begin with their own number."""
        tried = (cls(data, file, size) for size in _PAGE_SIZES)
        return max(tried, key=lambda pages: sum(map(pages.has_header, range(2, pages.count))))

    def has_header(self, page: int) -> bool:
        """Return True if the page begins with its own number, which the later pages of a long leaf do not."""
        return self.data[page * self.size : page * self.size + 8] == page.to_bytes(8, "little")

    def roots(self) -> Iterator[int]:
        """Yield the pages that list buckets: the root, and those of earlier commits."""
        for page in filter(self.has_header, range(2, len(self.data) // self.size)):
            _, kind, count, _ = bolt.HEADER.unpack_from(self.data, page * self.size)
            flags, *_ = bolt.LEAF.unpack_from(self.data, page * self.size + bolt.HEADER.size)
            if kind == bolt.LEAF_PAGE and count and flags == bolt.BUCKET_LEAF:
                yield page

    def leaves(self, root: int) -> Iterator[Leaf]:
        """Yield the leaves in order. ``root`` is an offset, because the page of a small bucket is inline."""
        stack, seen, last = [(root, b"", b"")], set(), 0
        while stack:
            offset, first, above = stack.pop()
            leaf = Leaf(offset // self.size, _span_between(first, above))
            with contextlib.suppress(*_DAMAGE):
                if offset in seen:
                    raise ValueError("a cycle")
                children, entries = self._read_or_mend(offset, first, above)
                seen.add(offset)
                if children:
                    stack += reversed(children)
                    continue
                leaf.entries = entries
                last_end = max((entry.end for entry in entries), default=offset)
                leaf.pages = range(leaf.page, (last_end + self.size - 1) // self.size)
            if leaf.entries:
                last = leaf.entries[-1].revision
            elif find_flipped_bit(first_name := self._first_name(offset), first[: REVISION_NAME.size]) is not None:
                # The parent may be what is damaged, and then the leaf has earlier revisions than it says.
                low = _span_between(first_name, above).low
                if last <= low < leaf.span.low:
                    leaf.span = Span(low, leaf.span.high)
            yield leaf

    def _read_or_mend(self, offset: int, first: bytes, above: bytes) -> tuple[list[_Child], list[StoredEntry]]:
        def is_sound() -> bool:
            try:
                _, entries = self._read(offset, first, above)
            except _DAMAGE:
                return False
            end = entries[-1].end if entries else offset  # bbolt fills the rest of a page with zeros
            return not any(entry.torn for entry in entries) and not any(self.data[end : end + -end % self.size])

        try:
            return self._read(offset, first, above)
        except PageFlaw as flaw:
            page, is_inline = divmod(offset, self.size)
            is_blank = not any(self.data[offset : offset + bolt.HEADER.size])
            if is_inline or is_blank or page in self.mended or len(self.mended) >= _MAX_SEARCHES:
                raise
            self.mended[page] = mend(self.data, flaw, is_sound)
        return self._read(offset, first, above)

    def _read(self, offset: int, first: bytes, above: bytes) -> tuple[list[_Child], list[StoredEntry]]:
        """Return a branch's children, or a leaf's entries. Raises one of ``_DAMAGE``."""
        number, kind, count, _ = bolt.HEADER.unpack_from(self.data, offset)
        page, is_inline = divmod(offset, self.size)
        if number == (0 if is_inline else page) and (count or is_inline):
            if kind == bolt.BRANCH_PAGE:
                return self._read_children(offset, count, first, above), []
            if kind == bolt.LEAF_PAGE:
                return [], self._read_entries(offset, count, first, above)
        raise PageFlaw(bit_range(offset, bolt.HEADER.size))

    def _first_name(self, offset: int) -> bytes:
        with contextlib.suppress(*_DAMAGE):
            _, _, count, _ = bolt.HEADER.unpack_from(self.data, offset)
            start = offset + bolt.HEADER.size + count * bolt.LEAF.size
            return self.data[start : start + REVISION_NAME.size]
        return b""

    def _read_children(self, offset: int, count: int, first: bytes, above: bytes) -> list[_Child]:
        names, offsets, starts = [], [], []
        free = offset + bolt.HEADER.size + count * bolt.ELEMENT.size
        for element in range(offset + bolt.HEADER.size, free, bolt.ELEMENT.size):
            distance, size, page = bolt.ELEMENT.unpack_from(self.data, element)
            if element + distance != free or size not in (REVISION_NAME.size, REVISION_NAME.size + 1):
                raise PageFlaw(bit_range(offset, bolt.HEADER.size), bit_range(element, bolt.ELEMENT.size))
            names.append(self.data[free : free + size])
            offsets.append(page * self.size)
            starts.append(free)
            free += size
        if not _are_in_order(names, first, above):
            raise PageFlaw(
                start * 8 + bit
                for start, name, child in zip(starts, names, offsets, strict=True)
                if (bit := find_flipped_bit(name[: REVISION_NAME.size], self._first_name(child))) is not None
            )
        return list(zip(offsets, names, [*names[1:], above], strict=True))

    def _read_entries(self, offset: int, count: int, first: bytes, above: bytes) -> list[StoredEntry]:
        names, entries, mended = [], [], self.mended.get(offset // self.size) or 0
        free = offset + bolt.HEADER.size + count * bolt.LEAF.size
        for element in range(offset + bolt.HEADER.size, free, bolt.LEAF.size):
            _, distance, name, size = bolt.LEAF.unpack_from(self.data, element)
            end = free + name + size
            if (
                element + distance != free
                or name not in (REVISION_NAME.size, REVISION_NAME.size + 1)
                or end > len(self.data)
            ):
                raise PageFlaw(bit_range(offset, bolt.HEADER.size), bit_range(element, bolt.LEAF.size))
            # --bump-revision writes an entry without content.
            entry = (
                self._parse_entry(free, end)
                if size
                else StoredEntry(REVISION_NAME.unpack_from(self.data, free)[0], 0, b"", free, end)
            )
            is_cut = entry and entry.torn and self._find_tear(free, end) == end
            if not entry or entry.end != end or is_cut:
                raise PageFlaw(bit_range(element, bolt.LEAF.size), self._framing_bits(free, end))
            entry.in_tree = True
            entry.mended = free <= mended < end or element <= mended < element + bolt.LEAF.size
            names.append(self.data[free : free + name])
            entries.append(entry)
            free = end
        if names and not _are_in_order(names, first, above):
            raise ValueError("another page, or an earlier content of this one")
        return entries

    def _framing_bits(self, start: int, end: int) -> Iterator[int]:
        """Yield the bits around an entry's key and value."""
        yield from bit_range(start, _BEFORE_KEY)
        yield from bit_range(end - _AFTER_VALUE, _AFTER_VALUE)
        with contextlib.suppress(IndexError):
            length, offset = varint(self.data[start : start + _BEFORE_KEY], REVISION_NAME.size + 1)
            yield from bit_range(start + offset + length, _BEFORE_VALUE)

    def find_loose_entries(self, used: set[int]) -> Iterator[StoredEntry]:
        """Yield the entries on all other pages: damaged ones, those below a damaged one, and free ones."""
        for is_used, group in itertools.groupby(range(2, self.count), used.__contains__):
            pages = list(group)
            offset, end = pages[0] * self.size, min((pages[-1] + 1) * self.size, len(self.data))
            while not is_used and (match := _BEGINNING.search(self.data, offset + 8, end)):
                offset = match.start() - 7
                if (entry := self._parse_entry(offset - 1, end)) and _TEXT.fullmatch(entry.key):
                    yield entry
                    # What looks like an entry inside a value is somebody's data.
                    offset = self._find_tear(entry.start, entry.end) if entry.torn else entry.end

    def find_unnamed_entries(self, leaf: Leaf) -> Iterator[StoredEntry]:
        """Yield the entries of a damaged leaf by its table, with the revisions in their content, not their names."""
        offset = leaf.page * self.size
        with contextlib.suppress(struct.error, OverflowError):
            number, kind, count, _ = bolt.HEADER.unpack_from(self.data, offset)
            for index in range(count if (number, kind) == (leaf.page, bolt.LEAF_PAGE) else 0):
                element = offset + bolt.HEADER.size + index * bolt.LEAF.size
                _, distance, name, size = bolt.LEAF.unpack_from(self.data, element)
                start = element + distance
                end = min(start + name + size, len(self.data))
                if name == REVISION_NAME.size and (entry := self._parse_entry(start, end, leaf.span)) and entry.value:
                    yield entry

    def _parse_entry(self, start: int, limit: int, within: Span | None = None) -> StoredEntry | None:
        head = self.data[start : min(limit, start + REVISION_NAME.size + 8)]
        try:
            revision, mark, sub = REVISION_NAME.unpack_from(head)
            deletes = head[REVISION_NAME.size] == ord("t")
            tag = REVISION_NAME.size + 1 if deletes else REVISION_NAME.size
            length, offset = varint(head, tag + 1)
        except struct.error, IndexError:
            return None
        end = start + offset + length
        is_named = mark == b"_" and 1 < revision < ENDLESS // 2
        if not (is_named or within) or head[tag] != 0x0A or not length or end > limit:
            return None
        entry = StoredEntry(revision, sub, self.data[start + offset : end], start, end)
        if deletes:
            return entry
        if not (match := AFTER_KEY.match(self.data, end, limit)):
            return None
        entry.created, changed, entry.version, size = (varint(number, 0)[0] for number in match.groups(b"\0"))
        fits = within or Span(revision, revision)
        if not fits.low <= changed <= fits.high:
            return None
        entry.revision = changed
        end = min(match.end() + size, limit)
        lease = LEASE.match(self.data, end, limit)
        content = self.data[match.end() : end]
        entry.value = Value.from_content(
            content, varint(lease[1], 0)[0] % (1 << 64) if lease else 0, self.file, match.end()
        )
        entry.end = lease.end() if lease else end
        entry.torn = len(content) < size or self._find_tear(start, end) < end
        return entry

    def _find_tear(self, start: int, end: int) -> int:
        """Return the offset of the first later block that is blank, or page that was used again; else ``end``."""
        block = min(self.size, _BLOCK)
        for offset in range(start - start % block + block, end, block):
            is_blank = end - offset >= _SUSPICIOUS_ZEROS and self.data[offset : offset + block] == bytes(block)
            if is_blank or (offset % self.size == 0 and self.has_header(offset // self.size)):
                return offset
        return end


def _are_in_order(names: list[bytes], first: bytes, above: bytes) -> bool:
    pairs = itertools.pairwise([*names, above] if above else names)
    return bool(names) and first in (b"", names[0]) and all(name < following for name, following in pairs)


def _span_between(first: bytes, above: bytes) -> Span:
    low = int.from_bytes(first[:8], "big")
    if not above:
        return Span(low, ENDLESS)
    revision = int.from_bytes(above[:8], "big")
    return Span(low, revision if any(above[9:17]) else revision - 1)
