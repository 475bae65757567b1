"""Somebody who types a page, with a lab and a directory of their own."""

import os
import secrets
import shutil
import socket
import subprocess
import sys
from pathlib import Path

from runbook.lab import Lab
from runbook.lab.demo.shell import PROMPT
from runbook.lab.handle import OPERATOR
from tests.integration.tutorial import page, picture, scenes, wording
from tests.integration.tutorial.shell import BASH, Shell
from tests.lab.lab.questions import KUBECTL

OUTDATED = "the page is outdated; RUNBOOK_RECORD=1 records it again"


class Reader:
    """The names of the lab and the directory are as long as the page's, so that lines wrap in the same places."""

    def __init__(self, printed_home):
        name = f"t{secrets.token_hex(3)}"
        self.lab, self.home = Lab(name), Path(f"/tmp/{name}".ljust(len(printed_home), "t"))
        self.frame = self.shell = None
        self.own = {printed_home: str(self.home), "lab/default": f"lab/{name}", "lab default": f"lab {name}"}
        self.own |= {"--name default": f"--name {name}", "/opt/runbook": sys.prefix}
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        kept = {key: value for key, value in os.environ.items() if key not in ("NO_COLOR", "COLUMNS", "LINES", "ENV")}
        self.env = kept | {"RUNBOOK_LAB": name, "PATH": path, "LC_ALL": "C.UTF-8"}

    def kubectl(self, *words):
        return self.lab.exec("m1", [*KUBECTL, *words], check=True).stdout

    def log_in_beside_a_cluster(self, **options):
        """Boot the lab, and open a shell in its network, in which `ssh cp1` and `kubectl` work."""
        Lab.up(self.lab.name, **options)
        self.home.mkdir(0o700)
        ssh = self.home / ".ssh"
        ssh.mkdir()
        key, known = shutil.copy(self.lab.identity, ssh), shutil.copy(self.lab.known_hosts, ssh)
        (ssh / "config").write_text(f"IdentityFile {key}\nUserKnownHostsFile {known}\n")
        env = {name: self.env[name] for name in ("PATH", "LC_ALL")}
        env |= {"HOME": str(self.home), "KUBECONFIG": str(self.lab.kubeconfig)}
        self.shell = Shell(self.lab.operator_env(env), self.lab.argv(OPERATOR, BASH))
        self.type("cd")

    def close(self):
        if self.shell:
            self.shell.close()
        self.lab.down()
        shutil.rmtree(self.home, ignore_errors=True)

    def follow(self, path, story=""):
        """Type the page. Record its output, or return the phrases that the program no longer prints."""
        moves = page.moves_of(path.read_text(encoding="utf-8"), story)
        questions = [*(move.answer for move in moves[1:]), ""]
        outputs = [self.play(move, question) for move, question in zip(moves, questions, strict=True)]
        if os.environ.get("RUNBOOK_RECORD"):
            path.write_text(page.recorded(path.read_text(encoding="utf-8"), outputs, story), encoding="utf-8")
            return []
        return [
            phrase
            for move, lines in zip(moves, outputs, strict=True)
            for phrase in wording.outdated(move.shown, "\n".join(lines), same_screen=not move.interrupt)
        ]

    def type(self, command, **notes):
        """Type a command that the page does not show."""
        return self.play(page.Move(command, "", (0, 0), **notes), "", shown=False)

    def play(self, move, question, *, shown=True):
        """Return the output up to the end of the command, or up to the prompt that takes this word."""
        if move.given:
            getattr(scenes, move.given)(self)
        typed = move.command or move.answer
        for printed, own in self.own.items():
            typed = typed.replace(printed, own)
        self.shell.type(typed)
        if move.interrupt:
            self.shell.wait(move.interrupt, lambda: self.is_in(move.interrupt))
            self.shell.interrupt()
            self.frame = picture.last_frame(self.as_printed(self.shell.text()))
        if question:
            self.shell.wait("its question", lambda: self.shell.asks(question))
        else:
            self.shell.wait("its end", self.shell.ended)
            assert self.shell.code() == move.exit, "\n".join([typed, *self.shell.lines()])
        lines = [self.as_printed(line) for line in self.shell.lines()]
        print(f"$ {typed}", *lines, sep="\n", flush=True)  # pytest shows the whole story after a failure
        if move.answer:
            return lines[1:]  # without the echo
        if shown and not move.command.startswith(("runbook ", "./")):
            # The API server's own answers show what runbook did. Recording never changes them.
            assert lines == move.shown.splitlines(), f"{move.command}: {lines}"
        return lines

    def is_in(self, step):
        """Whether two hosts have got their first command of this step."""
        journals = [path for state in ("state", ".local/state/runbook") for path in self.journals(state)]
        return any(journal.read_bytes().count(f'"event":"begin","step":"{step}"'.encode()) > 1 for journal in journals)

    def journals(self, state):
        return self.home.glob(f"{state}/runs/*/journal.jsonl")

    def as_printed(self, text):
        for printed, own in self.own.items():
            text = text.replace(own, printed)
        return text.replace(f"@{socket.gethostname()}", "@desk")


class DemoReader(Reader):
    """Types a page that opens the demo's shell. Needs no root."""

    def __init__(self):
        super().__init__("/tmp/tutorial")
        self.own = {}
        self.shell = Shell(self.env)

    def play(self, move, question, *, shown=True):
        if move.command != "runbook demo --shell":
            return super().play(move, question, shown=shown and move.command != "exit")
        self.shell.type(move.command)
        self.shell.wait("the demo's prompt", lambda: self.shell.output.endswith(PROMPT.encode()))
        welcome = self.shell.lines()[:-1]
        self.shell.take_over_prompt()
        self.home = Path(*self.type("pwd"))
        return welcome

    def kubectl(self, *words):
        env = {"HOME": str(self.home), "KUBECONFIG": str(self.home / "admin.conf")}
        return subprocess.check_output([self.home / ".bin/kubectl", *words], env=env)

    def close(self):
        self.shell.close()
