"""How the bytes of a member's files get here: a listing, and byte ranges. ``disks`` has all rules about them."""

import contextlib
from abc import ABC, abstractmethod
from collections.abc import Generator, Iterable, Iterator, Sequence
from pathlib import Path
from typing import IO

from runbook.base import scratch
from runbook.hosts.upload import SourceError
from runbook.plan.step import Command, Result
from runbook.plan.transport import Hosts
from runbook.snapshots.etcd_files.format.bolt import Database
from runbook.snapshots.members import remote_database, remote_reader
from runbook.snapshots.members.recovery.stored_values import StoredValues
from runbook.snapshots.members.remote_reader import PIECE_BYTES, Unanswered, Unreadable
from runbook.snapshots.stores.copying.host_files import HostFile, HostFiles
from runbook.snapshots.stores.copying.on_host import BLOCK
from runbook.snapshots.stores.copying.wire import CannotSend

PIECES_PER_ROUND_TRIP = 4
"""Pieces in one round trip."""
MAX_FILE_BYTES = 16 << 30
"""Of one file. That is twice etcd's largest quota."""


class ByteSource(ABC):
    """The methods raise Unreadable and SourceError, and OSError for this machine's disk."""

    allows_threads = True
    """Whether it may be read in another thread."""
    sends_zeros = False
    """Whether the zeros that etcd preallocates would have to travel."""

    @abstractmethod
    def list_wal_files(self, directory: str) -> dict[str, int]:
        """Return the size of each file of a log, by its name."""

    @abstractmethod
    def read(self, path: str, offset: int, length: int) -> bytes:
        """Return a short part of a file; less if the file ends before."""

    @abstractmethod
    def read_blocks(self, path: str) -> Generator[bytes]:
        """Yield all of a file."""

    @abstractmethod
    def open_database(self, path: str) -> Database:
        """Open a database, whose pages are read when they are needed. Also raises NotBolt."""

    def cache_reads(self) -> contextlib.AbstractContextManager[None]:
        """Return a context in which a file that is read again need not travel again."""
        return contextlib.nullcontext()


def is_host_lost(error: Exception) -> bool:
    """Return True if the host was lost. That must not count as unusable data, or an older member's would be taken."""
    return isinstance(error, Unanswered | SourceError) and not isinstance(error, CannotSend)


class LocalSource(ByteSource):
    """Local files."""

    def list_wal_files(self, directory: str) -> dict[str, int]:
        """Return the size of each WAL file in a local directory, by its name."""
        sizes = {}
        for path in Path(directory).glob("*.wal"):
            if remote_reader.WAL_FILE_NAME.fullmatch(path.name):
                with contextlib.suppress(FileNotFoundError):  # a running etcd removes old files
                    sizes[path.name] = path.stat().st_size
        return sizes

    def read(self, path: str, offset: int, length: int) -> bytes:
        """Return a part of a local file. The part is shorter if the file ends before it does."""
        with Path(path).open("rb") as file:
            file.seek(offset)
            return file.read(length)

    def read_blocks(self, path: str) -> Generator[bytes]:
        """Yield all of a local file, block by block."""
        with Path(path).open("rb") as file:
            while block := file.read(BLOCK):
                yield block

    def open_database(self, path: str) -> Database:
        """Open a local database, whose pages are read when they are needed. Raises Unreadable and NotBolt."""
        try:
            return Database(lambda offset, length: self.read(path, offset, length), Path(path).stat().st_size)
        except OSError as error:
            raise Unreadable(f"{path}: {error.strerror}") from error


class _RemoteSource(ByteSource):
    @abstractmethod
    def _ask(self, command: Command) -> Result: ...

    def list_wal_files(self, directory: str) -> dict[str, int]:
        return remote_reader.parse_sizes(
            self._ask(remote_reader.command(remote_reader.LIST_SCRIPT, directory)), directory
        )

    def read(self, path: str, offset: int, length: int) -> bytes:
        answer = self._ask(remote_database.piece_command(path, offset, length))
        return remote_database.parse_piece(answer, length, path)[1]

    def open_database(self, path: str) -> Database:
        return remote_database.open_remote_database(self._ask, path)


class CommandSource(_RemoteSource):
    """Pieces in the answers to a run's own questions. That needs no further login, and no room on this machine."""

    allows_threads = False  # the run's sessions belong to the engine's thread
    sends_zeros = True

    def __init__(self, hosts: Hosts, name: str) -> None:
        self._hosts, self._name = hosts, name

    def read_blocks(self, path: str) -> Generator[bytes]:
        """Yield all of a file on the host, piece by piece. The first request is small, because many files are small."""
        offsets, count = range(0, MAX_FILE_BYTES, PIECE_BYTES), 1
        while offsets:
            for answer in self._ask_all(
                remote_database.piece_command(path, offset, PIECE_BYTES) for offset in offsets[:count]
            ):
                _, data = remote_database.parse_piece(answer, PIECE_BYTES, path)
                yield data
                if len(data) < PIECE_BYTES:
                    return
            offsets, count = offsets[count:], PIECES_PER_ROUND_TRIP
        raise Unreadable(f"{path} has more than {MAX_FILE_BYTES} bytes")

    def _ask(self, command: Command) -> Result:
        return self._ask_all([command])[0]

    def _ask_all(self, commands: Iterable[Command]) -> Sequence[Result]:
        asked = list(commands)
        results = self._hosts.ask({self._name: asked}).get(self._name, ())
        return [*results, *[Result(None)] * (len(asked) - len(results))]


class StreamedSource(_RemoteSource):
    """Compressed, over a connection of its own. The ``values`` that a database has already do not travel."""

    def __init__(self, files: HostFiles) -> None:
        self.values: StoredValues | None = None
        self._files = files
        self._copy: IO[bytes] | None = None
        self._copied: HostFile | None = None

    @contextlib.contextmanager
    def cache_reads(self) -> Iterator[None]:
        """Keep a copy of the file that was read last."""
        try:
            with scratch.create_spooled_file() as self._copy:
                yield
        finally:
            self._copy = self._copied = None

    def read(self, path: str, offset: int, length: int) -> bytes:
        """Return a part of a file, from the local copy if that file was copied, and otherwise from the host."""
        if not (self._copy and self._copied and self._copied.path == path):
            return super().read(path, offset, length)
        self._copy.seek(offset)
        return self._copy.read(length).ljust(min(length, self._copied.size - offset), b"\0")

    def read_blocks(self, path: str) -> Generator[bytes]:
        """Yield all of a file. If this source keeps a local copy, copy the file first and read it from there."""
        if not self._copy:
            yield from self._files.read_whole(path)
            return
        if not self._copied or self._copied.path != path:
            (file,) = self._files.measure([path])
            self._files.copy(file, self._copy, self.values.find_in_log(self._files, file) if self.values else None)
            self._copied = file
        for offset in range(0, self._copied.size, BLOCK):
            yield self.read(path, offset, BLOCK)

    def _ask(self, command: Command) -> Result:
        return self._files.ask(command)
