"""A plan's own command on this machine."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from runbook.hosts.local_command import NOT_STARTED, run_locally
from runbook.plan.step import Command, Result
from runbook.plan.step_output import GAP, KEPT_BYTES
from runbook.plan.time_limit import TIMED_OUT

KILLED = """
from pathlib import Path
from runbook.hosts.local_command import run_locally
from runbook.plan.step import Command
run_locally(Command(("sh", "-c", "exec >pipe; sleep 600 & kill -9 $PPID; wait")), Path())
"""


def shell(text: str, directory: Path, timeout: float = 60) -> Result:
    return run_locally(Command(("sh", "-c", text), timeout), directory)


def test_a_local_command_gets_no_input_and_both_output_streams_are_kept(tmp_path: Path) -> None:
    assert shell(r"cat; echo a; printf '\377' >&2; exit 3", tmp_path) == Result(3, err="a\n\ufffd")


def test_the_beginning_and_the_end_of_a_long_output_are_kept(tmp_path: Path) -> None:
    result = shell("echo start; yes | head -c 1000000; echo end", tmp_path)
    assert result.err.endswith("y\nend\n")
    assert result.err.startswith("start\ny\n")
    assert [len(part) for part in result.err.split(GAP)] == [KEPT_BYTES, KEPT_BYTES]


@pytest.mark.parametrize("text", ["sleep 600", "yes", "exec >&- 2>&-; sleep 600"])
def test_a_local_command_is_ended_at_its_timeout(tmp_path: Path, text: str) -> None:
    assert shell(text, tmp_path, timeout=0.05).code == TIMED_OUT


def test_a_process_in_the_background_is_not_waited_for(tmp_path: Path) -> None:
    result = shell("sleep 600 & echo $!", tmp_path)
    os.kill(int(result.err), signal.SIGKILL)
    assert result.ok


def test_a_directory_that_is_gone_is_a_failure(tmp_path: Path) -> None:
    assert shell("true", tmp_path / "gone").code == NOT_STARTED


@pytest.mark.slow
def test_a_local_command_ends_when_runbook_is_killed(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with subprocess.Popen([sys.executable, "-c", KILLED], cwd=tmp_path) as runbook:
        assert (tmp_path / "pipe").read_text() == ""  # it returns once no process has the pipe open
    assert runbook.returncode == -signal.SIGKILL
