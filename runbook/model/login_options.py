"""The options with which a command logs in to hosts when there is no plan."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any

from runbook.base.ip_versions import with_port
from runbook.model.durations import format_duration
from runbook.model.plan import Node, Ssh, Transport, Worker

OPTIONS = {
    "identityFile": "--identity-file",
    "knownHostsFile": "--known-hosts-file",
    "jump": "--jump",
    "connectTimeout": "--connect-timeout",
    "transport": "--ssh-transport",
}
"""The option for each key of ``spec.ssh`` that has one."""
CHOSEN_USERS: dict[tuple[str, int | None, str | None], str] = {}
"""By host, port and jump host: who this process logs in as where the plan names nobody. So root is tried only once."""


def login_of(place: Node | Worker) -> Ssh:
    """Return a host's settings with the user who has really logged in, for a command that a person shall type."""
    ssh = place.ssh
    user = CHOSEN_USERS.get((place.host, ssh.port, ssh.jump))
    return replace(ssh, user=user) if user and ssh.user_is_default else ssh


@dataclass(frozen=True)
class LoginOptions:
    """The values as typed, in the order of :data:`OPTIONS`; None for an option that was not given."""

    identity_file: Path | None = None
    known_hosts_file: Path | None = None
    jump: str | None = None
    connect_timeout: float | None = None
    transport: Transport | None = None

    @classmethod
    def of(cls, ssh: Ssh) -> LoginOptions:
        """Return the options that lead to these settings."""
        values = {field.name: getattr(ssh.for_others(), field.name) for field in fields(cls)}
        return cls(**{name: value for name, value in values.items() if value != getattr(Ssh(), name)})

    def ssh(self) -> Ssh:
        """Return the settings, with absolute paths."""
        given: dict[str, Any] = {name: value for name, value in vars(self).items() if value}
        given |= {name: _absolute(value) for name, value in given.items() if isinstance(value, Path)}
        return Ssh(**given)

    def in_plan(self) -> dict[str, str]:
        """Return the given options as keys and values of ``spec.ssh``."""
        timeout = self.connect_timeout and format_duration(self.connect_timeout)
        files = (file and _absolute(file) for file in (self.identity_file, self.known_hosts_file))
        values = (*files, self.jump, timeout, self.transport)
        return {key: str(value) for key, value in zip(OPTIONS, values, strict=True) if value}


class HostWord(str):
    """A host, ``[user@]host[:port]``, that another option than ``--host`` has named.

    ``typed`` is that option with its value. ``login`` has what is special about this host's login.
    """

    typed: tuple[str, ...]
    login: LoginOptions

    def __new__(cls, word: str, typed: tuple[str, ...] = (), login: LoginOptions | None = None) -> HostWord:  # noqa: D102
        made = super().__new__(cls, word)
        made.typed, made.login = typed, login or LoginOptions()
        return made


def host_options(words: Iterable[str]) -> list[str]:
    """Return the arguments that name these hosts again."""
    options: list[tuple[str, ...]] = []
    for word in words:
        if not isinstance(word, HostWord):
            options.append(("--host", word))
        elif word.typed not in options:
            options.append(word.typed)
    return [argument for option in options for argument in option]


def destination(host: str, user: str = "", port: int = 0) -> str:
    """Return ``[user@]host[:port]``."""
    if port:
        host = with_port(host, port)
    return f"{user}@{host}" if user else host


def as_options(in_plan: Mapping[str, str]) -> dict[str, str]:
    """Return keys and values of ``spec.ssh`` by their options; "" for an option that is not needed."""
    return {option: in_plan.get(key, "") for key, option in OPTIONS.items()}


def _absolute(path: Path) -> Path:
    return path.expanduser().absolute()
