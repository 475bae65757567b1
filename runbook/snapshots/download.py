"""Download a stored snapshot into a plain local file: read, decrypt, decompress and verify it in one stream."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from typing import IO, Any

from runbook.base import age_keys
from runbook.base.errors import RunbookError
from runbook.base.text import so_far
from runbook.model.plan import StoreLocation
from runbook.model.snapshot_url import parse_reference
from runbook.snapshots.scratch import own_disk, place, room
from runbook.snapshots.sealing import Opened, Unsealable
from runbook.snapshots.selection import Found, find
from runbook.snapshots.stores.base import Store, StoreTrouble
from runbook.snapshots.stores.registry import open_store

UNAVAILABLE = (RunbookError, StoreTrouble, Unsealable, age_keys.NoKey, OSError, ValueError)
"""What :func:`downloaded` raises."""


class Coming:
    """The progress of a download. Read by a different thread than the one that downloads."""

    def __init__(self, what: str, size: int) -> None:
        """``what`` names the snapshot in messages, ``size`` is its stored size in bytes."""
        self.what, self.size, self.came = what, size, 0

    def __str__(self) -> str:
        came = so_far(self.came, self.size)
        if self.came >= self.size:
            return f"{self.what}: {came} downloaded, verifying"
        return f"{self.what}: {came if self.came else 'waiting for the store'}"


def bring(store: Store, found: Found, identities: Sequence[Any], into: IO[bytes], where: str, coming: Coming) -> None:
    """Write the plain snapshot to ``into``, an open file in the directory ``where``.

    The content is verified only once this function has returned. The file's modification time is set to the snapshot's
    date.

    Raises:
        Unsealable: the content does not match the sidecar, or none of ``identities`` can decrypt it.
        StoreTrouble: the store did not answer, or no longer has the snapshot.
        OSError: the local disk failed.
    """
    stored = _watched(store.read(found.name), coming)
    if found.sidecar is None:
        _write(_no_more(stored, found.size), into, where)
        if coming.came != found.size:
            raise Unsealable(f"the download is incomplete: {coming.came} of {found.size} bytes")
    else:
        opened = Opened(stored, found.sidecar, identities)
        try:
            _write(opened, into, where)
        finally:
            opened.close()
    if found.taken:
        at = found.taken.timestamp()
        os.utime(into.fileno(), (at, at))  # the only date of a snapshot that contains no Lease


@contextlib.contextmanager
def downloaded(url: str) -> Iterator[IO[bytes]]:
    """Yield a store's snapshot as an unnamed file. Without a plan, credentials and keys are the environment's."""
    with fetched(*located(url), age_keys.of_environment()) as file:
        yield file


def located(url: str) -> tuple[Store, Found]:
    """Return the store of a URL, with the environment's credentials, and the snapshot that the URL means now."""
    reference = parse_reference(url)
    store = open_store(StoreLocation(reference.place_url), None)
    return store, find(store, reference, datetime.now(UTC))


@contextlib.contextmanager
def fetched(store: Store, found: Found, identities: Sequence[Any]) -> Iterator[IO[bytes]]:
    """Yield that snapshot as an unnamed file."""
    with room(found.plain_size) as file:
        bring(store, found, identities, file, place(), Coming(found.name, found.size))
        yield file


def _watched(pieces: Iterable[bytes], coming: Coming) -> Iterator[bytes]:
    for piece in pieces:
        coming.came += len(piece)
        yield piece


def _no_more(pieces: Iterable[bytes], size: int) -> Iterator[bytes]:
    """Raise Unsealable if the store sends more than it lists, so that it cannot fill the local disk."""
    came = 0
    for piece in pieces:
        came += len(piece)
        if came > size:
            raise Unsealable(f"the store sent more than the {size} bytes that it lists")
        yield piece


def _write(pieces: Iterable[bytes], into: IO[bytes], where: str) -> None:
    for piece in pieces:
        with own_disk(where):
            into.write(piece)
    with own_disk(where):
        into.flush()
