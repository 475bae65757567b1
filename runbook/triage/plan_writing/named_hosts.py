"""Turn ``--host``, ``--local``, ``--inventory`` and ``--kubeconfig`` into one list of hosts."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from runbook.hosts import demo_guard, this_machine
from runbook.hosts.address import Address
from runbook.hosts.connecting import enter_lab_of
from runbook.hosts.host_argument import local_host_argument, parse_targets
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.settings import look_up_settings
from runbook.plan.login_options import LoginOptions, format_destination
from runbook.plan.plan import Ssh
from runbook.triage.plan_writing import ansible_inventory, kubeconfig


@dataclass(frozen=True)
class HostOptions:
    """The options, as typed."""

    hosts: tuple[str, ...] = ()
    local: bool = False
    inventory: Path | None = None
    kubeconfig: Path | None = None
    inventory_group: str | None = None


def resolve_hosts(
    options: HostOptions, login: LoginOptions, tell: Callable[[str], object], *, etcd_first: bool = False
) -> tuple[str, ...]:
    """Return the hosts as words. A file adds only the machines that are not named yet. Raises UsageError."""
    if options != HostOptions():
        demo_guard.require_outside_demo()
    words = [local_host_argument(), *options.hosts] if options.local else [*options.hosts]
    if options.inventory:
        words += _drop_known(
            ansible_inventory.read_hosts(options.inventory, options.inventory_group, etcd_first=etcd_first), words
        )
    if options.kubeconfig:
        enter_lab_of(login.to_ssh().known_hosts_file)
        user = next((word.rpartition("@")[0] for word in words if "@" in word), "")
        hosts = kubeconfig.find_control_planes(options.kubeconfig, tell)
        destinations = [
            local_host_argument() if this_machine.is_loopback(host) else format_destination(host, user)
            for host in hosts
        ]
        words += _drop_known(destinations, words)
    return tuple(words)


def _drop_known(candidates: Sequence[str], words: Sequence[str]) -> list[str]:
    known = {place for word in words for place in _resolve_endpoints(word)}
    return [word for word in dict.fromkeys(candidates) if not (known and known & _resolve_endpoints(word))]


def _resolve_endpoints(word: str) -> set[tuple[str, int]]:
    """Return the addresses and ports that a word leads to. A port of this machine may be a tunnel to another one."""
    node = parse_targets([word], Ssh())[0].node
    here = {(this_machine.name(), 22)}
    if node.ssh.is_local:
        return here
    try:
        settings = look_up_settings(Address.from_ssh(node.name, node.host, node.ssh))
    except Unreachable:  # the login will say why
        return {(node.host, node.ssh.port)}
    if not this_machine.is_loopback(settings.host) and this_machine.has_name_or_address(settings.host):
        return here
    return {(host, settings.port) for host in (settings.host, *this_machine.resolve(settings.host))}
