"""Start a command through a sudo that may want a password.

The password goes to sudo's standard input, and only after sudo has asked for it. If it were sent unasked, a sudo that
needs none would leave it for the shell.
"""

import re
import time
from collections.abc import Callable
from dataclasses import replace

from runbook.base.waits import WAITS
from runbook.hosts import sudo_logins, sudo_passwords
from runbook.hosts.address import Address
from runbook.hosts.channel import Channel
from runbook.hosts.login_errors import Retry, Unreachable, stderr_summary
from runbook.hosts.remote_script import SUDO_PREFIX
from runbook.hosts.settings import local_user
from runbook.plan.trouble import HostFailure, HostFailureCause

PROMPT_MARKER = "runbook-sudo-asks"
PASSED_MARKER = "runbook-sudo-passed"
_PROMPTING_SUDO = f"""exec sudo -S -p {PROMPT_MARKER}:%p: /bin/sh -c 'echo {PASSED_MARKER} >&2; exec "$@"' sh """
_PROMPT = re.compile(rf"{PROMPT_MARKER}:([^:\n]*):".encode())
"""With the user whose password sudo wants. That is root with ``targetpw``, as on SUSE."""
MAX_TRIES = 3
_REFUSALS: dict[str, HostFailure] = {}
"""By login. It is not tried again, because a few wrong passwords lock an account."""


def may_ask(command: str) -> bool:
    """Return True for a command with sudo, if there may be a password for it."""
    return command.startswith(SUDO_PREFIX) and sudo_passwords.are_available()


def start(address: Address, command: str, open_channel: Callable[[str], Channel]) -> Channel:
    """Return the command's channel once sudo has let it pass. Raises :class:`Unreachable`; then nothing was run."""
    if address.is_local:
        address = replace(address, user=local_user())  # the plan's user is for SSH
    login = f"{address.user}@{address.host}:{address.port or 22}"
    if login not in _REFUSALS:
        channel = open_channel(_PROMPTING_SUDO + command.removeprefix(SUDO_PREFIX))
        passed = False
        attempt = sudo_passwords.PasswordAttempt(address.user or "", address.host)
        try:
            passed = _answer_prompts(channel, address, login, attempt)
        except OSError as error:
            raise Unreachable(address, HostFailure(f"sudo did not answer: {error}", HostFailureCause.LOST)) from error
        finally:
            attempt.close()
            if not passed:
                channel.close()
        if passed:
            return channel
    if login in _REFUSALS:
        raise Unreachable(address, _REFUSALS[login], Retry.NEVER)
    return open_channel(command)  # it failed without a question, and will say why as it does without a terminal


def _answer_prompts(channel: Channel, address: Address, login: str, attempt: sudo_passwords.PasswordAttempt) -> bool:
    """Answer sudo's questions, and record a refusal that follows one. Raises OSError."""
    while True:
        stderr, has_ended = _read_until_prompt(channel)
        if f"{PASSED_MARKER}\n".encode() in stderr:
            attempt.mark_accepted()
            return True
        if has_ended and not attempt.tried:
            return False
        if has_ended and channel.exit_code() is None:
            raise ConnectionError("the connection was lost")
        sudo_logins.note_prompt(address.user, address.host)
        reason = stderr_summary(_PROMPT.sub(b"", stderr))
        prompt = _PROMPT.search(stderr)
        if prompt and (password_user := prompt[1].decode(errors="replace")) != address.user:
            # with the login, so that no host gets the password of another one
            attempt.user = f"{password_user} (login {address.user})"
        if len(attempt.tried) == MAX_TRIES:
            attempt.mark_exhausted()
            break
        if has_ended:
            break
        password = attempt.next_password()
        if password is None:
            reason = "the password was wrong" if attempt.tried else "no password was typed"
            break
        channel.send(password + b"\n", WAITS.shell_start)
    check = f"the password of {attempt.user}, and that {address.user} may run any command with sudo"
    text = f"sudo refused, so nothing was run: {reason}{address.root_remedy}"
    _REFUSALS[login] = HostFailure(text, HostFailureCause.SUDO_REFUSED, check)
    return False


def _read_until_prompt(channel: Channel) -> tuple[bytes, bool]:
    """Return sudo's words up to its next question or its decision, and whether it has ended. Raises TimeoutError."""
    stderr = b""
    deadline = time.monotonic() + WAITS.shell_start
    while not _PROMPT.search(stderr) and f"{PASSED_MARKER}\n".encode() not in stderr:
        if time.monotonic() > deadline:
            raise TimeoutError(stderr_summary(stderr) or "it said nothing")
        received = channel.receive(1.0)
        if received is None:
            return stderr, True
        _, err = received
        stderr = stderr[-4096:] + err
    return stderr, False
