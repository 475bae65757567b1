"""Take the large values of a log from a database that has to be copied anyway, so that they do not travel twice.

A value is taken only if it has the checksum that the host has found in the log, and the log's own checksums then
confirm it. So the log is as independent of the database as if all of it had been sent.
"""

import contextlib
import itertools
import os
import threading
from collections.abc import Callable
from typing import IO

from runbook.base import scratch
from runbook.hosts.upload import SourceError
from runbook.snapshots.etcd_files.wal.records import MAX_RECORD_BYTES
from runbook.snapshots.members.recovery.keyspace import KeyChange
from runbook.snapshots.members.recovery.rebuild import open_database
from runbook.snapshots.members.remote_reader import Unreadable
from runbook.snapshots.stores.copying.host_files import LARGE_FILE_BYTES, HostFile, HostFiles, LocalParts
from runbook.snapshots.stores.copying.on_host import LARGE_VALUE, value_name

MAX_VALUES = 400_000
"""Values that are looked at. The five files that etcd keeps of its log have room for fewer."""


class StoredValues:
    """``copy`` writes the database into a file. It is called once, for the first log that has many values to send."""

    def __init__(self, copy: Callable[[IO[bytes]], None]) -> None:
        self._copy, self._lock = copy, threading.Lock()
        self._database: IO[bytes] | None = None
        self._offsets: dict[int, int] = {}

    def close(self) -> None:
        """Remove the database."""
        self._offsets = {}
        if self._database:
            self._database.close()

    def find_in_log(self, host: HostFiles, file: HostFile) -> LocalParts | None:
        """Return the parts of a log's file that need not be sent; None if all must be. Raises OSError."""
        kept = host.kept_blocks(file.used)
        if not kept.keeps_new_blocks:  # the database would travel twice instead
            return None
        try:
            rows = host.run_task("values", file.path, kept=kept)
            wanted = [(int(log_offset), int(length), int(name, 16)) for log_offset, length, name in rows]
        except SourceError, ValueError, TypeError:
            return None
        if sum(length for _, length, _ in wanted) < LARGE_FILE_BYTES // 2:
            return None
        database = self._load_database().fileno()
        located = ((log_offset, length, self._offsets.get(name)) for log_offset, length, name in wanted)
        parts = [
            (log_offset, length, database_offset)
            for log_offset, length, database_offset in located
            if database_offset and log_offset + length <= file.used
        ]
        return LocalParts(parts, lambda database_offset, length: os.pread(database, length, database_offset))

    def _load_database(self) -> IO[bytes]:
        with self._lock:
            if not self._database:
                self._database = scratch.create_file(0)
                # A damaged database is reported when it is verified.
                with contextlib.suppress(SourceError, Unreadable, ValueError, IndexError, TypeError):
                    self._copy(self._database)
                    self._index(self._database)
            return self._database

    def _index(self, database: IO[bytes]) -> None:
        large = (
            entry
            for entry in open_database(database).newest_first(b"key", MAX_RECORD_BYTES)
            if len(entry[1]) > LARGE_VALUE
        )
        for name, stored, offset, _ in itertools.islice(large, MAX_VALUES):
            value = KeyChange(name, stored).parse().value
            self._offsets[int(value_name(value), 16)] = offset + stored.rindex(value)
