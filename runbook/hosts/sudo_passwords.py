"""The passwords for sudo: typed once on the terminal, and kept only in this process's memory.

A password is tried on one host, and then on all with the same user. A child process of runbook has no terminal, and
asks its parent.
"""

import contextlib
import json
import os
import secrets
import socket
import threading
from collections.abc import Sequence

from runbook.base import terminal
from runbook.base.text import printable
from runbook.hosts import private_directory
from runbook.hosts.prompts import ANSWER_TIMEOUT

PARENT_VARIABLE = "RUNBOOK_SUDO_PARENT"
"""The variable with a ticket and the socket at which a child process gets the passwords."""
_LOCK = threading.Lock()
_LATEST_BY_USER: dict[str, bytes | None] = {}
"""By user; None after a question that got no answer."""
_PASSWORD_BY_LOGIN: dict[tuple[str, str], bytes] = {}
"""By user and host."""
_ACCEPTED: set[tuple[str, bytes]] = set()
"""The users and passwords that some host has accepted."""
_TRIAL_LOCK = threading.Lock()
_TICKET = secrets.token_hex(16)


def are_available() -> bool:
    """Return True if a password is known, or if somebody can type one."""
    return bool(_LATEST_BY_USER) or PARENT_VARIABLE in os.environ or terminal.has_keyboard()


def next_password(user: str, host: str, rejected: Sequence[bytes]) -> bytes | None:
    """Return the next password to try, after the ``rejected`` ones; None if there is none."""
    if PARENT_VARIABLE in os.environ:
        return None if rejected else _ask_parent(user, host)
    with _LOCK:
        candidates = (_PASSWORD_BY_LOGIN.get((user, host)), _LATEST_BY_USER.get(user))
        password = next((candidate for candidate in candidates if candidate and candidate not in rejected), None)
        has_given_up = user in _LATEST_BY_USER and _LATEST_BY_USER[user] is None
        if password is None and not has_given_up:
            retry_notice = "Sorry, try again.\n" if rejected else ""
            question = retry_notice + printable(f"[sudo] password for {user} on {host}: ")
            password = _LATEST_BY_USER[user] = terminal.ask_secret(question, ANSWER_TIMEOUT) or None
        if password:
            _PASSWORD_BY_LOGIN[user, host] = password
        return password


class PasswordAttempt:
    """The passwords for one sudo. While it tries a new one, all others wait: a typo on every host locks an account."""

    def __init__(self, user: str, host: str) -> None:
        self.tried: list[bytes] = []
        self.user = user
        self._host = host
        self._holds_trial_lock = False

    def next_password(self) -> bytes | None:
        """Return the next password to try; None if there is none."""
        if not self._holds_trial_lock:
            self._holds_trial_lock = _TRIAL_LOCK.acquire()
        password = next_password(self.user, self._host, self.tried)
        if password:
            self.tried.append(password)
            if (self.user, password) in _ACCEPTED:
                self.close()
        return password

    def mark_accepted(self) -> None:
        """Let all hosts have the last password."""
        if self.tried:
            _ACCEPTED.add((self.user, self.tried[-1]))

    def mark_exhausted(self) -> None:
        """Keep the last password from the other hosts. One that was typed twice is no typo, and may be right there."""
        if self.tried.count(self.tried[-1]) == 1:
            with _LOCK:
                accepted_by_user = dict(_ACCEPTED.copy())  # other threads add to it without the lock
                _LATEST_BY_USER[self.user] = accepted_by_user.get(self.user)

    def close(self) -> None:
        """Let the other hosts go on."""
        if self._holds_trial_lock:
            self._holds_trial_lock = False
            _TRIAL_LOCK.release()


def environment() -> dict[str, str]:
    """Return the variable for a child process of runbook that logs in by itself. Raises OSError."""
    if not are_available():
        return {}
    with _LOCK:
        path = private_directory.ensure() / "sudo"
        if not path.exists():
            server = socket.socket(socket.AF_UNIX)
            server.bind(str(path))
            server.listen()
            threading.Thread(target=_serve, args=(server,), name="sudo-passwords", daemon=True).start()
    return {PARENT_VARIABLE: f"{_TICKET} {path}"}


def _serve(server: socket.socket) -> None:
    with server:
        while True:
            sock = server.accept()[0]
            sock.settimeout(ANSWER_TIMEOUT)
            with sock, sock.makefile("rb") as lines, contextlib.suppress(OSError, ValueError, TypeError):
                ticket, user, host = json.loads(lines.readline())
                if secrets.compare_digest(ticket, _TICKET):
                    sock.sendall(next_password(user, host, ()) or b"")


def _ask_parent(user: str, host: str) -> bytes | None:
    ticket, _, path = os.environ[PARENT_VARIABLE].partition(" ")
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as sock:
        sock.connect(path)
        sock.sendall(json.dumps([ticket, user, host]).encode() + b"\n")
        with sock.makefile("rb") as answer:
            return answer.read() or None
    return None
