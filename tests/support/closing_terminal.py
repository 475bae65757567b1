"""A program on a terminal of its own, which the test closes as a lost SSH session would."""

import contextlib
import os
import select
import signal
import subprocess
import sys
import termios
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

LONGEST = 900
_TAKE_TERMINAL = """
import os, signal, sys
os.login_tty(0)
signal.signal(signal.SIGHUP, signal.SIG_DFL)
os.execv(sys.executable, [sys.executable, *sys.argv[1:]])
"""


class Window:
    """The person's end of the terminal. ``shown`` is all that has appeared there."""

    def __init__(self, process: subprocess.Popen[bytes], terminal: int) -> None:
        self.process = process
        self.terminal = os.fdopen(terminal, "r+b", buffering=0)
        self.shown = b""

    def watch_until(self, condition: Callable[[], object]) -> None:
        limit = time.monotonic() + LONGEST
        while not condition():
            assert self.process.poll() is None, self.shown[-3000:].decode(errors="replace")
            assert time.monotonic() < limit
            if select.select([self.terminal], [], [], 0.05)[0]:
                with contextlib.suppress(OSError):  # the program is ending
                    self.shown += self.terminal.read(1 << 16)

    def close(self) -> None:
        """The kernel tells only the session's leader. A shell would pass the signal on to the whole job."""
        self.terminal.close()
        os.killpg(self.process.pid, signal.SIGHUP)

    def exit_code(self) -> int:
        return self.process.wait(LONGEST)


@contextlib.contextmanager
def window(arguments: Sequence[str | Path], state: Path) -> Iterator[Window]:
    """Start Python with these arguments, and with ``state`` as runbook's state directory."""
    ours, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (24, 80))
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(state), "TERM": "xterm", "NO_COLOR": ""}
    with subprocess.Popen([sys.executable, "-c", _TAKE_TERMINAL, *arguments], stdin=theirs, env=env) as process:
        os.close(theirs)
        opened = Window(process, ours)
        try:
            yield opened
        finally:
            process.kill()
            opened.terminal.close()
