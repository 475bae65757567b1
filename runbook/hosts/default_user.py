"""Choose who logs in if a plan has no ``ssh.user``: the ``User`` that the SSH configuration sets, or else root."""

from dataclasses import replace

from runbook.hosts import remote_script
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.settings import explicit_user, look_up_settings
from runbook.plan.login_options import CHOSEN_USERS


def is_user_certain(address: Address) -> bool:
    """Return True if the address already has the user who logs in. Raises :class:`Unreachable`."""
    return not address.user_is_default or _find_user(address) == "root"


def choose_user(link: Link, command: str) -> str:
    """Choose the link's user before its first command. Return that command as this user needs it.

    Raises :class:`Unreachable`, and then leaves the choice open.
    """
    address = link.address
    if not address.user_is_default or address.is_local:
        return command
    user = _find_user(address)
    link.log_in_as(replace(address, user=user, user_is_default=False, user_replaces_root=user != "root"))
    return remote_script.with_sudo(command) if link.address.uses_sudo else command


def _find_user(address: Address) -> str:
    destination = (address.host, address.port, address.jump)
    if destination not in CHOSEN_USERS:
        without_user = replace(address, user=None)
        CHOSEN_USERS[destination] = explicit_user(without_user, look_up_settings(without_user)) or "root"
    return CHOSEN_USERS[destination]
