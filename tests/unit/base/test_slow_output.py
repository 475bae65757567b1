"""A command that works on a run does not wait for slow output, but it loses no error and catches up afterwards."""

import subprocess
import sys

PROGRAM = """
import errno, os, sys, threading
from runbook.base import process

real_write = os.write
may_finish, has_finished = threading.Event(), threading.Event()

def write_slowly_at_first(number, data):
    if number != 1 or has_finished.is_set():
        return real_write(number, data)
    may_finish.wait()
    has_finished.set()
    if sys.argv[1] == "full":
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
    return real_write(number, data)

os.write = write_slowly_at_first
process.prepare_streams()
process.limit_output_wait(0.01)
sys.stdout.write("slow\\n")
process._patience = 60.0  # a busy machine must not make a second write late
if sys.argv[1] == "full":
    sys.stdout.write("queued behind the slow write\\n")
may_finish.set()
sys.stdout.buffer.settle(60)
if sys.argv[1] == "burst":
    for number in range(500):
        sys.stdout.write(f"line {number}\\n")
process.exit_now(0)
"""


def run_program(case):
    return subprocess.run([sys.executable, "-c", PROGRAM, case], capture_output=True, text=True, check=False)


def test_the_error_of_a_write_that_timed_out_is_reported_at_the_end():
    ended = run_program("full")
    assert "No space left on device" in ended.stderr
    assert ended.returncode == 0, "the exit code belongs to the run"


def test_no_line_is_dropped_once_the_reader_has_caught_up():
    ended = run_program("burst")
    assert ended.stdout.splitlines() == ["slow", *(f"line {number}" for number in range(500))]
    assert ended.stderr == ""
