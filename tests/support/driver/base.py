"""What the driver does with every back end: type a command, check how it ends, and read the journal."""

import functools
import json
import shutil
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from runbook.engine.runs.journal import Line, read
from tests.support.driver.printed_commands import require_typable
from tests.support.errors import next_steps
from tests.support.events import check_events


class TypedCommand(subprocess.CompletedProcess[str]):
    """What a command printed, and its exit code. Fails if it has printed a `runbook` command that cannot be typed.

    ``output`` has both streams, in the order in which they were written if that is known.
    """

    def __init__(self, args: Sequence[str | Path], returncode: int, stdout: str, stderr: str, output: str = "") -> None:
        super().__init__(args, returncode, stdout, stderr)
        self.exit_code = returncode
        self.output = output or stderr + stdout
        require_typable(stdout)
        require_typable(stderr)

    @property
    def next(self) -> list[str]:
        """The commands that it says to type next, with their notes."""
        return next_steps(self.stderr) or next_steps(self.stdout)


@functools.lru_cache(maxsize=1)
def _journal(path: Path, _content: bytes) -> list[Line]:
    """Tests look at the journal every few milliseconds. Verifying it each time would take a whole core."""
    return read(path)[0]


class Driver(ABC):
    """A person who types commands. ``home`` has their files, and runbook's state directory."""

    home: Path
    echoes = False
    """Whether each command and its output are printed. pytest shows them if the test fails."""

    @abstractmethod
    def execute(self, *args: str | Path, **options: Any) -> TypedCommand:
        """Run ``runbook ARGS`` to its end, and judge nothing."""

    def runbook(self, *args: str | Path, code: int | None = 0, **options: Any) -> TypedCommand:
        """Type ``runbook ARGS``. Fail unless it exits with ``code``; None allows any."""
        begun = time.monotonic()
        done = self.execute(*args, **options)
        if self.echoes:
            print("$ runbook", *args, f"# exit {done.returncode} after {time.monotonic() - begun:.0f} s")
            print(done.stderr, done.stdout, sep="")
        require_ending(done, code)
        return done

    def document(self, *args: str | Path, code: int | None = 0) -> Any:
        """Type a command with ``--output json``, and return its document. Of a stream of events, return the last."""
        printed = self.runbook(*args, "--output", "json", code=code).stdout
        is_stream = printed.startswith('{"')  # A document is indented, and an event has one line.
        return json.loads(printed.splitlines()[-1] if is_stream else printed)

    def status(self) -> dict[str, Any]:
        """Return what ``runbook status`` says about the newest run."""
        return self.document("status", self.lines()[0]["run"])

    def lines(self) -> list[Line]:
        """The newest run's journal, as far as it is written."""
        found = sorted((self.home / "state/runs").glob("*/journal.jsonl"), key=lambda p: p.stat().st_mtime)
        return list(_journal(found[-1], found[-1].read_bytes())) if found else []

    def forget_runs(self) -> None:
        """Remove the finished runs, so that `lines` has nothing until the next run starts."""
        shutil.rmtree(self.home / "state/runs", ignore_errors=True)

    def blocker(self, check: str, fact: str) -> Line:
        """The finding of this check that names the fact and blocked the newest run; fails where there is none."""
        blocking = [line for line in self.lines() if line.get("severity") == "blocks"]
        found = [line for line in blocking if line["check"] == check and fact in line["saw"]]
        assert found, blocking
        return found[-1]


def require_ending(done: TypedCommand, code: int | None) -> None:
    """Fail if the exit code is another one, or if the command printed events that the schema does not allow."""
    assert code in (None, done.returncode), f"{done.args}: exit {done.returncode}\n{done.stdout}\n{done.stderr}"
    check_events(done.args, done.stdout)
