"""Read a tar archive that nobody vouches for, in one pass and with bounded memory."""

import contextlib
import tarfile
from collections.abc import Iterable, Iterator
from typing import IO, Any, cast

DAMAGE_ERRORS = (tarfile.TarError, RecursionError, IndexError, OverflowError, ValueError)
"""What tarfile raises for a damaged archive, while it reads a header or an entry's content."""
_PIECE = 1 << 20
_MAX_HEADER_BYTES = 4 << 20
"""The most bytes in the headers of one entry."""
_MAX_GLOBAL_HEADER_CHARACTERS = 4 << 10
"""The most characters in all global headers. tarfile copies them for each later header."""


class Stream:
    """Pieces as a file that only moves forward."""

    def __init__(self, pieces: Iterable[bytes]) -> None:
        self._pieces = iter(pieces)
        self._waiting = bytearray()
        self._position = 0
        self._header_budget: int | None = None
        self.last_header = b""

    @contextlib.contextmanager
    def reading_headers(self) -> Iterator[None]:
        """Limit all reads together: tarfile keeps an entry's headers in memory, however long they claim to be."""
        self._header_budget = _MAX_HEADER_BYTES
        try:
            yield
        finally:
            self._header_budget = None

    def peek(self, length: int) -> bytes:
        """Return the next bytes, and leave them to be read."""
        while len(self._waiting) < length and (piece := next(self._pieces, None)) is not None:
            self._waiting += piece
        return bytes(self._waiting[:length])

    def read(self, length: int) -> bytes:
        """Return the next bytes. Raises ReadError beyond the limit on headers."""
        if self._header_budget is None:
            return self._take(length)
        if not 0 <= length <= self._header_budget:
            raise tarfile.ReadError("the headers of an entry are too long")
        self._header_budget -= length
        self.last_header = self._take(length)
        return self.last_header

    def _take(self, length: int) -> bytes:
        data = self.peek(length)
        del self._waiting[:length]
        self._position += len(data)
        return data

    def tell(self) -> int:
        """Return how many bytes were read or skipped."""
        return self._position

    def seek(self, offset: int) -> None:
        """Skip to this offset, or to the end. Raises ReadError for one that has passed."""
        if offset < self._position:
            raise tarfile.ReadError
        while self._take(min(_PIECE, offset - self._position)):
            pass

    def __iter__(self) -> Iterator[bytes]:
        return iter(lambda: self.read(_PIECE), b"")


class _Entry(tarfile.TarInfo):
    def _proc_member(self, archive: tarfile.TarFile) -> Any:
        """Process the next header, or raise ReadError if the archive's global headers have become too long.

        The source of tarfile offers this method to subclasses.
        """
        if sum(len(key) + len(value) for key, value in archive.pax_headers.items()) > _MAX_GLOBAL_HEADER_CHARACTERS:
            raise tarfile.ReadError("its global headers are too long")
        return super()._proc_member(archive)  # type: ignore[misc]


def entries(stream: Stream) -> Iterator[tuple[tarfile.TarInfo, IO[bytes] | None]]:
    """Yield each entry, and a regular file's content, which can be read until the next one. Raises DAMAGE."""
    with stream.reading_headers():
        archive = tarfile.TarFile(fileobj=cast("IO[bytes]", stream), tarinfo=_Entry)
    with archive:
        while True:
            with stream.reading_headers():
                entry = archive.next()
            if not entry:
                break
            cast("Any", archive).members.clear()
            yield entry, archive.extractfile(entry) if entry.isreg() else None
    if not stream.last_header or any(stream.last_header):  # tarfile takes any header that it cannot read for the end
        raise tarfile.ReadError("a header is missing or damaged")
