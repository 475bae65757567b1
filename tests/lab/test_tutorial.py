"""docs/tutorial.md works as printed. With RUNBOOK_RECORD=1, this test writes its output and the README's picture."""

import json
import os
import secrets
import shutil
import socket
import sys
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.conftest import eventually
from tests.lab.questions import KUBECTL
from tests.tutorial import page, picture, wording
from tests.tutorial.shell import Shell
from tools.docs import FOLDER

pytestmark = pytest.mark.lab
PAGE, PICTURE = FOLDER / "tutorial.md", FOLDER / "live-view.svg"
HOME = "/tmp/tutorial"


class Reader:
    """Types the page, with a lab and a directory of the test's own. Their names are as long as the page's."""

    def __init__(self):
        name = f"t{secrets.token_hex(3)}"
        self.lab, self.home, self.frame = Lab(name), Path(f"/tmp/t{name}"), None
        self.own = {HOME: str(self.home), "lab/default": f"lab/{name}", "lab default": f"lab {name}"}
        self.own |= {"--name default": f"--name {name}"}
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        kept = {key: value for key, value in os.environ.items() if key not in ("NO_COLOR", "COLUMNS", "LINES", "ENV")}
        self.shell = Shell(kept | {"RUNBOOK_LAB": name, "PATH": path, "LC_ALL": "C.UTF-8"})

    def play(self, move, question):
        """Return the output up to the end of the command, or up to the question that takes this word."""
        typed = move.command or move.answer
        for printed, own in self.own.items():
            typed = typed.replace(printed, own)
        if typed.startswith("runbook triage"):
            self.wait_for_heartbeats()
        self.shell.type(typed)
        if move.interrupt:
            self.shell.wait(move.interrupt, lambda: self.is_in(move.interrupt))
            self.shell.interrupt()
            self.frame = picture.last_frame(self.as_printed(self.shell.text()))
        if question:
            self.shell.wait("its question", lambda: self.shell.asks(question))
        else:
            self.shell.wait("its end", self.shell.ended)
            assert self.shell.code() == (130 if move.interrupt else 0), "\n".join([typed, *self.shell.lines()])
        lines = [self.as_printed(line) for line in self.shell.lines()]
        return lines[1:] if move.answer else lines  # without the echo of the answer

    def wait_for_heartbeats(self):
        """Be as slow as a person.

        Every 10 s a kubelet writes its Node and its pods again. If one did so for the first time since the accident
        while `run` asks, the loss would grow, and `run` would ask again.
        """
        before = self.versions()
        eventually("all Nodes and pods are written again", lambda: not before & self.versions(), every=1)

    def versions(self):
        found = set()
        for path in ("/api/v1/nodes", "/api/v1/pods"):
            items = json.loads(self.lab.exec("m1", [*KUBECTL, "get", "--raw", path], check=True).stdout)["items"]
            assert items
            found |= {item["metadata"]["resourceVersion"] for item in items}
        return found

    def is_in(self, step):
        """Whether two hosts have got their first command of this step."""
        journals = self.home.glob("state/runs/*/journal.jsonl")
        return any(journal.read_bytes().count(f'"event":"begin","step":"{step}"'.encode()) > 1 for journal in journals)

    def as_printed(self, text):
        for printed, own in self.own.items():
            text = text.replace(own, printed)
        return text.replace(f"root@{socket.gethostname()}", "root@desk")


@pytest.fixture
def reader():
    reader = Reader()
    yield reader
    reader.shell.close()
    reader.lab.down()
    shutil.rmtree(reader.home, ignore_errors=True)


@pytest.mark.timeout(1200)
def test_the_tutorial_works_as_printed(reader):
    text = PAGE.read_text(encoding="utf-8")
    moves = page.moves(text)
    questions = [*(move.answer for move in moves[1:]), ""]
    outputs = [reader.play(move, question) for move, question in zip(moves, questions, strict=True)]
    assert not reader.lab.is_up
    assert not reader.home.exists()
    if os.environ.get("RUNBOOK_RECORD"):
        PAGE.write_text(page.recorded(text, outputs), encoding="utf-8")
        PICTURE.write_text(picture.svg(reader.frame), encoding="utf-8")
        return
    old = wording.outdated(picture.text(PICTURE.read_text("utf-8")), "\n".join(reader.frame.lines), same_screen=False)
    for move, lines in zip(moves, outputs, strict=True):
        if move.answer or move.command.startswith("runbook "):
            old += wording.outdated(move.shown, "\n".join(lines), same_screen=not move.interrupt)
        else:  # the API server's own answers show what the restore did
            assert lines == move.shown.splitlines(), move.command
    assert not old, "the page is outdated; RUNBOOK_RECORD=1 records it again"
