"""Decompress all streams of a file, in pieces of a limited size, and notice where one is cut or left over.

The libraries' own file readers do not: zstd's ends in silence at a cut, and those of xz and bzip2 at whatever follows
a stream and does not decompress.
"""

from __future__ import annotations

import bz2
import lzma
import zlib
from collections.abc import Callable, Iterator
from typing import Any

import zstandard

from runbook.base.packing import HEAD, packing
from runbook.base.tars import Stream
from runbook.etcd_files.zipped import UNUSED
from runbook.sources.foreign.endings import STRAY, Damaged, require_harmless

_PIECE = 1 << 20


def decompressed(stream: Stream, kind: str) -> Iterator[bytes]:
    """Yield the data of one of the ``KINDS``. Raises Damaged, and what the stream raises."""
    zeros = 0
    while packing(stream.peek(HEAD)) == kind:
        yield from filter(None, KINDS[kind](stream))
        end = stream.tell()
        _skip_padding(stream)
        zeros = stream.tell() - end
    require_harmless(zeros=zeros, stray=len(stream.peek(STRAY + 1)), padded_to=stream.tell())


def _skip_padding(stream: Stream) -> None:
    end = stream.tell() + UNUSED
    while stream.peek(1) == b"\0" and stream.tell() < end:
        ahead = stream.peek(_PIECE)
        stream.read(len(ahead) - len(ahead.lstrip(b"\0")))


def _in_steps(stream: Stream, decompressor: Any, step: int) -> Iterator[bytes]:
    """Limit the output by the input. The format's highest ratio gives ``step``."""
    while not decompressor.eof:
        packed = stream.peek(step)
        if not packed:
            raise Damaged("is cut short")
        try:
            piece = decompressor.decompress(packed)
        except (zlib.error, zstandard.ZstdError):
            raise Damaged("is damaged") from None
        stream.read(len(packed) - len(decompressor.unused_data))
        yield piece


def _with_a_limit(stream: Stream, decompressor: bz2.BZ2Decompressor | lzma.LZMADecompressor) -> Iterator[bytes]:
    """The last input stays in the stream until it is known how much of it belongs to this compressed stream."""
    given = 0
    while not decompressor.eof:
        packed = b""
        if decompressor.needs_input:
            stream.read(given)
            packed = stream.peek(_PIECE)
            given = len(packed)
            if not packed:
                raise Damaged("is cut short")
        try:
            piece = decompressor.decompress(packed, _PIECE)
        except (OSError, lzma.LZMAError):
            raise Damaged("is damaged") from None
        yield piece
    stream.read(given - len(decompressor.unused_data))


def _zstd(stream: Stream) -> Iterator[bytes]:
    return _in_steps(stream, zstandard.ZstdDecompressor(max_window_size=1 << 31).decompressobj(), 2 << 10)


KINDS: dict[str, Callable[[Stream], Iterator[bytes]]] = {
    "gzip": lambda stream: _in_steps(stream, zlib.decompressobj(wbits=31), 16 << 10),
    "bzip2": lambda stream: _with_a_limit(stream, bz2.BZ2Decompressor()),
    "xz": lambda stream: _with_a_limit(stream, lzma.LZMADecompressor()),
    "zstd": _zstd,
}
