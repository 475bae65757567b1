"""What one command costs."""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

LAUNCHER = """
import os, sys, time
began = time.monotonic()
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[2], sys.argv[2:], os.environ), 0)
figures = [os.waitstatus_to_exitcode(status), time.monotonic() - began, usage[0] + usage[1], usage.ru_maxrss / 1024]
with open(sys.argv[1], "w") as file:
    print(figures, file=file)
"""
"""A small process starts the command, because a child inherits its parent's peak memory."""


@dataclass(frozen=True)
class Cost:
    seconds: float
    cpu: float
    """CPU seconds, with those of child processes."""
    memory: float = 0
    """Peak MiB of the largest process, or 0 if that was not measured."""
    lines: float = 0
    bytes: float = 0
    """Lines and bytes of the standard output."""
    details: dict[str, float] = field(default_factory=dict)
    """Further seconds by name, such as those of a phase."""


@dataclass(frozen=True)
class Shell:
    """A directory in which commands are typed, with runbook's state directory inside."""

    home: Path

    @property
    def state(self) -> Path:
        return self.home / "state"

    def read_output(self) -> bytes:
        """Return the standard output of the last command."""
        return (self.home / "stdout").read_bytes()

    def measure(self, argv: Sequence[str | Path], code: int = 0) -> Cost:
        """Run a command, which must end with this exit code."""
        figures = self.home / "cost.json"
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.state), "NO_COLOR": "1"}
        launcher = [sys.executable, "-IS", "-c", LAUNCHER, figures, *argv]
        with (self.home / "stdout").open("wb") as stdout, (self.home / "stderr").open("wb") as stderr:
            streams = {"stdin": subprocess.DEVNULL, "stdout": stdout, "stderr": stderr}
            with subprocess.Popen(launcher, cwd=self.home, env=env, start_new_session=True, **streams) as process:
                try:
                    assert process.wait() == 0, f"{argv[0]} could not be started"
                except KeyboardInterrupt:  # the command must not outlast its directory or its lab
                    os.killpg(process.pid, signal.SIGKILL)
                    raise
        ended_with, seconds, cpu, memory = json.loads(figures.read_text())
        output = self.read_output()
        if ended_with != code:
            ending = (output[-2000:] + (self.home / "stderr").read_bytes()[-2000:]).decode(errors="replace")
            raise AssertionError(f"{' '.join(map(str, argv))[:300]}: exit {ended_with}\n{ending}")
        return Cost(seconds, cpu, memory, output.count(b"\n"), len(output))

    def runbook(self, *words: str | Path, python: str | Path = sys.executable, code: int = 0) -> Cost:
        return self.measure([python, "-I", "-m", "runbook", *words], code)

    def script(self, text: str, *arguments: str | Path) -> Cost:
        return self.measure(["sh", "-ec", text, "sh", *arguments])


def measure_call(action: Callable[[], object]) -> Cost:
    """Return the seconds of an action, and the CPU time of the programs that it starts."""
    began, before = time.monotonic(), os.times()
    action()
    after = os.times()
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    return Cost(time.monotonic() - began, cpu)
