"""The state directory's note of who has logged in where a plan names nobody. sshd counts each failed attempt."""

from __future__ import annotations

import contextlib
import hashlib
import json
from dataclasses import dataclass
from pathlib import Path

from runbook.base.files import replace_file
from runbook.base.state_directory import state_path
from runbook.hosts.address import Address

_NO_STATE_DIRECTORY = (OSError, RuntimeError)
"""An account may have no home."""


@dataclass(frozen=True)
class Login:
    """One way into a host. ``keys_only``: nobody is asked for a password, neither by sshd nor by sudo."""

    user: str
    keys_only: bool
    prefers_ssh: bool = False
    """Paramiko's attempt would fail, so the system's ``ssh`` comes first."""


def recall(address: Address, configured_user: str) -> Login | None:
    """Return the login that worked last; None if there is no usable note."""
    try:
        note = json.loads(_note_path(address, configured_user).read_bytes())
        login = Login(note["user"], bool(note["keys_only"]), bool(note["prefers_ssh"]))
    except (*_NO_STATE_DIRECTORY, ValueError, KeyError, TypeError):
        return None
    return login if login.user in (configured_user, "root") else None


def remember(address: Address, configured_user: str, login: Login) -> None:
    """Note a login that has worked, if the state directory allows it."""
    note = {"host": address.host, "user": login.user, "keys_only": login.keys_only, "prefers_ssh": login.prefers_ssh}
    with contextlib.suppress(*_NO_STATE_DIRECTORY):
        path = _note_path(address, configured_user)
        state_path().mkdir(mode=0o700, parents=True, exist_ok=True)
        path.parent.mkdir(mode=0o700, exist_ok=True)
        replace_file(path, json.dumps(note).encode())


def _note_path(address: Address, configured_user: str) -> Path:
    """Return the file that remembers the login for this host.

    The file's name depends on the ``User``, the key and the rule for sudo, because the note does not apply once one of
    them changes.
    """
    conditions = [address.host, address.port, address.jump, configured_user, address.identity_file, address.sudo]
    name = hashlib.sha256(json.dumps(conditions).encode()).hexdigest()[:32]
    return state_path() / "logins" / f"{name}.json"
