"""The program in a process of its own, with the waits of the test that starts it, and behind a gate if the test wants.

A test that watches the journal, to kill or hold the program at a line, is late by any time on a busy machine. Behind a
gate, the program moves no step and no state on before the test has seen all earlier lines.
"""

from __future__ import annotations

import contextlib
import json
import os
import runpy
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path

from runbook.base.waits import WAITS

GATED, COMMANDS = ("step", "state"), "knock-before-commands"


class Gate:
    """The program puts a file into a directory, and waits until the file is gone."""

    def __init__(self, *, commands: bool = False) -> None:
        """``commands``: the program also waits before each command."""
        self.knock = Path(tempfile.mkdtemp(prefix="gate-")) / (COMMANDS if commands else "knock")

    def holds(self, condition: Callable[[], object]) -> bool:
        """Whether it holds. If not, a program that was waiting before the question goes on."""
        waiting = self.knock.exists()
        if condition():
            return True
        if waiting:
            self.knock.unlink()
        return False

    def remove(self) -> None:
        """From now on the program never waits."""
        with contextlib.suppress(FileNotFoundError):
            gone = self.knock.parent.rename(f"{self.knock.parent}.gone")  # first, so that no further knock arrives
            (gone / self.knock.name).unlink(missing_ok=True)
            gone.rmdir()


def command(*words: str | Path, gate: Gate | None = None) -> list[str]:
    """What stands for ``runbook WORDS``."""
    own = json.dumps(asdict(WAITS)), gate.knock if gate else ""
    return [sys.executable, "-P", __file__, *map(str, (*own, *words))]


def _wait_at(knock: Path) -> None:
    try:
        from runbook.engine.runs.journal import Journal
    except ModuleNotFoundError:  # up to 0.10.0
        from runbook.runs.journal import Journal

    append, parent = Journal.append, os.getppid()

    def wait_and_append(journal: Journal, event: str, *args, **options):
        if event in GATED or (event, knock.name) == ("begin", COMMANDS):
            with contextlib.suppress(FileNotFoundError):
                knock.touch()
            while knock.exists() and os.getppid() == parent:
                time.sleep(0.002)
        return append(journal, event, *args, **options)

    Journal.append = wait_and_append


if __name__ == "__main__":
    for name, seconds in json.loads(sys.argv.pop(1)).items():
        setattr(WAITS, name, seconds)
    if place := sys.argv.pop(1):
        _wait_at(Path(place))
    runpy.run_module("runbook", run_name="__main__", alter_sys=True)
