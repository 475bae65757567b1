"""What a stream can show, and questions on the terminal while other threads draw on it."""

import contextlib
import os
import select
import termios
import threading
import time
from collections.abc import Callable, Iterator
from typing import TextIO

from runbook.base import process

ASKING = threading.Event()
"""Set while a question is on the terminal. Nothing else may redraw it or read keys meanwhile."""
_QUESTION_LOCK = threading.Lock()
SETTLE_SECONDS = 0.3
"""Seconds for other threads to notice :data:`ASKING`."""
WARNERS: list[Callable[[str], object]] = []
"""The last one prints warnings: the command line's, or that of a view which redraws. A child process has none."""
VIEW_PAUSERS: list[Callable[[], contextlib.AbstractContextManager[None]]] = []
"""The last one keeps the view of a run from printing, for the length of a block."""


def is_terminal(stream: TextIO) -> bool:
    """Return True if the stream is a terminal that supports redrawing."""
    is_dumb = os.environ.get("TERM", "") in ("", "dumb")
    return stream.isatty() and not os.environ.get("NO_COLOR") and not is_dumb


def has_keyboard() -> bool:
    """Return True if this process has a terminal, and is in its foreground."""
    with contextlib.suppress(OSError), _open_terminal() as fd:
        return os.tcgetpgrp(fd) == os.getpgrp() and not process.is_terminal_lost()
    return False


def tell(text: str) -> None:
    """Show a line on the terminal, if there is one."""
    with contextlib.suppress(OSError), _open_terminal() as fd:
        os.write(fd, f"\r{text}\n".encode())


def warn(text: str) -> None:
    """Print a warning from any thread of any command, but not into an open question."""
    with _QUESTION_LOCK:
        for show in WARNERS[-1:]:
            show(f"warning: {text}")


def ask(question: str, seconds: float) -> str:
    """Return a line that is typed; "" if nobody types one in time."""
    return (_read_answer(question, seconds, echo=True) or b"").decode(errors="replace").strip()


def ask_secret(question: str, seconds: float) -> bytes | None:
    """Return a line that is typed without echo; None if nobody types one in time."""
    return _read_answer(question, seconds, echo=False)


def _read_answer(question: str, seconds: float, *, echo: bool) -> bytes | None:
    if not has_keyboard():
        return None
    try:
        with _others_paused(), _open_terminal() as fd, _line_mode(fd, echo=echo):
            os.write(fd, f"\n{question.rstrip()} ".encode())
            line = os.read(fd, 4096) if select.select([fd], [], [], seconds)[0] else b""
            if not (echo and line):
                os.write(fd, b"\n")
    except OSError, termios.error:
        return None
    return line.rstrip(b"\r\n") if line else None


@contextlib.contextmanager
def reserved_for_question() -> Iterator[None]:
    """Keep a run's view off the terminal, while the caller prints a question and reads a line."""
    with contextlib.ExitStack() as stack:
        if has_keyboard():
            stack.enter_context(_others_paused())
            for pause_view in VIEW_PAUSERS[-1:]:
                stack.enter_context(pause_view())
            with contextlib.suppress(OSError, termios.error):
                fd = stack.enter_context(_open_terminal())
                stack.enter_context(_line_mode(fd, echo=True))
                os.write(fd, b"\n")
        yield


@contextlib.contextmanager
def _others_paused() -> Iterator[None]:
    with _QUESTION_LOCK:
        ASKING.set()
        try:
            time.sleep(SETTLE_SECONDS)
            yield
        finally:
            ASKING.clear()


@contextlib.contextmanager
def _open_terminal() -> Iterator[int]:
    fd = os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY)
    try:
        yield fd
    finally:
        os.close(fd)


@contextlib.contextmanager
def _line_mode(fd: int, *, echo: bool) -> Iterator[None]:
    """Read whole lines. The terminal is restored also if Ctrl-C ends the process in another thread."""
    before = [termios.tcgetattr(fd)]

    def restore() -> None:
        if before:
            with contextlib.suppress(termios.error):  # the terminal may be gone
                termios.tcsetattr(fd, termios.TCSAFLUSH, before.pop())

    modes = termios.tcgetattr(fd)
    modes[3] = (modes[3] | termios.ICANON) & ~termios.ECHO
    if echo:
        modes[3] |= termios.ECHO
    process.at_exit(restore)
    termios.tcsetattr(fd, termios.TCSAFLUSH, modes)
    try:
        yield
    finally:
        restore()
