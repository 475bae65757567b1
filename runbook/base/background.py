"""Run blocking library calls in a separate thread, so that Ctrl-C reaches the caller.

Python handles signals only between its own instructions. A library that blocks while it waits for a silent server would
delay Ctrl-C for a minute or longer.
"""

import contextlib
import importlib
import queue
import threading
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait

WaitCallback = Callable[[], None]
"""Called regularly while waiting for the other thread."""
_POLL_INTERVAL = 0.2
"""Seconds between two checks whether the other thread has finished."""


def _do_nothing() -> None:
    """Do nothing."""


def run_in_thread[T](work: Callable[[], T]) -> Future[T]:
    """Start ``work`` in a thread that does not keep the program from exiting."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except BaseException as error:  # raised where the result is used
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


def import_meanwhile(modules: Iterable[str]) -> None:
    """Import modules that the command needs later, while it waits for its hosts. A failure shows when they are used."""
    run_in_thread(lambda: list(map(importlib.import_module, modules)))


def ends_within[T](call: Future[T], seconds: float) -> bool:
    """Return True if the call ends within this many seconds, whether it succeeds or fails."""
    return bool(wait([call], seconds).done)


def await_result[T](call: Future[T], on_wait: WaitCallback = _do_nothing) -> T:
    """Wait for the call to end. Return its result or raise its error."""
    while not ends_within(call, _POLL_INTERVAL):
        on_wait()
    return call.result()


class GivenUp(Exception):
    """The data is incomplete because its sender failed or was interrupted."""


class Feed:
    """Pass pieces from one thread to another, which iterates over them. Up to ``depth`` pieces are queued."""

    def __init__(self, depth: int) -> None:
        self._queue: queue.Queue[bytes | GivenUp | None] = queue.Queue(depth)

    def put[T](self, piece: bytes | None, receiver: Future[T], on_wait: WaitCallback = _do_nothing) -> bool:
        """Queue a piece, or None for the end. Return False if the receiver has ended."""
        while not receiver.done():
            with contextlib.suppress(queue.Full):
                self._queue.put(piece, timeout=_POLL_INTERVAL)
                return True
            on_wait()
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


def read_ahead(source: Iterable[bytes], depth: int, on_wait: WaitCallback = _do_nothing) -> Iterator[bytes]:
    """Yield the same pieces, reading up to ``depth`` of them ahead in another thread."""
    waiting: queue.Queue[bytes | None] = queue.Queue(depth)
    reader_gone = threading.Event()

    def read() -> None:
        try:
            for piece in source:
                while not reader_gone.is_set():
                    with contextlib.suppress(queue.Full):
                        waiting.put(piece, timeout=_POLL_INTERVAL)
                        break
                else:
                    return
        finally:
            while not reader_gone.is_set():
                with contextlib.suppress(queue.Full):
                    waiting.put(None, timeout=_POLL_INTERVAL)
                    break

    def next_piece() -> bytes | None:
        while True:
            with contextlib.suppress(queue.Empty):
                return waiting.get(timeout=_POLL_INTERVAL)
            on_wait()

    reader = run_in_thread(read)
    try:
        while (piece := next_piece()) is not None:
            yield piece
        reader.result()
    finally:
        reader_gone.set()
