"""Start a command through a sudo that may want a password.

The password goes to sudo's standard input, and only after sudo has asked for it. If it were sent unasked, a sudo that
needs none would leave it for the shell.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from dataclasses import replace

from runbook.base.waits import WAITS
from runbook.hosts import sudo_passwords
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.login import Again, Unreachable, last_words
from runbook.hosts.remote_script import SUDO
from runbook.hosts.settings import local_user
from runbook.model.trouble import Cause, Trouble

ASKS, PASSED = "runbook-sudo-asks", "runbook-sudo-passed"
_ASKING = f"""exec sudo -S -p {ASKS}:%p: /bin/sh -c 'echo {PASSED} >&2; exec "$@"' sh """
_PROMPT = re.compile(rf"{ASKS}:([^:\n]*):".encode())
"""With the user whose password sudo wants. That is root with ``targetpw``, as on SUSE."""
TRIES = 3
_REFUSED: dict[str, Trouble] = {}
"""By login. It is not tried again, because a few wrong passwords lock an account."""
_WANTS_PASSWORD: set[tuple[str | None, str]] = set()


def may_ask(command: str) -> bool:
    """Return True for a command with sudo, if there may be a password for it."""
    return command.startswith(SUDO) and sudo_passwords.are_available()


def wants_password(user: str | None, host: str) -> bool:
    """Return True if sudo has asked this user on this host."""
    return (user, host) in _WANTS_PASSWORD


def start(address: Address, command: str, opens: Callable[[str], Channel]) -> Channel:
    """Return the command's channel once sudo has let it pass. Raises :class:`Unreachable`; then nothing was run."""
    if address.is_local:
        address = replace(address, user=local_user())  # the plan's user is for SSH
    login = f"{address.user}@{address.host}:{address.port or 22}"
    if login not in _REFUSED:
        channel = opens(_ASKING + command.removeprefix(SUDO))
        passed, attempt = False, sudo_passwords.Attempt(address.user or "", address.host)
        try:
            passed = _passes(channel, address, login, attempt)
        except OSError as error:
            raise Unreachable(address, Trouble(f"sudo did not answer: {error}", Cause.LOST)) from error
        finally:
            attempt.close()
            if not passed:
                channel.close()
        if passed:
            return channel
    if login in _REFUSED:
        raise Unreachable(address, _REFUSED[login], Again.NEVER)
    return opens(command)  # it failed without a question, and will say why as it does without a terminal


def _passes(channel: Channel, address: Address, login: str, attempt: sudo_passwords.Attempt) -> bool:
    """Answer sudo's questions, and record a refusal that follows one. Raises OSError."""
    while True:
        said, has_ended = _next_words(channel)
        if f"{PASSED}\n".encode() in said:
            attempt.passed()
            return True
        if has_ended and not attempt.tried:
            return False
        if has_ended and channel.exit_code() is None:
            raise ConnectionError("the connection was lost")
        _WANTS_PASSWORD.add((address.user, address.host))
        why = last_words(_PROMPT.sub(b"", said))
        if (asked := _PROMPT.search(said)) and (wanted := asked[1].decode(errors="replace")) != address.user:
            attempt.user = f"{wanted} (login {address.user})"  # so that no host gets the password of another login
        if len(attempt.tried) == TRIES:
            attempt.exhausted()
            break
        if has_ended:
            break
        password = attempt.next()
        if password is None:
            why = "the password was wrong" if attempt.tried else "no password was typed"
            break
        channel.send(password + b"\n", WAITS.shell_start)
    check = f"the password of {attempt.user}, and that {address.user} may run any command with sudo"
    _REFUSED[login] = Trouble(f"sudo refused, so nothing was run: {why}", Cause.SUDO_REFUSED, check)
    return False


def _next_words(channel: Channel) -> tuple[bytes, bool]:
    """Return sudo's words up to its next question or its decision, and whether it has ended. Raises TimeoutError."""
    said, until = b"", time.monotonic() + WAITS.shell_start
    while not _PROMPT.search(said) and f"{PASSED}\n".encode() not in said:
        if time.monotonic() > until:
            raise TimeoutError(last_words(said) or "it said nothing")
        news = channel.receive(1.0)
        if news is None:
            return said, True
        said = said[-4096:] + news[1]
    return said, False
