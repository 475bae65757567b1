"""Fetch small files from hosts in pieces. A host may answer anything, so every size and number is limited."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from runbook.base.shell import load
from runbook.base.untrusted import CUT_MARK, decode_base64
from runbook.hosts import scripts
from runbook.plan.step import Command, Result
from runbook.plan.transport import Hosts

PIECE = load(scripts.__file__, "read_piece", "small_files.PIECE")
"""Arguments: run directory, file, first byte, number of bytes. Read-only. The size of one answer is limited."""
SIZE = load(scripts.__file__, "file_size", "small_files.SIZE")
"""Arguments: run directory, file. Read-only. Prints the file's size, or nothing if the file does not exist."""
PIECE_BYTES = 1024 * 1024
MAX_BYTES = 16 * 1024 * 1024
"""More than any journal or plan has."""
READ_TIMEOUT = 60.0
_NUMBER = re.compile("[0-9]{1,15}")


@dataclass(frozen=True)
class RemoteFile:
    """A file in a directory on a host, with its size as reported by the host."""

    directory: str
    name: str
    size: str


def parse_number(text: str) -> int | None:
    """Parse a decimal number from a host; None if it is invalid or implausibly large."""
    return int(text) if _NUMBER.fullmatch(text) else None


def why_unusable(result: Result) -> str | None:
    """Return the reason why an answer cannot be used; None if it can."""
    if not result.ok:
        return result.tail()
    return "the host's answer was too long, and was cut off" if CUT_MARK in result.out else None


def fetch_file(hosts: Hosts, dirs: Mapping[str, str], name: str) -> dict[str, bytes | None]:
    """Return the contents of that file in each host's directory; None if it does not exist.

    A host without a valid answer is left out.
    """
    queries = {
        host: [Command(("sh", "-c", SIZE, "runbook", directory, name), READ_TIMEOUT, changes=False)]
        for host, directory in dirs.items()
    }
    answers = hosts.ask(queries) if queries else {}
    contents: dict[str, bytes | None] = {}
    existing_files = {}
    for host, results in answers.items():
        if why_unusable(results[0]):
            continue
        if size := results[0].out.strip():
            existing_files[host] = [RemoteFile(dirs[host], name, size)]
        else:
            contents[host] = None
    for host, host_files in fetch_files(hosts, existing_files).items():
        if not isinstance(host_files, str):
            contents[host] = host_files[name]
    return contents


def fetch_files(hosts: Hosts, files_by_host: Mapping[str, Sequence[RemoteFile]]) -> dict[str, dict[str, bytes] | str]:
    """Return the contents of each host's files, by name; or a string with the reason why they could not be read."""
    contents: dict[str, dict[str, bytes] | str] = {}
    pieces = {}
    for host, host_files in files_by_host.items():
        if reason := next(filter(None, map(_why_too_large, host_files)), None):
            contents[host] = reason
        else:
            pieces[host] = [piece for file in host_files for piece in _piece_commands(file)]
    queries = {host: [command for _, command in host_pieces] for host, host_pieces in pieces.items() if host_pieces}
    answers = hosts.ask(queries) if queries else {}
    for host, host_pieces in pieces.items():
        names = [name for name, _ in host_pieces]
        contents[host] = _join_pieces(names, answers.get(host, ()))
    return contents


def _why_too_large(file: RemoteFile) -> str | None:
    size = parse_number(file.size)
    if size is not None and size <= MAX_BYTES:
        return None
    return f"{file.name} is too large: it has {file.size[:20]!r} bytes, and runbook reads at most {MAX_BYTES:,}"


def _piece_commands(file: RemoteFile) -> list[tuple[str, Command]]:
    size = parse_number(file.size) or 0
    argv = ("sh", "-c", PIECE, "runbook", file.directory, file.name)
    starts = range(1, max(2, size + 1), PIECE_BYTES)
    return [
        (file.name, Command((*argv, str(start), str(PIECE_BYTES)), READ_TIMEOUT, changes=False)) for start in starts
    ]


def _join_pieces(names: Sequence[str], answers: Sequence[Result]) -> dict[str, bytes] | str:
    contents: dict[str, bytes] = {}
    for name, result in zip(names, answers, strict=False):
        data = decode_base64(result.out)
        if (reason := why_unusable(result)) or data is None or len(data) > PIECE_BYTES:
            return f"cannot read all of {name}: {reason or 'the host sent invalid data'}"
        contents[name] = contents.get(name, b"") + data
    return contents
