"""Questions from ``ssh``: passphrases, passwords, second factors, and the request to touch a key.

Many logins run at once, so their questions come here (:mod:`runbook.hosts.askpass`) and are asked one at a time: with
the user's own ``SSH_ASKPASS``, or on the terminal. A key's passphrase stays in memory, so that it is typed only once.
"""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import contextlib
import functools
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from runbook.base import terminal
from runbook.base.text import printable
from runbook.hosts import private_directory

ANSWER_TIMEOUT = 120.0
"""Seconds that a person has for one answer."""
PASSPHRASE_PROMPT = "Enter passphrase"  # noqa: S105
"""How ``ssh`` begins the question for a key. It puts ``(user@host)`` before a server's questions."""
HOST_KEY_PROMPTS = ("The authenticity of host", "Please type 'yes'")
"""How it begins the questions whose answers are no secret."""
_MARKS_PROMPTS_SINCE = (8, 5)
"""An older ``ssh`` does not, so a server could ask for a passphrase in its words."""
_PROMPT_LOCK = threading.Lock()
_SERVER_LOCK = threading.Lock()
_OPEN_QUESTIONS: set[object] = set()
_PASSPHRASES: dict[str, _Passphrase] = {}
"""By question."""
_SOCKETS: set[Path] = set()


@dataclass(frozen=True, repr=False)
class _Passphrase:
    """An answer, and the processes that have it. If one of them asks again, it was wrong."""

    answer: bytes
    given_to_pids: set[int]


def can_ask() -> bool:
    """Return True if there is somebody to answer."""
    return bool(_user_askpass()) or terminal.has_keyboard()


def is_waiting() -> bool:
    """Return True while a question is open. That time does not count towards a login's limit."""
    return bool(_OPEN_QUESTIONS)


def environment() -> dict[str, str]:
    """Return the variables that send the questions of a child process here. Raises OSError."""
    if not can_ask():
        return {}
    with _SERVER_LOCK:
        path = private_directory.ensure() / "questions"
        if path not in _SOCKETS:
            server = socket.socket(socket.AF_UNIX)
            server.bind(str(path))
            server.listen()
            threading.Thread(target=_serve, args=(server,), name="ssh-questions", daemon=True).start()
            _SOCKETS.add(path)
    helper = shlex.join([sys.executable, "-I", "-S", str(Path(__file__).with_name("askpass.py")), str(path)])
    program = private_directory.write_file(f'#!/bin/sh\nexec {helper} "$@"\n', 0o700)
    # before 8.4, ssh uses the program only if there is a DISPLAY
    return {"SSH_ASKPASS": str(program), "SSH_ASKPASS_REQUIRE": "force", "DISPLAY": os.environ.get("DISPLAY") or "none"}


def _user_askpass() -> str:
    """Return the user's ``SSH_ASKPASS`` if ``ssh`` would use it (``man ssh``, "ENVIRONMENT")."""
    program = os.environ.get("SSH_ASKPASS", "")
    requirement = os.environ.get("SSH_ASKPASS_REQUIRE", "").lower()
    if requirement == "force":
        return program
    display = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if not display or requirement == "never":
        return ""
    return program if requirement == "prefer" or not terminal.has_keyboard() else ""


def _serve(server: socket.socket) -> None:
    with server:
        while True:
            threading.Thread(target=_reply, args=(server.accept()[0],), name="ssh-question", daemon=True).start()


def _reply(sock: socket.socket) -> None:
    with sock, sock.makefile("rb") as lines, _track_open_question(), contextlib.suppress(OSError, ValueError):
        question = json.loads(lines.readline())
        text = question["text"]
        kind = question["kind"]
        if kind == "none":  # a notice; ssh ends the helper when the key has been touched
            terminal.tell(printable(text))
            sock.settimeout(ANSWER_TIMEOUT)
            sock.recv(1)
            return
        with _PROMPT_LOCK:
            is_passphrase = text.startswith(PASSPHRASE_PROMPT) and _ssh_version() >= _MARKS_PROMPTS_SINCE
            answer = _get_passphrase(text, question["by"]) if is_passphrase else _ask(text, kind)
        if answer is not None:
            sock.sendall(answer + b"\n")


@functools.cache
def _ssh_version() -> tuple[int, int]:
    """Return the version of the system's ``ssh``; (0, 0) if it does not say. Raises OSError."""
    completed = subprocess.run(["ssh", "-V"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    match = re.search(r"OpenSSH_(\d+)\.(\d+)", completed.stderr)
    return (int(match[1]), int(match[2])) if match else (0, 0)


@contextlib.contextmanager
def _track_open_question() -> Iterator[None]:
    _OPEN_QUESTIONS.add(question := object())
    try:
        yield
    finally:
        _OPEN_QUESTIONS.discard(question)


def _get_passphrase(text: str, pid: int) -> bytes | None:
    known = _PASSPHRASES.pop(text, None)
    if known and pid not in known.given_to_pids:
        _PASSPHRASES[text] = _Passphrase(known.answer, {*known.given_to_pids, pid})
        return known.answer
    answer = _ask(text, "")
    if answer:
        _PASSPHRASES[text] = _Passphrase(answer, {pid})
    return answer


def _ask(text: str, kind: str) -> bytes | None:
    """Return the answer; None if nobody gives one."""
    program = _user_askpass()
    if not program:
        question = "\n".join(map(printable, text.splitlines()))
        if text.startswith(HOST_KEY_PROMPTS):
            return terminal.ask(question, ANSWER_TIMEOUT).encode()
        return terminal.ask_secret(question, ANSWER_TIMEOUT)
    env = {**os.environ, "SSH_ASKPASS_PROMPT": kind}
    try:
        completed = subprocess.run(
            [program, text],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=env,
            timeout=ANSWER_TIMEOUT,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return None
    return None if completed.returncode else completed.stdout.partition(b"\n")[0]
