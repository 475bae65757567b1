"""Choose who logs in if a plan has no ``ssh.user``: the SSH configuration's ``User``, or root.

The login that worked last comes first. Then come both users with keys, and then both with passwords.
"""

from __future__ import annotations

import contextlib
import threading
from dataclasses import dataclass, field, replace

from runbook.hosts import login_memory, remote_script
from runbook.hosts.address import Address
from runbook.hosts.connection import Link, RefusalPause
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.login_memory import Login
from runbook.hosts.login_trial import FailedLogin, try_login
from runbook.hosts.settings import explicit_user, look_up_settings
from runbook.model.login_options import CHOSEN_USERS

_KEYWORDS_OF_THE_WAY = ("hostname", "port", "proxyjump", "proxycommand", "hostkeyalias", "userknownhostsfile")


@dataclass
class _Choice:
    """What this process knows of one host's logins. Its links choose in turn, so that no refusal is repeated."""

    lock: threading.Lock = field(default_factory=threading.Lock)
    login: Login | None = None
    refusals: dict[Login, tuple[FailedLogin, RefusalPause]] = field(default_factory=dict)


_CHOICES: dict[tuple[str, int | None, str | None], _Choice] = {}
"""By host, port and jump host."""


def is_user_certain(address: Address) -> bool:
    """Return True if the address has the only user that can be chosen. Raises :class:`Unreachable`."""
    return not address.user_is_default or _configured_user(address) == "root"


def choose_user(link: Link, command: str) -> str:
    """Choose the link's user before its first command. Return that command as this user needs it.

    Raises :class:`Unreachable`, and then leaves the choice open.
    """
    address = link.address
    if not address.user_is_default or address.is_local:
        return command
    destination = (address.host, address.port, address.jump)
    choice = _CHOICES.setdefault(destination, _Choice())
    link.deadline = float("inf")  # another link may be waiting for a person
    with choice.lock:
        if choice.login is None:
            configured_user = _configured_user(address)
            CHOSEN_USERS[destination] = configured_user  # for the advice if nobody can log in
            choice.login = _find_login(link, configured_user, choice)
        login = choice.login
        CHOSEN_USERS[destination] = login.user
    link.log_in_as(replace(address, user=login.user, user_is_default=False), prefers_ssh=login.prefers_ssh)
    return remote_script.with_sudo(command) if link.address.uses_sudo else command


def _configured_user(address: Address) -> str:
    without_user = replace(address, user=None)
    return explicit_user(without_user, look_up_settings(without_user)) or "root"


def _find_login(link: Link, configured_user: str, choice: _Choice) -> Login:
    if configured_user == "root":
        return Login("root", keys_only=False)
    address = link.address
    remembered = login_memory.recall(address, configured_user)
    logins = [Login(user, keys_only) for keys_only in (True, False) for user in (configured_user, "root")]
    if remembered:
        logins.insert(0, remembered)

    failures: dict[str, FailedLogin] = {}
    for candidate in logins:
        login = _next_attempt(candidate, failures.get(candidate.user))
        if login is None:
            continue
        failure = _try_unless_paused(link, login, choice)
        if failure is None:
            working = replace(login, prefers_ssh=link.uses_ssh)
            if working != remembered:
                login_memory.remember(address, configured_user, working)
            return working
        failures[login.user] = failure
        if not failure.concerns_user and not _does_way_depend_on_user(address, configured_user):
            link.log_in_as(address)
            raise failure.error

    link.log_in_as(address)
    return _last_resort(address, configured_user, failures)


def _next_attempt(login: Login, earlier_failure: FailedLogin | None) -> Login | None:
    """Return the login to try, given its user's earlier failure; None if it would only repeat that failure."""
    if earlier_failure is None:
        return login
    if login.keys_only or not earlier_failure.password_may_help:
        return None
    return replace(login, prefers_ssh=not earlier_failure.is_unprivileged)  # only ssh answers sshd's questions


def _try_unless_paused(link: Link, login: Login, choice: _Choice) -> FailedLogin | None:
    earlier_failure, pause = choice.refusals.get(login, (None, None))
    if pause and not pause.is_over:
        return earlier_failure
    failure = try_login(link, login)
    if failure and failure.error.is_refusal:
        choice.refusals[login] = (failure, RefusalPause.after(failure.error, pause))
    return failure


def _does_way_depend_on_user(address: Address, configured_user: str) -> bool:
    """Return True if the configured user and root would reach the host by different routes.

    ``Match user`` and the token ``%r`` can give each user another proxy or jump host.
    """
    ways = []
    with contextlib.suppress(Unreachable):
        for user in (configured_user, "root"):
            settings = look_up_settings(replace(address, user=user))
            ways.append(tuple(settings.get(keyword).replace("%r", user) for keyword in _KEYWORDS_OF_THE_WAY))
    return len(set(ways)) > 1


def _last_resort(address: Address, configured_user: str, failures: dict[str, FailedLogin]) -> Login:
    """Return the login to use when no user can become root, or raise the error that prevents any login.

    The configured user is returned if the host accepts that user, because the first command then says what is missing.
    """
    of_user = failures[configured_user]
    for failure in (of_user, failures["root"]):
        if failure.error.retry is not Retry.NEVER:
            raise failure.error
    if of_user.is_unprivileged:
        return Login(configured_user, keys_only=False)
    trouble = of_user.error.trouble
    raise Unreachable(address, replace(trouble, text=f"{trouble.text}; root cannot log in either"), Retry.NEVER)
