"""The process's standard streams: always open, never blocking forever, flushed at exit.

A reader may leave early, as `head` or a closed terminal does: the rest is discarded, and the exit code is that of the
command. Messages that standard error cannot take are lost. A character that the terminal's encoding lacks is escaped.

Writes bypass Python's buffers. A buffer has a lock, and a thread that waits for a reader holds it: the main thread
would then wait for the lock and ignore Ctrl-C.
"""

import contextlib
import errno
import io
import os
import select
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from queue import Empty, SimpleQueue
from typing import Any, NoReturn

_MAX_PENDING_WRITES = 64
"""Maximum number of the main thread's writes that wait for a reader; further ones are lost."""
_patience: float | None = None
"""Seconds that the main thread waits for a reader. None: no limit, as in any other program."""
_had_terminal = False
"""Whether standard input was a terminal at the start. After a hang-up, the system denies that it is one."""
_HANGUP_POLL_INTERVAL = 0.2
"""Seconds between two looks for a hang-up while a question is open."""


class OutputLost(OSError):
    """Standard output cannot be written: its disk is full, for example."""


def prepare_streams() -> None:
    """Ensure that the three streams are open and that writes to them can be interrupted.

    If a stream were closed, the next file to be opened would get its number and receive its output by mistake.
    """
    global _had_terminal
    _had_terminal = os.isatty(0)
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        try:
            os.fstat(number)
        except OSError:
            null = os.open(os.devnull, os.O_RDWR)
            if null != number:
                os.dup2(null, number)
                os.close(null)
            os.set_inheritable(number, True)
        stream = getattr(sys, name)
        if number == 0:
            if stream is None:
                sys.stdin = open(number, closefd=False, encoding="utf-8")  # noqa: SIM115
            continue
        encoding = stream.encoding if stream else "utf-8"
        setattr(sys, name, io.TextIOWrapper(_RawStream(number), encoding, "backslashreplace", write_through=True))


def has_reader_left() -> bool:
    """Return True if standard output has no reader any more."""
    raw = getattr(sys.stdout, "buffer", None)
    return isinstance(raw, _RawStream) and raw.reader_left


def limit_output_wait(patience: float = 1.0) -> None:
    """From now on, let the main thread wait at most ``patience`` seconds for a reader, then continue without it.

    For commands that work on a run and must not stop. Other threads wait without a limit.
    """
    global _patience
    if _patience is None:
        _patience = patience


def outlive_terminal() -> None:
    """From now on, let neither a slow reader nor a closed terminal stop this process. Call it before starting a thread.

    A shell sends SIGHUP to the whole process group. A handler would protect only this process, whereas children inherit
    that the signal is ignored. It is also blocked, because Linux then keeps it pending for :func:`is_terminal_lost`.
    """
    limit_output_wait()
    if _owns_process():
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})


def is_terminal_lost() -> bool:
    """Return True if nobody would see a question: the terminal has hung up, or standard error has lost its reader."""
    if signal.SIGHUP in signal.sigpending() or (_had_terminal and not os.isatty(0)):
        return True
    raw = getattr(sys.stderr, "buffer", None)
    return isinstance(raw, _RawStream) and raw.reader_left


def read_answer() -> str | None:
    """Return a line of standard input; None if the terminal is lost before the line is complete."""
    while _had_terminal and not is_terminal_lost():
        if select.select([0], [], [], _HANGUP_POLL_INTERVAL)[0]:
            break
    if is_terminal_lost():
        return None
    try:
        line = sys.stdin.readline()
    except OSError:  # also in the background of a shell that has ended
        return None
    return None if not line and is_terminal_lost() else line


_AT_EXIT: list[Callable[[], object]] = []


def at_exit(hook: Callable[[], object]) -> None:
    """Call ``hook`` when :func:`exit_now` ends the process. It must not block. The last one is called first."""
    _AT_EXIT.append(hook)


def _run_exit_hooks() -> None:
    for hook in reversed(_AT_EXIT):
        with contextlib.suppress(Exception):
            hook()


def exit_now(exit_argument: object) -> NoReturn:
    """Exit at once with the code of a :class:`SystemExit`; 2 instead of 0 if the last output could not be written."""
    code = exit_argument if isinstance(exit_argument, int) else int(exit_argument is not None)
    _run_exit_hooks()
    try:
        for stream in (sys.stdout, sys.stderr):
            stream.flush()
            raw = getattr(stream, "buffer", None)
            if isinstance(raw, _RawStream):
                raw.settle(0.3)
                _warn_of_unreported_error(raw)
    except OSError, ValueError:
        code = code or 2
    finally:
        os._exit(code)


def _warn_of_unreported_error(stream: _RawStream) -> None:
    """Print a warning if a slow write has failed after its caller stopped waiting.

    The exit code stays that of the run, as it does for a quick failure.
    """
    if error := stream.unreported_error:
        sys.stderr.write(f"warning: some output could not be written: {error.strerror}\n")


class _RawStream(io.RawIOBase):
    """A file descriptor. Raises OutputLost. Output that is not read, or not in time, is silently lost."""

    def __init__(self, number: int) -> None:
        self._number = number
        self._is_terminal = os.isatty(number)
        self.reader_left = False
        """True once the pipe, connection or terminal has no reader any more."""
        self._writes: SimpleQueue[_Write] | None = None
        self._late_write: _Write | None = None
        """The last write that the main thread did not wait for. While it is pending, later writes only queue up."""
        self._failed_writes: list[_Write] = []
        """The writes that have failed, and whose error no caller has received."""

    def fileno(self) -> int:
        """Return the descriptor's number."""
        return self._number

    def isatty(self) -> bool:
        """Return True if the stream is a terminal."""
        return os.isatty(self._number)

    def writable(self) -> bool:
        """Return True."""
        return True

    def write(self, data: Any) -> int:
        """Write all the data."""
        content = bytes(data)
        if _patience is None:
            self._write_all(content)
        elif content:
            is_main_thread = threading.current_thread() is threading.main_thread()
            self._write_in_thread(content, _patience if is_main_thread else None)
        return len(content)

    def _write_all(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest and not self.reader_left:
            try:
                rest = rest[os.write(self._number, rest) :]
            except BlockingIOError:  # another process has set the file to non-blocking
                poll = select.poll()
                poll.register(self._number, select.POLLOUT)
                poll.poll()
            except ConnectionError:
                self.reader_left = True
            except OSError as error:
                # For a file, EIO means a faulty disk. A terminal that has hung up gives ENXIO on some systems.
                self.reader_left = self._is_terminal and error.errno in (errno.EIO, errno.ENXIO)
                if self.reader_left or self._number == 2:
                    return
                raise OutputLost(error.errno, error.strerror) from error

    def _write_in_thread(self, data: bytes, patience: float | None) -> None:
        """Let another thread write the data, so that this thread can stop waiting."""
        writes = self._writes
        if writes is None:
            writes = self._writes = SimpleQueue()
            threading.Thread(target=self._work, args=(writes,), name="writer", daemon=True).start()
        if patience is not None and writes.qsize() > _MAX_PENDING_WRITES:
            return
        is_behind = patience is not None and self._late_write is not None and self._late_write.is_pending
        write = _Write(data)
        writes.put(write)
        if is_behind or not write.wait(patience):
            self._late_write = write
        elif write.error:
            self._failed_writes.remove(write)
            raise write.error

    def settle(self, patience: float) -> None:
        """Wait once more for the writes that timed out earlier."""
        if self._late_write:
            self._late_write.wait(patience)

    @property
    def unreported_error(self) -> OSError | None:
        """The first error of a write whose caller had stopped waiting for it."""
        return self._failed_writes[0].error if self._failed_writes else None

    def _work(self, writes: SimpleQueue[_Write]) -> None:
        while True:
            write = writes.get()
            try:
                self._write_all(write.data)
            except OSError as error:
                write.error = error
                self._failed_writes.append(write)
            write.finish()


class _Write:
    """Data that the writer thread has yet to write, and the outcome once it has tried."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.error: OSError | None = None
        self.is_pending = True
        # Unlike an Event, a SimpleQueue holds no lock that a Ctrl-C could leave locked.
        self._finished: SimpleQueue[None] = SimpleQueue()

    def finish(self) -> None:
        """Wake the thread that waits for this write."""
        self.data = b""
        self.is_pending = False
        self._finished.put(None)

    def wait(self, seconds: float | None) -> bool:
        """Return True if the write has finished within that time. None means no limit."""
        if self.is_pending:
            with contextlib.suppress(Empty):
                self._finished.get(timeout=seconds)
        return not self.is_pending


INTERRUPT_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_USABLE_TERMINAL = "\x1b[0m\x1b[?25h"
"""Resets the colours, and shows the cursor."""
_parting_line: str | None = None
_is_interrupted = False


def set_parting_line(text: str) -> None:
    """Say what a second Ctrl-C shall print from now on, because the command may end with work half done."""
    global _parting_line
    if _owns_process():
        _parting_line = text


def _owns_process() -> bool:
    """Return False if the process belongs to another program."""
    return isinstance(getattr(sys.stderr, "buffer", None), _RawStream)


@contextlib.contextmanager
def interrupt_on_signals(numbers: tuple[signal.Signals, ...] = INTERRUPT_SIGNALS) -> Iterator[None]:
    """Raise KeyboardInterrupt on the first of these signals; a second one ends the process at once."""

    def interrupt(*_: object) -> NoReturn:
        global _is_interrupted
        _is_interrupted = True
        for number in numbers:
            signal.signal(number, _end_at_once if _owns_process() else signal.SIG_DFL)
        raise KeyboardInterrupt

    before = {number: signal.signal(number, interrupt) for number in numbers}
    try:
        yield
    finally:
        # Another KeyboardInterrupt would replace the account of the run with "nothing was changed".
        is_ending_a_run = _is_interrupted and _parting_line
        for number, handler in before.items():
            signal.signal(number, _end_at_once if is_ending_a_run else handler)


def _end_at_once(*_: object) -> NoReturn:
    """Exit within a second, even if nobody reads the output."""
    try:
        for number in INTERRUPT_SIGNALS:  # the key may be held down
            signal.signal(number, signal.SIG_IGN)
        writer = threading.Thread(target=_hand_back_terminal, daemon=True)
        writer.start()
        writer.join(1.0)
    finally:
        os._exit(128 + signal.SIGINT)


def _hand_back_terminal() -> None:
    for stream in (sys.stdout, sys.stderr):
        raw = getattr(stream, "buffer", None)
        if isinstance(raw, _RawStream):
            raw.reader_left = True  # so that the live view does not draw over the last line
    _run_exit_hooks()
    reset = _USABLE_TERMINAL if os.isatty(2) and not os.environ.get("NO_COLOR") else ""
    line = _parting_line or "Interrupted twice, and ended at once."
    with contextlib.suppress(OSError):
        os.write(2, f"{reset}\n{line}\n".encode(errors="replace"))
