"""Commands whose output nobody reads: full pipes of 4 KiB, and a terminal stopped with Ctrl-S."""

import contextlib
import fcntl
import os
import struct
import subprocess
import sys
import termios
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.driver.lab import LabDriver


def full_pipe() -> tuple[int, int]:
    """A pipe of 4 KiB that takes not one byte more: the end to read, the end to write."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    os.write(writer, b"." * 4096)
    return reader, writer


def stopped_terminal() -> tuple[int, int]:
    """A terminal on which Ctrl-S was typed: its master, its slave."""
    master, slave = os.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 40, 120, 0, 0))
    os.write(master, b"\x13")
    return master, slave


OUTPUTS: dict[str, Callable[[], tuple[int, int]]] = {"pipe": full_pipe, "terminal": stopped_terminal}


@dataclass
class Unread:
    """A command that is typed by a responder, with each output of a kind that takes nothing, or "" for none."""

    responder: LabDriver
    stdout: str = ""
    stderr: str = ""
    ends: dict[str, int] = field(default_factory=dict)
    """The ends that nobody reads, by stream."""

    @contextlib.contextmanager
    def typed(self, *args: str | Path) -> Iterator[subprocess.Popen[bytes]]:
        env = {k: v for k, v in os.environ.items() if k != "NO_COLOR"}
        env |= {"RUNBOOK_STATE_DIR": str(self.responder.home / "state"), "TERM": "xterm"}
        argv = [sys.executable, "-m", "runbook", *map(str, args)]
        writers = {}
        for name in ("stdout", "stderr"):
            if kind := getattr(self, name):
                self.ends[name], writers[name] = OUTPUTS[kind]()
        null = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.DEVNULL)
        process = subprocess.Popen(argv, env=env, **{**null, **writers})  # type: ignore[call-overload]
        for writer in writers.values():
            os.close(writer)
        try:
            yield process
        finally:
            if process.poll() is None:
                process.kill()
            process.wait(30)
            for end in self.ends.values():
                os.close(end)

    def came_to(self, process: subprocess.Popen[bytes], holds: Callable[[], object], within: float = 180) -> None:
        """Wait until it holds; fail if the command ended before, or the time is over."""
        limit = time.monotonic() + within
        while not holds():
            assert time.monotonic() < limit, "it stands still"
            assert process.poll() is None, f"it ended with {process.returncode}"
            time.sleep(0.005)
