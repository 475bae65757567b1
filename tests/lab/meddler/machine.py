"""A person's machine, inside the lab's network: a state directory, and a build of runbook."""

import contextlib
import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from runbook.lab import Lab
from tests.lab.meddler.cases import InvocationMode
from tests.lab.meddler.record import Command
from tests.support import launcher
from tests.support.patience import scale_seconds

Line = dict[str, Any]
QUESTION = re.compile(r"Type (\S+) to continue: ")
LONGEST = 300.0
POLL = 0.03


@dataclass(frozen=True)
class Machine:
    lab: Lab
    home: Path
    python: Path
    """Of the environment that has the build."""

    @property
    def state(self) -> Path:
        return self.home / "state"

    def journal(self) -> list[Line]:
        """The whole lines of the journal that was written last."""
        journals = sorted(self.state.glob("runs/*/journal.jsonl"), key=lambda path: path.stat().st_mtime)
        return [json.loads(line) for line in journals[-1].read_text().split("\n")[:-1]] if journals else []

    @contextlib.contextmanager
    def start(
        self, words: Sequence[str], manner: InvocationMode, gate: launcher.Gate | None = None
    ) -> Iterator[Running]:
        """Type a command. It is killed if it outlasts the block."""
        self.home.mkdir(exist_ok=True)
        words = (*words, "--yes") if manner is InvocationMode.YES else tuple(words)
        name = f"{len(list(self.home.glob('*.out'))):02}-{words[0]}"
        out, err = self.home / f"{name}.out", self.home / f"{name}.err"
        unchanged_waits, knock = "{}", gate.knock if gate else ""
        argv = [str(self.python), "-P", launcher.__file__, unchanged_waits, str(knock), *words, "--output=json"]
        env = {**os.environ, "RUNBOOK_STATE_DIR": str(self.state), "NO_COLOR": "1"}
        env.pop("PYTHONPATH", None)  # or another build would import this checkout's code
        keyboard, terminal = os.openpty()
        stdin = terminal if manner is InvocationMode.PERSON else subprocess.DEVNULL
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = self.lab.popen_operator(argv, env=env, cwd=self.home, stdin=stdin, stdout=stdout, stderr=stderr)
        try:
            yield Running(words, process, keyboard, out, err)
        finally:
            process.kill()
            process.wait()
            os.close(keyboard)
            os.close(terminal)


@dataclass
class Running:
    """A command that was typed. At a terminal, the person agrees to every question."""

    words: tuple[str, ...]
    process: subprocess.Popen[bytes]
    keyboard: int
    out: Path
    err: Path
    answered: int = 0

    def open_question(self) -> str:
        """The word that the command waits for; "" if there is none."""
        return "".join(QUESTION.findall(self.err.read_text(errors="replace"))[self.answered :])

    def go_on_until(self, holds: Callable[[], object]) -> bool:
        """Return False if the command ends first."""
        limit = time.monotonic() + scale_seconds(LONGEST)
        while self.process.poll() is None:
            assert time.monotonic() < limit, f"{' '.join(self.words)} does not end"
            word = self.open_question()
            if holds():
                return True
            if word:
                os.write(self.keyboard, f"{word}\n".encode())
                self.answered += 1
            time.sleep(POLL)
        return False

    def end(self) -> Command:
        self.go_on_until(lambda: False)
        return self.so_far()

    def so_far(self) -> Command:
        out, err = self.out.read_text(), self.err.read_text(errors="replace")
        return Command(self.words, self.process.returncode, self.answered, result_in(out), out + err)

    def kill(self) -> Command:
        self.process.kill()
        self.process.wait()
        return self.end()


def result_in(out: str) -> dict[str, Any]:
    """The one document, or the last event if that is a result."""
    with contextlib.suppress(ValueError):
        return json.loads(out)
    with contextlib.suppress(ValueError, IndexError):
        last = json.loads(out.splitlines()[-1])
        return last if last["event"] == "result" else {}
    return {}
