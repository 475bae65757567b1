"""Fetch files and snapshots from a host, as root. Nothing is written there.

Zeros at a file's end do not travel, nor do the blocks in the ``shared_copy``. The rest is compressed with zstd or gzip.
"""

import contextlib
import hashlib
import json
import time
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from runbook.base import scratch
from runbook.base.shell import load
from runbook.base.text import listed
from runbook.base.waits import WAITS
from runbook.hosts import remote_command, remote_script
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.programs.commands import script
from runbook.hosts.remote_command import new_nonce
from runbook.hosts.session import ExitedEarly, HostLost, Session
from runbook.hosts.upload import SourceError
from runbook.plan.step import Command, Result
from runbook.snapshots.stores.copying import progress, wire
from runbook.snapshots.stores.copying.on_host import BLOCK
from runbook.snapshots.stores.copying.shared_copy import Blocks
from runbook.snapshots.stores.copying.wire import CannotSend

SEND_SCRIPT = load(__file__, "send", "copying.SEND")
MEASURE_SCRIPT = load(__file__, "measure", "copying.MEASURE")
LARGE_FILE_BYTES = 4 * BLOCK
"""Bytes from which a file is kept for the next command, and a lost host is waited for."""
_TRAILER_BYTES = 32


@dataclass(frozen=True)
class HostFile:
    """A file on a host.

    After its first ``used`` bytes, it had only zeros. ``compressed_size`` is their compressed size.
    """

    path: str
    size: int
    used: int
    compressed_size: int = 0


@dataclass(frozen=True)
class LocalParts:
    """Parts of a host's file that ``read(offset, length)`` has: each with its offset there, length, and offset here."""

    parts: Sequence[tuple[int, int, int]]
    read: Callable[[int, int], bytes]

    def by_block(self) -> dict[int, list[tuple[int, int, int]]]:
        """Return the parts by the offset of their block, cut at its ends, and with offsets within it."""
        by_offset = defaultdict(list)
        for remote_offset, length, local_offset in self.parts:
            for block in range(remote_offset - remote_offset % BLOCK, remote_offset + length, BLOCK):
                first = max(remote_offset, block)
                end = min(remote_offset + length, block + BLOCK)
                by_offset[block].append((first - block, end - first, local_offset + first - remote_offset))
        return by_offset


class HostFiles:
    """One host, for one thread at a time. Methods raise SourceError, and OSError for this machine's disk."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._waits_for_host = False
        self._used: dict[str, int] = {}

    def ask(self, command: Command) -> Result:
        """Put a read-only question to the host. It raises nothing."""
        results = []

        def attempt() -> None:
            results.append(self._answer(command))
            if results[-1].unknown:
                raise SourceError

        with contextlib.suppress(SourceError):
            self._retry(attempt)
        return results[-1]

    def measure(self, paths: Sequence[str], packed: int = 0) -> list[HostFile]:
        """Return the size and the used bytes of each of these files on the host.

        The files are compressed on trial until that has given ``packed`` bytes in all.
        """
        arguments = [f"{self._used.get(path, 0)}:{path}" for path in paths]
        result = self.ask(script(MEASURE_SCRIPT, str(packed), *arguments, timeout=120, changes=False))
        with contextlib.suppress(ValueError, TypeError):
            rows = zip(paths, result.out.splitlines(), strict=True)
            files = [HostFile(path, *map(int, row.split())) for path, row in rows]
            if result.ok and all(0 <= file.used <= file.size < 1 << 50 for file in files):
                self._used |= {file.path: file.used for file in files}
                return files
        why = result.err.strip() or "the host did not report its size"
        error_class = SourceError if result.unknown else CannotSend
        raise error_class(f"cannot read {listed(paths)} on {self._link.address.label}: {why}")

    def read_whole(
        self, path: str, local_parts: Callable[[HostFile], LocalParts | None] = lambda _: None
    ) -> Generator[bytes]:
        """Yield all of a file, for a reader that needs no copy on this machine's disk."""
        (file,) = self.measure([path])
        yield from self.blocks(file, local_parts(file))
        for offset in range(file.used, file.size, BLOCK):
            yield bytes(min(BLOCK, file.size - offset))

    def download(self, path: str, out: IO[bytes]) -> HostFile:
        """Replace the content of ``out``, a file in ``scratch``, with that of the host's file."""
        (file,) = self.measure([path])
        self.copy(file, out)
        out.truncate(file.size)
        out.seek(file.size)
        return file

    def copy(self, file: HostFile, out: IO[bytes], local_parts: LocalParts | None = None) -> None:
        """Replace the content of ``out`` with the used bytes of a file."""
        _make_room(out, file.used)
        with contextlib.closing(self.blocks(file, local_parts)) as blocks:
            for block in blocks:
                _write(block, out)

    def blocks(self, file: HostFile, local_parts: LocalParts | None = None) -> Generator[bytes]:
        """Yield the used bytes of a file."""
        kept = self.kept_blocks(file.used)
        with progress.track(self._link.address.name, file.used) as transfer:
            reconnect = self._make_reconnector(transfer)
            while transfer.received < file.used:
                try:
                    yield from self._fetch_rest(file, local_parts, kept, transfer)
                except SourceError as error:
                    if not reconnect(error):
                        raise type(error)(f"cannot read {file.path} on {self._link.address.label}: {error}") from error

    def _fetch_rest(
        self, file: HostFile, local_parts: LocalParts | None, kept: Blocks, transfer: progress.Transfer
    ) -> Iterator[bytes]:
        first = transfer.received
        parts = local_parts.by_block() if local_parts else {}
        blanks = {
            offset: [part[:2] for part in block_parts] for offset, block_parts in parts.items() if offset >= first
        }
        arguments = ("file", file.path, str(first), str(file.used))
        with self._receive(arguments, kept, blanks, python=bool(blanks or kept.names())) as data:
            for block in _split_into_blocks(data):
                if len(block) != min(BLOCK, file.used - transfer.received):
                    break
                for offset, length, local_offset in parts.get(transfer.received, ()):
                    block[offset : offset + length] = local_parts.read(local_offset, length) if local_parts else b""
                kept.add(bytes(block))
                transfer.advance_to(transfer.received + len(block))
                yield bytes(block)
        if transfer.received == first:
            raise CannotSend(f"only {first} of {file.used} bytes arrived")

    def snapshot(self, arguments: Sequence[str], size: int, out: IO[bytes]) -> bool:
        """Replace the content of ``out`` with the database of a running etcd. Return False if etcd gives none.

        ``arguments`` are etcd's address, CA, certificate and key. After a lost connection etcd begins a new snapshot,
        most of whose blocks are then in the shared copy.
        """
        _make_room(out, size)
        kept = self.kept_blocks(size)

        def attempt() -> bool:
            out.seek(0)
            out.truncate(0)
            digest = hashlib.sha256()
            last = b""
            try:
                with self._receive(("snapshot", *arguments), kept, python=bool(kept.names())) as data:
                    for block in map(bytes, _split_into_blocks(data)):
                        _write(block, out)
                        kept.add(block)
                        transfer.advance_to(out.tell())
                        digest.update((last + block)[:-_TRAILER_BYTES])
                        last = (last + block)[-_TRAILER_BYTES:]
            except SourceError:
                if transfer.received:  # otherwise the silence may be etcd's own
                    raise
            out.truncate(out.seek(max(0, out.tell() - _TRAILER_BYTES)))
            return last == digest.digest()

        with progress.track(self._link.address.name, size) as transfer:
            return self._retry(attempt, transfer)

    def read(self, path: str, first: int, end: int) -> bytes:
        """Return a part of a file; less if the file ends before."""

        def attempt() -> bytes:
            content = bytearray()
            with self._receive(("range", path, str(first), str(end)), Blocks()) as data:
                for piece in data:
                    content += piece
                    if len(content) > end - first:
                        raise CannotSend(f"{path}: the host's answer has more data than requested")
            return bytes(content)

        return self._retry(attempt)

    def run_task(
        self, name: str, *arguments: str, order: object = None, kept: Blocks | None = None
    ) -> Iterator[list[Any]]:
        """Yield the rows of a task in ``on_host``. Raises NoPython if the host cannot run it."""
        rest = b""
        with self._receive((name, *arguments), kept or Blocks(), order, python=True) as data:
            for piece in data:
                *lines, rest = (rest + piece).split(b"\n")
                try:
                    yield from map(json.loads, lines)
                except ValueError:
                    raise CannotSend("the host's answer is damaged") from None

    def kept_blocks(self, size: int) -> Blocks:
        """Return the shared copy for a file of this size."""
        return Blocks(self._link.address.host, size) if size >= LARGE_FILE_BYTES else Blocks()

    @contextlib.contextmanager
    def _receive(
        self, arguments: Sequence[str], kept: Blocks, order: object = None, *, python: bool = False
    ) -> Iterator[Iterator[bytes]]:
        program = Path(__file__).with_name("on_host.py").read_text(encoding="utf-8") if python else ""
        script_arguments = (program, json.dumps(order, separators=(",", ":")), " ".join(kept.names()), *arguments)
        with contextlib.closing(self._output(script_arguments)) as pieces:
            yield wire.unpack(pieces, kept.get)

    def _retry[T](self, attempt: Callable[[], T], transfer: progress.Transfer | None = None) -> T:
        reconnect = self._make_reconnector(transfer)
        while True:
            try:
                return attempt()
            except SourceError as error:
                if not reconnect(error):
                    raise

    def _make_reconnector(self, transfer: progress.Transfer | None) -> Callable[[SourceError], bool]:
        """Return a function that prepares another attempt after an error, or else returns False.

        Once much data is at stake, the attempts go on until there was no progress for as long as a reboot takes.
        """
        furthest = -1
        until = 0.0
        if transfer and transfer.total >= LARGE_FILE_BYTES:
            self._waits_for_host = True

        def reconnect(error: SourceError) -> bool:
            nonlocal furthest, until
            if isinstance(error, CannotSend) or not self._waits_for_host:
                return False
            self._link.drop()
            if transfer:
                transfer.is_disconnected = True
            received = transfer.received if transfer else 0
            if received > furthest:
                furthest = received
                until = time.monotonic() + WAITS.lost_host
            else:
                time.sleep(WAITS.lost_host / 30)
            self._waits_for_host = time.monotonic() < until
            return self._waits_for_host

        return reconnect

    def _answer(self, command: Command) -> Result:
        return remote_command.ask(self._link, [command])[0]

    def _output(self, arguments: Sequence[str]) -> Generator[bytes]:
        return script_output(self._link, SEND_SCRIPT, arguments)


def _split_into_blocks(data: Iterable[bytes]) -> Iterator[bytearray]:
    waiting = bytearray()
    for piece in data:
        waiting += piece
        while len(waiting) >= BLOCK:
            yield waiting[:BLOCK]
            del waiting[:BLOCK]
    if waiting:
        yield waiting


def _make_room(out: IO[bytes], size: int) -> None:
    out.seek(0)
    out.truncate(0)
    if size >= LARGE_FILE_BYTES:
        scratch.require_room(scratch.directory(), size)


def _write(block: bytes, out: IO[bytes]) -> None:
    with scratch.naming_local_errors(scratch.directory()):
        out.write(block)
        out.flush()


def script_output(link: Link, script: str, arguments: Sequence[str]) -> Generator[bytes]:
    """Yield blocks of output. Raises SourceError.

    The script first sends one frame, and waits for a line. It then runs one command with ``encrypted``.
    A lost connection may look like the end, so the data itself must show that it is complete.
    """
    nonce = new_nonce()
    try:
        with Session(
            link, remote_script.shell_command(link.address.uses_sudo), nonce, remote_script.TAIL_BYTES
        ) as session:
            session.send_script(remote_script.streaming_script(nonce, arguments, script))
            session.next_frame(WAITS.shell_start)
            session.next_frame(WAITS.shell_start)
            session.send_script(b"go\n")
            yield from session.read_unframed(WAITS.stalled_upload)
    except (Unreachable, HostLost, ExitedEarly) as error:
        raise SourceError(f"{link.address.label}: {error}") from error
