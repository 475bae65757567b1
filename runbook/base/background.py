"""Run blocking library calls in a separate thread, so that Ctrl-C reaches the caller.

Python handles signals only between its own instructions. A library that blocks while it waits for a silent server would
delay Ctrl-C for a minute or longer.
"""

from __future__ import annotations

import contextlib
import queue
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from typing import TypeVar

T = TypeVar("T")
Look = Callable[[], None]
"""Called regularly while waiting for the other thread."""
_LOOK = 0.2
"""Seconds between two checks whether the other thread has finished."""


def _nothing() -> None:
    """Do nothing."""


def beside(work: Callable[[], T]) -> Future[T]:
    """Start ``work`` in a thread that does not keep the program from exiting."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:  # raised where the result is used
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def ends(call: Future[T], within: float) -> bool:
    """Return True if the call ends within this many seconds, whether it succeeds or fails."""
    return bool(wait([call], within).done)


def awaited(call: Future[T], look: Look = _nothing) -> T:
    """Wait for the call to end. Return its result or raise its error."""
    while not ends(call, _LOOK):
        look()
    return call.result()


class GivenUp(Exception):
    """The data is incomplete because its sender failed or was interrupted."""


class Feed:
    """Pass pieces from one thread to another, which iterates over them. Up to ``depth`` pieces are queued."""

    def __init__(self, depth: int) -> None:
        self._queue: queue.Queue[bytes | GivenUp | None] = queue.Queue(depth)

    def give(self, piece: bytes | None, taker: Future[T], look: Look = _nothing) -> bool:
        """Queue a piece, or None for the end. Return False if the receiver has ended."""
        while not taker.done():
            with contextlib.suppress(queue.Full):
                self._queue.put(piece, timeout=_LOOK)
                return True
            look()
        return False

    def give_up(self) -> None:
        """Drop the queued pieces and make the receiver raise GivenUp."""
        with contextlib.suppress(queue.Empty):
            while True:
                self._queue.get_nowait()
        self._queue.put(GivenUp())  # the queue has room: only this thread adds to it

    def __iter__(self) -> Iterator[bytes]:
        return self

    def __next__(self) -> bytes:
        item = self._queue.get()
        if isinstance(item, GivenUp):
            raise item
        if item is None:
            raise StopIteration
        return item


def ahead(source: Iterable[bytes], depth: int, look: Look = _nothing) -> Iterator[bytes]:
    """Yield the same pieces, reading up to ``depth`` of them ahead in another thread."""
    waiting: queue.Queue[bytes | None] = queue.Queue(depth)
    left = threading.Event()

    def read() -> None:
        try:
            for piece in source:
                while not left.is_set():
                    with contextlib.suppress(queue.Full):
                        waiting.put(piece, timeout=_LOOK)
                        break
                else:
                    return
        finally:
            while not left.is_set():
                with contextlib.suppress(queue.Full):
                    waiting.put(None, timeout=_LOOK)
                    break

    def coming() -> bytes | None:
        while True:
            with contextlib.suppress(queue.Empty):
                return waiting.get(timeout=_LOOK)
            look()

    reader = beside(read)
    try:
        while (piece := coming()) is not None:
            yield piece
        reader.result()
    finally:
        left.set()
