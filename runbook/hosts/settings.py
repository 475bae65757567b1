"""A host's settings in the SSH configuration, as ``ssh -G`` prints them. Without ``ssh``, our own parser reads them."""

import functools
import getpass
import os
import pwd
import re
import shutil
import socket
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from runbook.base.text import duration
from runbook.hosts import private_directory, ssh_config
from runbook.hosts.address import Address
from runbook.hosts.login_errors import Retry, Unreachable, stderr_summary
from runbook.plan.trouble import HostFailure, HostFailureCause

Values = Mapping[str, Sequence[str]]

_SAFE_HOST_NAME = re.compile(r"[A-Za-z0-9:_][A-Za-z0-9._:%+-]*")
"""A host name that is safe in ``Match exec`` and ``ProxyCommand``, where ``ssh`` puts it into a shell's text."""
_SAFE_ALIAS = re.compile(r"(?!-)[\w.:%+/=,@-]+")
"""A name that is safe in the same places if our own parser reads them. A worker's name comes from the cluster."""
_TOKEN = re.compile(r"%(.?)|\$\{(\w+)\}")
CONFIG_TIMEOUT = 30.0
"""Seconds for ``ssh -G``. ``Match exec`` and ``CanonicalizeHostname`` can take any time."""
NOT_INSTALLED = "ssh is not installed on this machine"


@dataclass(frozen=True)
class Settings:
    """The values of one host by their keywords in lower case.

    ``changed_keywords`` are the keywords whose values are not the defaults. ``ssh_argv`` is the command that reads this
    configuration; if it is empty, ``why_no_ssh`` says why. ``home`` is what ``~`` means in the values.
    """

    alias: str
    values: Values
    changed_keywords: frozenset[str]
    home: Path
    ssh_argv: tuple[str, ...] = ()
    why_no_ssh: str = ""

    def get(self, keyword: str) -> str:
        """Return the first value; "" if there is none, or if it is ``none``."""
        value = next(iter(self.values.get(keyword, ())), "")
        return "" if value.lower() == "none" else value

    def is_on(self, keyword: str) -> bool:
        """Return True for ``yes``, which ``ssh`` prints as ``true`` for some keywords."""
        return self.get(keyword).lower() in ("yes", "true")

    def configured_values(self, keyword: str) -> list[str]:
        """Return the values that the configuration sets, without the defaults."""
        return [value for value in self.values[keyword] if value != "none"] if keyword in self.changed_keywords else []

    @property
    def host(self) -> str:
        """The name or address to connect to."""
        return self.get("hostname") or self.alias

    @property
    def port(self) -> int:
        """The TCP port."""
        return int(self.get("port") or 22)

    @property
    def user(self) -> str:
        """The login name."""
        return self.get("user") or local_user()

    def expand_path(self, text: str) -> Path:
        """Return the file that a value names. Raises KeyError for a token that only ``ssh`` knows."""
        expanded = _TOKEN.sub(lambda match: os.environ[match[2]] if match[2] else self._tokens[match[1]], text)
        return self.home / expanded[2:] if expanded.startswith("~/") else Path(os.path.expanduser(expanded))

    def expand_command(self, text: str) -> str:
        """Return a ``ProxyCommand`` or ``ProxyJump`` with tokens replaced. Raises KeyError like ``expand_path``."""
        return _TOKEN.sub(lambda match: match[0] if match[2] else self._tokens[match[1]], text)

    @property
    def _tokens(self) -> dict[str, str]:
        local_host = socket.gethostname()
        return {
            "%": "%",
            "d": str(self.home),
            "h": self.host,
            "i": str(os.getuid()),
            "k": self.get("hostkeyalias") or self.alias,
            "L": local_host.partition(".")[0],
            "l": local_host,
            "n": self.alias,
            "p": str(self.port),
            "r": self.user,
            "u": local_user(),
        }


def look_up_settings(address: Address, proxy: str = "") -> Settings:
    """Return the host's settings; the address's user and port win. Raises :class:`Unreachable`.

    ``proxy`` is a ``ProxyCommand`` that replaces the configured way to the host.
    """
    if not _SAFE_ALIAS.fullmatch(address.host):
        trouble = HostFailure(f"{address.host!r} is not a host name", HostFailureCause.NAME_UNKNOWN, address.named_by)
        raise Unreachable(address, trouble, Retry.NEVER)
    candidates = {"User": address.user, "Port": address.port, "ProxyCommand": proxy}
    overrides = {keyword: str(value) for keyword, value in candidates.items() if value}
    try:
        return _settings_from_ssh(address, overrides)
    except _SshUnusable as error:
        why_no_ssh = str(error)
    try:
        values = ssh_config.read_values(address.host, overrides)
    except ssh_config.UnusableConfig as error:
        trouble = HostFailure(f"cannot use the SSH configuration: {error}", HostFailureCause.SETTINGS, "that file")
        raise Unreachable(address, trouble, Retry.NEVER) from error
    return Settings(address.host, values, frozenset(values), Path.home(), why_no_ssh=why_no_ssh)


def explicit_user(address: Address, settings: Settings) -> str:
    """Return the ``User`` that the configuration sets for a host that was looked up without one; "" if it sets none."""
    if not settings.ssh_argv or settings.user != _local_account().name:
        return settings.get("user")
    # ssh prints the local name also if no line sets it. A last line with another name shows whether one does.
    try:
        file = _write_config_file(settings.home, "Match final all\nUser runbook-unset\n")
        with_fallback_user = _query_ssh_config((settings.ssh_argv[0], "-F", file), address.host)
    except _SshUnusable:
        return ""
    return settings.user if with_fallback_user["user"][0] == settings.user else ""


def local_user() -> str:
    """Return the name of the user on this machine."""
    return _local_account().name or getpass.getuser()


def environment() -> dict[str, str]:
    """Return the environment for ``ssh`` and proxies. Both use ``$SHELL``, which a service account lacks."""
    shell = os.environ.get("SHELL", "")
    is_usable = os.access(shell, os.X_OK) and Path(shell).name not in ("nologin", "false")
    return {**os.environ, "SHELL": shell if is_usable else "/bin/sh"}


class _SshUnusable(Exception):
    """``ssh`` is missing, or does not print the settings."""


def _settings_from_ssh(address: Address, overrides: Mapping[str, str]) -> Settings:
    program = shutil.which("ssh")
    if program is None:
        raise _SshUnusable(NOT_INSTALLED)
    if not _SAFE_HOST_NAME.fullmatch(address.host):
        raise _SshUnusable(f"{address.host!r} is not a host name that ssh accepts")
    ssh_argv: tuple[str, ...] = (program,)
    home = _local_account().home
    if Path.home() != home and (Path.home() / ".ssh/config").is_file():  # ssh itself ignores $HOME
        home = Path.home()
        ssh_argv = (program, "-F", _write_config_file(home))
    options = [word for keyword, value in overrides.items() for word in ("-o", f"{keyword}={value}")]
    values = _query_ssh_config((*ssh_argv, *options), address.host)
    defaults = _ssh_defaults(program)
    changed_keywords = frozenset(name for name in values if values[name] != defaults.get(name))
    return Settings(address.host, values, changed_keywords, home, ssh_argv)


class _Account(NamedTuple):
    name: str
    home: Path


def _local_account() -> _Account:
    """Return the user's name and home as ``ssh`` finds them."""
    try:
        entry = pwd.getpwuid(os.getuid())
    except KeyError:
        return _Account("", Path.home())
    return _Account(entry.pw_name, Path(entry.pw_dir))


def _write_config_file(home: Path, extra_lines: str = "") -> str:
    """Return a file for ``ssh -F`` that includes the user's and the system's configuration."""
    text = f'Include "{home}/.ssh/config"\nInclude "{ssh_config.SYSTEM_CONFIG}"\n{extra_lines}'
    try:
        return str(private_directory.write_file(text))
    except OSError as error:
        raise _SshUnusable(f"cannot write a temporary file: {error}") from error


@functools.cache
def _ssh_defaults(program: str) -> Values:
    return _query_ssh_config((program, "-F", "/dev/null"), "host")


def _query_ssh_config(ssh_argv: Sequence[str], host: str) -> Values:
    # a daemon that `Match exec` starts would keep a pipe for errors open
    completed = _run_ssh_g(ssh_argv, host, subprocess.DEVNULL)
    values: dict[str, list[str]] = {}
    for line in os.fsdecode(completed.stdout).splitlines():
        keyword, _, value = line.partition(" ")
        values.setdefault(keyword.lower(), []).append(value)
    if completed.returncode or not {"hostname", "port", "user"} <= values.keys():
        reason = stderr_summary(_run_ssh_g(ssh_argv, host, subprocess.PIPE).stderr)
        raise _SshUnusable(f"`ssh -G {host}` failed: {reason or f'exit code {completed.returncode}'}")
    return values


def _run_ssh_g(ssh_argv: Sequence[str], host: str, stderr: int) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(
            [*ssh_argv, "-G", "-T", "--", host],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            timeout=CONFIG_TIMEOUT,
            check=False,
            env=environment(),
        )
    except OSError as error:
        raise _SshUnusable(f"{ssh_argv[0]}: {error.strerror}") from error
    except subprocess.TimeoutExpired:
        raise _SshUnusable(f"`ssh -G {host}` took longer than {duration(CONFIG_TIMEOUT)}") from None
