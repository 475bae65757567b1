"""Try one login: does the host take it, and does it lead to a shell of root?"""

from __future__ import annotations

import contextlib
import re
import time
from dataclasses import dataclass, replace

from runbook.base.waits import WAITS
from runbook.hosts import remote_script, sudo_passwords
from runbook.hosts.connection import Link
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.login_memory import Login
from runbook.model.trouble import HostFailure, HostFailureCause

_PRINT_USER_ID = b'echo "runbook-user-id=$(id -u)"; exit\n'
_USER_ID = re.compile(rb"runbook-user-id=(\d*)\n")
_FORCED_COMMAND_SECONDS = 15.0
"""Seconds to allow for a key's forced command. That of a cloud image names the right user, and then sleeps for ten."""


@dataclass(frozen=True)
class FailedLogin:
    """Why a login does not lead to root."""

    error: Unreachable
    concerns_user: bool
    """The host has seen who came, so another user may succeed."""
    password_may_help: bool = False
    is_unprivileged: bool = False
    """The host takes the login, but starts no shell of root for it."""


def try_login(link: Link, login: Login) -> FailedLogin | None:
    """Try a login, and return why it failed; None if it works, in which case the link has its connection."""
    link.log_in_as(replace(link.address, user=login.user, keys_only=login.keys_only), prefers_ssh=login.prefers_ssh)
    try:
        link.ensure_connected()
    except Unreachable as error:
        return FailedLogin(error, _concerns_user(error), login.keys_only and error.password_may_help)
    try:
        user_id = _ask_user_id(link)
    except Unreachable as error:
        return FailedLogin(error, concerns_user=True)
    if user_id == "0" or (user_id is not None and login.user == "root"):
        return None

    trouble = HostFailure(f"{login.user} cannot get a root shell", HostFailureCause.SHELL_UNUSABLE)
    sudo_may_ask = login.keys_only and link.address.uses_sudo and sudo_passwords.are_available()
    unusable = Unreachable(link.address, trouble, Retry.NEVER)
    return FailedLogin(unusable, concerns_user=True, password_may_help=sudo_may_ask, is_unprivileged=True)


def _concerns_user(error: Unreachable) -> bool:
    """Return True if the login may have failed because of the user, so that another user may succeed.

    Instead of refusing a user, sshd may just close the connection, as it does for an account that PAM denies.
    """
    if error.is_of_jump_host or error.retry is Retry.AT_ONCE:
        return False
    return error.trouble.cause in (HostFailureCause.LOGIN_REFUSED, HostFailureCause.SSH_UNAVAILABLE)


def _ask_user_id(link: Link) -> str | None:
    """Return the user ID under which commands run on the host.

    Raises Unreachable. Return None if sudo refuses, or if the host starts ``nologin`` or a forced command.
    """
    channel = link.start(remote_script.shell_command(link.address.uses_sudo))
    deadline = time.monotonic() + WAITS.shell_start + _FORCED_COMMAND_SECONDS
    link.deadline = deadline + 1
    output = b""
    with contextlib.closing(channel):
        with contextlib.suppress(OSError):  # what has ended tells more below
            channel.send(_PRINT_USER_ID, WAITS.shell_start)
            channel.close_input()
        while (seconds_left := deadline - time.monotonic()) > 0:
            received = channel.receive(seconds_left)
            if received is None:
                if channel.exit_code() is None:
                    break
                answer = _USER_ID.search(output)
                return answer[1].decode() if answer else None
            out, _ = received
            output = output[-4096:] + out
    link.drop()
    text = f"the host stopped answering after {link.address.user} had logged in"
    raise Unreachable(link.address, HostFailure(text, HostFailureCause.LOST))
