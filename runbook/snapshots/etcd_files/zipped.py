"""Unpack a zip with one snapshot in it, as k3s and RKE2 write with ``--etcd-snapshot-compress``.

Nothing in a zip is trusted. Its entry's name is never used, and no more bytes are written than it declares. What it
declares must be below :data:`MAX_UNPACKED_BYTES` and fit the database's own first pages, so most bad zips cost no disk
at all.
"""

import contextlib
import copy
import io
import os
import struct
import zipfile
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.base.errors import Refused
from runbook.base.text import size
from runbook.snapshots.etcd_files.format.bolt import Database, NotBolt

MAX_UNPACKED_BYTES = 16 << 30
"""The most bytes that a file may unpack to: twice the largest database that etcd recommends."""
_PIECE = 1 << 20
MAX_UNUSED_BYTES = 32 << 20
"""Bytes that may follow the pages in use. A snapshot has only its trailer there, but bbolt grows a file by 16 MiB."""
_ENCRYPTED = 0x41
"""The flags of an entry for both kinds of encryption."""
_BROKEN = (zipfile.BadZipFile, zlib.error, EOFError, struct.error, UnicodeError, NotImplementedError, OverflowError)
_UNPACK = "Unpack it yourself, and use the snapshot in it."
_AGAIN = "Copy it again, or use another snapshot."


@contextlib.contextmanager
def open_zip(path: Path | int, name: str) -> Iterator[Zipped]:
    """Yield the snapshot in a zip, by path or descriptor. ``name`` is for messages. Raises Refused and OSError."""
    with _File(path, name) as file:
        try:
            archive = zipfile.ZipFile(file)
        except _BROKEN:
            raise _damaged(name, "its list of files, which is at its end, is missing or unreadable") from None
        with archive:
            entry = _only_entry(archive, name)
            # zipfile cuts an entry at its declared size in silence. With more room, a longer entry shows.
            roomy = copy.copy(entry)
            roomy.file_size += 4 * _PIECE
            with _refusing_damage(name):
                stream = archive.open(roomy)
            with stream:
                yield Zipped(stream, entry.file_size, name)


class Zipped:
    """A snapshot of ``size`` bytes in a zip. Raises Refused if its beginning is not that of such a snapshot."""

    def __init__(self, stream: IO[bytes], declared: int, name: str) -> None:
        self.size, self._stream, self._name, self._received = declared, stream, name, 0
        head = self._head = self._read_piece()
        try:
            used = Database(lambda offset, length: head[offset : offset + length], len(head)).meta.size
        except NotBolt as error:
            saw = f"{name}: the file in this zip is not an etcd snapshot: it {error}"
            raise Refused(f"{saw}. Use another snapshot.", reference="snapshot-invalid") from None
        if declared > used + MAX_UNUSED_BYTES:
            raise _too_large(name, f"unpacks to {size(declared)}, but the database in it has only {size(used)}")

    def unpack(self, into: IO[bytes]) -> None:
        """Write the snapshot to a file in ``scratch``'s directory. Raises Refused and OSError."""
        piece = self._head
        while piece:
            with scratch.naming_local_errors(scratch.directory()):
                into.write(piece)
                into.flush()
            piece = self._read_piece()
        if self._received < self.size:
            raise _damaged(self._name, f"it unpacks to {self._received} bytes, but declares {self.size}")

    def _read_piece(self) -> bytes:
        with _refusing_damage(self._name):
            piece = self._stream.read(_PIECE)
        self._received += len(piece)
        if self._received > self.size:
            raise _too_large(self._name, f"unpacks to more than the {self.size} bytes that it declares")
        return piece


class _File(io.FileIO):
    """A zip. zipfile reads the whole list of files at once, however long, and seeks wherever that list says."""

    def __init__(self, path: Path | int, name: str) -> None:
        super().__init__(path)
        self._shown = name

    def read(self, length: int | None = -1, /) -> bytes:
        if (length or 0) > _PIECE:
            raise _unsupported(self._shown, f"has a list of files of {size(length or 0)}, but must have one file")
        return super().read(length)

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        if whence == os.SEEK_SET and not 0 <= offset <= os.fstat(self.fileno()).st_size:
            raise zipfile.BadZipFile
        return super().seek(offset, whence)


def _only_entry(archive: zipfile.ZipFile, name: str) -> zipfile.ZipInfo:
    entries = archive.infolist()
    if len(entries) != 1:
        raise _unsupported(name, f"has {len(entries)} entries, but must have exactly one")
    (entry,) = entries
    if entry.flag_bits & _ENCRYPTED:
        raise _unsupported(name, "is encrypted with a password")
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):  # the others unpack without a bound
        raise _unsupported(name, f"is compressed with method {entry.compress_type}, not with deflate")
    if entry.file_size > MAX_UNPACKED_BYTES:
        raise _too_large(name, f"unpacks to {size(entry.file_size)}, but the limit is {size(MAX_UNPACKED_BYTES)}")
    return entry


@contextlib.contextmanager
def _refusing_damage(name: str) -> Iterator[None]:
    """Turn the errors of unpacking a damaged zip into runbook's own error.

    The messages of the module zipfile are left out, because they quote the zip's content.
    """
    try:
        yield
    except _BROKEN:
        raise _damaged(name, "its data cannot be unpacked, or has the wrong checksum") from None


def _damaged(name: str, saw: str) -> Refused:
    return Refused(f"{name}: this zip is truncated or damaged: {saw}. {_AGAIN}", reference="zip-damaged")


def _too_large(name: str, saw: str) -> Refused:
    return Refused(f"{name}: this zip {saw}. Use another snapshot.", reference="zip-too-large")


def _unsupported(name: str, saw: str) -> Refused:
    return Refused(f"{name}: this zip {saw}. {_UNPACK}", reference="zip-unsupported")
