"""Fetch files and snapshots from a host, as root. Nothing is written there.

Zeros at a file's end do not travel, nor do the blocks in the ``shared_copy``. The rest is compressed with zstd or gzip.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import time
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, TypeVar

from runbook.base import scratch
from runbook.base.shell import load
from runbook.base.text import listed
from runbook.base.waits import WAITS
from runbook.cluster.commands import script
from runbook.hosts import remote_command, remote_script
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.remote_command import new_nonce
from runbook.hosts.session import ExitedEarly, HostLost, Session
from runbook.hosts.upload import SourceError
from runbook.model.step import Command, Result
from runbook.stores.copying import progress, wire
from runbook.stores.copying.on_host import BLOCK
from runbook.stores.copying.shared_copy import Blocks
from runbook.stores.copying.wire import Failed

SEND = load(__file__, "send", "copying.SEND")
MEASURE = load(__file__, "measure", "copying.MEASURE")
LARGE = 4 * BLOCK
"""Bytes from which a file is kept for the next command, and a lost host is waited for."""
_TRAILER = 32
T = TypeVar("T")


@dataclass(frozen=True)
class HostFile:
    """A file on a host. After its first ``used`` bytes, it had only zeros. ``packed`` is their compressed size."""

    path: str
    size: int
    used: int
    packed: int = 0


@dataclass(frozen=True)
class AtHand:
    """Parts of a host's file that ``read(offset, length)`` has: each with its offset there, length, and offset here."""

    parts: Sequence[tuple[int, int, int]]
    read: Callable[[int, int], bytes]

    def by_block(self) -> dict[int, list[tuple[int, int, int]]]:
        """Return the parts by the offset of their block, cut at its ends, and with offsets within it."""
        found = defaultdict(list)
        for there, length, here in self.parts:
            for block in range(there - there % BLOCK, there + length, BLOCK):
                first = max(there, block)
                end = min(there + length, block + BLOCK)
                found[block].append((first - block, end - first, here + first - there))
        return found


class HostFiles:
    """One host, for one thread at a time. Methods raise SourceError, and OSError for this machine's disk."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._patient = False
        self._used: dict[str, int] = {}

    def ask(self, command: Command) -> Result:
        """Put a read-only question to the host. It raises nothing."""
        results = []

        def attempt() -> None:
            results.append(self._answer(command))
            if results[-1].unknown:
                raise SourceError

        with contextlib.suppress(SourceError):
            self._retried(attempt)
        return results[-1]

    def measure(self, paths: Sequence[str], packed: int = 0) -> list[HostFile]:
        """Look at these files. They are compressed on trial until that has given ``packed`` bytes in all."""
        words = [f"{self._used.get(path, 0)}:{path}" for path in paths]
        result = self.ask(script(MEASURE, str(packed), *words, timeout=120, changes=False))
        with contextlib.suppress(ValueError, TypeError):
            rows = zip(paths, result.out.splitlines(), strict=True)
            found = [HostFile(path, *map(int, row.split())) for path, row in rows]
            if result.ok and all(0 <= file.used <= file.size < 1 << 50 for file in found):
                self._used |= {file.path: file.used for file in found}
                return found
        why = result.err.strip() or "the host did not report its size"
        kind = SourceError if result.unknown else Failed
        raise kind(f"cannot read {listed(paths)} on {self._link.address.label}: {why}")

    def whole(
        self, path: str, at_hand: Callable[[HostFile], AtHand | None] = lambda _: None
    ) -> Generator[bytes, None, None]:
        """Yield all of a file, for a reader that needs no copy on this machine's disk."""
        (file,) = self.measure([path])
        yield from self.blocks(file, at_hand(file))
        for at in range(file.used, file.size, BLOCK):
            yield bytes(min(BLOCK, file.size - at))

    def download(self, path: str, out: IO[bytes]) -> HostFile:
        """Replace the content of ``out``, a file in ``scratch``, with that of the host's file."""
        (file,) = self.measure([path])
        self.copy(file, out)
        out.truncate(file.size)
        out.seek(file.size)
        return file

    def copy(self, file: HostFile, out: IO[bytes], at_hand: AtHand | None = None) -> None:
        """Replace the content of ``out`` with the used bytes of a file."""
        _make_room(out, file.used)
        with contextlib.closing(self.blocks(file, at_hand)) as blocks:
            for block in blocks:
                _write(block, out)

    def blocks(self, file: HostFile, at_hand: AtHand | None = None) -> Generator[bytes, None, None]:
        """Yield the used bytes of a file."""
        kept = self.kept(file.used)
        with progress.shown(self._link.address.name, file.used) as shown:
            reconnects = self._reconnecting(shown)
            while shown.came < file.used:
                try:
                    yield from self._rest(file, at_hand, kept, shown)
                except SourceError as error:
                    if not reconnects(error):
                        raise type(error)(f"cannot read {file.path} on {self._link.address.label}: {error}") from error

    def _rest(self, file: HostFile, at_hand: AtHand | None, kept: Blocks, shown: progress.Copy) -> Iterator[bytes]:
        first = shown.came
        parts = at_hand.by_block() if at_hand else {}
        blanks = {at: [part[:2] for part in own] for at, own in parts.items() if at >= first}
        words = ("file", file.path, str(first), str(file.used))
        with self._received(words, kept, blanks, python=bool(blanks or kept.names())) as data:
            for block in _blocks(data):
                if len(block) != min(BLOCK, file.used - shown.came):
                    break
                for at, length, here in parts.get(shown.came, ()):
                    block[at : at + length] = at_hand.read(here, length) if at_hand else b""
                kept.add(bytes(block))
                shown.reached(shown.came + len(block))
                yield bytes(block)
        if shown.came == first:
            raise Failed(f"only {first} of {file.used} bytes arrived")

    def snapshot(self, words: Sequence[str], size: int, out: IO[bytes]) -> bool:
        """Replace the content of ``out`` with the database of a running etcd. Return False if etcd gives none.

        ``words`` are etcd's address, CA, certificate and key. After a lost connection etcd begins a new snapshot, most
        of whose blocks are then in the shared copy.
        """
        _make_room(out, size)
        kept = self.kept(size)

        def attempt() -> bool:
            out.truncate(out.seek(0))
            digest = hashlib.sha256()
            last = b""
            try:
                with self._received(("snapshot", *words), kept, python=bool(kept.names())) as data:
                    for block in map(bytes, _blocks(data)):
                        _write(block, out)
                        kept.add(block)
                        shown.reached(out.tell())
                        digest.update((last + block)[:-_TRAILER])
                        last = (last + block)[-_TRAILER:]
            except SourceError:
                if shown.came:  # otherwise the silence may be etcd's own
                    raise
            out.truncate(out.seek(max(0, out.tell() - _TRAILER)))
            return last == digest.digest()

        with progress.shown(self._link.address.name, size) as shown:
            return self._retried(attempt, shown)

    def read(self, path: str, first: int, end: int) -> bytes:
        """Return a part of a file; less if the file ends before."""

        def attempt() -> bytes:
            found = bytearray()
            with self._received(("range", path, str(first), str(end)), Blocks()) as data:
                for piece in data:
                    found += piece
                    if len(found) > end - first:
                        raise Failed(f"{path}: the host's answer has more data than requested")
            return bytes(found)

        return self._retried(attempt)

    def task(self, name: str, *words: str, order: object = None, kept: Blocks | None = None) -> Iterator[list[Any]]:
        """Yield the rows of a task in ``on_host``. Raises NoPython if the host cannot run it."""
        rest = b""
        with self._received((name, *words), kept or Blocks(), order, python=True) as data:
            for piece in data:
                *lines, rest = (rest + piece).split(b"\n")
                try:
                    yield from map(json.loads, lines)
                except ValueError:
                    raise Failed("the host's answer is damaged") from None

    def kept(self, coming: int) -> Blocks:
        """Return the shared copy for a file of this size."""
        return Blocks(self._link.address.host, coming) if coming >= LARGE else Blocks()

    @contextlib.contextmanager
    def _received(
        self, words: Sequence[str], kept: Blocks, order: object = None, *, python: bool = False
    ) -> Iterator[Iterator[bytes]]:
        program = Path(__file__).with_name("on_host.py").read_text(encoding="utf-8") if python else ""
        given = (program, json.dumps(order, separators=(",", ":")), " ".join(kept.names()), *words)
        with contextlib.closing(self._output(given)) as pieces:
            yield wire.unpacked(pieces, kept.get)

    def _retried(self, attempt: Callable[[], T], shown: progress.Copy | None = None) -> T:
        reconnects = self._reconnecting(shown)
        while True:
            try:
                return attempt()
            except SourceError as error:
                if not reconnects(error):
                    raise

    def _reconnecting(self, shown: progress.Copy | None) -> Callable[[SourceError], bool]:
        """Return a function that prepares another attempt after an error, or else returns False.

        Once much data is at stake, the attempts go on until there was no progress for as long as a reboot takes.
        """
        furthest = -1
        until = 0.0
        if shown and shown.whole >= LARGE:
            self._patient = True

        def reconnects(error: SourceError) -> bool:
            nonlocal furthest, until
            if isinstance(error, Failed) or not self._patient:
                return False
            self._link.drop()
            if shown:
                shown.lost = True
            came = shown.came if shown else 0
            if came > furthest:
                furthest = came
                until = time.monotonic() + WAITS.lost_host
            else:
                time.sleep(WAITS.lost_host / 30)
            self._patient = time.monotonic() < until
            return self._patient

        return reconnects

    def _answer(self, command: Command) -> Result:
        return remote_command.ask(self._link, [command])[0]

    def _output(self, words: Sequence[str]) -> Generator[bytes, None, None]:
        return script_output(self._link, SEND, words)


def _blocks(data: Iterable[bytes]) -> Iterator[bytearray]:
    waiting = bytearray()
    for piece in data:
        waiting += piece
        while len(waiting) >= BLOCK:
            yield waiting[:BLOCK]
            del waiting[:BLOCK]
    if waiting:
        yield waiting


def _make_room(out: IO[bytes], size: int) -> None:
    out.truncate(out.seek(0))
    if size >= LARGE:
        scratch.require_room(scratch.place(), size)


def _write(block: bytes, out: IO[bytes]) -> None:
    with scratch.own_disk(scratch.place()):
        out.write(block)
        out.flush()


def script_output(link: Link, script: str, words: Sequence[str]) -> Generator[bytes, None, None]:
    """Yield blocks of output. The script first sends one frame, and waits for a line. Raises SourceError.

    A lost connection may look like the end, so the data itself must show that it is complete.
    """
    word = new_nonce()
    try:
        with Session(
            link, remote_script.shell_command(link.address.uses_sudo), word, remote_script.TAIL_BYTES
        ) as session:
            session.send_script(remote_script.streaming_script(word, words, script))
            session.next_frame(WAITS.shell_start)
            session.next_frame(WAITS.shell_start)
            session.send_script(b"go\n")
            yield from session.read_unframed(WAITS.stalled_upload)
    except (Unreachable, HostLost, ExitedEarly) as error:
        raise SourceError(f"{link.address.label}: {error}") from error
