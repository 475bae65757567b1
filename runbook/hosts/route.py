"""The way to a host: its jump hosts in order, each with its settings and its known keys."""

import functools
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.hosts import demo_guard
from runbook.hosts.address import Address
from runbook.hosts.known_hosts import KnownKeys, read_known_keys
from runbook.hosts.login_errors import Retry, Unreachable
from runbook.hosts.settings import Settings, look_up_settings
from runbook.plan.plan import Ssh
from runbook.plan.trouble import HostFailure, HostFailureCause

PLACEHOLDER_PROXY = "true"
"""Stands for the ``ProxyCommand`` of a host behind a jump host while its settings are looked up."""
GLOBAL_KNOWN_HOSTS = ("/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2")


@dataclass(frozen=True)
class Hop:
    """One login. ``is_behind_jump``: it goes through the hop before it."""

    address: Address
    settings: Settings
    is_behind_jump: bool = False

    @property
    def proxy_command(self) -> str:
        """The configured ``ProxyCommand``, with its tokens; "" if there is none."""
        return "" if self.is_behind_jump else self.settings.get("proxycommand")

    @property
    def identity_file(self) -> Path | None:
        """The plan's key."""
        return Path(self.address.identity_file).expanduser().absolute() if self.address.identity_file else None

    @property
    def pins_host_keys(self) -> bool:
        """True if the plan names a known-hosts file other than the default. Then no other file counts."""
        return Path(self.address.known_hosts_file).expanduser() != Ssh().known_hosts_file.expanduser()

    @property
    def user_known_hosts_files(self) -> list[Path]:
        """The user's known-hosts files: the configured ones, then the plan's."""
        plan_file = Path(self.address.known_hosts_file).expanduser().absolute()
        if self.pins_host_keys:
            return [plan_file]
        defaults = ("~/.ssh/known_hosts", "~/.ssh/known_hosts2")
        return list(dict.fromkeys([*self._configured_files("userknownhostsfile", defaults), plan_file]))

    @property
    def known_hosts_files(self) -> list[Path]:
        """All files with host keys. A new key belongs in the first."""
        if self.pins_host_keys:
            return self.user_known_hosts_files
        return [*self.user_known_hosts_files, *self._configured_files("globalknownhostsfile", GLOBAL_KNOWN_HOSTS)]

    @functools.cached_property
    def known_keys(self) -> KnownKeys:
        """The host's entries in these files."""
        alias = self.settings.get("hostkeyalias")
        return read_known_keys(self.known_hosts_files, alias or self.settings.host, 22 if alias else self.settings.port)

    def _configured_files(self, keyword: str, defaults: Sequence[str]) -> list[Path]:
        """Return the files that an SSH keyword names, or the defaults if it is not set.

        ``ssh -G`` prints the paths in one line without quotes, so only a blank before ``/``, ``~`` or ``%`` divides two
        paths.
        """
        if keyword not in self.settings.changed_keywords:
            return [self.settings.expand_path(name) for name in defaults]
        names = [name for line in self.settings.configured_values(keyword) for name in re.split(r" +(?=[/~%])", line)]
        paths = []
        for name in names:
            try:
                paths.append(self.settings.expand_path(name))
            except KeyError:
                paths.append(Path(name))
        return [file for file in paths if file != Path("/dev/null")]


def find_route(address: Address) -> list[Hop]:
    """Return the hops to the host, which is the last. The plan's jump host wins. Raises :class:`Unreachable`."""
    hops = _find_hops(address)
    for hop in hops:
        if objection := demo_guard.why_login_forbidden(hop.settings.host, hop.settings.port):
            raise Unreachable(address, HostFailure(objection, HostFailureCause.SETTINGS), Retry.NEVER)
    return hops


def _find_hops(address: Address) -> list[Hop]:
    if address.identity_file and not Path(address.identity_file).expanduser().is_file():
        text = f"the SSH key file {address.identity_file} does not exist on this machine"
        raise Unreachable(address, HostFailure(text, HostFailureCause.SETTINGS), Retry.NEVER)
    if address.jump:
        return _hops_through_jumps(address, address.jump, look_up_settings(address, PLACEHOLDER_PROXY), ())
    if address.is_jump_host:
        return [Hop(address, look_up_settings(address, "none"))]
    return _hops_from_config(address, ())


def _hops_from_config(address: Address, later_hosts: Sequence[str]) -> list[Hop]:
    """Follow ``ProxyJump``. ``later_hosts`` are the hosts that this one leads to."""
    settings = look_up_settings(address)
    try:
        jumps = settings.expand_command(settings.get("proxyjump"))
    except KeyError as error:
        text = f"ProxyJump {settings.get('proxyjump')} has the unknown token %{error.args[0]}"
        raise Unreachable(address, HostFailure(text, HostFailureCause.SETTINGS), Retry.NEVER) from error
    if not jumps:
        return [Hop(address, settings)]
    if later_hosts:
        jump_hosts = {address.jump_host(destination).host for destination in _split_jump_hosts(jumps)}
        if jump_hosts & {address.host, *later_hosts}:  # a wildcard must not route a jump host through itself
            return [Hop(address, look_up_settings(address, "none"))]
    return _hops_through_jumps(address, jumps, settings, later_hosts)


def _hops_through_jumps(address: Address, jumps: str, settings: Settings, later_hosts: Sequence[str]) -> list[Hop]:
    """Return the hops to a host through its jump hosts, in the order of connecting.

    As with ``ssh -J``, only the first jump host can have a proxy or a jump host of its own.
    """
    first_jump, *other_jumps = (address.jump_host(destination) for destination in _split_jump_hosts(jumps))
    middle_hops = [Hop(jump, look_up_settings(jump, PLACEHOLDER_PROXY), is_behind_jump=True) for jump in other_jumps]
    return [
        *_hops_from_config(first_jump, (*later_hosts, address.host)),
        *middle_hops,
        Hop(address, settings, is_behind_jump=True),
    ]


def _split_jump_hosts(jumps: str) -> list[str]:
    return [destination.strip().removeprefix("ssh://") for destination in jumps.split(",")]
