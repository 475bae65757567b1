"""A :class:`~runbook.hosts.channel.Channel` over ``ssh`` or a local shell: one process behind three pipes."""

import contextlib
import errno
import fcntl
import os
import select
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from io import FileIO

PIPE_SIZE = 1 << 20
"""Size of the pipes for data in bytes, if the kernel allows it."""
MIN_REFILL_PAUSE = 0.0005
"""Seconds to wait after the pipe is full. Refilling it at every chance costs both sides more."""
MAX_REFILL_PAUSE = 0.02
READ_SIZE = 1 << 18
POLL_INTERVAL = 0.1
"""Seconds between two looks at the process. A control master may keep the pipes open after its end."""
SSH_FAILURE_CODE = 255
"""The exit code of ``ssh`` itself, never of our scripts."""

ProcessTracker = Callable[[subprocess.Popen[bytes]], contextlib.AbstractContextManager[None]]


class SshChannel:
    """Raises OSError if ``ssh`` cannot be started.

    ``track_process`` lets other threads end the process while it is open.
    """

    packet_size = PIPE_SIZE

    def __init__(self, argv: Sequence[str], env: Mapping[str, str] | None, track_process: ProcessTracker) -> None:
        self.process = child = subprocess.Popen(
            argv,
            bufsize=0,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,  # Ctrl-C is handled by the parent
            env=env,
        )
        if not (child.stdin and child.stdout and child.stderr):
            raise AssertionError("all three are pipes")
        self._cleanup = contextlib.ExitStack()
        self._cleanup.enter_context(track_process(child))
        self._cleanup.enter_context(child)
        self._stdin = child.stdin
        self._output_fds = (child.stdout.fileno(), child.stderr.fileno())
        self._open_fds = set(self._output_fds)
        self._read_poll = select.poll()
        self._write_poll = select.poll()
        for fd in self._output_fds:
            self._read_poll.register(fd, select.POLLIN)
        os.set_blocking(self._stdin.fileno(), False)
        self._write_poll.register(self._stdin, select.POLLOUT)
        self._pipe_size = _enlarge_pipe(self._stdin.fileno())
        self._refill_pause = MIN_REFILL_PAUSE
        _enlarge_pipe(child.stdout.fileno())

    @property
    def is_running(self) -> bool:  # noqa: D102
        return self.process.poll() is None

    def send(self, data: bytes, timeout: float) -> bool:  # noqa: D102
        unsent = memoryview(data)
        try:
            while unsent:
                self._wait_until_writable(timeout)
                with contextlib.suppress(BlockingIOError):
                    unsent = unsent[os.write(self._stdin.fileno(), unsent) :]
        except BrokenPipeError:
            return False
        return True

    def send_file(self, file: FileIO, count: int, timeout: float, on_sent: Callable[[int], None]) -> bool:
        """Send ``count`` bytes of a file, as ``send`` does. Raises OSError, or EOFError for a short file."""
        try:
            if sys.platform == "linux":
                count = self._splice(file, count, timeout, on_sent)
        except BrokenPipeError:
            return False
        while count:
            data = file.read(min(count, PIPE_SIZE))
            if not data:
                raise EOFError
            count -= len(data)
            if not self.send(data, timeout):
                return False
            on_sent(len(data))
        return True

    if sys.platform == "linux":

        def _splice(self, file: FileIO, count: int, timeout: float, on_sent: Callable[[int], None]) -> int:
            """Move the file's pages into the pipe without copying. Return the bytes left if that is not possible."""
            since_full = 0
            while count:
                try:
                    moved = os.splice(
                        file.fileno(), self._stdin.fileno(), min(count, PIPE_SIZE), flags=os.SPLICE_F_NONBLOCK
                    )
                except BlockingIOError:
                    self._pause_before_refill(since_full)
                    self._wait_until_writable(timeout)
                    since_full = 0
                    continue
                except OSError as error:
                    if error.errno == errno.EINVAL:  # the file system does not support it
                        return count
                    raise
                if not moved:
                    raise EOFError
                count -= moved
                since_full += moved
                on_sent(moved)
            return 0

    def _pause_before_refill(self, refilled: int) -> None:
        """Wait until ``ssh`` has emptied much of the pipe, but not everything."""
        if refilled < self._pipe_size // 2:
            self._refill_pause = min(MAX_REFILL_PAUSE, self._refill_pause * 1.5)
        elif refilled > self._pipe_size * 3 // 4:
            self._refill_pause = max(MIN_REFILL_PAUSE, self._refill_pause / 2)
        time.sleep(self._refill_pause)

    def _wait_until_writable(self, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while self.is_running:
            if self._write_poll.poll(1000 * POLL_INTERVAL):
                return
            if time.monotonic() > deadline:
                raise TimeoutError
        raise BrokenPipeError

    def close_input(self) -> None:  # noqa: D102
        self._stdin.close()

    def receive(self, timeout: float) -> tuple[bytes, bytes] | None:  # noqa: D102
        if not self._open_fds:
            return None
        is_running = self.is_running
        ready_fds = {fd for fd, _ in self._read_poll.poll(1000 * min(timeout, POLL_INTERVAL) if is_running else 0)}
        if not (is_running or ready_fds):
            return None
        out, err = (self._read(fd) if fd in ready_fds else b"" for fd in self._output_fds)
        return out, err

    def _read(self, fd: int) -> bytes:
        data = os.read(fd, READ_SIZE)
        if not data:
            self._read_poll.unregister(fd)
            self._open_fds.remove(fd)
        return data

    def exit_code(self) -> int | None:  # noqa: D102
        try:
            code = self.process.wait(5)
        except subprocess.TimeoutExpired:
            return None
        return None if code < 0 or code == SSH_FAILURE_CODE else code

    def close(self) -> None:  # noqa: D102
        with self._cleanup:  # closes the pipes and collects the exit code
            self.process.kill()


_F_SETPIPE_SZ = 1031
"""Linux's number on all architectures. Some builds of Python lack the name in ``fcntl``."""


def _enlarge_pipe(pipe: int) -> int:
    """Make a pipe as large as allowed, and return its size."""
    if sys.platform == "linux":
        with contextlib.suppress(OSError):
            return fcntl.fcntl(pipe, _F_SETPIPE_SZ, PIPE_SIZE)
    return 1 << 16
