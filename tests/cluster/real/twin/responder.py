"""The responder reads `history`, reverts the first line of the mistake, and answers each question truthfully."""

import contextlib
import json
import os
import re
import select
import shlex
import subprocess
import termios
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from tests.cluster.real.twin.team import Team
from tests.support.driver.real import RealDriver
from tests.support.errors import next_steps

_LINE_OF_HISTORY = re.compile(r"^\S*\d\d:\d\d:\d\d\S* +~?(\d+) ", re.MULTILINE)
_LINE_OF_PROGRESS = re.compile(r"^\+\d+:\d\d.*\n", re.MULTILINE)
_ABOUT_DONE_WORK = re.compile(r"^(?:Done|Check|What it means):.*\n(?: .*\n)*", re.MULTILINE)
_QUESTION = re.compile(r"Revert change (?P<number>\d+) too\? [^\n]*: \Z|Type (?P<name>\S+) to continue: \Z")
_MAX_REFUSALS = 10


@dataclass(frozen=True)
class Lines:
    """The numbers of the mistake's lines in `history`."""

    numbers: list[int]
    is_in_one_namespace: bool


@dataclass(frozen=True)
class Ending:
    """``questions`` counts the related changes that had to be decided. ``screen`` is that of the last command."""

    exit_code: int
    questions: int
    screen: str

    @property
    def result(self) -> str:
        """What follows the last line of progress. To name an object as reverted is not to name a difference."""
        return _ABOUT_DONE_WORK.sub("", _LINE_OF_PROGRESS.split(self.screen)[-1])


def read_history(responder: RealDriver, team: Team, since: datetime, revisions: range) -> Lines:
    """Find the lines with a write of the mistake, which alone wrote to the application during these revisions."""
    command = ("history", *responder.hosts(), "--since", f"{since:%FT%TZ}")
    listed = [int(number) for number in _LINE_OF_HISTORY.findall(responder.runbook(*command).stdout)]
    writes = [
        write
        for write in json.loads(responder.execute(*command, "--output=json").stdout)["changes"]
        if write["change"] in listed and write["revision"] in revisions
        if team.name in write["key"] and team.office not in write["key"]
    ]
    numbers = [number for number in listed if any(write["change"] == number for write in writes)]
    assert numbers, f"history has no line for the revisions of the mistake, {revisions}"
    return Lines(numbers, all(f"/{team.name}/" in write["key"] for write in writes))


def revert_with_yes(responder: RealDriver, lines: Lines) -> Ending:
    """Answer each refusal with one of its two commands, or with a mix of both if neither is true."""
    words = ["revert", *map(str, responder.hosts()), "--change", str(lines.numbers[0])]
    questions = 0
    for _ in range(_MAX_REFUSALS):
        done = responder.runbook(*words, "--yes", code=None)
        if done.exit_code != 3 or not re.search(r"^Reference: +related-changes$", done.stderr, re.MULTILINE):
            return Ending(done.exit_code, questions, done.output)
        offers = [shlex.split(step.command)[1:] for step in next_steps(done.stderr) if step.verb == "revert"]
        including, keeping = sorted(offers, key=lambda offer: len(_list_numbers(offer, "--keep")))
        related = _list_numbers(including, "--change") - _list_numbers(words, "--change")
        questions += len(related)
        if related.issubset(lines.numbers):
            words = including
        elif related.isdisjoint(lines.numbers):
            words = keeping
        else:
            words += [f"--change={number}" if number in lines.numbers else f"--keep={number}" for number in related]
    raise AssertionError("the refusals do not end")


def revert_on_a_terminal(responder: RealDriver, lines: Lines) -> Ending:
    """Answer yes for each line of the mistake, and no for any other change."""
    words = ["revert", *map(str, responder.hosts()), "--change", str(lines.numbers[0])]
    shown, questions = b"", 0
    with _open_terminal(responder, words) as (process, terminal):
        while text := _read_screen(terminal, responder.time_limit):
            shown += text
            if question := _QUESTION.search(shown[-200:].decode(errors="replace")):
                questions += bool(question["number"])
                answer = question["name"] or ("yes" if int(question["number"]) in lines.numbers else "no")
                os.write(terminal, f"{answer}\n".encode())
        exit_code = process.wait()
    screen = shown.decode().replace("\r\n", "\n")
    print("$ runbook", *words, f"# exit {exit_code}\n{screen}")
    return Ending(exit_code, questions, screen)


@contextlib.contextmanager
def _open_terminal(responder: RealDriver, words: list[str]) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    ours, theirs = os.openpty()
    termios.tcsetwinsize(theirs, (60, 120))
    streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs}
    argv, environment = responder.argv(*words), responder.environment()
    process = responder.lab.in_operator(lambda: subprocess.Popen(argv, env=environment, **streams))
    os.close(theirs)
    try:
        yield process, ours
    finally:
        process.kill()
        process.wait()
        os.close(ours)


def _read_screen(terminal: int, seconds: float) -> bytes:
    """Return the next output, or nothing once the program has ended."""
    assert select.select([terminal], [], [], seconds)[0], "the command is silent, or waits for an unknown answer"
    try:
        return os.read(terminal, 1 << 16)
    except OSError:
        return b""


def _list_numbers(words: list[str], option: str) -> set[int]:
    return {int(number) for number in re.findall(rf"{option}[ =](\d+)", " ".join(words))}
