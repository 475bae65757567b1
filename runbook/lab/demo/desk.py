"""Where the demo types its commands: a directory that is also their home, with none of the user's settings."""

import contextlib
import os
import signal
import site
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from runbook.base.errors import RunbookError
from runbook.base.pasting import format_command
from runbook.lab.guest import kernel

RUNBOOK = (sys.executable, "-m", "runbook")
COMMAND_TIMEOUT = 300
"""Seconds for a command that takes one or two."""
SSH_CONFIG = """\
Hostname %h
ProxyCommand none
IdentityAgent none
IdentitiesOnly yes
IdentityFile ~/.ssh/id_ed25519
UserKnownHostsFile ~/.ssh/known_hosts
"""
"""The first value of a keyword wins, so the system's configuration cannot send the demo anywhere else."""


class DemoFailed(RunbookError):
    """The demo did not go as it should."""

    def __init__(self, message: str) -> None:
        super().__init__(message, reference="demo-failed")


def python_environment() -> dict[str, str]:
    """Return the variables with which another process of this Python finds the same packages."""
    inherited = {name: os.environ[name] for name in ("LD_LIBRARY_PATH", "PYTHONHOME") if name in os.environ}
    packages = os.pathsep.join(map(os.path.abspath, sys.path))
    return inherited | {"PYTHONPATH": packages, "PYTHONUSERBASE": site.getuserbase(), "PYTHONUTF8": "1"}


class Workstation:
    """Runs commands in ``home``. They inherit the descriptors in ``inherited_fds``."""

    def __init__(self, home: Path, inherited_fds: Sequence[int] = ()) -> None:
        self.home = home
        self._inherited_fds = inherited_fds
        (home / ".ssh").mkdir()
        (home / ".ssh/config").write_text(SSH_CONFIG)
        self._env = python_environment() | {"USER": "demo"} | dict.fromkeys(("HOME", "TMPDIR", "PATH"), str(home))

    @contextlib.contextmanager
    def start(self, *argv: str) -> Iterator[subprocess.Popen[str]]:
        """Yield a running command. It ends with the block, or with this process."""
        with (
            (self.home / ".errors").open("w") as errors,
            subprocess.Popen(
                argv,
                cwd=self.home,
                env=self._env,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                encoding="utf-8",
                pass_fds=self._inherited_fds,
                start_new_session=True,
                preexec_fn=end_with_parent if sys.platform == "linux" else None,
            ) as process,
        ):
            try:
                yield process
            finally:
                if process.returncode is None:
                    os.killpg(process.pid, signal.SIGKILL)

    def output(self, *argv: str) -> str:
        """Return the output of a command. Raises DemoFailed unless it ends with 0."""
        command = format_command(t"{argv}")
        with self.start(*argv) as process:
            try:
                out, _ = process.communicate(timeout=COMMAND_TIMEOUT)
            except subprocess.TimeoutExpired:
                raise DemoFailed(f"`{command}` did not end within {COMMAND_TIMEOUT} s") from None
        if process.returncode:
            raise DemoFailed(f"`{command}` ended with {process.returncode}:\n{out}{self.errors()}")
        return out

    def runbook(self, *words: str) -> list[str]:
        """Return the lines that a command of runbook prints."""
        return self.output(*RUNBOOK, *words).splitlines()

    def errors(self) -> str:
        """Return the standard error of the last command."""
        return (self.home / ".errors").read_text(encoding="utf-8", errors="replace")


def end_with_parent() -> None:
    """Let the kernel kill the calling process when its parent ends."""
    kernel.prctl(kernel.PR_SET_PDEATHSIG, signal.SIGKILL)
