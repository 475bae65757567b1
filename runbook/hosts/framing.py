"""Split an output stream into the outputs of single commands, and limit how much is kept."""

from collections import deque
from dataclasses import dataclass

MAX_MARK_BYTES = 400
"""Maximum length of a mark after its nonce, in bytes. Ours have about twenty, or a public key and a socket's path."""
MAX_UNPAIRED_PIECES = 10_000
"""Maximum number of pieces that wait for the other stream. A host is asked about a hundred questions at once."""
MAX_STREAM_BYTES = 24 * 1024 * 1024
"""Bytes kept of all pieces of a stream together, or the limit for one piece if that is higher."""
MIN_PIECE_BYTES = 64 * 1024
"""Bytes that are always kept of a piece."""


@dataclass(frozen=True)
class CommandOutput:
    """The data of one stream up to a mark, with the mark's name and code, and the number of bytes that were dropped."""

    name: str
    code: str
    body: bytes
    dropped: int


class StreamSplitter:
    """Splits one stream at the marks: lines ``<nonce> <name> <code>``, each after an extra line feed.

    The nonce is random and appears only in the script, so output cannot contain a mark by accident or by design. Each
    byte is examined a fixed number of times, whatever the sizes of output and packets. ``max_bytes`` bytes are kept of
    one piece, and :data:`MAX_STREAM_BYTES` of all together. A hostile host knows the nonce: if its marks are invalid,
    ``damage`` has the reason, and all further data is ignored.
    """

    def __init__(self, nonce: str, max_bytes: int) -> None:
        self._mark = f"\n{nonce} ".encode()
        self._max_bytes = max_bytes
        self._body = bytearray()
        self._dropped = 0
        self._pending = bytearray()  # may contain the start of a mark
        self.pieces: deque[CommandOutput] = deque()
        self._total_bytes = 0
        self.damage = ""

    def feed(self, data: bytes) -> None:
        """Process the next bytes of the stream."""
        if self.damage:
            return
        self._pending += data
        while not self.damage:
            mark_start = self._pending.find(self._mark)
            if mark_start < 0:
                self._move_to_body(len(self._pending) - len(self._mark) + 1)
                return
            name_start = mark_start + len(self._mark)
            line_end = self._pending.find(b"\n", name_start, name_start + MAX_MARK_BYTES)
            if line_end < 0:
                self._move_to_body(mark_start)
                if len(self._pending) >= len(self._mark) + MAX_MARK_BYTES:
                    self._mark_damaged("a separator between two answers is damaged")
                return
            name, _, code = self._pending[name_start:line_end].decode(errors="replace").partition(" ")
            self._move_to_body(mark_start)
            del self._pending[: line_end - mark_start + 1]
            self.pieces.append(CommandOutput(name, code, bytes(self._body), self._dropped))
            self._total_bytes += len(self._body)
            self._body.clear()
            self._dropped = 0
            if len(self.pieces) > MAX_UNPAIRED_PIECES:
                self._mark_damaged("stdout and stderr do not match")

    def _mark_damaged(self, reason: str) -> None:
        self.damage = reason
        self.pieces.clear()
        self._body.clear()
        self._pending.clear()

    def unframed_data(self) -> bytes:
        """Return the data since the last mark."""
        return bytes(self._body + self._pending)

    def _move_to_body(self, count: int) -> None:
        """Move ``count`` bytes from the front of the pending data to the kept data."""
        if count <= 0:
            return
        left_for_stream = max(self._max_bytes, MAX_STREAM_BYTES) - self._total_bytes
        piece_limit = min(self._max_bytes, max(left_for_stream, MIN_PIECE_BYTES))
        room = max(0, piece_limit - len(self._body))
        self._body += self._pending[: min(count, room)]
        self._dropped += max(0, count - room)
        del self._pending[:count]
