"""A second Ctrl-C ends the process at once, but leaves a usable terminal, and a line on what to type."""

import os
import subprocess
import sys
import termios

import pytest

PROGRAM = """
import contextlib, signal, sys, termios, time
from runbook.base import process
from runbook.operate.view.progress.keys import KeyReader

process.prepare_streams()
KeyReader(print).start()
while termios.tcgetattr(0)[3] & termios.ECHO:
    time.sleep(0.01)
with process.interrupt_on_signals():
    process.set_parting_line("type this")
    with process.interrupt_on_signals():
        with contextlib.suppress(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
        if sys.argv[1] == "in the session":
            signal.raise_signal(signal.SIGINT)
    signal.raise_signal(signal.SIGINT)
"""


@pytest.mark.parametrize("moment", ["in the session", "after the session"])
def test_the_terminal_is_restored_after_a_second_interrupt(moment: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("NO_COLOR", raising=False)
    screen, terminal = os.openpty()
    try:
        command = [sys.executable, "-c", f"import os; os.login_tty(0){PROGRAM}", moment]
        assert subprocess.run(command, stdin=terminal, timeout=60, check=False).returncode == 130
        assert os.read(screen, 4096).endswith(b"\x1b[?25h\r\ntype this\r\n")
        assert termios.tcgetattr(terminal)[3] & termios.ECHO
    finally:
        os.close(screen)
        os.close(terminal)
