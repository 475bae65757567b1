"""Hosts from the command line, ``[user@]host[:port]``, as targets without a plan."""

import re
from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import UsageError
from runbook.hosts import this_machine
from runbook.hosts.address import Address
from runbook.hosts.login_errors import Unreachable
from runbook.hosts.settings import explicit_user, local_user, look_up_settings
from runbook.plan.durations import MAX_WAIT_SECONDS
from runbook.plan.login_options import HostArgument, LoginOptions, find_plan_node
from runbook.plan.plan import Node, Paths, Plan, Ssh
from runbook.plan.step import RunInputs, Target

HOST_AND_PORT = re.compile(
    r"(?:\[(?P<bracketed>[^\[\]]+)\]|(?P<name>[^-:\[\]][^:\[\]]*))(?::(?P<port>[1-9][0-9]{0,4}))?"
    r"|(?P<ipv6>[0-9a-fA-F]*:[0-9a-fA-F:.]*:[0-9a-fA-F.]*)"
)
"""A host and its port: ``cp1``, ``cp1:2222``, ``[fd00::1]:2222``, ``fd00::1``."""


def local_host_argument() -> HostArgument:
    """Return this machine, as ``--local`` names it."""
    return HostArgument(this_machine.name(), ("--local",), LoginOptions(transport="local"))


def parse_targets(arguments: Sequence[str], ssh: Ssh) -> list[Target]:
    """Return hosts from the command line, ``[user@]host[:port]``, as targets without a plan. Raises UsageError.

    User and time limit are those of the SSH configuration, unless they were typed. Port 0 means that
    ``~/.ssh/config`` decides, as for ``ssh`` itself, because there is no plan with a port yet.
    """
    nodes = []
    for argument in arguments:
        if node := find_plan_node(argument):  # the hosts say the rest
            nodes.append(Node(node.host, node.host, (), (), ssh=node.ssh, paths=Paths(workspace=node.paths.workspace)))
            continue
        host_login = argument.login.to_ssh() if isinstance(argument, HostArgument) else Ssh()
        if host_login.is_local:
            local_ssh = replace(ssh, user=local_user(), transport="local", machine_id=this_machine.machine_id())
            nodes.append(Node(str(argument), str(argument), (), (), ssh=local_ssh))
            continue
        user, at_sign, host_and_port = argument.rpartition("@")
        match = HOST_AND_PORT.fullmatch(host_and_port)
        if not match or (at_sign and not user) or int(match["port"] or 0) > 65535:
            raise UsageError(
                f"--host {argument!r} is not HOST, USER@HOST or USER@HOST:PORT",
                reference="host-invalid",
                facts="nothing was changed",
            )
        host = match["bracketed"] or match["name"] or match["ipv6"]
        port = int(match["port"] or 0)
        host_ssh = replace(
            ssh,
            user=user or ssh.user,
            port=port,
            identity_file=ssh.identity_file or host_login.identity_file,
            jump=ssh.jump or host_login.jump,
        )
        configured = with_ssh_config(host, host_ssh, keep_user=bool(user))
        nodes.append(Node(host, host, (), (), ssh=replace(configured, port=port)))
    plan = Plan("adopt", tuple(nodes))
    return [Target(plan, RunInputs(run="adopt"), node) for node in nodes]


def with_ssh_config(host: str, ssh: Ssh, *, keep_user: bool = False) -> Ssh:
    """Add what the SSH configuration sets and a plan must state: the user, the port if it is 0, a longer time limit.

    A configuration that cannot be used is reported by the login.
    """
    address = replace(Address.from_ssh(host, host, ssh), user=ssh.user if keep_user else None)
    try:
        settings = look_up_settings(address)
    except Unreachable:
        return replace(ssh, port=ssh.port or 22)
    timeout = ssh.connect_timeout
    configured_timeout = settings.get("connecttimeout")
    if timeout == Ssh().connect_timeout and configured_timeout.isdecimal():
        timeout = min(max(timeout, float(configured_timeout)), MAX_WAIT_SECONDS)
    user = ssh.user
    if not keep_user and settings.user != ssh.user:
        user = explicit_user(address, settings) or ssh.user
    return replace(ssh, user=user, port=settings.port, connect_timeout=timeout)


def login_addresses(host: str, ssh: Ssh) -> set[str]:
    """Return where a login to this name would go, by the SSH configuration and DNS."""
    try:
        name = look_up_settings(Address.from_ssh(host, host, ssh)).host
    except Unreachable:
        return set()
    return {name, *this_machine.resolve(name)}
