"""Pass text and journal lines on to a reader without ever waiting for that reader.

A pipe without an active reader, or a terminal stopped with Ctrl-S, blocks the writer. This must not happen to a run:
during the outage, it may only wait for the journal's disk. So all output goes through a bounded queue with a separate
thread. When the queue is full, the oldest entries are dropped and counted. A reader that comes back gets the count in
place of the missing entries, and then the newest entries in order.
"""

import contextlib
import io
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from queue import SimpleQueue
from typing import TextIO

from runbook.base.errors import RunbookError
from runbook.base.waits import WAITS
from runbook.engine.runs.journal import Line
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.view.progress.listener import ProgressView, RunStart
from runbook.plan.step import Command, Result

MAX_ENTRIES = 4096
"""Maximum number of waiting entries."""
MAX_BYTES = 4 * 1024 * 1024
"""Maximum number of waiting bytes; a single entry may be larger."""
MIN_DRAIN_SECONDS = 0.2
"""Minimum wait at the end in seconds, even if nothing has moved for long."""
MAX_DRAIN_SECONDS = 30.0
"""Maximum wait at the end in seconds, even if the reader is only slow."""


class DropQueue[T]:
    """A bounded queue with a thread that takes its entries in order; ``put`` never blocks.

    ``take`` may block, and its exceptions are ignored. ``missed`` is called from the same thread with the number of
    dropped entries, before the first entry that follows them. The queue uses only a plain lock and a ``SimpleQueue``: a
    signal handler that raises during ``put`` leaves neither of them locked.
    """

    def __init__(
        self, name: str, take: Callable[[T], object], missed: Callable[[int], object], entries: int = MAX_ENTRIES
    ) -> None:
        self._name = name
        self._take = take
        self._missed = missed
        self._max_entries = entries
        self._lock = threading.Lock()
        self._waiting: deque[tuple[T, int, bool]] = deque()
        self._waiting_bytes = 0
        self._unreported_drops = 0
        self._busy = False
        self._wake_up: SimpleQueue[None] = SimpleQueue()
        self._thread: threading.Thread | None = None
        self.dropped = 0
        """Total number of dropped entries."""
        self.last_read_at = time.monotonic()
        """When an entry was last completed, or put into the empty queue (``time.monotonic``)."""

    def put(self, entry: T, entry_bytes: int = 0, *, counts: bool = True) -> None:
        """Add an entry. ``counts``: count it if it is dropped, because the reader misses something."""
        with self._lock:
            if not self._waiting and not self._busy:
                self.last_read_at = time.monotonic()
            self._waiting.append((entry, entry_bytes, counts))
            self._waiting_bytes += entry_bytes
            while len(self._waiting) > self._max_entries or (
                self._waiting_bytes > MAX_BYTES and len(self._waiting) > 1
            ):
                _, size, counted = self._waiting.popleft()
                self._waiting_bytes -= size
                self.dropped += counted
                self._unreported_drops += counted
            if self._thread is None:
                self._thread = threading.Thread(target=self._work, name=self._name, daemon=True)
                self._thread.start()
        if self._wake_up.empty():
            self._wake_up.put(None)

    def drain(self, moved: Callable[[], float] = lambda: 0.0) -> bool:
        """Wait until all entries are taken. Return False if the reader has stopped taking them.

        ``moved`` returns when a reader behind this one last took something.
        """
        began = time.monotonic()
        while self._busy or self._waiting:
            now = time.monotonic()
            idle = now - max(self.last_read_at, moved())
            waited = now - began
            has_reader_stopped = idle > WAITS.idle_reader and waited > MIN_DRAIN_SECONDS
            if has_reader_stopped or waited > MAX_DRAIN_SECONDS:
                return False
            time.sleep(0.003)
        return True

    def _work(self) -> None:
        while True:
            self._wake_up.get()
            while self._take_next():
                pass

    def _take_next(self) -> bool:
        with self._lock:
            if not self._waiting:
                self._busy = False
                return False
            self._busy = True
            unreported = self._unreported_drops
            self._unreported_drops = 0
            entry, entry_bytes, _ = self._waiting.popleft()
            self._waiting_bytes -= entry_bytes
        with contextlib.suppress(Exception):
            if unreported:
                self._missed(unreported)
        with contextlib.suppress(Exception):
            self._take(entry)
        self.last_read_at = time.monotonic()
        return True


class NonBlockingStream(io.TextIOBase):
    """A text stream with a ``write`` that never blocks and never fails; each ``write`` is one entry of the queue.

    ``missing`` returns the text for a number of dropped entries.
    """

    def __init__(self, stream: TextIO, missing: Callable[[int], str]) -> None:
        self._stream = stream
        self._missing = missing
        self._queue: DropQueue[str] = DropQueue("output", self._put, self._report_dropped)

    @property
    def last_read_at(self) -> float:
        """When the reader last took something."""
        return self._queue.last_read_at

    def write(self, text: str) -> int:
        """Queue the text."""
        self._queue.put(text, len(text))
        return len(text)

    def flush(self) -> None:
        """Do nothing: each entry is flushed when it is written."""

    def drain(self) -> bool:
        """Wait until everything is written. Return False if the reader has stopped reading."""
        return self._queue.drain()

    def isatty(self) -> bool:
        """Return True if the underlying stream is a terminal."""
        return self._stream.isatty()

    def _put(self, text: str) -> None:
        self._stream.write(text)
        self._stream.flush()

    def _report_dropped(self, count: int) -> None:
        self._put(self._missing(count))


class Relay:
    """A view that gets its calls through a queue, from a separate thread. Implements ``ProgressView``."""

    def __init__(self, view: ProgressView) -> None:
        self._view = view
        self._queue: DropQueue[Callable[[], None]] = DropQueue("view", lambda call: call(), view.missed)

    def start(self, start: RunStart) -> None:
        """Queue the start of the view. ``earlier_lines`` is copied, because the journal grows meanwhile."""
        copy = replace(start, earlier_lines=tuple(start.earlier_lines))
        self._queue.put(lambda: self._view.start(copy))

    def __call__(self, line: Line) -> None:
        """Queue one line of the journal."""
        self._queue.put(lambda: self._view(line), sum(len(value) for value in line.values() if isinstance(value, str)))

    def answered(self, host: str, command: Command, result: Result) -> None:
        """Queue an answer; a dropped one is not counted, since views print none."""
        size = len(result.out) + len(result.err)
        self._queue.put(lambda: self._view.answered(host, command, result), size, counts=False)

    def missed(self, count: int) -> None:
        """Queue the notice to the view that ``count`` lines were dropped."""
        self._queue.put(lambda: self._view.missed(count))

    def last_read_at(self) -> float:
        """Return when the view last took something."""
        return max(self._queue.last_read_at, self._view.last_read_at())

    def stop(self, error: RunbookError | None, history: RunHistory) -> None:
        """Queue the end, and wait until the view has shown everything, as long as its reader reads.

        The run has ended, so Ctrl-C only ends this wait.
        """
        self._queue.put(lambda: self._view.stop(error, history))
        with contextlib.suppress(KeyboardInterrupt):
            self._queue.drain(self._view.last_read_at)


def drain(stream: TextIO | NonBlockingStream) -> None:
    """Wait until everything is written."""
    if isinstance(stream, NonBlockingStream):
        stream.drain()
