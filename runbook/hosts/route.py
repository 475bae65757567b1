"""The way to a host: its jump hosts in order, each with its settings and its known keys."""

from __future__ import annotations

import functools
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.hosts import practice
from runbook.hosts.address import Address
from runbook.hosts.known_hosts import KnownKeys, known_keys
from runbook.hosts.login import Again, Unreachable
from runbook.hosts.settings import Settings, look_up
from runbook.model.plan import Ssh
from runbook.model.trouble import Cause, Trouble

THROUGH_A_HOP = "true"
"""Stands for the ``ProxyCommand`` of a host behind a jump host while its settings are looked up."""
GLOBAL = ("/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2")


@dataclass(frozen=True)
class Hop:
    """One login. ``behind``: it goes through the hop before it."""

    address: Address
    settings: Settings
    behind: bool = False

    @property
    def proxy_command(self) -> str:
        """The configured ``ProxyCommand``, with its tokens; "" if there is none."""
        return "" if self.behind else self.settings.get("proxycommand")

    @property
    def identity_file(self) -> Path | None:
        """The plan's key."""
        return Path(self.address.identity_file).expanduser().absolute() if self.address.identity_file else None

    @property
    def pins_host_keys(self) -> bool:
        """True if the plan names a known-hosts file other than the default. Then no other file counts."""
        return Path(self.address.known_hosts_file).expanduser() != Ssh().known_hosts_file.expanduser()

    @property
    def user_known_hosts(self) -> list[Path]:
        """The user's known-hosts files: the configured ones, then the plan's."""
        planned = Path(self.address.known_hosts_file).expanduser().absolute()
        if self.pins_host_keys:
            return [planned]
        usual = ("~/.ssh/known_hosts", "~/.ssh/known_hosts2")
        return list(dict.fromkeys([*self._files("userknownhostsfile", usual), planned]))

    @property
    def known_hosts(self) -> list[Path]:
        """All files with host keys. A new key belongs in the first."""
        return [*self.user_known_hosts, *(() if self.pins_host_keys else self._files("globalknownhostsfile", GLOBAL))]

    @functools.cached_property
    def known(self) -> KnownKeys:
        """The host's entries in these files."""
        alias = self.settings.get("hostkeyalias")
        return known_keys(self.known_hosts, alias or self.settings.host, 22 if alias else self.settings.port)

    def _files(self, keyword: str, usual: Sequence[str]) -> list[Path]:
        """``ssh -G`` prints the paths in one line without quotes, so only a blank before ``/`` or ``~`` divides two."""
        if keyword not in self.settings.changed:
            return [self.settings.path(name) for name in usual]
        names = [name for line in self.settings.configured(keyword) for name in re.split(r" +(?=[/~%])", line)]
        found = []
        for name in names:
            try:
                found.append(self.settings.path(name))
            except KeyError:
                found.append(Path(name))
        return [file for file in found if file != Path("/dev/null")]


def route(address: Address) -> list[Hop]:
    """Return the hops to the host, which is the last. The plan's jump host wins. Raises :class:`Unreachable`."""
    hops = _hops(address)
    for hop in hops:
        if objection := practice.objection_to_login(hop.settings.host, hop.settings.port):
            raise Unreachable(address, Trouble(objection, Cause.SETTINGS), Again.NEVER)
    return hops


def _hops(address: Address) -> list[Hop]:
    if address.identity_file and not Path(address.identity_file).expanduser().is_file():
        text = f"the SSH key file {address.identity_file} does not exist on this machine"
        raise Unreachable(address, Trouble(text, Cause.SETTINGS), Again.NEVER)
    if address.jump:
        return _through(address, address.jump, look_up(address, THROUGH_A_HOP), ())
    if address.jump == "":
        return [Hop(address, look_up(address, "none"))]
    return _configured(address, ())


def _configured(address: Address, later: Sequence[str]) -> list[Hop]:
    """Follow ``ProxyJump``. ``later`` are the hosts that this one leads to."""
    settings = look_up(address)
    try:
        jumps = settings.command(settings.get("proxyjump"))
    except KeyError as error:
        text = f"ProxyJump {settings.get('proxyjump')} has the unknown token %{error.args[0]}"
        raise Unreachable(address, Trouble(text, Cause.SETTINGS), Again.NEVER) from error
    if not jumps:
        return [Hop(address, settings)]
    if later and {address.hop(word).host for word in _words(jumps)} & {address.host, *later}:
        return [Hop(address, look_up(address, "none"))]  # a wildcard must not route a jump host through itself
    return _through(address, jumps, settings, later)


def _through(address: Address, jumps: str, settings: Settings, later: Sequence[str]) -> list[Hop]:
    """As with ``ssh -J``, only the first jump host can have a proxy or a jump host of its own."""
    first, *others = (address.hop(word) for word in _words(jumps))
    behind = [Hop(other, look_up(other, THROUGH_A_HOP), behind=True) for other in others]
    return [*_configured(first, (*later, address.host)), *behind, Hop(address, settings, behind=True)]


def _words(jumps: str) -> list[str]:
    return [word.strip().removeprefix("ssh://") for word in jumps.split(",")]
