"""Download a store's file into a plain local one: read, decrypt and unpack it in one stream."""

import contextlib
import os
import time
from collections.abc import Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import IO, Any

from runbook.base import scratch
from runbook.base.packing import HEAD_BYTES, detect_format
from runbook.base.text import duration, format_progress, size
from runbook.base.waits import WAITS
from runbook.plan.file.sources import store_file_url
from runbook.snapshots.sources.foreign import names
from runbook.snapshots.sources.foreign.unpacking import Unpacked, unpack
from runbook.snapshots.stores import sealing
from runbook.snapshots.stores.base import Store, StoreEntry
from runbook.snapshots.stores.copying import shared_copy
from runbook.snapshots.stores.sealing import PIECE_BYTES, Unsealable
from runbook.snapshots.stores.sidecar import Sidecar


@dataclass(frozen=True)
class Backup:
    """A file in a store that may hold a snapshot. Only runbook's own have a ``sidecar``."""

    store: Store
    entry: StoreEntry
    sidecar: Sidecar | None = field(default=None, compare=False)

    @property
    def place(self) -> str:
        """Where it is, for messages."""
        return f"{self.store.url}/{self.entry.name}"

    @property
    def taken(self) -> datetime:
        """When the sidecar, the name or the store says that it was taken."""
        return self.sidecar.taken_at if self.sidecar else names.time_taken(self.entry)

    @property
    def version(self) -> str:
        """What changes when the file does."""
        return repr(
            (self.store.endpoint, self.sidecar.stored if self.sidecar else (self.entry.size, self.entry.modified_at))
        )

    def url(self, packed_as: str = "") -> str:
        """Return the URL that names exactly this file."""
        is_sealed = self.sidecar and (self.sidecar.stored.compressed or self.sidecar.stored.recipients)
        return store_file_url(self.store.url, self.entry.name, plain=not (packed_as or is_sealed))

    def read_stored(self) -> Generator[bytes]:
        """Yield the file as the store has it, perhaps from an earlier command's download."""
        version, read = partial(self.store.version, self.entry.name), partial(self.store.read, self.entry.name)
        return shared_copy.download_once(self.place, self.entry.size, version, read)

    def read_pieces(self) -> Generator[bytes]:
        """Yield the file. Raises Unsealable if its size is not the listed one, so that no store can fill the disk."""
        received, size = 0, self.entry.size
        for piece in self.read_stored():
            received += len(piece)
            if received > size:
                raise Unsealable(f"the store sent more than the {size} bytes that it lists")
            yield piece
        if received != size:
            raise Unsealable(f"the download is incomplete: {received} of {size} bytes")


class DownloadProgress:
    """The progress of a download. Read by a different thread than the one that downloads."""

    def __init__(self, what: str, size: int) -> None:
        """Start to time a download.

        ``what`` names the snapshot in messages, and ``size`` is its stored size in bytes.
        """
        self.what, self.size, self.received = what, size, 0
        self._began = time.monotonic()

    def __str__(self) -> str:
        received = format_progress(self.received, self.size)
        if self.received >= self.size:
            return f"{self.what}: {received} downloaded, verifying"
        if self.received and (seconds := time.monotonic() - self._began) >= WAITS.first_notice:
            rate = self.received / seconds
            received += f", {size(round(rate))}/s, {duration(round((self.size - self.received) / rate))} left"
        return f"{self.what}: {received if self.received else 'waiting for the store'}"


def download_plain(
    backup: Backup,
    identities: Sequence[Any],
    into: IO[bytes],
    directory: str,
    progress: DownloadProgress,
    *,
    only_snapshots: bool,
) -> Unpacked:
    """Write the plain snapshot to ``into``, an open file in the directory ``directory``, and return how it was packed.

    Raises:
        Unsealable: the content does not match the sidecar, or none of ``identities`` can decrypt it.
        Refused: another tool's file cannot be unpacked.
        StoreTrouble: the store did not answer, or no longer has the snapshot.
        OSError: the local disk failed.
    """
    name = backup.entry.name
    if backup.sidecar:
        stored = _count_progress(backup.read_stored(), progress)
        with contextlib.closing(sealing.UnsealedStream(stored, backup.sidecar, identities)) as plain:
            scratch.write(plain, into, directory)
        return Unpacked()
    # Any other file than a .db is streamed, because its first bytes may show that it is none.
    if only_snapshots and name.endswith(".db") and backup.store.copy_compressed(name, into):
        if not detect_format(os.pread(into.fileno(), HEAD_BYTES, 0)):
            return Unpacked()
        with scratch.create_file(backup.entry.size) as packed:
            scratch.write(read_from_start(into), packed, scratch.directory())
            into.seek(0)
            into.truncate(0)
            return unpack(read_from_start(packed), backup.place, into, directory)
    with contextlib.closing(backup.read_pieces()) as pieces:
        return unpack(_count_progress(pieces, progress), backup.place, into, directory, only_snapshots=only_snapshots)


def read_from_start(file: IO[bytes]) -> Iterator[bytes]:
    """Yield a whole open file in pieces."""
    file.seek(0)
    yield from iter(lambda: file.read(PIECE_BYTES), b"")


def _count_progress(pieces: Iterable[bytes], progress: DownloadProgress) -> Iterator[bytes]:
    for piece in pieces:
        progress.received += len(piece)
        yield piece
