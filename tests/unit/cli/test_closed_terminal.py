"""A command that works on a run survives its terminal, and never takes silence for an answer."""

import signal
from pathlib import Path

import pytest

from tests.support.closing_terminal import window

pytestmark = pytest.mark.slow
START = """
import subprocess, sys, time
from runbook.base import process
from runbook.base.errors import TerminalClosed
from runbook.cli.confirm import build_confirmer

process.prepare_streams()
process.outlive_terminal()
"""
AWAIT_HANG_UP = """
child = subprocess.Popen(["cat"], stdin=subprocess.PIPE)
print("to continue")
while not process.is_terminal_lost():
    time.sleep(0.01)
"""
WRITE = """
print("a result")
print("a warning", file=sys.stderr)
child.communicate()
process.exit_now(child.returncode)
"""
ASK = """
try:
    build_confirmer(False)("More is at stake.")
except TerminalClosed:
    process.exit_now(44)
"""


def test_the_process_and_its_children_go_on_and_can_still_print(tmp_path: Path) -> None:
    with window(["-c", START + AWAIT_HANG_UP + WRITE], tmp_path) as terminal:
        terminal.watch_until(lambda: b"to continue" in terminal.shown)
        terminal.close()
        assert terminal.exit_code() == 0


@pytest.mark.parametrize("only_the_signal", [False, True])
@pytest.mark.parametrize("program", [ASK, AWAIT_HANG_UP + ASK], ids=["during", "before"])
def test_a_hang_up_ends_a_question(tmp_path: Path, program: str, only_the_signal: bool) -> None:
    with window(["-c", START + program], tmp_path) as terminal:
        terminal.watch_until(lambda: b"to continue" in terminal.shown)
        if only_the_signal:
            terminal.process.send_signal(signal.SIGHUP)
        else:
            terminal.close()
        assert terminal.exit_code() == 44


def test_a_prompt_still_reads_its_answer_from_the_terminal(tmp_path: Path) -> None:
    with window(["-c", START + ASK], tmp_path) as terminal:
        terminal.watch_until(lambda: b"to continue" in terminal.shown)
        terminal.terminal.write(b"yes\n")
        assert terminal.exit_code() == 0
