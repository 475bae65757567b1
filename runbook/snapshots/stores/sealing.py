"""Hash, compress, encrypt and hash a snapshot on its way to a store, and reverse this on the way back.

zstd comes first, because encrypted data cannot be compressed; then age, with the plan's recipients (public keys of age
or SSH). The identities for decryption come from the person who restores, never from a plan. The data is a stream of
pieces, processed in one pass: memory does not grow with the snapshot, and no plain copy is written to this machine's
disk.
"""

import contextlib
import hashlib
import queue
import threading
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from compression import zstd
from typing import IO, Any, cast

import pyrage

from runbook.base.age_keys import parse_recipient
from runbook.snapshots.etcd_files.format.trailer import VerifyingStream
from runbook.snapshots.stores.sidecar import Sidecar

PIECE_BYTES = 1 << 20
"""Bytes passed on at a time."""
ZSTD_LEVEL = 1
"""The level of zstd, of 22. Uploads must be fast, and a higher level saves little on protobuf."""
_STOP_TIMEOUT = 2.0
"""Seconds for the worker thread to notice that its output is no longer read."""
_QUEUE_DEPTH = 4
"""Pieces that may wait between age and the reader."""


class Unsealable(ValueError):
    """The data from a store is not what was stored, or cannot be decrypted with these identities."""


class Locked(Unsealable):
    """The right identity was not given, so nothing is known about the stored data."""


class HashedStream:
    """Pass on pieces, and calculate their SHA-256 and their size in bytes."""

    def __init__(self, source: Iterable[bytes]) -> None:
        self._source = iter(source)
        self._hash = hashlib.sha256()
        self.size = 0

    def __iter__(self) -> Iterator[bytes]:
        """Yield each piece once. A second iteration continues where the first one stopped."""
        for piece in self._source:
            self._hash.update(piece)
            self.size += len(piece)
            yield piece

    @property
    def sha256(self) -> str:
        """The SHA-256 of the data passed on so far, in hex."""
        return self._hash.hexdigest()


class SealedStream:
    """The pieces as they are stored. At the end, ``plain`` and ``stored`` have the hashes and sizes of both forms."""

    def __init__(self, source: Iterable[bytes], recipients: Sequence[str] = (), *, compress: bool = True) -> None:
        """Set up the hashing, the compression and the encryption of ``source``.

        A source that calculates its own hash is not hashed again. Raises NoKey for an invalid recipient.
        """
        keys = [parse_recipient(text) for text in recipients]
        self.plain: HashedStream | VerifyingStream = (
            source if isinstance(source, VerifyingStream) else HashedStream(source)
        )
        pieces: Iterable[bytes] = _compress(self.plain) if compress else self.plain
        self._worker = _encrypt(pieces, keys) if keys else None
        self.stored = HashedStream(self._worker or pieces)

    def __iter__(self) -> Iterator[bytes]:
        return iter(self.stored)

    def close(self) -> None:
        """Stop the worker thread if the iteration ended early."""
        if self._worker:
            self._worker.close()


class UnsealedStream:
    """The plain pieces of a stored snapshot, verified against its sidecar.

    The iteration raises Unsealable, at the latest at its end: the snapshot is verified only once the iteration is
    complete. It never yields more bytes than the sidecar says, so that a forged file cannot fill a disk.
    """

    def __init__(self, stored: Iterable[bytes], sidecar: Sidecar, identities: Sequence[Any] = ()) -> None:
        """Set up the decryption, the decompression and the hashing of ``stored``.

        ``identities`` come from ``age_keys.read_identities``. Raises Locked if they are needed but empty.
        """
        if sidecar.stored.recipients and not identities:
            keys = ", ".join(sidecar.stored.recipients)
            raise Locked(f"{sidecar.name} is encrypted for {keys}, and no private key was given to decrypt it")
        self.sidecar = sidecar
        self.stored = HashedStream(stored)
        self._worker = _decrypt(self.stored, identities) if sidecar.stored.recipients else None
        pieces = self._worker or self.stored
        self.plain = HashedStream(_decompress(pieces) if sidecar.stored.compressed else pieces)

    def __iter__(self) -> Iterator[bytes]:
        for piece in self.plain:
            if self.plain.size > self.sidecar.size:
                raise Unsealable(f"the unpacked file is larger than the {self.sidecar.size} bytes in its metadata file")
            yield piece
        for _ in self.stored:
            pass  # data after the end is part of the stored file too, and of its hash
        for kind, actual, expected in (
            ("stored", self.stored, self.sidecar.stored),
            ("unpacked", self.plain, self.sidecar),
        ):
            if (actual.size, actual.sha256) != (expected.size, expected.sha256):
                raise Unsealable(
                    f"the {kind} file has {actual.size} bytes and SHA-256 {actual.sha256}, "
                    f"but its metadata file says {expected.size} and {expected.sha256}"
                )

    def close(self) -> None:
        """Stop the worker thread if the iteration ended early."""
        if self._worker:
            self._worker.close()


def _compress(source: Iterable[bytes]) -> Iterator[bytes]:
    options: dict[int, int] = {
        zstd.CompressionParameter.compression_level: ZSTD_LEVEL,
        zstd.CompressionParameter.checksum_flag: 1,
    }
    compressor = zstd.ZstdCompressor(options=options)
    yield from filter(None, map(compressor.compress, source))
    yield compressor.flush()


def _decompress(source: Iterable[bytes]) -> Iterator[bytes]:
    """Yield pieces of limited size, regardless of the compression ratio."""
    file = cast("IO[bytes]", _Reader(source))  # only the method read is called
    reader = zstd.ZstdFile(file)
    try:
        while piece := reader.read(PIECE_BYTES):
            yield piece
    except (zstd.ZstdError, EOFError) as error:
        raise Unsealable(f"the compressed data is damaged: {error}") from None


def _encrypt(source: Iterable[bytes], keys: Sequence[Any]) -> Generator[bytes]:

    return _pipe_through(lambda reader, writer: pyrage.encrypt_io(reader, writer, list(keys)), source)


def _decrypt(source: Iterable[bytes], identities: Sequence[Any]) -> Generator[bytes]:

    def decrypt(reader: _Reader, writer: _Writer) -> None:
        try:
            pyrage.decrypt_io(reader, writer, list(identities))
        except pyrage.DecryptError as error:
            raise Locked(f"the snapshot cannot be decrypted with the given private key: {error}") from None
        except OSError as error:
            if reader.source_error or writer.is_reader_gone:
                raise
            raise Unsealable(f"the encrypted data is damaged or truncated: {error}") from None

    return _pipe_through(decrypt, source)


class _ReaderGone(Exception):
    """The reader has stopped reading."""


class _Reader:
    """Pieces as a readable file. ``source_error`` keeps an error of the source, because age replaces its text."""

    def __init__(self, source: Iterable[bytes]) -> None:
        self._pieces = iter(source)
        self._rest = memoryview(b"")
        self.source_error: BaseException | None = None

    def read(self, size: int = -1) -> bytes:
        """Return at most ``size`` bytes; b"" at the end."""
        while not self._rest:
            try:
                piece = next(self._pieces, None)
            except BaseException as error:
                self.source_error = error
                raise
            if piece is None:
                return b""
            self._rest = memoryview(piece)
        size = len(self._rest) if size < 0 else size
        taken = self._rest[:size]
        self._rest = self._rest[size:]
        return bytes(taken)


class _Writer:
    """A writable file that passes the data to a queue. ``is_reader_gone``: the reader has stopped reading."""

    def __init__(self) -> None:
        self.queue: queue.Queue[bytes | None] = queue.Queue(_QUEUE_DEPTH)
        self.is_reader_gone = False
        self._waiting = list[bytes]()
        self._size = 0

    def write(self, data: bytes) -> int:
        """Block while the queue is full. Writes of some 64 KiB are collected, to wake the other thread less often."""
        self._waiting.append(bytes(data))
        self._size += len(data)
        if self._size >= PIECE_BYTES:
            self._queue_waiting()
        return len(data)

    def end(self) -> None:
        """Pass on the rest, and mark the end."""
        self._queue_waiting()
        self._put(None)

    def _queue_waiting(self) -> None:
        piece = b"".join(self._waiting)
        self._waiting = []
        self._size = 0
        if piece:
            self._put(piece)

    def _put(self, item: bytes | None) -> None:
        while not self.is_reader_gone:
            try:
                return self.queue.put(item, timeout=0.2)
            except queue.Full:
                continue
        raise _ReaderGone

    def flush(self) -> None:
        """Do nothing: the rest is passed on at the end."""


def _pipe_through(work: Callable[[_Reader, _Writer], None], source: Iterable[bytes]) -> Generator[bytes]:
    """Yield the output of ``work``, which reads ``source`` in a worker thread. The thread ends with the iteration."""
    reader = _Reader(source)
    writer = _Writer()
    errors: list[BaseException] = []

    def run() -> None:
        try:
            work(reader, writer)
        except BaseException as error:
            errors.append(reader.source_error or error)
        finally:
            with contextlib.suppress(_ReaderGone):
                writer.end()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        while (piece := writer.queue.get()) is not None:
            yield piece
        if errors:
            raise errors[0]
    finally:
        writer.is_reader_gone = True
        thread.join(_STOP_TIMEOUT)  # with a timeout, because the source may be a disk that does not respond
