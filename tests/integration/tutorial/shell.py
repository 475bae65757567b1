"""An interactive bash on a terminal of 80x24."""

import contextlib
import fcntl
import os
import re
import select
import signal
import subprocess
import termios
import time

from tests.support.patience import scale_seconds
from tests.support.screens import Terminal

COLUMNS, LINES = 80, 24
BASH = ("/bin/bash", "--norc", "--noediting", "-i")
BEGINS = b"<begins>"
REDRAW = "\r\x1b[2K"
"""Each frame of the live view begins by erasing the one before."""
UP = "\x1b[1A\x1b[2K"
ENDS = re.compile(rb"<ends (\d+)>")


class Shell:
    """``output`` is what the terminal has got since the last command or answer."""

    def __init__(self, env, argv=BASH):
        self.terminal, other = os.openpty()
        termios.tcsetwinsize(other, (LINES, COLUMNS))
        own = {"PS0": BEGINS.decode(), "PS1": "<ends $?>", "PS2": "", "TERM": "xterm-256color", "HISTFILE": ""}
        self.process = subprocess.Popen(
            argv,
            stdin=other,
            stdout=other,
            stderr=other,
            env=env | own,
            start_new_session=True,
            preexec_fn=_as_after_a_login,
        )
        os.close(other)
        self.output = b""
        self.wait("the first prompt", self.ended)

    def type(self, line):
        self.output = b""
        os.write(self.terminal, f"{line}\n".encode())

    def take_over_prompt(self):
        """Give a bash that was started in this one the same prompts. The echo of this line must not look like them."""
        self.type("set +o emacs; PS0='<'begins'>' PS1='<ends $?>' PS2=")
        self.wait("the new prompt", self.ended)

    def interrupt(self):
        os.write(self.terminal, b"\x03")

    def ended(self):
        return ENDS.search(self.output)

    def code(self):
        """The exit code of the command that has ended."""
        return int(self.ended()[1])

    def asks(self, word):
        """Whether the last line is a question that names this word."""
        last = self.output.rpartition(BEGINS)[2].rpartition(b"\n")[2]
        return word.encode() in last and last.endswith(b": ")

    def wait(self, what, holds):
        limit = time.monotonic() + scale_seconds(300)
        while not holds():
            assert not self.ended(), f"the command ended before {what}:\n" + "\n".join(self.lines())
            assert time.monotonic() < limit, f"still waiting for {what}:\n" + "\n".join(self.lines())
            if select.select([self.terminal], [], [], 0.02)[0]:
                self.output += os.read(self.terminal, 1 << 16)

    def text(self):
        """The output with its escape codes, without the echo of the command and without the prompt."""
        return ENDS.sub(b"", self.output.rpartition(BEGINS)[2]).decode(errors="replace")

    def lines(self):
        """The output as one would copy it: a line that is longer than the terminal stays one line."""
        wide = Terminal(400, LINES)
        wide.write(without_erased_lines(self.text()))
        return "\n".join([*wide.scrolled, *wide.lines]).rstrip().splitlines()

    def close(self):
        with contextlib.suppress(OSError):
            os.killpg(os.tcgetpgrp(self.terminal), signal.SIGKILL)
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)


def without_erased_lines(text):
    """Drop all frames but the last: the emulated terminal would take many seconds to draw them."""
    first, *frames = text.split(REDRAW)
    lines = first.split("\n")
    for frame in frames:
        lines = lines[: -1 - frame.count(UP)] + frame.replace(UP, "").split("\n")
    return "\n".join(lines)


def _as_after_a_login():
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a job in the background inherits SIG_IGN
