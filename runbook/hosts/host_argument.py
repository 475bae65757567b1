"""Hosts from the command line, ``[user@]host[:port]``, as targets without a plan."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from runbook.base.errors import UsageError
from runbook.hosts import this_machine
from runbook.hosts.address import Address
from runbook.hosts.login import Unreachable
from runbook.hosts.settings import explicit_user, local_user, look_up
from runbook.model.durations import LONGEST
from runbook.model.login_options import HostWord, LoginOptions
from runbook.model.plan import Node, Plan, Ssh
from runbook.model.step import RunInputs, Target

PLACE = re.compile(
    r"(?:\[([^\[\]]+)\]|([^-:\[\]][^:\[\]]*))(?::([1-9][0-9]{0,4}))?|([0-9a-fA-F]*:[0-9a-fA-F:.]*:[0-9a-fA-F.]*)"
)
"""A host and its port: ``cp1``, ``cp1:2222``, ``[fd00::1]:2222``, ``fd00::1``."""


def local_word() -> HostWord:
    """Return this machine, as ``--local`` names it."""
    return HostWord(this_machine.name(), ("--local",), LoginOptions(transport="local"))


def targets_of(words: Sequence[str], ssh: Ssh) -> list[Target]:
    """Return hosts from the command line, ``[user@]host[:port]``, as targets without a plan. Raises UsageError.

    User and time limit are those of the SSH configuration, unless they were typed. Port 0 means that
    ``~/.ssh/config`` decides, as for ``ssh`` itself, because there is no plan with a port yet.
    """
    nodes = []
    for word in words:
        special = word.login.ssh() if isinstance(word, HostWord) else Ssh()
        if special.is_local:
            here = replace(ssh, user=local_user(), transport="local", machine_id=this_machine.machine_id())
            nodes.append(Node(str(word), str(word), (), (), ssh=here))
            continue
        user, at, place = word.rpartition("@")
        found = PLACE.fullmatch(place)
        if not found or (at and not user) or int(found[3] or 0) > 65535:
            raise UsageError(
                f"--host {word!r} is not HOST, USER@HOST or USER@HOST:PORT",
                reference="host-invalid",
                true="nothing was changed",
            )
        host, port = found[1] or found[2] or found[4], int(found[3] or 0)
        own = replace(ssh, user=user or ssh.user, port=port)
        own = replace(own, identity_file=ssh.identity_file or special.identity_file, jump=ssh.jump or special.jump)
        configured = as_configured(host, own, keep_user=bool(user))
        nodes.append(Node(host, host, (), (), ssh=replace(configured, port=port)))
    plan = Plan("adopt", tuple(nodes))
    return [Target(plan, RunInputs(run="adopt"), node) for node in nodes]


def as_configured(host: str, ssh: Ssh, *, keep_user: bool = False) -> Ssh:
    """Add what the SSH configuration sets and a plan must state: the user, the port if it is 0, a longer time limit.

    A configuration that cannot be used is reported by the login.
    """
    address = replace(Address.to(host, host, ssh), user=ssh.user if keep_user else None)
    try:
        settings = look_up(address)
    except Unreachable:
        return replace(ssh, port=ssh.port or 22)
    limit, seconds = ssh.connect_timeout, settings.get("connecttimeout")
    if limit == Ssh().connect_timeout and seconds.isdecimal():
        limit = min(max(limit, float(seconds)), LONGEST)
    user = ssh.user if keep_user or settings.user == ssh.user else explicit_user(address, settings) or ssh.user
    return replace(ssh, user=user, port=settings.port, connect_timeout=limit)


def addresses_of(host: str, ssh: Ssh) -> set[str]:
    """Return where a login to this name would go, by the SSH configuration and DNS."""
    try:
        name = look_up(Address.to(host, host, ssh)).host
    except Unreachable:
        return set()
    return {name, *this_machine.addresses_of(name)}
