"""Read a member's data directory, on its host or as a copy on this machine. Nothing is written there."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import shutil
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import IO, TypeVar
from urllib.parse import urlsplit

from runbook.base.shell import load
from runbook.cluster.clients import etcdctl
from runbook.hosts import remote_command
from runbook.hosts.address import Address
from runbook.hosts.connection import WINDOW, Link
from runbook.hosts.script_output import script_output
from runbook.hosts.upload import NodeFile, SourceTrouble
from runbook.model.step import Command, Result, Target
from runbook.snapshots import scripts
from runbook.snapshots.format.bolt import Database, NotBolt
from runbook.snapshots.format.reader import beside
from runbook.snapshots.recovery.rebuild import opened
from runbook.snapshots.wal import records, remote_reader
from runbook.snapshots.wal.entries import Entries
from runbook.snapshots.wal.reader import Reader
from runbook.snapshots.wal.remote_database import remote_database
from runbook.snapshots.wal.remote_reader import Unanswered, Unreadable
from runbook.snapshots.wal.summary import Log, Tail

STREAM = load(scripts.__file__, "stream_snapshot", "disks.STREAM")
BLOCK = 1 << 20
ATTEMPTS = 3
"""A running member changes its files while they are read."""
T = TypeVar("T")


class Disk(ABC):
    """One member's data. ``why`` says what could not be read, and ``silent`` that its host did not answer.

    ``applied`` and ``revision`` are the database's, 0 if unknown. They belong together only if ``settled``.
    """

    def __init__(self, name: str) -> None:
        self.name, self.why, self.silent = name, "", False
        self.applied, self.revision, self.settled = 0, 0, False
        self.compacted = 0
        self.log: Log | None = None
        self.entries = Entries()

    def read_position(self) -> None:
        """Read how far the database is."""
        for _ in range(ATTEMPTS):
            try:
                database = self._database()
                self.applied, self.revision = database.applied(), database.revision()
                self.compacted = database.compacted()
                self.settled, self.why = self._database().meta.txid == database.meta.txid, ""
            except NotBolt as error:
                self.why = f"the database {error}"
            except Unreadable as error:
                self.why, self.silent = str(error), isinstance(error, Unanswered)
                return
            if self.settled:
                return

    def read_log(self, after: int = 0) -> None:
        """Read the log, without files that end before the entry ``after``. Raises OSError for this machine's disk."""
        for _ in range(0 if self.silent else ATTEMPTS):
            try:
                names = sorted(self._wal_files())
                begun = [number for number, name in enumerate(names) if int(name[17:33], 16) <= after]
                self.log = self._read(names[max(begun, default=0) :])
                if self.log.tail is Tail.CORRUPT and not after:
                    after = self.applied  # the damage may be in a file that the database does not need any more
                if self.log.tail is not Tail.CORRUPT and max(self._wal_files(), default="") == names[-1]:
                    return
            except (Unreadable, SourceTrouble) as error:
                self.log, self.why, self.silent = None, str(error), isinstance(error, Unanswered)
                if self.silent:
                    return

    def _read(self, names: Sequence[str]) -> Log:
        self.entries.truncate(0)
        reader = Reader(sink=self.entries)
        for name in names:
            reader.begin(name)
            with contextlib.closing(self._wal(name)) as blocks:
                all(map(reader.feed, blocks))
            reader.finish()
        log = reader.log()
        if not log.last_index:
            raise Unreadable(log.why or "there is no write-ahead log")
        if log.tail is Tail.TORN and self._continues(log):
            return replace(log, tail=Tail.CORRUPT, why=f"{log.end.file} has a hole at byte {log.end.offset}")
        if log.last_index < self.applied:
            return replace(log, tail=Tail.CORRUPT, why=log.why or "the log ends before the database does")
        return log

    def _continues(self, log: Log) -> bool:
        """Return True if data follows the torn record. Then the record may have been synced, and damaged later."""
        header, position, used = b"", 0, 0
        for block in self._wal(log.end.file):
            header += block[max(0, log.end.offset - position) :][: records.HEADER - len(header)]
            used = position + filled if (filled := len(block.rstrip(b"\0"))) else used
            position += len(block)
        return used > log.end.offset + records.HEADER + int.from_bytes(header[:7], "little")

    def close(self) -> None:
        """Remove the copy of the log."""
        self.entries.close()

    def has_quorum(self) -> bool:
        """Return True if the member runs, and its cluster commits."""
        return False

    @abstractmethod
    def copy_database(self, out: IO[bytes]) -> None:
        """Write a consistent copy of the database. Raises Unreadable, SourceTrouble, NotBolt and OSError."""

    @abstractmethod
    def _database(self) -> Database: ...

    @abstractmethod
    def _wal_files(self) -> list[str]: ...

    @abstractmethod
    def _wal(self, name: str) -> Generator[bytes, None, None]: ...


class CopiedDisk(Disk):
    """A directory on this machine with ``member``. A separate WAL directory belongs in ``member/wal`` or ``wal``."""

    def __init__(self, directory: Path, name: str = "") -> None:
        super().__init__(name or str(directory))
        self._file = directory / "member/snap/db"
        self._logs = directory / ("wal" if (directory / "wal").is_dir() else "member/wal")

    def copy_database(self, out: IO[bytes]) -> None:
        """See :class:`Disk`."""
        with self._file.open("rb") as file:
            shutil.copyfileobj(file, out, BLOCK)
        out.flush()
        if opened(out).meta.txid != self._database().meta.txid:
            raise Unreadable(f"a running etcd writes to {self._file}")

    def _database(self) -> Database:
        def read(offset: int, length: int) -> bytes:
            with self._file.open("rb") as file:
                file.seek(offset)
                return file.read(length)

        try:
            return Database(read, self._file.stat().st_size)
        except OSError as error:
            raise Unreadable(f"{self._file}: {error.strerror}") from error

    def _wal_files(self) -> list[str]:
        return [path.name for path in self._logs.glob("*.wal") if remote_reader.NAME.fullmatch(path.name)]

    def _wal(self, name: str) -> Generator[bytes, None, None]:
        with (self._logs / name).open("rb") as file:
            while block := file.read(BLOCK):
                yield block


class HostDisk(Disk):
    """A node's data directory, over its own SSH connection, with at most ``window`` bytes in flight."""

    def __init__(self, n: Target, window: int = WINDOW) -> None:
        super().__init__(n.name)
        self._target, self._paths, self._no_quorum = n, n.node.paths, False
        self._link = Link(Address.to(n.name, n.node.host, n.node.ssh), window)
        self._logs = self._paths.wal_dir or f"{self._paths.data_dir}/member/wal"

    def close(self) -> None:
        """Also drop the connection."""
        self._link.drop()
        super().close()

    def has_quorum(self) -> bool:
        """A linearizable read needs quorum. Unlike `endpoint health`, it also works during an alarm."""
        self._no_quorum = not self._ask(etcdctl(self._target, "get", "health", "--keys-only", timeout=4, early=True)).ok
        return not self._no_quorum

    def download(self, path: str, out: IO[bytes]) -> None:
        """Replace the content of ``out`` with a file of the host. Raises SourceTrouble and OSError."""
        out.truncate(out.seek(0))
        out.writelines(self._blocks(path))
        out.flush()

    def copy_database(self, out: IO[bytes]) -> None:
        """Ask a running etcd, or copy the file, which is consistent if nothing was committed meanwhile.

        Without quorum the file comes first: a member that started without quorum accepts a request, but never answers.
        """
        ways = (self._copied, self._streamed) if self._no_quorum else (self._streamed, self._copied)
        if not any(way(out) for way in ways):
            raise Unreadable("etcd writes to its database, and gives no snapshot; use a snapshot with until=")

    def _copied(self, out: IO[bytes]) -> bool:
        for _ in range(ATTEMPTS):
            self.download(f"{self._paths.data_dir}/member/snap/db", out)
            if opened(out).meta.txid == self._database().meta.txid:
                return True
        return False

    def _streamed(self, out: IO[bytes]) -> bool:
        """The last message of the stream is the SHA-256 of all others."""
        paths, address = self._paths, urlsplit(self._target.node.client_urls[0]).netloc
        digest, rest = hashlib.sha256(), b""
        words = (address, paths.etcd_ca, paths.etcd_cert, paths.etcd_key)
        out.truncate(out.seek(0))
        with (
            contextlib.suppress(ValueError, KeyError, TypeError, SourceTrouble),
            contextlib.closing(script_output(self._link, STREAM, words)) as blocks,
        ):
            for block in blocks:
                *lines, rest = (rest + block).split(b"\n")
                for line in (line for line in lines if line.startswith(b"{")):
                    blob = base64.b64decode(json.loads(line)["result"]["blob"])
                    if blob == digest.digest():
                        out.flush()
                        return True
                    digest.update(blob)
                    out.write(blob)
        return False

    def _ask(self, command: Command) -> Result:
        return remote_command.ask(self._link, [command])[0]

    def _database(self) -> Database:
        return remote_database(self._ask, self._paths.data_dir)

    def _wal_files(self) -> list[str]:
        command = Command(("sh", "-c", remote_reader.LIST, "runbook", self._logs), changes=False)
        return list(remote_reader.sizes(self._ask(command), self._logs))

    def _wal(self, name: str) -> Generator[bytes, None, None]:
        return self._blocks(f"{self._logs}/{name}")

    def _blocks(self, path: str) -> Generator[bytes, None, None]:
        with contextlib.closing(NodeFile(self._link, path)) as file:
            file.open()
            yield from file.chunks(BLOCK)


def in_parallel(disks: Sequence[Disk], work: Callable[[Disk], T]) -> list[T]:
    """Return the result for each disk."""
    return [future.result() for future in [beside(partial(work, disk)) for disk in disks]]


@contextlib.contextmanager
def host_disks(nodes: Sequence[Target], window: int = WINDOW) -> Iterator[list[HostDisk]]:
    """Yield the disks of these nodes, with the positions of their databases."""
    with contextlib.ExitStack() as held:
        disks = [held.enter_context(contextlib.closing(HostDisk(n, window))) for n in nodes]
        in_parallel(disks, Disk.read_position)
        yield disks
