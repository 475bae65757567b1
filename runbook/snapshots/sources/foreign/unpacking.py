"""Take the snapshot out of a stream that may be compressed, an archive, or both. Only the content tells the format.

Nothing in an archive is trusted. No entry is written by its name: the snapshot goes into the caller's file, and small
files stay in memory. A database's first pages and an archive's headers state their sizes, so a file beyond the limit is
refused before it is unpacked.
"""

import contextlib
import itertools
import os
import tarfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import IO

from runbook.base import scratch, tars
from runbook.base.errors import Refused
from runbook.base.packing import HEAD_BYTES, READABLE_FORMATS, detect_format
from runbook.base.tars import Stream
from runbook.base.text import printable, size
from runbook.plan.bundle import File
from runbook.snapshots.etcd_files import zipped
from runbook.snapshots.etcd_files.format import encryption_tools, file_kind
from runbook.snapshots.etcd_files.format.bolt import MAGIC, Database, NotBolt
from runbook.snapshots.etcd_files.format.trailer import TRAILER
from runbook.snapshots.etcd_files.zipped import MAX_UNPACKED_BYTES, MAX_UNUSED_BYTES
from runbook.snapshots.sources.foreign import decompression, encrypted, names
from runbook.snapshots.sources.foreign.archived_databases import ArchivedDatabase, describe_choice, why_ambiguous
from runbook.snapshots.stores.sealing import HashedStream

MAX_ENTRIES = 20_000
"""The most entries of an archive."""
_MAX_COMPARED = 20
"""The most databases of an archive that are read."""
_PIECE = 1 << 20
_PAGE = 4096
"""The smallest page of a database."""
_MAX_LAYERS = 4
"""Enough for a compressed archive inside another."""
_MAX_SMALL_FILE, _MAX_ALL_SMALL_FILES = 4 << 20, 64 << 20
"""The most bytes of one small file, and of all."""


class BadArchive(Refused):
    """A file gives no snapshot. ``saw`` says why, without the file's name."""

    def __init__(self, name: str, saw: str, *, reference: str) -> None:
        self.saw, self.reference = saw, reference
        super().__init__(f"{name}: {saw}", reference=self.reference)


class NoSnapshot(BadArchive):
    """The file holds something else."""


class Unopened(BadArchive):
    """Only another tool can decrypt or unpack the file. It may hold a good snapshot."""

    def __init__(self, name: str, kind: file_kind.FileKind) -> None:
        self.kind = kind
        super().__init__(name, kind.saw, reference="snapshot-invalid")


@dataclass
class Unpacked:
    """The format of a file, "" for a plain one; and the small files in it, by their names in the archive."""

    packing: str = ""
    files: list[File] = field(default_factory=list)
    sha256: str = ""
    """Of the packed file."""
    choice: str = ""
    """A warning that says which of several databases was taken."""


def unpack(
    pieces: Iterable[bytes], name: str, into: IO[bytes], directory: str, *, only_snapshots: bool = False
) -> Unpacked:
    """Write the snapshot to ``into``, an empty file in the directory ``directory``. The caller verifies it.

    A file that is not packed is copied as it is, unless it is no database and ``only_snapshots`` is set.
    Raises Refused, OSError, and what ``pieces`` raises.
    """
    stored = HashedStream(pieces)
    stream, search = Stream(stored), _Search(name, into, directory)
    kind = detect_format(stream.peek(HEAD_BYTES))
    if kind == "zip":
        with scratch.create_file(0) as whole:  # a zip has its list of files at its end
            scratch.write(stream, whole, scratch.directory())
            with zipped.open_zip(os.dup(whole.fileno()), name) as inside:
                scratch.require_room(directory, inside.size)
                inside.unpack(into)
    elif kind in READABLE_FORMATS:
        search.scan(stream)
        search.require_one(kind)
    elif only_snapshots and not _is_database(stream.peek(HEAD_BYTES)):
        raise _other_file_error(name, kind, stream.peek(encryption_tools.HEAD_BYTES))
    else:
        scratch.write(stream, into, directory)
        return Unpacked()
    return Unpacked(kind, search.files, stored.sha256, search.describe_choice())


def _other_file_error(name: str, packing: str, head: bytes) -> BadArchive:
    """Return the error for a file that is neither a database nor in a format that runbook unpacks."""
    if packing:
        return Unopened(name, replace(file_kind.describe_packed(packing), saw=f"runbook does not unpack {packing}"))
    if encrypted_kind := file_kind.identify_encrypted(head, name):
        return Unopened(name, encrypted_kind)
    saw = "it is encrypted, or not an etcd snapshot" if head else "the file is empty"
    return NoSnapshot(name, saw, reference="snapshot-invalid")


def read_small_files(pieces: Iterable[bytes], name: str) -> list[File]:
    """Return the small files of an archive; none for any other file. Raises Refused, and what ``pieces`` raises."""
    search = _Search(name, None, "")
    search.scan(Stream(pieces))
    return search.files


class _Search:
    """One pass through all layers of a file. Without a file to write ``into``, databases are passed over."""

    def __init__(self, name: str, into: IO[bytes] | None, directory: str) -> None:
        self._name, self._into, self._where = name, into, directory
        self.files: list[File] = []
        self._databases: list[ArchivedDatabase] = []
        self._best = 0
        """The index of the database that is in ``into``."""
        self._holders: list[str] = []
        """The entry that is the first snapshot, and those that it lies in."""
        self._others: dict[str, int] = {}
        """The lengths of the entries that are neither packed nor databases."""
        self._encrypted: file_kind.FileKind | None = None
        """Describes an encrypted file in it that may be the snapshot."""
        self._declared = self._entries = self._in_memory = 0
        self._too_deep = False
        self._decompressed_bytes = [0] * _MAX_LAYERS
        """The decompressed bytes of each layer. An archive's headers do not show those of a compressed entry."""

    def scan(
        self, stream: Stream, entry: tarfile.TarInfo | None = None, layer: int = 0, *, as_stored: bool = True
    ) -> None:
        """Search a stream for a database, also inside compressed layers and tar archives.

        ``as_stored`` is False for data that was decompressed. Such data does not count as a small file of the archive.
        """
        head = stream.peek(HEAD_BYTES)
        kind = detect_format(head)
        if _is_database(head):
            self._take_database(stream, entry)
        elif kind and layer >= _MAX_LAYERS:
            self._too_deep = True
        elif kind in decompression.DECOMPRESSORS:
            self.scan(Stream(self._decompress(stream, kind, entry, layer)), entry, layer + 1, as_stored=False)
        elif kind == "tar":
            self._scan_archive(stream, entry, layer)
        else:
            self._note_if_encrypted(stream, entry)
            if entry and as_stored:
                self._take_other_file(stream, entry)

    def _note_if_encrypted(self, stream: Stream, entry: tarfile.TarInfo | None) -> None:
        head = stream.peek(encryption_tools.HEAD_BYTES)
        name = entry.name if entry else ""
        tool = encryption_tools.detect_tool(head, name)
        if tool and not (encrypted.is_too_small(len(head)) or encrypted.is_named_like_keys(name)):
            inner = f"its entry {printable(name[-80:])}" if entry else "its content"
            do = "Unpack and decrypt it, and name the decrypted file as the source."
            self._encrypted = file_kind.FileKind(file_kind.ENCRYPTED, f"{inner} is encrypted with {tool.name}", do)

    @property
    def _has_snapshot(self) -> bool:
        return any(not database.is_raw for database in self._databases)

    def describe_choice(self) -> str:
        return describe_choice(self._databases[self._best], self._databases) if self._databases else ""

    def require_one(self, kind: str) -> None:
        databases = self._databases
        if not databases and self._too_deep:
            raise self._too_large(
                f"it has more than {_MAX_LAYERS} layers of archives and compression, which is the limit"
            )
        if not databases and self._encrypted:
            raise Unopened(self._name, self._encrypted)
        if not databases:
            saw = f"this {kind} file has no etcd snapshot in it"
            if self._others:
                largest = printable(max(self._others, key=self._others.__getitem__)[-80:])
                saw += f"; its largest file is {largest}: if that is encrypted, unpack and decrypt it first"
            raise NoSnapshot(self._name, saw, reference="snapshot-invalid")
        if why := why_ambiguous(databases[self._best], databases):
            raise BadArchive(self._name, why, reference="archive-ambiguous")
        for name, length in self._others.items():
            if not self._has_snapshot and f"/{name}".endswith("/member/snap/db"):  # the rest may be old copies of it
                saw = f"its database {printable(name[-80:])} is corrupt (its header is invalid)"
                raise BadArchive(self._name, saw, reference="archive-damaged")
            if self._has_snapshot and self._was_a_snapshot(name, length):
                saw = f"its entry {printable(name[-80:])} looks like a second snapshot whose start is damaged"
                raise BadArchive(self._name, saw, reference="archive-damaged")

    def _was_a_snapshot(self, name: str, length: int) -> bool:
        """True if the name and the length suggest that this file was a snapshot. Its content no longer shows that."""
        if names.promises_snapshot(name) and length > _PAGE and length % _PAGE == TRAILER:
            return True
        return length > 0 and any(names.are_alike(name, other) for other in self._holders)

    def _take_other_file(self, stream: Stream, entry: tarfile.TarInfo) -> None:
        self._others[entry.name] = entry.size
        if entry.size <= _MAX_SMALL_FILE and self._in_memory < _MAX_ALL_SMALL_FILES:
            self._in_memory += entry.size
            self.files.append(File(entry.name, stream.read(_MAX_SMALL_FILE), entry.mode))

    def _decompress(self, stream: Stream, kind: str, entry: tarfile.TarInfo | None, layer: int) -> Iterator[bytes]:
        try:
            for piece in decompression.decompress(stream, kind):
                self._decompressed_bytes[layer] += len(piece)
                if self._decompressed_bytes[layer] > MAX_UNPACKED_BYTES:
                    raise self._too_large(f"it unpacks to more than the limit of {size(MAX_UNPACKED_BYTES)}")
                yield piece
        except decompression.DamagedStream as error:
            raise self._damaged(f"this {kind} file {error}", entry) from None
        if not (layer or self._decompressed_bytes[layer]):
            raise self._damaged(f"this {kind} file is empty", entry)

    def _scan_archive(self, stream: Stream, outer: tarfile.TarInfo | None, layer: int) -> None:
        try:
            for entry, file in tars.entries(stream):
                self._count(max(0, entry.size) + entry.offset_data - entry.offset)
                self._in_memory += entry.offset_data - entry.offset  # a small file is kept with its name
                if file:
                    had_one = self._has_snapshot
                    self.scan(Stream(_read_pieces(file)), entry, layer + 1)
                    if self._has_snapshot and not had_one:
                        self._holders.append(entry.name)
        except tars.DAMAGE_ERRORS:
            raise self._damaged("this tar archive is cut short or damaged", outer) from None
        self._require_end(stream, outer)

    def _require_end(self, stream: Stream, outer: tarfile.TarInfo | None) -> None:
        """Read what follows an archive's end marker, up to the checksum of the compression. It must hide no entry."""
        marker = stream.tell()
        stray = sum(len(piece) - piece.count(0) for piece in itertools.islice(stream, MAX_UNUSED_BYTES // _PIECE))
        if stream.peek(1):
            raise self._too_large(f"more than {size(MAX_UNUSED_BYTES)} follow the end of the archive")
        padded_to = stream.tell() - stray
        try:
            decompression.require_harmless_end(zeros=padded_to - marker, stray=stray, padded_to=padded_to)
        except decompression.DamagedStream as error:
            raise self._damaged(f"this tar archive {error}", outer) from None

    def _count(self, octets: int) -> None:
        self._declared += octets
        self._entries += 1
        if self._declared > MAX_UNPACKED_BYTES:
            raise self._too_large(
                f"it unpacks to at least {size(self._declared)}, but the limit is {size(MAX_UNPACKED_BYTES)}"
            )
        if self._entries > MAX_ENTRIES or self._in_memory > 2 * _MAX_ALL_SMALL_FILES:
            raise self._too_large(f"its list of files is too long; the limit is {MAX_ENTRIES} entries")

    def _take_database(self, stream: Stream, entry: tarfile.TarInfo | None) -> None:
        is_raw = entry is not None and (entry.size % 512 != TRAILER and "/snap/" in f"/{entry.name}")
        if self._into is None:
            return
        database = ArchivedDatabase(entry.name if entry else "", is_raw)
        if not self._databases:
            self._write_database(stream, entry, self._into, self._where)
            self._databases.append(database)
            return
        if len(self._databases) == 1:
            self._databases[0] = self._databases[0].with_content(self._into)
        if not (is_raw or self._has_snapshot):
            self._write_database(stream, entry, self._into, self._where)
            self._best = len(self._databases)
            database = database.with_content(self._into)
        elif len(self._databases) < _MAX_COMPARED:
            database = self._compare_database(database, stream, entry, self._into)
        self._databases.append(database)

    def _compare_database(
        self, database: ArchivedDatabase, stream: Stream, entry: tarfile.TarInfo | None, into: IO[bytes]
    ) -> ArchivedDatabase:
        """Read a further database, and put it in the place of the best one if it is better.

        It stays unread if its header is corrupt, or if this machine has no room for it.
        """
        with contextlib.ExitStack() as stack:
            try:
                file = stack.enter_context(scratch.create_file(_measure_database(stream)))
            except NotBolt, OSError:
                return database
            self._write_database(stream, entry, file, scratch.directory())
            database = database.with_content(file)
            if database.is_better_than(self._databases[self._best]):
                into.seek(0)
                into.truncate(0)
                file.seek(0)
                scratch.write(_read_pieces(file), into, self._where)
                self._best = len(self._databases)
        return database

    def _write_database(self, stream: Stream, entry: tarfile.TarInfo | None, into: IO[bytes], directory: str) -> None:
        try:
            used = _measure_database(stream)
        except NotBolt as error:
            raise self._damaged(f"the database in it {error}", entry) from None
        if used > MAX_UNPACKED_BYTES:
            raise self._too_large(f"the database in it has {size(used)}, but the limit is {size(MAX_UNPACKED_BYTES)}")
        into.seek(0)
        into.truncate(0)
        scratch.require_room(directory, used)
        scratch.write(itertools.islice(stream, (used + MAX_UNUSED_BYTES) // _PIECE + 1), into, directory)
        if stream.peek(1):
            raise self._too_large(f"it unpacks to far more than the {size(used)} of the database in it")

    def _damaged(self, saw: str, entry: tarfile.TarInfo | None) -> BadArchive:
        if entry:
            saw = f"its entry {printable(entry.name[-80:])}: {saw}"
        return BadArchive(self._name, saw, reference="archive-damaged")

    def _too_large(self, saw: str) -> BadArchive:
        return BadArchive(self._name, saw, reference="archive-too-large")


def _measure_database(stream: Stream) -> int:
    """Return the bytes in use, as the database's header states them. Raises NotBolt."""
    head = stream.peek(_PIECE)
    return Database(lambda offset, length: head[offset : offset + length], len(head)).meta.size


def _is_database(head: bytes) -> bool:
    """True if these first bytes are those of an uncompressed bbolt database.

    Zstd may leave the magic number uncompressed and at the same offset, so the number alone is not enough.
    """
    return head[16:20] == MAGIC.to_bytes(4, "little") and not detect_format(head)


def _read_pieces(file: IO[bytes]) -> Iterator[bytes]:
    return iter(lambda: file.read(_PIECE), b"")
