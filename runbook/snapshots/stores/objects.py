"""``s3://``, ``gs://``, ``az://``: buckets, through one library (obstore, which is Rust's object_store).

The library streams, retries, and sends parts in parallel. An object becomes visible, complete, with its last part; an
unfinished upload is aborted and never visible. Measurements are in docs/dev/figures.md.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator
from datetime import timedelta
from itertools import chain
from typing import TYPE_CHECKING, TypeVar

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, PreconditionError
from obstore.store import ObjectStore

from runbook.base.background import Beside, Feed, ahead
from runbook.model.backup_plan import Place
from runbook.snapshots.stores.base import AlreadyThere, Entry, NotThere, Store, StoreTrouble
from runbook.snapshots.stores.bucket import bucket
from runbook.snapshots.stores.bucket_errors import is_missing, trouble
from runbook.snapshots.stores.patience import Silence, Tell, nobody

if TYPE_CHECKING:
    from obstore import GetOptions, GetResult, PutResult  # the library has these for type checkers only

T = TypeVar("T")
_READ, _WRITE = "read {} in", "write {} into"
PART = 8 << 20
"""Bytes per part of an upload. S3 allows 10,000 parts, which hold 80 GB; etcd holds a tenth of that."""
AT_ONCE = 3
"""Parts sent in parallel."""
PIECE = 1 << 20
"""Bytes passed on at a time by a read."""
_DEPTH = 4
"""Pieces that may wait between the library and the caller."""
FIRST = timedelta(seconds=10)
"""How long the first request of an operation is retried: short, so that the responder soon sees an error."""
PATIENCE = timedelta(seconds=60)
"""How long each request of a transfer is retried: long enough for a server to restart."""
SILENCE = timedelta(seconds=60)
"""A request fails after this time without a response. A part takes less at 140 kB/s."""
_CLEANING = 10.0
"""Seconds for an interrupted upload to remove its parts."""


class Objects(Store):
    """The objects directly below one prefix of a bucket. Objects of deeper prefixes belong to others."""

    def __init__(self, place: Place, tell: Tell = nobody) -> None:
        """Does not connect yet. Raises StoreTrouble for invalid settings or credentials.

        ``tell`` is called with a line of text if the store is silent for long.
        """
        self.url, self.endpoint, self.region = place.url.rstrip("/"), place.endpoint, place.region
        self._silence = Silence(self.url, tell)
        self._quick = bucket(place, FIRST, min(SILENCE, FIRST * 2))
        self._store = bucket(place, PATIENCE, SILENCE)

    def trial(self) -> None:
        """Do nothing: the credentials may not allow deletion, and a bucket with versions would keep the object."""

    def entries(self) -> list[Entry]:
        """Return the objects, sorted by name, without the "directories" that a provider's console creates."""
        found = self._call("list", "", self._quick, lambda store: obstore.list_with_delimiter(store)["objects"])
        entries = [Entry(o["path"], o["size"], o["last_modified"]) for o in found if o["path"]]
        return sorted(entries, key=lambda e: e.name)

    def read(self, name: str) -> Iterator[bytes]:
        """Read from beginning to end. Resume after a lost connection, as long as each attempt returns data."""
        _checked(name)
        got = self._get(self._quick, name)
        size, tag, at, tried = got.meta["size"], got.meta["e_tag"], 0, -1
        while True:
            try:
                with self._translated(_READ, name):
                    parts = (bytes(part) for part in got.stream(min_chunk_size=PIECE))
                    for piece in self._waited(ahead(parts, _DEPTH, self._silence.look)):
                        yield piece
                        at += len(piece)
                if at == size:
                    return
                raise StoreTrouble(
                    f"cannot read {name} in {self.url}: the data ended after {at} of {size} bytes",
                    "try again",
                    "cut-short",
                )
            except StoreTrouble:
                if at in (tried, size):
                    raise
            tried = at
            got = self._get(self._store, name, at, tag)

    def write(self, name: str, pieces: Iterable[bytes], *, over: bool = False) -> None:
        """Write a complete object or nothing, even if interrupted. The stored size is compared with the size sent.

        A small file is written by one request that fails if the name is taken. The library cannot do this for a larger
        file. So the name is checked before the first part is sent, and again before the last one makes the object
        visible. A second writer in the milliseconds after that check goes unnoticed: one of the two objects then
        remains, complete. This is unlikely, because names have a random part.
        """
        _checked(name)
        if not over:
            self._absent(name, self._quick)
        source = iter(pieces)
        begin, ended = _first(source)
        if ended:
            tag, size = self._one(name, begin, over=over), len(begin)
        else:
            tag, size = self._parts(name, chain([begin], source), over=over)
        try:
            self._prove(name, tag, size, over=over)
        except KeyboardInterrupt:
            if not over:
                self.remove(name)
            raise

    def remove(self, name: str) -> None:
        """Remove an object; do nothing if it does not exist, which not every provider reports."""
        _checked(name)
        with contextlib.suppress(NotThere):
            self._call("remove {} from", name, self._quick, lambda store: obstore.delete(store, name))

    def _get(self, store: ObjectStore, name: str, at: int = 0, tag: str | None = None) -> GetResult:
        """Start to read at ``at``, from the version with that tag. Raises NotThere."""
        options: GetOptions = {}
        if at:
            options["range"] = {"offset": at}
        if tag:
            options["if_match"] = tag
        return self._call(_READ, name, store, lambda store: obstore.get(store, name, options=options))

    def _absent(self, name: str, store: ObjectStore) -> None:
        """Raise AlreadyThere if the name is taken. Uses GET, because a response to HEAD has no error text."""
        with contextlib.suppress(NotThere):
            self._get(store, name)
            raise self._taken(name)

    def _taken(self, name: str) -> AlreadyThere:
        return AlreadyThere(f"{self.url} already has {name}", "nothing was overwritten; remove the object first")

    def _one(self, name: str, data: bytes, *, over: bool) -> str | None:
        """Upload with one request. Return the object's tag."""
        mode = "overwrite" if over else "create"
        sending = Beside(lambda: obstore.put(self._store, name, data, mode=mode, use_multipart=False))  # type: ignore[arg-type]
        with self._translated(_WRITE, name), self._undone(name, sending, over=over), self._taking():
            return sending.result(self._silence.look)["e_tag"]

    def _parts(self, name: str, pieces: Iterable[bytes], *, over: bool) -> tuple[str | None, int]:
        """Upload in parts, as the pieces arrive. Return the object's tag and the number of bytes sent."""
        feed, size = Feed(_DEPTH), 0
        sending = Beside(
            lambda: obstore.put(self._store, name, feed, use_multipart=True, chunk_size=PART, max_concurrency=AT_ONCE)
        )
        with self._undone(name, sending, feed, over=over):
            for piece in pieces:
                size += len(piece)
                with self._taking():
                    taken = feed.give(piece, sending, self._silence.look)
                if not taken:
                    break
            else:
                if not over:
                    self._absent(name, self._store)
                feed.give(None, sending)
            with self._translated(_WRITE, name), self._taking():
                return sending.result(self._silence.look)["e_tag"], size

    @contextlib.contextmanager
    def _undone(self, name: str, sending: Beside[PutResult], feed: Feed | None = None, *, over: bool) -> Iterator[None]:
        """If the source fails or Ctrl-C is pressed, remove the parts, or the object if it was already complete."""
        try:
            yield
        except BaseException:
            if feed and not sending.ended():
                feed.give_up()
            if sending.ended(_CLEANING) and not over:
                with contextlib.suppress(Exception):  # the upload failed, as intended, or the object is removed
                    sending.result()
                    self.remove(name)
            raise

    def _prove(self, name: str, tag: str | None, size: int, *, over: bool) -> None:
        """Check that the stored object has ``size`` bytes. Raises StoreTrouble, and removes an incomplete object."""
        seen = self._call(_WRITE, name, self._store, lambda store: obstore.head(store, name))
        if tag and seen["e_tag"] and seen["e_tag"] != tag:
            if over:
                return  # a later writer has replaced the object
            raise self._taken(name)
        if seen["size"] != size:
            self.remove(name)
            raise StoreTrouble(
                f"cannot write {name} into {self.url}: {size} bytes were sent, but the store has {seen['size']}; "
                "the object was removed",
                "try again; if it happens again, check for a proxy between this machine and the store",
            )

    def _call(self, what: str, name: str, store: ObjectStore, work: Callable[[ObjectStore], T]) -> T:
        """Call the library and translate its errors. Ctrl-C does not wait for the call."""
        most = FIRST * 3 if store is self._quick else PATIENCE + SILENCE
        with self._translated(what, name), self._silence.waiting("not answered", most.total_seconds()):
            return Beside(lambda: work(store)).result(self._silence.look)

    def _taking(self) -> contextlib.AbstractContextManager[None]:
        """Wait for the store to accept data. If it does not, the upload is aborted, which may take as long again.

        Data in transit cannot be seen: only a part that has arrived makes room for more.
        """
        return self._silence.waiting("not confirmed any data", (PATIENCE + SILENCE).total_seconds() * 2)

    def _waited(self, coming: Iterator[bytes]) -> Iterator[bytes]:
        """Yield the pieces as they arrive. The time limit includes one more request for the data."""
        most = (PATIENCE + SILENCE * 2).total_seconds()
        while True:
            with self._silence.waiting("sent almost no data", most):
                piece = next(coming, None)
            if piece is None:
                return
            yield piece

    @contextlib.contextmanager
    def _translated(self, what: str, name: str) -> Iterator[None]:
        """Turn errors of the library or provider into StoreTrouble, without the original, which may contain a key."""
        try:
            yield
        except AlreadyExistsError:
            raise self._taken(name) from None
        except PreconditionError:
            raise StoreTrouble(
                f"{name} in {self.url} was replaced while it was being read", "try again", "replaced"
            ) from None
        except (BaseError, OSError, ValueError) as error:
            if "<Code>InvalidBlockList" in str(error):  # Azure: another writer of that name was faster
                raise self._taken(name) from None
            if isinstance(error, FileNotFoundError) and what != _WRITE and is_missing(str(error)):
                raise NotThere(f"{self.url} has no {name}", f"list its snapshots: {self.typed('list')}") from None
            raise trouble(self.url, what.format(name), str(error)) from None


def _first(source: Iterator[bytes]) -> tuple[bytes, bool]:
    """Return the data for one part, or a little more, and whether this is all the data."""
    begin = bytearray()
    for piece in source:
        begin += piece
        if len(begin) > PART:
            return bytes(begin), False
    return bytes(begin), True


def _checked(name: str) -> None:
    if "/" in name or name in ("", ".", ".."):
        raise ValueError(f"{name!r} is not a valid file name in a store")
