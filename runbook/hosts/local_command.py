"""Run a plan's own command on the responder's machine."""

from __future__ import annotations

import contextlib
import os
import selectors
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from runbook.model.step import Command, Result
from runbook.model.timeouts import TIMED_OUT

KEPT = 64 * 1024
"""Bytes that are kept of the end of the output, as on a host."""
NOT_STARTED = 126
_LOOK = 0.05
_START = 'echo $$ >&0; exec "$@" </dev/null'
_GUARD = 'read -r group || exit; read -r never; kill -s KILL -- "-$group"'


def run_locally(command: Command, directory: Path) -> Result:
    """Run the command without a terminal. The result has the end of both its streams in ``err``."""
    try:
        with _guarded(command, directory) as child:
            return _watch(child, time.monotonic() + command.timeout)
    except OSError as error:
        return Result(NOT_STARTED, err=f"the command cannot start in {directory}: {error.strerror}")


@contextlib.contextmanager
def _guarded(command: Command, directory: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start the command so that it ends with this process, even after SIGKILL.

    Otherwise it could run beside its next attempt, or after its undo. A second shell waits on a pipe, and kills the
    command's process group if the pipe closes early. The command's shell first writes its number into that pipe.
    """
    quiet = subprocess.DEVNULL
    with (
        subprocess.Popen(
            ("/bin/sh", "-c", _GUARD), stdin=subprocess.PIPE, stdout=quiet, stderr=quiet, start_new_session=True
        ) as guard,
        subprocess.Popen(
            ("/bin/sh", "-c", _START, "sh", *command.words()),
            cwd=directory,
            stdin=guard.stdin,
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
            guard.kill()


def _watch(child: subprocess.Popen[bytes], deadline: float) -> Result:
    """Read until the command ends. A process that it leaves in the background may keep the pipe open for ever."""
    output = b""
    with selectors.DefaultSelector() as pipes:
        if child.stdout:
            pipes.register(child.stdout, selectors.EVENT_READ)
        while True:
            code = child.poll()
            for pipe, _ in pipes.select(_LOOK if code is None else 0):
                piece = os.read(pipe.fd, 16 * KEPT)
                output = _end_of(output + piece)
                if not piece:
                    pipes.unregister(pipe.fd)
            if code is None and time.monotonic() >= deadline:
                code = TIMED_OUT
            if code is not None:
                return Result(code if code >= 0 else 128 - code, err=output.decode(errors="replace"))


def _end_of(output: bytes) -> bytes:
    """The line that is cut keeps its beginning, by which a secret in it is known."""
    if len(output) <= KEPT:
        return output
    return output[:-KEPT].rpartition(b"\n")[2][:1024] + output[-KEPT:]
