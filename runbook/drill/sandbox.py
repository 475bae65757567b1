"""A drill's private directory and processes. Both disappear when the drill ends, however it ends.

A janitor process cleans up. If the janitor is killed too, or the power fails, the next drill removes the directory.
"""

import contextlib
import errno
import fcntl
import os
import secrets
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from runbook.base import scratch
from runbook.base.errors import Unavailable
from runbook.base.redaction import redact
from runbook.base.shell import load
from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.guest.jsonhttp import client_context
from runbook.lab.pki import CLIENT, SERVER, Authority
from runbook.plan.time_limit import describe_limit

PREFIX = "runbook-drill-"
LOOPBACK = "127.0.0.1"
RUNBOOK = (sys.executable, "-P", "-m", "runbook")
JANITOR_SCRIPT = load(__file__, "janitor", "drill.JANITOR")
START_TIMEOUT = 300.0
"""Seconds for a server to become ready. etcd first reads the whole database."""
KILL_TIMEOUT = 30.0
"""Seconds for a killed program to end. After a Ctrl-C inside ``Popen.wait``, an unlimited wait may never return."""
_INHERITED = ("PATH", "PYTHONPATH", "PYTHONPYCACHEPREFIX", "LD_LIBRARY_PATH")
"""No credential, proxy, KUBECONFIG or ETCD_* variable reaches a program of the drill."""
Argv = Sequence[str | Path]


class ProgramFailed(Exception):
    """A program failed, or took too long. The message is the end of its log."""


@dataclass
class Sandbox:
    """``directory`` has mode 0700. All processes belong to the process group ``group``."""

    directory: Path
    group: int
    processes: list[subprocess.Popen[bytes]] = field(default_factory=list)

    def start(
        self, name: str, argv: Argv, env: Mapping[str, str] | None = None, cwd: Path | None = None
    ) -> subprocess.Popen[bytes]:
        """Start a program, by default in the directory. Its output goes to the log of that name."""
        base_env = environment()
        base_env |= dict.fromkeys(("HOME", "TMPDIR"), str(self.directory))
        with self.log_path(name).open("wb") as log:
            process = subprocess.Popen(
                argv,
                cwd=cwd or self.directory,
                env={**base_env, **(env or {})},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=self.group,
            )
        self.processes.append(process)
        return process

    def run(self, name: str, argv: Argv, seconds: float) -> None:
        """Run a program to its end. Raises ProgramFailed, or Unavailable if this machine is at fault."""
        process = self.start(name, argv)
        if self.wait(process, seconds) != 0:
            raise self._failure(name, process, seconds)

    @staticmethod
    def wait(process: subprocess.Popen[bytes], seconds: float) -> int | None:
        """Return the exit code; None if the process still runs after so many seconds."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(seconds)
        return process.returncode

    def serve(self, name: str, argv: Argv, ready: Callable[[], object]) -> None:
        """Start a server, and wait until ``ready`` returns a true value. Raises as :meth:`run`."""
        process = self.start(name, argv)
        limit = time.monotonic() + START_TIMEOUT
        while process.poll() is None and time.monotonic() < limit:
            with contextlib.suppress(OSError):
                if ready():
                    return
            time.sleep(0.05)
        raise self._failure(name, process, START_TIMEOUT)

    def stop(self) -> None:
        """Kill all programs. Their data is a throwaway copy."""
        for process in reversed(self.processes):
            process.kill()
            self.wait(process, KILL_TIMEOUT)

    def log_path(self, name: str) -> Path:
        """Return the path of a program's output."""
        return self.directory / f"{name}.log"

    def create_credentials(self) -> ssl.SSLContext:
        """Write ca.crt, tls.crt and tls.key, and return a client's context. Other users can reach loopback too."""
        authority = Authority("runbook-drill")
        crt, key = authority.issue("root", [CLIENT, SERVER], sans=[LOOPBACK], group="system:masters", days=1)
        files = {"ca.crt": authority.crt, "tls.crt": crt, "tls.key": key}
        for name, content in files.items():
            (self.directory / name).write_bytes(content)
        return client_context(f"{self.directory}/ca.crt", f"{self.directory}/tls.crt", f"{self.directory}/tls.key")

    def lab_name(self) -> str:
        """Return the name for a lab that is removed together with the directory."""
        (self.directory / "lab").touch()
        return self.directory.name

    def _failure(self, name: str, process: subprocess.Popen[bytes], limit: float) -> Exception:
        code = process.poll()
        process.kill()
        lines = self.log_path(name).read_bytes()[-20_000:].decode(errors="replace").strip().splitlines() or [""]
        last = next((line for line in lines if line.startswith(("panic:", "Error:"))), lines[-1])
        ended = f"timed out after {describe_limit(limit)}" if code is None else f"exited with {code}"
        message = f"{name} {ended}: {redact(last)[:400] or 'it printed nothing'}"
        if shutil.disk_usage(self.directory).free < scratch.RESERVE:
            return Unavailable(
                f"the disk of {self.directory.parent} is full; {message}", reference="drill-machine-failed"
            )
        if code == -signal.SIGKILL:
            return Unavailable(f"{name} was killed, perhaps for lack of memory", reference="drill-machine-failed")
        if os.strerror(errno.EADDRINUSE).lower() in last:
            return Unavailable(f"another program took a port of {name}", reference="drill-port-taken")
        return ProgramFailed(message)


def environment() -> dict[str, str]:
    """Return the variables that the drill's programs inherit."""
    return {key: os.environ[key] for key in _INHERITED if key in os.environ}


def free_ports(count: int) -> list[int]:
    """Return different loopback ports that are free now. Raises Unavailable if loopback does not work."""
    try:
        with contextlib.ExitStack() as stack:
            addresses = [stack.enter_context(socket.create_server((LOOPBACK, 0))).getsockname() for _ in range(count)]
            socket.create_connection(addresses[0], 30).close()  # Linux lets a server listen on a loopback that is down
    except OSError as error:
        message = f"this machine cannot connect to itself at {LOOPBACK} ({error.strerror or error}): check its loopback"
        raise Unavailable(f"{message} interface and its firewall", reference="drill-machine-failed") from error
    return [port for _, port in addresses]


@contextlib.contextmanager
def sandbox() -> Iterator[Sandbox]:
    """Yield a new sandbox, after removing those of dead drills. Raises OSError."""
    parent = Path(scratch.directory()).absolute()
    _remove_abandoned(parent)
    directory = parent / f"{PREFIX}{secrets.token_hex(6)}"
    pipe = subprocess.PIPE
    null = subprocess.DEVNULL
    # The group's leader also ends the group, in case the janitor is killed.
    with (
        contextlib.ExitStack() as stack,
        subprocess.Popen(["sh", "-c", "cat; kill -9 0"], stdin=pipe, process_group=0) as leader,
    ):
        down = (*RUNBOOK, "lab", "--name", directory.name, "down")
        argv = ["sh", "-c", JANITOR_SCRIPT, "janitor", str(leader.pid), str(directory), *down]
        with subprocess.Popen(argv, stdin=pipe, stdout=null, stderr=null, start_new_session=True):
            directory.mkdir(0o700)  # only now, because a signal may end the drill at any line
            stack.enter_context(_locked(directory))
            box = Sandbox(directory, leader.pid)
            try:
                yield box
            finally:
                box.stop()
    if directory.exists():
        raise OSError(f"{directory} could not be removed, and may contain the snapshot")


@contextlib.contextmanager
def _locked(directory: Path) -> Iterator[None]:
    fd = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(fd)


def _remove_abandoned(parent: Path) -> None:
    """Remove this user's sandbox directories that no drill uses any more.

    An empty directory stays, because its drill may be about to lock it.
    """
    for directory in parent.glob(PREFIX + "[0-9a-f]" * 12):
        with contextlib.suppress(OSError):
            if directory.lstat().st_uid == os.geteuid() and any(directory.iterdir()):
                _remove_unless_locked(directory)


def _remove_unless_locked(directory: Path) -> None:
    """Remove a sandbox directory, and its lab if it has one. Raises OSError if a drill still uses the directory."""
    with _locked(directory):
        if (directory / "lab").exists():
            with contextlib.suppress(LabError):  # the snapshot must go anyway
                Lab(directory.name).down()
        shutil.rmtree(directory)
