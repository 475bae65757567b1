"""Run a plan's own command on the responder's machine."""

import contextlib
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from runbook.plan.step import Command, Result
from runbook.plan.step_output import GAP, KEPT_BYTES, decode_recent
from runbook.plan.time_limit import TIMED_OUT

NOT_STARTED = 126
_POLL_INTERVAL = 0.05
_REPORT_INTERVAL = 1.0
_READ_BYTES = 1024 * 1024
_START_SCRIPT = 'echo $$ >&0; exec "$@" </dev/null'
_WATCHDOG_SCRIPT = 'read -r group || exit; read -r never; kill -s KILL -- "-$group"'


def run_locally(command: Command, directory: Path) -> Result:
    """Run the command without a terminal. The result has both its streams in ``err``, bounded as on a host."""
    try:
        with _start_with_watchdog(command, directory) as child:
            return _wait_for_result(child, command)
    except OSError as error:
        return Result(NOT_STARTED, err=f"the command cannot start in {directory}: {error.strerror}")


@contextlib.contextmanager
def _start_with_watchdog(command: Command, directory: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start the command so that it ends with this process, even after SIGKILL.

    Otherwise it could run beside its next attempt, or after its undo. A second shell waits on a pipe, and kills the
    command's process group if the pipe closes early. The command's shell first writes its number into that pipe.
    """
    devnull = subprocess.DEVNULL
    with (
        subprocess.Popen(
            ("/bin/sh", "-c", _WATCHDOG_SCRIPT),
            stdin=subprocess.PIPE,
            stdout=devnull,
            stderr=devnull,
            start_new_session=True,
        ) as watchdog,
        subprocess.Popen(
            ("/bin/sh", "-c", _START_SCRIPT, "sh", *command.unmasked_argv()),
            cwd=directory,
            stdin=watchdog.stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        ) as child,
    ):
        try:
            yield child
        finally:
            if child.poll() is None:
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    os.killpg(child.pid, signal.SIGKILL)
            watchdog.kill()


def _wait_for_result(child: subprocess.Popen[bytes], command: Command) -> Result:
    """Read until the command ends. A process that it leaves in the background may keep the pipe open for ever."""
    deadline = time.monotonic() + command.timeout
    output = b""
    reported_output = b""
    next_report_at = 0.0
    with selectors.DefaultSelector() as pipes:
        if child.stdout:
            pipes.register(child.stdout, selectors.EVENT_READ)
        while True:
            code = child.poll()
            for pipe, _ in pipes.select(_POLL_INTERVAL if code is None else 0):
                chunk = os.read(pipe.fd, _READ_BYTES)
                output = _without_middle(output + chunk)
                if not chunk:
                    pipes.unregister(pipe.fd)
            if command.on_output and time.monotonic() >= next_report_at and output != reported_output:
                command.on_output(decode_recent(output))
                reported_output = output
                next_report_at = time.monotonic() + _REPORT_INTERVAL
            if code is None and time.monotonic() >= deadline:
                code = TIMED_OUT
            if code is not None:
                return Result(code if code >= 0 else 128 - code, err=output.decode(errors="replace"))


def _without_middle(output: bytes) -> bytes:
    if len(output) <= 2 * KEPT_BYTES:
        return output
    return output[:KEPT_BYTES] + GAP.encode() + output[-KEPT_BYTES:]
