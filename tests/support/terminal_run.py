"""Type a restore on a terminal."""

import contextlib
import os
import re
import select
import subprocess
import sys
import termios
import time
from collections.abc import Iterator

from tests.support.driver.lab import LabDriver
from tests.support.patience import scale_seconds

QUESTION = r"\n\r*\n[^\n]* test [^\n]*: \Z"
"""After an empty line, a prompt with the plan's name, where the output stops."""


class TerminalRun:
    """``silence`` is the longest wait for output so far, in seconds."""

    def __init__(self, fd: int) -> None:
        self.fd, self.silence = fd, 0.0

    def until(self, pattern: str) -> None:
        shown = b""
        while not re.search(pattern.encode(), shown):
            began = time.monotonic()
            assert select.select([self.fd], [], [], scale_seconds(30))[0], shown[-3000:].decode(errors="replace")
            self.silence = max(self.silence, time.monotonic() - began)
            shown += os.read(self.fd, 1 << 16)


@contextlib.contextmanager
def typed_run(responder: LabDriver, code: int = 0) -> Iterator[TerminalRun]:
    ours, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (40, 160))
    env = {**os.environ, "RUNBOOK_STATE_DIR": str(responder.home / "state"), "TERM": "xterm"}
    env.pop("NO_COLOR", None)
    argv = [sys.executable, "-m", "runbook", "run", str(responder.plan)]
    with subprocess.Popen(argv, env=env, stdin=theirs, stdout=theirs, stderr=theirs) as process:
        try:
            yield TerminalRun(ours)
            while process.poll() is None:
                if select.select([ours], [], [], 0.1)[0]:
                    os.read(ours, 1 << 16)
        finally:
            process.kill()
            os.close(ours)
            os.close(theirs)
    assert process.returncode == code
