"""The keyboard during the live view: typed keys are not echoed into the drawing, but passed on."""

import contextlib
import os
import select
import signal
import termios
import threading
from collections.abc import Callable, Iterator

from runbook.base import process
from runbook.base.terminal import ASKING

POLL_SECONDS = 0.2
"""Seconds between two looks at the terminal's settings. A shell may change them when it suspends this program."""
_SUPPRESSED_MODES = termios.ECHO | termios.ICANON
_LOCAL_MODES = 3
_CONTROL_CHARACTERS = 6
"""Positions in the list that ``termios.tcgetattr`` returns."""


class KeyReader:
    """Reads the keys of a terminal in a thread, and gives each character to ``pressed``. Ctrl-C still interrupts.

    The terminal's settings are restored by :meth:`stop`, or else when the process ends. A program in the background
    never touches the terminal: the kernel would suspend it, with all its threads.
    """

    def __init__(self, pressed: Callable[[str], object], terminal: int = 0) -> None:
        self._pressed = pressed
        self._terminal = terminal
        self._stopped = threading.Event()
        self._original_modes: int | None = None
        """The terminal's local modes before the first change."""
        self._thread: threading.Thread | None = None

    def start(self) -> bool:
        """Start reading. Return False if this is not a terminal."""
        if not os.isatty(self._terminal):
            return False
        process.at_exit(self.stop)
        self._thread = threading.Thread(target=self._read, name="keys", daemon=True)
        self._thread.start()
        return True

    def stop(self) -> None:
        """Stop reading, and restore the terminal's settings."""
        self._stopped.set()
        if self._thread:
            self._thread.join(2 * POLL_SECONDS)
            self._restore()

    def _read(self) -> None:
        with _ignoring_job_control(), contextlib.suppress(OSError, termios.error):
            while not self._stopped.is_set():
                if ASKING.is_set() or not self._is_in_foreground():
                    self._stopped.wait(POLL_SECONDS)
                    continue
                self._turn_off_echo()
                readable, _, _ = select.select([self._terminal], [], [], POLL_SECONDS)
                if readable and self._is_in_foreground() and not ASKING.is_set():
                    typed = os.read(self._terminal, 64)
                    if not typed:  # the terminal is gone
                        return
                    for key in typed.decode(errors="ignore"):
                        self._pressed(key)

    def _is_in_foreground(self) -> bool:
        """Return True if this program is in the foreground."""
        return os.tcgetpgrp(self._terminal) == os.getpgrp()

    def _turn_off_echo(self) -> None:
        """Turn off the echo, and pass on each key at once."""
        modes = termios.tcgetattr(self._terminal)
        if modes[_LOCAL_MODES] & _SUPPRESSED_MODES:
            if self._original_modes is None:
                self._original_modes = modes[_LOCAL_MODES]
            modes[_LOCAL_MODES] &= ~_SUPPRESSED_MODES
            modes[_CONTROL_CHARACTERS][termios.VMIN] = 1
            modes[_CONTROL_CHARACTERS][termios.VTIME] = 0
            termios.tcsetattr(self._terminal, termios.TCSANOW, modes)

    def _restore(self) -> None:
        with _ignoring_job_control(), contextlib.suppress(OSError, termios.error):
            if self._original_modes is not None and self._is_in_foreground():
                modes = termios.tcgetattr(self._terminal)
                modes[_LOCAL_MODES] |= self._original_modes & _SUPPRESSED_MODES
                termios.tcsetattr(self._terminal, termios.TCSANOW, modes)
                self._original_modes = None


@contextlib.contextmanager
def _ignoring_job_control() -> Iterator[None]:
    """Keep the kernel from suspending this program if it has just gone to the background."""
    previous_mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTTOU, signal.SIGTTIN})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, previous_mask)
