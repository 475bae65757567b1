"""Decompress all streams of a file, in pieces of a limited size, and notice where one is cut or left over.

The standard library's file readers do not: they end in silence at whatever follows a stream and does not decompress.
"""

import bz2
import lzma
import zlib
from collections.abc import Callable, Iterator
from compression import zstd
from typing import Any

from runbook.base.packing import HEAD_BYTES, detect_format
from runbook.base.tars import Stream
from runbook.base.text import size
from runbook.snapshots.etcd_files.zipped import MAX_UNUSED_BYTES

_PIECE = 1 << 20
MAX_STRAY_BYTES = 512
"""Bytes other than zeros that may follow the data, such as a script's last line."""
_USUAL_BLOCK, _LARGEST_BLOCK = 64 << 10, 4 << 20
"""tar, and dd with conv=sync, fill their last block with zeros. GNU tar's has 10 KiB unless it is told otherwise."""


def decompress(stream: Stream, kind: str) -> Iterator[bytes]:
    """Yield the data of one of the ``DECOMPRESSORS``. Raises DamagedStream, and what the stream raises."""
    zeros = 0
    while detect_format(stream.peek(HEAD_BYTES)) == kind:
        yield from filter(None, DECOMPRESSORS[kind](stream))
        end = stream.tell()
        _skip_padding(stream)
        zeros = stream.tell() - end
    require_harmless_end(zeros=zeros, stray=len(stream.peek(MAX_STRAY_BYTES + 1)), padded_to=stream.tell())


def _skip_padding(stream: Stream) -> None:
    end = stream.tell() + MAX_UNUSED_BYTES
    while stream.peek(1) == b"\0" and stream.tell() < end:
        ahead = stream.peek(_PIECE)
        stream.read(len(ahead) - len(ahead.lstrip(b"\0")))


def _decompress_in_steps(stream: Stream, decompressor: Any, step: int) -> Iterator[bytes]:
    """Yield one decompressed stream, feeding the decompressor at most ``step`` bytes at a time.

    That limits the size of each piece of output. The caller derives ``step`` from the format's highest ratio.
    """
    while not decompressor.eof:
        packed = stream.peek(step)
        if not packed:
            raise DamagedStream("is cut short")
        try:
            piece = decompressor.decompress(packed)
        except zlib.error:
            raise DamagedStream("is damaged") from None
        stream.read(len(packed) - len(decompressor.unused_data))
        yield piece


def _decompress_with_limit(
    stream: Stream, decompressor: bz2.BZ2Decompressor | lzma.LZMADecompressor | zstd.ZstdDecompressor
) -> Iterator[bytes]:
    """Yield one decompressed bzip2, xz or zstd stream, in pieces of limited size. Raises DamagedStream.

    The last input stays in ``stream`` until it is known how much of it belongs to this compressed stream.
    """
    given = 0
    while not decompressor.eof:
        packed = b""
        if decompressor.needs_input:
            stream.read(given)
            packed = stream.peek(_PIECE)
            given = len(packed)
            if not packed:
                raise DamagedStream("is cut short")
        try:
            piece = decompressor.decompress(packed, _PIECE)
        except OSError, lzma.LZMAError, zstd.ZstdError:
            raise DamagedStream("is damaged") from None
        yield piece
    stream.read(given - len(decompressor.unused_data))


def _decompress_zstd(stream: Stream) -> Iterator[bytes]:
    return _decompress_with_limit(
        stream, zstd.ZstdDecompressor(options={zstd.DecompressionParameter.window_log_max: 31})
    )


DECOMPRESSORS: dict[str, Callable[[Stream], Iterator[bytes]]] = {
    "gzip": lambda stream: _decompress_in_steps(stream, zlib.decompressobj(wbits=31), 16 << 10),
    "bzip2": lambda stream: _decompress_with_limit(stream, bz2.BZ2Decompressor()),
    "xz": lambda stream: _decompress_with_limit(stream, lzma.LZMADecompressor()),
    "zstd": _decompress_zstd,
}


# What may follow the end of an archive or a compressed file, without hiding a second, newer snapshot.
class DamagedStream(Exception):
    """The message continues a sentence about the file."""


def require_harmless_end(*, zeros: int, stray: int, padded_to: int) -> None:
    """Raise DamagedStream unless these bytes are a short message, or fill a block.

    A power cut can leave zeros for data.
    """
    if stray > MAX_STRAY_BYTES:
        raise DamagedStream("has other data behind its end: it is damaged, or two in a row")
    largest_power_of_two = padded_to & -padded_to
    if zeros > max(_USUAL_BLOCK, min(largest_power_of_two, _LARGEST_BLOCK)):
        raise DamagedStream(f"ends in {size(zeros)} of zeros: data was lost there, or it was written in unusual blocks")
