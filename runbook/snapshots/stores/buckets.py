"""``s3://``, ``gs://``, ``az://``: buckets, through one library (obstore, which is Rust's object_store).

The library streams, retries, and sends parts in parallel. An object becomes visible, complete, with its last part; an
unfinished upload is aborted and never visible. Measurements are in docs/dev/figures.md.
"""

import contextlib
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future
from functools import partial
from typing import TYPE_CHECKING

import google_crc32c
import obstore
from obstore.exceptions import BaseError, PreconditionError
from obstore.store import ObjectStore

from runbook.base.background import Feed, await_result, ends_within, read_ahead, run_in_thread
from runbook.base.waits import WAITS
from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import (
    MAX_LISTED_FILES,
    AlreadyThere,
    NotThere,
    Store,
    StoreEntry,
    StoreTrouble,
    require_inside_store,
)
from runbook.snapshots.stores.bucket import Bucket
from runbook.snapshots.stores.bucket_errors import is_name_taken, is_object_missing, translate_error
from runbook.snapshots.stores.bucket_listing import list_in_folders, list_top
from runbook.snapshots.stores.stall_warning import Silence, Tell, tell_nobody

if TYPE_CHECKING:  # the library has these for type checkers only
    from obstore import GetOptions, GetResult, ListResult, ObjectMeta, PutMode, PutResult

_READ = "read {} in"
_WRITE = "write {} into"
_REMOVE = "remove {} from"
PART_BYTES = 8 << 20
"""Bytes per part of an upload. S3 allows 10,000 parts, which hold 80 GB; etcd holds a tenth of that."""
PARALLEL_PARTS = 3
"""Parts sent in parallel."""
PIECE_BYTES = 1 << 20
"""Bytes passed on at a time by a read."""
_QUEUE_DEPTH = 4
"""Pieces that may wait between the library and the caller."""
_CLEANUP_TIMEOUT = 10.0
"""Seconds for an interrupted upload to remove its parts."""

_MAX_PAUSE = 0.8
"""The longest pause before a request is repeated, in seconds: so short that the attempts count as one silence."""


class _UploadSource:
    """The pieces of an upload, with their size and checksum so far.

    The first pieces are kept until a refusal of the first parts must have arrived, so that the upload can begin again.
    """

    def __init__(self, pieces: Iterable[bytes]) -> None:
        self._pieces = iter(pieces)
        self._kept = list[bytes]()
        self._spare = (
            _QUEUE_DEPTH + 3
        )  # pieces that are on their way to the library when it has all its parts in flight
        self.size = self.crc = 0

    def is_small(self) -> bool:
        """Return True if one request is enough."""
        return not any(self.size > PART_BYTES for _ in self)

    def can_repeat(self) -> bool:
        """Return True if another iteration begins with the first piece."""
        return self._spare >= 0

    def __iter__(self) -> Iterator[bytes]:
        yield from self._kept
        for piece in self._pieces:
            if self.size > (PARALLEL_PARTS + 1) * PART_BYTES:
                self._spare -= 1
            self.size += len(piece)
            self.crc = google_crc32c.extend(self.crc, bytes(piece))
            if self.can_repeat():
                self._kept.append(piece)
            else:
                self._kept.clear()
            yield piece


class ObjectStorage(Store):
    """The objects directly below one prefix of a bucket. Objects of deeper prefixes belong to others."""

    parallel_requests = 16

    def __init__(self, location: StoreLocation, tell: Tell = tell_nobody) -> None:
        """Create the store without connecting to it. Raises StoreTrouble for invalid settings or credentials.

        ``tell`` is called with a line of text if the store is silent for long.
        """
        self.url = location.url.rstrip("/")
        self.endpoint = location.endpoint_option
        self.region = location.region
        self._silence = Silence(self.url, tell)
        self._bucket = Bucket(location)
        self._conditional = True
        """False once the store has said that it cannot refuse to overwrite."""
        self._keeps_listing = False
        self._listing: ListResult[Sequence[ObjectMeta]] | None = None
        self._set_patience(WAITS.store_first_request)

    def extend_retries(self) -> None:
        """Retry every failed request from now on for as long as a transfer is retried."""
        self._set_patience(WAITS.store_transfer)

    def _set_patience(self, seconds: float) -> None:
        silence = WAITS.store_first_request * 2
        self._quick_client = self._bucket.client(seconds, min(WAITS.store_silence, silence))
        self._quick_limit = seconds + silence

    @contextlib.contextmanager
    def cached_listing(self) -> Iterator[None]:
        """Reuse one listing of the store within the block. Listing is slow: two days of a shipped log fill 35 pages."""
        is_nested = self._keeps_listing
        self._keeps_listing = True
        try:
            yield
        finally:
            if not is_nested:
                self._keeps_listing = False
                self._listing = None

    def _list(self) -> ListResult[Sequence[ObjectMeta]]:
        listing = self._listing or self._call("list", "", self._quick_client, partial(list_top, self.url))
        if self._keeps_listing:
            self._listing = listing
        return listing

    @property
    def _transfer_client(self) -> ObjectStore:
        return self._bucket.client(WAITS.store_transfer, WAITS.store_silence)

    def require_writable(self) -> None:
        """Do nothing: the credentials may not allow deletion, and a bucket with versions would keep the object."""

    def entries(self) -> list[StoreEntry]:
        """Return the objects, sorted by name, without the "directories" that a provider's console creates."""
        objects = self._list()["objects"]
        entries = [
            StoreEntry(meta["path"], meta["size"], meta["last_modified"], meta["e_tag"] or "")
            for meta in objects
            if meta["path"]
        ]
        return sorted(entries, key=lambda entry: entry.name)

    def tree(self) -> list[StoreEntry]:
        """List the store's files, including those in its folders.

        The folders are listed together, which is quicker than one listing for each folder.
        """
        top = self._list()
        objects = list(top["objects"])
        self.unlisted = ()
        if top["common_prefixes"]:
            deeper = self._call("list", "", self._transfer_client, partial(list_in_folders, self.url))
            if len(deeper) == MAX_LISTED_FILES:  # a store lists in the order of the names
                last = deeper[-1]["path"].partition("/")[0]
                self.unlisted = tuple(folder for folder in top["common_prefixes"] if f"{folder}/" >= f"{last}/")
            objects += deeper
        folders = {meta["path"].rpartition("/")[0] for meta in objects} | {"", *top["common_prefixes"]}
        files = (meta for meta in objects if meta["path"] not in folders)
        return [StoreEntry(meta["path"], meta["size"], meta["last_modified"]) for meta in files]

    def folders(self) -> list[str]:
        """Return the names of the folders directly in the store."""
        return list(self._list()["common_prefixes"])

    def version(self, name: str) -> str:
        """Return a text that changes when the object changes; "" if that is unknown.

        An error of the store is left for the download to report.
        """
        try:
            meta = self._call(
                _READ, name, self._quick_client, lambda store: obstore.head(store, require_inside_store(name))
            )
        except StoreTrouble:
            return ""
        return f"{meta['e_tag']} {meta['size']} {meta['last_modified']}" if meta["e_tag"] else ""

    def read(self, name: str) -> Iterator[bytes]:
        """Read from beginning to end. Resume after a lost connection, as long as each attempt returns data."""
        response = self._get(self._quick_client, require_inside_store(name))
        size = response.meta["size"]
        tag = response.meta["e_tag"]
        offset = 0
        retried_offset = -1
        while True:
            try:
                with self._translating_errors(_READ, name):
                    parts = (bytes(part) for part in response.stream(min_chunk_size=PIECE_BYTES))
                    for piece in self._await_pieces(read_ahead(parts, _QUEUE_DEPTH, self._silence.report_if_long)):
                        yield piece
                        offset += len(piece)
                if offset == size:
                    return
                raise StoreTrouble(
                    f"cannot read {name} in {self.url}: the data ended after {offset} of {size} bytes",
                    "try again",
                    "cut-short",
                )
            except StoreTrouble:
                if offset in (retried_offset, size):
                    raise
            retried_offset = offset
            response = self._get(self._transfer_client, name, offset, tag)

    def write(self, name: str, pieces: Iterable[bytes], *, overwrite: bool = False) -> None:
        """Write a complete object or nothing, even if interrupted. The stored size is compared with the size sent.

        A small file is written by one request that fails if the name is taken. The library cannot do this for a larger
        file. So the name is checked before the first part is sent, and again before the last one makes the object
        visible. A second writer in the milliseconds after that check goes unnoticed: one of the two objects then
        remains, complete. This is unlikely, because names have a random part.
        """
        _require_plain_name(name)
        if not overwrite:
            self._require_absent(name)
        source = _UploadSource(pieces)
        send = self._upload_at_once if source.is_small() else self._upload_in_parts
        try:
            tag = send(name, source, overwrite=overwrite)
        except StoreTrouble as error:
            if not (error.reason == "checksum" and source.can_repeat() and self._bucket.add_checksums()):
                raise
            tag = send(name, source, overwrite=overwrite)
        try:
            self._verify_upload(name, tag, source, overwrite=overwrite)
        except KeyboardInterrupt:
            if not overwrite:
                self.remove(name)
            raise

    def remove(self, name: str) -> None:
        """Remove an object; do nothing if it does not exist, which not every provider reports."""
        _require_plain_name(name)
        with contextlib.suppress(NotThere):
            self._call(_REMOVE, name, self._quick_client, lambda store: obstore.delete(store, name))

    def _get(self, store: ObjectStore, name: str, offset: int = 0, tag: str | None = None) -> GetResult:
        """Start to read at ``offset``, from the version with that tag. Raises NotThere."""
        options: GetOptions = {}
        if offset:
            options["range"] = {"offset": offset}
        if tag:
            options["if_match"] = tag
        return self._call(_READ, name, store, lambda store: obstore.get(store, name, options=options))

    def _require_absent(self, name: str) -> None:
        """Raise AlreadyThere if the name is taken. Uses GET, because a response to HEAD has no error text."""
        try:
            self._get(self._quick_client, name)
        except NotThere:
            return
        except StoreTrouble as error:
            if error.reason != "archived":
                raise
        raise self._name_taken_error(name)

    def _has_content(self, name: str, source: _UploadSource) -> bool | None:
        """Read the object, and return whether it is what was sent; None if the store does not tell."""
        size = crc = 0
        try:
            for piece in self.read(name):
                size += len(piece)
                crc = google_crc32c.extend(crc, piece)
        except StoreTrouble:
            return None
        return (size, crc) == (source.size, source.crc)

    def _name_taken_error(self, name: str) -> AlreadyThere:
        return AlreadyThere(f"{self.url} already has {name}", "nothing was overwritten; remove the object first")

    def _upload_at_once(self, name: str, source: _UploadSource, *, overwrite: bool) -> str | None:
        """Upload with one request. Return the object's tag, if it is known."""
        if self._conditional and not overwrite:
            try:
                return self._create(name, source)
            except StoreTrouble as error:
                if error.reason != "not-implemented":
                    raise
            self._conditional = False
        return self._put(name, source, self._transfer_client, "overwrite", overwrite=overwrite)

    def _create(self, name: str, source: _UploadSource) -> str | None:
        """Upload with a request that fails if the name is taken, and repeat it until the store answers.

        The library would not repeat it after a lost connection, and would repeat it for a minute after status 501.
        """
        client_without_retries = self._bucket.client(0, WAITS.store_silence)
        until = time.monotonic() + WAITS.store_transfer
        pause = 0.1
        repeated = False
        while True:
            try:
                return self._put(name, source, client_without_retries, "create", overwrite=False)
            except StoreTrouble as error:
                if not (error.is_transient or error.reason == "no-credentials") or time.monotonic() > until:
                    if repeated and self._has_content(name, source):
                        return None  # an earlier request arrived, and only its answer was lost
                    raise
            self._silence.report_if_long()
            time.sleep(pause)
            pause = min(2 * pause, _MAX_PAUSE)
            repeated = True

    def _put(
        self, name: str, source: _UploadSource, store: ObjectStore, mode: PutMode, *, overwrite: bool
    ) -> str | None:
        data = b"".join(source)
        sending = run_in_thread(lambda: obstore.put(store, name, data, mode=mode, use_multipart=False))
        with (
            self._translating_errors(_WRITE, name),
            self._undoing_on_failure(name, sending, overwrite=overwrite),
            self._waiting_for_upload(),
        ):
            return await_result(sending, self._silence.report_if_long)["e_tag"]

    def _upload_in_parts(self, name: str, source: _UploadSource, *, overwrite: bool) -> str | None:
        """Upload in parts, as the pieces arrive. Return the object's tag, if it is known."""
        feed = Feed(_QUEUE_DEPTH)
        store = self._transfer_client
        is_all_sent = False
        sending = run_in_thread(
            lambda: obstore.put(
                store, name, feed, use_multipart=True, chunk_size=PART_BYTES, max_concurrency=PARALLEL_PARTS
            )
        )
        with self._undoing_on_failure(name, sending, feed, overwrite=overwrite):
            for piece in source:
                with self._waiting_for_upload():
                    taken = feed.put(piece, sending, self._silence.report_if_long)
                if not taken:
                    break
            else:
                if not overwrite:
                    self._require_still_absent(name)
                is_all_sent = feed.put(None, sending)
            try:
                with self._translating_errors(_WRITE, name), self._waiting_for_upload():
                    return await_result(sending, self._silence.report_if_long)["e_tag"]
            except StoreTrouble:
                if is_all_sent and self._has_content(name, source):
                    return None  # the upload was completed, and only the answer was lost
                raise

    def _require_still_absent(self, name: str) -> None:
        """Raise AlreadyThere if the name has been taken. A look that fails is not worth the upload."""
        try:
            self._require_absent(name)
        except AlreadyThere:
            raise
        except StoreTrouble:
            pass

    @contextlib.contextmanager
    def _undoing_on_failure(
        self, name: str, sending: Future[PutResult], feed: Feed | None = None, *, overwrite: bool
    ) -> Iterator[None]:
        """Undo the upload if its source fails or Ctrl-C is pressed within the block.

        The parts are removed. An object that was already complete is removed too, unless ``overwrite`` is set.
        """
        try:
            yield
        except BaseException:
            if feed and not sending.done():
                feed.give_up()
            if ends_within(sending, _CLEANUP_TIMEOUT) and not overwrite:
                with contextlib.suppress(Exception):  # the upload failed, as intended, or the object is removed
                    sending.result()
                    self.remove(name)
            raise

    def _verify_upload(self, name: str, tag: str | None, source: _UploadSource, *, overwrite: bool) -> None:
        """Compare the stored object with what was sent. Raises StoreTrouble, and removes an incomplete object."""
        size = source.size
        try:
            meta = self._call(_WRITE, name, self._transfer_client, lambda store: obstore.head(store, name))
        except StoreTrouble as error:
            if error.reason != "no-bucket":
                return  # the store has confirmed the upload, and that is all that can be known
            what = f"{self.url} accepted {name}, but does not have it"
            raise StoreTrouble(what, "check the store, then try again") from None
        if tag and meta["e_tag"] and _normalize_tag(meta["e_tag"]) != _normalize_tag(tag):
            if overwrite:
                return  # a later writer has replaced the object
            # Some stores give one object different tags, so only the content shows another writer.
            if meta["size"] != size or self._has_content(name, source) is False:
                raise self._name_taken_error(name)
        if meta["size"] != size:
            self.remove(name)
            raise StoreTrouble(
                f"cannot write {name} into {self.url}: {size} bytes were sent, but the store has {meta['size']}; "
                "the object was removed",
                "try again; if it happens again, check for a proxy between this machine and the store",
            )

    def _call[T](self, action: str, name: str, store: ObjectStore, work: Callable[[ObjectStore], T]) -> T:
        """Call the library and translate its errors. Ctrl-C does not wait for the call."""
        timeout = self._quick_limit if store is self._quick_client else WAITS.store_transfer + WAITS.store_silence
        with self._translating_errors(action, name), self._silence.waiting("not answered", timeout):
            return await_result(run_in_thread(lambda: work(store)), self._silence.report_if_long)

    def _waiting_for_upload(self) -> contextlib.AbstractContextManager[None]:
        """Wait for the store to accept data. If it does not, the upload is aborted, which may take as long again.

        Data in transit cannot be seen: only a part that has arrived makes room for more.
        """
        return self._silence.waiting("not confirmed any data", (WAITS.store_transfer + WAITS.store_silence) * 2)

    def _await_pieces(self, pieces: Iterator[bytes]) -> Iterator[bytes]:
        """Yield the pieces as they arrive. The time limit includes one more request for the data."""
        timeout = WAITS.store_transfer + WAITS.store_silence * 2
        while True:
            with self._silence.waiting("sent almost no data", timeout):
                piece = next(pieces, None)
            if piece is None:
                return
            yield piece

    @contextlib.contextmanager
    def _translating_errors(self, action: str, name: str) -> Iterator[None]:
        """Turn errors of the library or provider into StoreTrouble, without the original, which may contain a key."""
        try:
            yield
        except NotImplementedError:  # AWS_CONDITIONAL_PUT=disabled
            raise translate_error(self.url, action.format(name), "<Code>NotImplemented</Code>") from None
        except (BaseError, OSError, ValueError) as error:
            error_text = str(error)
            if failure := self._bucket.login_failure:
                raise failure from None
            if action == _WRITE and is_name_taken(error_text):
                raise self._name_taken_error(name) from None
            if action == _READ and isinstance(error, PreconditionError):
                replaced = f"{name} in {self.url} was replaced while it was being read"
                raise StoreTrouble(replaced, "try again", "replaced") from None
            if action != _WRITE and isinstance(error, FileNotFoundError) and is_object_missing(error_text):
                raise NotThere(
                    f"{self.url} has no {name}", f"list its snapshots: {self.command_line('list')}"
                ) from None
            trouble = translate_error(self.url, action.format(name), error_text, removing=action == _REMOVE)
            raise self._bucket.explain(trouble) from None


def _normalize_tag(tag: str) -> str:
    """Return an ETag in a form that can be compared.

    Ceph sends a tag with quotes or without, depending on the request, and a proxy may mark it as weak.
    """
    return tag.removeprefix("W/").strip('"').lower()


def _require_plain_name(name: str) -> None:
    if "/" in name or name in ("", ".", ".."):
        raise ValueError(f"{name!r} is not a valid file name in a store")
