"""Read what ``send.sh`` sends: a sequence of items, each known by its first byte.

An item is a frame of zstd or gzip, or ``=`` and the checksum of a block that we have. The last item is ``.`` for the
end, ``!`` and a line for an error, ``?`` for a host without Python, or ``r`` and plain data from a host that cannot
compress.
"""

import zlib
from collections.abc import Callable, Iterable, Iterator
from compression import zstd
from typing import Any

from runbook.base.text import printable
from runbook.hosts.upload import SourceError

_STEP_BYTES = 1024
"""Bytes that are decompressed at once. They can become 32 MiB."""


class CannotSend(SourceError):
    """The host has answered that it cannot send this. Asking again does not help."""


class NoPython(CannotSend):
    """The host cannot run ``on_host``."""


class _Input:
    def __init__(self, pieces: Iterable[bytes]) -> None:
        self.pieces = iter(pieces)
        self.buffer = memoryview(b"")

    def peek(self, max_bytes: int) -> bytes:
        while not self.buffer:
            if (piece := next(self.pieces, None)) is None:
                raise SourceError("the connection was lost during a copy")
            self.buffer = memoryview(piece)
        return bytes(self.buffer[:max_bytes])

    def take(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            part = self.peek(count - len(data))
            data = data + part
            self.buffer = self.buffer[len(part) :]
        return data


def unpack(pieces: Iterable[bytes], get_block: Callable[[str], bytes]) -> Iterator[bytes]:
    """Yield the data. ``get_block`` returns a block by its checksum. Raises SourceError."""
    source = _Input(pieces)
    while (kind := source.peek(1)) != b".":
        if kind == b"\x28":
            yield from _unpack_frame(source, zstd.ZstdDecompressor())
        elif kind == b"\x1f":
            yield from _unpack_frame(source, zlib.decompressobj(wbits=31))
        elif kind == b"=":
            yield get_block(source.take(33)[1:].decode("ascii", "replace"))
        elif kind == b"r":
            yield bytes(source.buffer[1:])
            yield from source.pieces
            return
        elif kind == b"?":
            raise NoPython("it has no Python 3.8")
        elif kind == b"!":
            raise CannotSend(printable(source.peek(200)[1:].decode(errors="replace").strip()))
        else:
            raise CannotSend("the host's answer is damaged")


def _unpack_frame(source: _Input, unpacker: Any) -> Iterator[bytes]:
    while not unpacker.eof:
        packed = source.peek(_STEP_BYTES)
        try:
            data = unpacker.decompress(packed)
        except (zlib.error, zstd.ZstdError) as error:
            raise CannotSend("the host's answer is damaged") from error
        source.buffer = source.buffer[len(packed) - len(unpacker.unused_data) :]
        if data:
            yield data
