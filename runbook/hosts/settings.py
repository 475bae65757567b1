"""A host's settings in the SSH configuration, as ``ssh -G`` prints them. Without ``ssh``, our own parser reads them."""

from __future__ import annotations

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

from runbook.base.text import duration
from runbook.hosts import private_directory, ssh_config
from runbook.hosts.address import Address
from runbook.hosts.login import Again, Unreachable, last_words
from runbook.model.trouble import Cause, Trouble

Values = Mapping[str, Sequence[str]]

_NAME = re.compile(r"[A-Za-z0-9:_][A-Za-z0-9._:%+-]*")
"""A host name that is safe in ``Match exec`` and ``ProxyCommand``, where ``ssh`` puts it into a shell's text."""
_ALIAS = re.compile(r"(?!-)[\w.:%+/=,@-]+")
"""A name that is safe in the same places if our own parser reads them. A worker's name comes from the cluster."""
_TOKEN = re.compile(r"%(.?)|\$\{(\w+)\}")
CONFIG_TIMEOUT = 30.0
"""Seconds for ``ssh -G``. ``Match exec`` and ``CanonicalizeHostname`` can take any time."""
NOT_INSTALLED = "ssh is not installed on this machine"


@dataclass(frozen=True)
class Settings:
    """The values of one host by their keywords in lower case.

    ``changed`` are the keywords whose values are not the defaults. ``ssh`` is the command that reads this
    configuration; if it is empty, ``without_ssh`` says why. ``home`` is what ``~`` means in the values.
    """

    alias: str
    values: Values
    changed: frozenset[str]
    home: Path
    ssh: tuple[str, ...] = ()
    without_ssh: str = ""

    def get(self, keyword: str) -> str:
        """Return the first value; "" if there is none, or if it is ``none``."""
        value = next(iter(self.values.get(keyword, ())), "")
        return "" if value.lower() == "none" else value

    def is_on(self, keyword: str) -> bool:
        """Return True for ``yes``, which ``ssh`` prints as ``true`` for some keywords."""
        return self.get(keyword).lower() in ("yes", "true")

    def configured(self, keyword: str) -> list[str]:
        """Return the values that the configuration sets, without the defaults."""
        return [value for value in self.values[keyword] if value != "none"] if keyword in self.changed else []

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

    def path(self, text: str) -> Path:
        """Return the file that a value names. Raises KeyError for a token that only ``ssh`` knows."""
        whole = _TOKEN.sub(lambda m: os.environ[m[2]] if m[2] else self._tokens[m[1]], text)
        return self.home / whole[2:] if whole.startswith("~/") else Path(os.path.expanduser(whole))

    def command(self, text: str) -> str:
        """Return a ``ProxyCommand`` or ``ProxyJump`` with its tokens replaced. Raises KeyError as ``path`` does."""
        return _TOKEN.sub(lambda m: m[0] if m[2] else self._tokens[m[1]], text)

    @property
    def _tokens(self) -> dict[str, str]:
        here = socket.gethostname()
        return {
            "%": "%",
            "d": str(self.home),
            "h": self.host,
            "i": str(os.getuid()),
            "k": self.get("hostkeyalias") or self.alias,
            "L": here.partition(".")[0],
            "l": here,
            "n": self.alias,
            "p": str(self.port),
            "r": self.user,
            "u": local_user(),
        }


def look_up(address: Address, proxy: str = "") -> Settings:
    """Return the host's settings; the address's user and port win. Raises :class:`Unreachable`.

    ``proxy`` is a ``ProxyCommand`` that replaces the configured way to the host.
    """
    if not _ALIAS.fullmatch(address.host):
        trouble = Trouble(f"{address.host!r} is not a host name", Cause.NAME_UNKNOWN, address.named_by)
        raise Unreachable(address, trouble, Again.NEVER)
    given = {"User": address.user, "Port": address.port, "ProxyCommand": proxy}
    first = {keyword: str(value) for keyword, value in given.items() if value}
    try:
        return _from_ssh(address, first)
    except _NoAnswer as error:
        without_ssh = str(error)
    try:
        values = ssh_config.values(address.host, first)
    except ssh_config.Unusable as error:
        trouble = Trouble(f"cannot use the SSH configuration: {error}", Cause.SETTINGS, "that file")
        raise Unreachable(address, trouble, Again.NEVER) from error
    return Settings(address.host, values, frozenset(values), Path.home(), without_ssh=without_ssh)


def explicit_user(address: Address, settings: Settings) -> str:
    """Return the ``User`` that the configuration sets for a host that was looked up without one; "" if it sets none."""
    if not settings.ssh or settings.user != _account()[0]:
        return settings.get("user")
    # ssh prints the local name also if no line sets it. A last line with another name shows whether one does.
    try:
        file = _configuration(settings.home, "Match final all\nUser runbook-unset\n")
        last = _printed((settings.ssh[0], "-F", file), address.host)
    except _NoAnswer:
        return ""
    return settings.user if last["user"][0] == settings.user else ""


def local_user() -> str:
    """Return the name of the user on this machine."""
    return _account()[0] or getpass.getuser()


def environment() -> dict[str, str]:
    """Return the environment for ``ssh`` and proxies. Both use ``$SHELL``, which a service account lacks."""
    shell = os.environ.get("SHELL", "")
    works = os.access(shell, os.X_OK) and Path(shell).name not in ("nologin", "false")
    return {**os.environ, "SHELL": shell if works else "/bin/sh"}


class _NoAnswer(Exception):
    """``ssh`` is missing, or does not print the settings."""


def _from_ssh(address: Address, first: Mapping[str, str]) -> Settings:
    program = shutil.which("ssh")
    if program is None:
        raise _NoAnswer(NOT_INSTALLED)
    if not _NAME.fullmatch(address.host):
        raise _NoAnswer(f"{address.host!r} is not a name for ssh")
    ssh: tuple[str, ...] = (program,)
    home = _account()[1]
    if Path.home() != home and (Path.home() / ".ssh/config").is_file():  # ssh itself ignores $HOME
        home = Path.home()
        ssh = (program, "-F", _configuration(home))
    options = [word for keyword, value in first.items() for word in ("-o", f"{keyword}={value}")]
    values = _printed((*ssh, *options), address.host)
    usual = _defaults(program)
    return Settings(address.host, values, frozenset(k for k in values if values[k] != usual.get(k)), home, ssh)


def _account() -> tuple[str, Path]:
    """Return the user's name and home as ``ssh`` finds them."""
    try:
        entry = pwd.getpwuid(os.getuid())
    except KeyError:
        return "", Path.home()
    return entry.pw_name, Path(entry.pw_dir)


def _configuration(home: Path, more: str = "") -> str:
    """Return a file for ``ssh -F`` that includes the user's and the system's configuration."""
    text = f'Include "{home}/.ssh/config"\nInclude "{ssh_config.SYSTEM}"\n{more}'
    try:
        return str(private_directory.file(text))
    except OSError as error:
        raise _NoAnswer(f"cannot write a temporary file: {error}") from error


@functools.cache
def _defaults(program: str) -> Values:
    return _printed((program, "-F", "/dev/null"), "host")


def _printed(ssh: Sequence[str], host: str) -> Values:
    # a daemon that `Match exec` starts would keep a pipe for errors open
    done = _run(ssh, host, subprocess.DEVNULL)
    values: dict[str, list[str]] = {}
    for line in os.fsdecode(done.stdout).splitlines():
        keyword, _, value = line.partition(" ")
        values.setdefault(keyword.lower(), []).append(value)
    if done.returncode or not {"hostname", "port", "user"} <= values.keys():
        why = last_words(_run(ssh, host, subprocess.PIPE).stderr)
        raise _NoAnswer(f"`ssh -G {host}` failed: {why or f'exit code {done.returncode}'}")
    return values


def _run(ssh: Sequence[str], host: str, errors: int) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(
            [*ssh, "-G", "-T", "--", host],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            timeout=CONFIG_TIMEOUT,
            check=False,
            env=environment(),
        )
    except OSError as error:
        raise _NoAnswer(f"{ssh[0]}: {error.strerror}") from error
    except subprocess.TimeoutExpired:
        raise _NoAnswer(f"`ssh -G {host}` took longer than {duration(CONFIG_TIMEOUT)}") from None
