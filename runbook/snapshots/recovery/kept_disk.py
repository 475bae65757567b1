"""Read the data that a run has set aside, over the run's own sessions. Nothing is written on the host."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Generator, Iterable, Sequence
from typing import IO

from runbook.cluster.identity import BY_KUBEADM, Setup
from runbook.hosts.upload import SourceTrouble
from runbook.model.step import Command, Result
from runbook.model.transport import Hosts
from runbook.snapshots import scratch
from runbook.snapshots.copying.host_files import LARGE, AtHand, HostFile, HostFiles
from runbook.snapshots.copying.wire import Failed
from runbook.snapshots.format.bolt import Database
from runbook.snapshots.recovery.disks import Disk
from runbook.snapshots.recovery.stored_values import StoredValues
from runbook.snapshots.wal import remote_database, remote_reader
from runbook.snapshots.wal.remote_reader import AT_ONCE, STRIDE, Unanswered

_ONE_FILE = 100_000_000
"""Bytes. A larger log has a full file; a single one may be almost only zeros."""


class KeptDisk(Disk):
    """A directory with ``member``, and one with the log. No etcd runs on them, so they do not change."""

    log_is_local = False
    parallel = False  # the run's sessions belong to the engine's thread

    def __init__(self, hosts: Hosts, name: str, directory: str, logs: str, setup: Setup = BY_KUBEADM) -> None:
        super().__init__(name)
        self.setup = setup
        self._hosts, self._snap, self._logs = hosts, f"{directory}/member/snap", logs
        self.files: HostFiles | None = None
        """A second connection to the host, over which large data comes compressed."""
        self.values: StoredValues | None = None
        self._is_large, self._is_at_hand = False, False

    def is_at_hand(self) -> bool:
        """See :class:`Disk`."""
        return self._is_at_hand

    def lend_values(self, out: IO[bytes]) -> None:
        """Copy the database for the values of the logs. Raises OSError unless that leaves room for all else."""
        scratch.require_room(scratch.place(), 5 * self._database().meta.size)
        self.copy_database(out)
        self._is_at_hand = True

    def _stored(self, file: HostFile) -> AtHand | None:
        with contextlib.suppress(OSError):
            if self.values and self.files:
                return self.values.in_log(self.files, file)
        return None

    def read_log(self, after: int = 0) -> None:
        """Read all files, as the etcd that makes the rollback's snapshot will."""
        super().read_log(-1)

    def copy_database(self, out: IO[bytes]) -> None:
        """See :class:`Disk`."""
        out.truncate(out.seek(0))
        path, size = f"{self._snap}/{self._file}", self._database().meta.size
        out.writelines(
            _answered(self.files.whole(path))
            if self.files and self._is_large
            else self._pieces(
                lambda at: remote_database.piece_command(path, at, STRIDE),
                lambda result: remote_database.parsed_piece(result, STRIDE)[1],
                size,
            )
        )
        out.flush()

    def _database(self) -> Database:
        database = remote_database.remote_database(lambda ask: self._ask([ask])[0], f"{self._snap}/{self._file}")
        self._is_large = self._is_large or database.meta.size >= LARGE
        return database

    def _wal_files(self) -> list[str]:
        sizes = remote_reader.sizes(self._ask([remote_reader.command(remote_reader.LIST, self._logs)])[0], self._logs)
        self._is_large = self._is_large or sum(sizes.values()) > _ONE_FILE
        return sorted(sizes)[-remote_reader.MOST_FILES :]

    def _wal(self, name: str) -> Generator[bytes, None, None]:
        path = f"{self._logs}/{name}"
        if self.files and self._is_large:
            return _answered(self.files.whole(path, self._stored))
        return self._pieces(
            lambda at: remote_reader.command(remote_reader.PIECE, self._logs, name, str(at + 1), str(STRIDE)),
            lambda result: remote_reader.piece(remote_reader.checked(result, path), path),
            remote_reader.MOST_BYTES // remote_reader.MOST_FILES,
        )

    def _pieces(
        self, command: Callable[[int], Command], parse: Callable[[Result], bytes], most: int
    ) -> Generator[bytes, None, None]:
        """Yield a file up to ``most`` bytes. The first request is small, because many files are."""
        offsets, count = range(0, most, STRIDE), 1
        while offsets:
            for result in self._ask(map(command, offsets[:count])):
                yield (data := parse(result))
                if len(data) < STRIDE:
                    return
            offsets, count = offsets[count:], AT_ONCE

    def _ask(self, commands: Iterable[Command]) -> Sequence[Result]:
        asked = list(commands)
        results = self._hosts.ask({self.name: asked}).get(self.name, ())
        return [*results, *[Result(None)] * (len(asked) - len(results))]


def read_kept_logs(disks: Sequence[KeptDisk]) -> None:
    """Read all logs, for a caller that then copies a database. The positions were read. Raises OSError."""
    with contextlib.closing(StoredValues(max(disks, key=lambda disk: disk.applied).lend_values)) as values:
        for disk in disks:
            disk.values = values
            disk.read_log()
            disk.values = None


def _answered(blocks: Generator[bytes, None, None]) -> Generator[bytes, None, None]:
    """A lost host must not count as unusable data: the rollback would go on with an older member's."""
    try:
        yield from blocks
    except Failed:
        raise
    except SourceTrouble as error:
        raise Unanswered(str(error)) from error
