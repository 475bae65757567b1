"""Read a member's database over SSH, read-only, in pieces. Its position needs only a few, whatever its size."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any

from runbook.base.shell import Script, load
from runbook.plan.step import Command, Result
from runbook.snapshots.etcd_files.format import bolt
from runbook.snapshots.etcd_files.format.position import Position, position_of
from runbook.snapshots.members.remote_reader import (
    AS_TEXT_SCRIPT,
    Unanswered,
    Unreadable,
    command,
    decode_piece,
    require_output,
)

PIECE_SCRIPT = Script("remote_database.PIECE", AS_TEXT_SCRIPT + load(__file__, "read_database"))
"""Arguments: the file, number of the first byte (from 1), number of bytes. Read-only. The first line is the
file's size in bytes."""
PAGES_SCRIPT = load(__file__, "position_pages", "remote_database.PAGES")
PIECE_BYTES = 128 * 1024
"""Bytes per piece. The first piece has all possible positions of the second meta page."""
MAX_PIECES = 64
Ask = Callable[[Command], Result | None]


def open_remote_database(ask: Ask, path: str) -> bolt.Database:
    """Open a database file on a host. This and all its methods raise NotBolt and Unreadable."""
    pieces = _Pieces(ask, path)
    pieces.piece(0)
    return bolt.Database(pieces.read, pieces.size)


def ask_position(ask: Ask, path: str) -> Position | None:
    """Return a database's position with one question; None if anything is unusual. Raises Unanswered."""
    return parse_position_answer(ask(position_question(path)))


def position_question(path: str) -> Command:
    """Return the question for the pages that show a database's position."""
    return command(PAGES_SCRIPT, path)


def parse_position_answer(answer: Result | None) -> Position | None:
    """Parse the answer to that question; None if anything is unusual. Raises Unanswered."""
    try:
        return parse_position(map(str.split, require_output(answer, "the database").splitlines()))
    except Unanswered:
        raise
    except Unreadable:
        return None


def parse_position(rows: Iterable[Sequence[Any]]) -> Position | None:
    """Parse a row with a database's size, and rows with offset and hex of its pages. None if that is not enough."""

    def read(offset: int, length: int) -> bytes:
        for start, data in pages:
            if start <= offset <= start + len(data) - length:
                return data[offset - start :][:length]
        raise bolt.NotBolt("needs another page")

    try:
        (size,), *rest = rows
        pages = [(int(start), bytes.fromhex(data)) for start, data in rest]
        return position_of(bolt.Database(read, int(size)))
    except TypeError, ValueError:
        return None


class _Pieces:
    """The pieces of one file that were read so far."""

    def __init__(self, ask: Ask, path: str) -> None:
        self.ask, self.path = ask, path
        self.size = 0
        self.known: dict[int, bytes] = {}

    def read(self, offset: int, length: int) -> bytes:
        """Return ``length`` bytes from ``offset``. Raises Unreadable."""
        first, last = offset // PIECE_BYTES, max(offset, offset + length - 1) // PIECE_BYTES
        data = b"".join(self.piece(number) for number in range(first, last + 1))
        return data[offset - first * PIECE_BYTES :][:length]

    def piece(self, number: int) -> bytes:
        """Return the piece of this number, from 0. Raises Unreadable."""
        if number not in self.known:
            if len(self.known) >= MAX_PIECES:
                raise Unreadable("not an etcd database: too many of its pages refer to other pages")
            (self.size, self.known[number]) = parse_piece(
                self.ask(piece_command(self.path, number * PIECE_BYTES, PIECE_BYTES))
            )
        return self.known[number]


def piece_command(path: str, offset: int, length: int) -> Command:
    """Return the command that reads a piece of a file."""
    return command(PIECE_SCRIPT, path, str(offset + 1), str(length))


def parse_piece(
    result: Result | None, max_bytes: int = PIECE_BYTES, subject: str = "the database"
) -> tuple[int, bytes]:
    """Return the size of the file, and the piece. Raises Unreadable."""
    size, _, text = require_output(result, subject).partition("\n")
    if not size.isdecimal() or len(size) > 15:
        raise Unreadable(f"the host did not report the size of {subject}")
    return int(size), decode_piece(text, subject, max_bytes)
