"""The read-only questions for a log's files on a host, and how their answers are decoded.

A log contains every Secret of the cluster, so no text that leaves this module contains any of its data.
"""

import base64
import binascii
import contextlib
import re
import zlib
from dataclasses import replace

from runbook.base.shell import Script, load
from runbook.base.untrusted import CUT_MARK
from runbook.plan.step import Command, Result
from runbook.plan.time_limit import TIMED_OUT

LIST_SCRIPT = load(__file__, "list_wal", "remote_reader.LIST")
"""Argument: WAL directory. Read-only. Prints size and name of each file of the log."""
AS_TEXT_SCRIPT = load(__file__, "as_text", "remote_reader.AS_TEXT")
PIECE_SCRIPT = Script("remote_reader.PIECE", AS_TEXT_SCRIPT + load(__file__, "read_wal"))
"""Arguments: WAL directory, file, number of the first byte (from 1), number of bytes. Read-only. Exit code 2: the file
is gone."""
PIECE_BYTES = 1024 * 1024
WAL_FILE_NAME = re.compile(r"[0-9a-f]{16}-[0-9a-f]{16}\.wal")
TIMEOUT = 60.0
NO_DIRECTORY = 3
"""The exit code of :data:`LIST_SCRIPT` for a missing directory."""


def command(script: str, *words: str) -> Command:
    """Return the read-only command for :data:`LIST_SCRIPT` or :data:`PIECE_SCRIPT`."""
    return Command(("sh", "-c", script, "runbook", *words), TIMEOUT, changes=False)


def first_index(path: str) -> int:
    """Return the entry with which a file of the log begins, from its name."""
    return int(path[-20:-4], 16)


class Unreadable(Exception):
    """A host's log or database cannot be read; the message says why."""


class Unanswered(Unreadable):
    """The host did not answer, or not in time."""


def require_output(result: Result | None, subject: str) -> str:
    """Return the output of a command. Raises Unreadable if it failed; the message quotes only errors, never output."""
    if result is None or result.unknown:
        raise Unanswered((result.err.strip() if result else "") or "the host did not answer")
    if not result.ok:
        kind = Unanswered if result.code == TIMED_OUT else Unreadable
        raise kind(f"{subject}: {replace(result, out='').tail()}")
    if CUT_MARK in result.out[-200:]:
        raise Unreadable(f"{subject}: the host's answer was too long")
    return result.out


def parse_sizes(result: Result, directory: str) -> dict[str, int]:
    """Parse the answer to :data:`LIST_SCRIPT`: bytes by file name. Raises Unreadable."""
    size_by_name = {}
    for line in require_output(result, directory).splitlines():
        size, _, name = line.partition(" ")
        if WAL_FILE_NAME.fullmatch(name) and size.isdecimal() and len(size) < 16:
            size_by_name[name] = int(size)
    return size_by_name


def decode_piece(text: str, subject: str, max_bytes: int = PIECE_BYTES) -> bytes:
    """Decode a piece of a file, at most ``max_bytes`` bytes. Raises Unreadable."""
    try:
        data = base64.b64decode(text.removeprefix("gzip:"), validate=True)
    except binascii.Error, ValueError:
        raise Unreadable(f"{subject}: the host's answer is not valid base64") from None
    if text.startswith("gzip:"):
        data = _unpack(data, subject, max_bytes + 1)
    if len(data) > max_bytes:
        raise Unreadable(f"{subject}: the host's answer has more data than requested")
    return data


def _unpack(packed: bytes, subject: str, max_bytes: int) -> bytes:
    """Decompress a host's answer, up to ``max_bytes``.

    Raises Unreadable if the answer is damaged or cut short, because that must not look like the end of the file.
    """
    unpacker = zlib.decompressobj(wbits=31)
    with contextlib.suppress(zlib.error):
        data = unpacker.decompress(packed, max_bytes)
        if unpacker.eof or len(data) == max_bytes:
            return data
    raise Unreadable(f"{subject}: the host's answer is damaged")
