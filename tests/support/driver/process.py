"""The driver for commands that run in a process of their own, which a test can kill or hold at any journal line."""

import contextlib
import itertools
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from runbook.engine.runs.journal import Line
from tests.support import launcher
from tests.support.closing_terminal import window
from tests.support.driver.base import Driver, TypedCommand, require_ending


def _watch(process: subprocess.Popen[str], gate: launcher.Gate, holds: Callable[[], bool], pause: float) -> bool:
    """Whether it holds before the command ends. Until then the command is let through the gate."""
    limit = time.monotonic() + 600
    while process.poll() is None and time.monotonic() < limit:
        if gate.holds(holds):
            return True
        time.sleep(pause)
    return False


class ProcessDriver(Driver):
    """Starts the real program, without a terminal."""

    directory: Path | None = None
    """Where the commands are typed. By default, that is the test's current directory."""
    time_limit = 600.0
    """The seconds after which a command counts as hung."""
    stops_between_commands = False  # for `kill_at`; otherwise a run only waits between the moves of its steps
    _gate = None  # of the command that is being started

    def argv(self, *args: str | Path) -> list[str]:
        return launcher.command(*args, gate=self._gate)

    def environment(self) -> dict[str, str]:
        return {**os.environ, "RUNBOOK_STATE_DIR": str(self.home / "state"), "NO_COLOR": "1"}

    def popen(self, *args: str | Path, cwd: Path | None = None) -> subprocess.Popen[str]:
        """Start a command. It has a session of its own, so it cannot ask for a password on the developer's terminal."""
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        place = {"env": self.environment(), "cwd": cwd or self.directory}
        return subprocess.Popen(self.argv(*args), text=True, start_new_session=True, **place, **streams)

    def execute(self, *args: str | Path, timeout: float | None = None, cwd: Path | None = None) -> TypedCommand:
        process = self.popen(*args, cwd=cwd)
        try:
            out, err = process.communicate(timeout=timeout or self.time_limit)
        except subprocess.TimeoutExpired as error:
            printed = (error.stderr or b"").decode(errors="replace")
            error.add_note(f"The command had printed:\n{printed}")
            raise
        finally:
            process.kill()  # It has a session of its own, so Ctrl-C does not reach it.
        return TypedCommand(args, process.returncode, out, err)

    @contextlib.contextmanager
    def gated(self, *args: str | Path) -> Iterator[tuple[subprocess.Popen[str], launcher.Gate]]:
        """Start a command that waits for the test before each move of a step; it is killed if the block leaves it."""
        gate = self._gate = launcher.Gate(commands=self.stops_between_commands)
        try:
            process = self.popen(*args)
        finally:
            self._gate = None
        try:
            yield process, gate
        finally:
            process.kill()
            process.wait()
            gate.remove()

    def kill_at(self, command: tuple[str | Path, ...], when: Callable[[Line], bool], *, after: int = 0) -> Line:
        """Type a command, and SIGKILL it at the first journal line, past ``after`` lines, for which ``when`` holds."""
        found: list[Line] = []

        def line_is_there() -> bool:
            found.extend(itertools.islice(filter(when, self.lines()[after:]), 1))
            return bool(found)

        with self.gated(*command) as (process, gate):
            # Each look costs CPU, and there is no hurry if the program waits before each command.
            _watch(process, gate, line_is_there, 0.03 if self.stops_between_commands else 0.005)
        out, err = process.communicate(timeout=30)
        assert found, f"{command} ended with {process.returncode} before the line came\n{out}\n{err}"
        return found[0]

    def during(
        self, command: tuple[str | Path, ...], when: Callable[[Line], bool], do: Callable[[], object], *, code: int = 0
    ) -> TypedCommand:
        """Type a command; at the first new journal line for which ``when`` holds, hold it still, do that, let it go on.

        Returns how it ended; fails where the line never comes, or the exit code is another one.
        """
        known = self.lines()

        def line_is_there() -> bool:
            lines = self.lines()
            return any(when(line) for line in (lines[len(known) :] if lines[:1] == known[:1] else lines))

        return self.held_once(command, line_is_there, do, code=code, pause=0.005)

    def hang_up(self, command: tuple[str | Path, ...], when: Callable[[Line], bool], *, after: int = 0) -> int:
        """Type a command on a terminal, and close that where :meth:`kill_at` would kill. Return the exit code."""
        with window(["-m", "runbook", *command], self.home / "state") as terminal:
            terminal.watch_until(lambda: any(map(when, self.lines()[after:])))
            assert terminal.process.poll() is None, "the command has ended before its terminal"
            terminal.close()
            return terminal.exit_code()

    def held_once(
        self,
        command: tuple[str | Path, ...],
        holds: Callable[[], bool],
        do: Callable[[], object],
        *,
        code: int = 0,
        pause: float = 0.001,
    ) -> TypedCommand:
        """As :meth:`during`, once that holds."""
        with self.gated(*command) as (process, gate):
            if came := _watch(process, gate, holds, pause):
                process.send_signal(signal.SIGSTOP)
                gate.remove()
                do()
                process.send_signal(signal.SIGCONT)
            else:
                process.kill()
            out, err = process.communicate(timeout=600)
        done = TypedCommand(command, process.returncode, out, err)
        assert came, f"{command} ended with {done.returncode} before it came to that\n{out}\n{err}"
        require_ending(done, code)
        return done
