"""The options with which a command logs in to hosts when there is no plan."""

from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any

from runbook.base.ip_versions import with_port
from runbook.plan.durations import format_duration
from runbook.plan.plan import Node, Ssh, Transport, Worker
from runbook.plan.time_limit import COMMAND_TIMEOUT_OPTION

OPTION_BY_SSH_KEY = {
    "identityFile": "--identity-file",
    "knownHostsFile": "--known-hosts-file",
    "jump": "--jump",
    "connectTimeout": "--connect-timeout",
    "transport": "--ssh-transport",
}
"""The option for each key of ``spec.ssh`` that has one."""
CHOSEN_USERS: dict[tuple[str, int | None, str | None], str] = {}
"""By host, port and jump host: who this process logs in as where the plan names nobody."""


def effective_login(host: Node | Worker) -> Ssh:
    """Return a host's settings with the user who has really logged in, for a command that a person shall type."""
    ssh = host.ssh
    user = CHOSEN_USERS.get((host.host, ssh.port, ssh.jump))
    return replace(ssh, user=user) if user and ssh.user_is_default else ssh


@dataclass(frozen=True)
class LoginOptions:
    """The values as typed; None for an option that was not given."""

    identity_file: Path | None = None
    known_hosts_file: Path | None = None
    jump: str | None = None
    connect_timeout: float | None = None
    transport: Transport | None = None
    command_timeout: float | None = None
    """Only `triage`, `init` and `undelete` have this option. A plan has it under ``spec.timeouts``."""

    @classmethod
    def from_ssh(cls, ssh: Ssh) -> LoginOptions:
        """Return the options that lead to these settings."""
        values = {field.name: getattr(ssh.for_others(), field.name) for field in fields(cls)}
        return cls(**{name: value for name, value in values.items() if value != getattr(Ssh(), name)})

    def to_ssh(self) -> Ssh:
        """Return the settings, with absolute paths."""
        return self.override(Ssh())

    def command_timeout_option(self) -> dict[str, str]:
        """Return ``--command-timeout`` with its value; "" if the option is not needed."""
        return {COMMAND_TIMEOUT_OPTION: format_duration(self.command_timeout) if self.command_timeout else ""}

    def override(self, ssh: Ssh) -> Ssh:
        """Return these settings with the options that were given. This machine needs no login."""
        if ssh.is_local:
            return replace(ssh, command_timeout=self.command_timeout or ssh.command_timeout)
        settings: dict[str, Any] = {name: value for name, value in vars(self).items() if value}
        settings |= {name: _absolute(value) for name, value in settings.items() if isinstance(value, Path)}
        return replace(ssh, **settings)

    def as_plan_values(self) -> dict[str, str]:
        """Return the given options as keys and values of ``spec.ssh``."""
        timeout = self.connect_timeout and format_duration(self.connect_timeout)
        files = (file and _absolute(file) for file in (self.identity_file, self.known_hosts_file))
        values = (*files, self.jump, timeout, self.transport)
        return {key: str(value) for key, value in zip(OPTION_BY_SSH_KEY, values, strict=True) if value}


class HostArgument(str):
    """A host, ``[user@]host[:port]``, that another option than ``--host`` has named.

    ``typed_option`` is that option with its value. ``login`` has what is special about this host's login.
    ``node`` is the host in the plan that has named it, with its whole login.
    """

    typed_option: tuple[str, ...]
    login: LoginOptions
    node: Node | None

    def __new__(  # noqa: D102
        cls, word: str, typed: tuple[str, ...] = (), login: LoginOptions | None = None, node: Node | None = None
    ) -> HostArgument:
        argument = super().__new__(cls, word)
        argument.typed_option = typed
        argument.login = login or LoginOptions()
        argument.node = node
        return argument


def find_plan_node(word: str) -> Node | None:
    """Return the node of a host that a plan has named."""
    return word.node if isinstance(word, HostArgument) else None


def format_destination(host: str, user: str = "", port: int = 0) -> str:
    """Return ``[user@]host[:port]``."""
    if port:
        host = with_port(host, port)
    return f"{user}@{host}" if user else host


def as_options(plan_values: Mapping[str, str]) -> dict[str, str]:
    """Return keys and values of ``spec.ssh`` by their options; "" for an option that is not needed."""
    return {option: plan_values.get(key, "") for key, option in OPTION_BY_SSH_KEY.items()}


def _absolute(path: Path) -> Path:
    return path.expanduser().absolute()
