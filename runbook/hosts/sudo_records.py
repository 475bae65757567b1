"""The logins whose sessions sudo records. All data passes through sudo's streams, so those records get the Secrets."""

from __future__ import annotations

import threading

from runbook.base import terminal
from runbook.hosts.address import Address
from runbook.hosts.settings import local_user

RECORDED = "recorded"
"""The code of the frame ``start`` in such a session; see ``scripts/prelude.sh``."""
DANGER = (
    "these records contain an unencrypted copy of every snapshot and key that runbook transfers, "
    "including the cluster's Secrets"
)
_RECORDED_USERS: dict[tuple[str, int], str] = {}
"""By host and port."""
_LOCK = threading.Lock()


def warn_of_recording(address: Address) -> None:
    """Remember a recorded session. Warn once for each user, because a site's hosts have the same rules."""
    user = local_user() if address.is_local else address.user or "USER"
    with _LOCK:
        is_new_user = user not in _RECORDED_USERS.values()
        _RECORDED_USERS[address.host, address.port or 22] = user
    if is_new_user:
        terminal.warn(f"sudo records the sessions of {user} on {address.host}: {DANGER}; {describe_remedy(user)}")


def recorded_user(host: str, port: int) -> str:
    """Return the user whose session was recorded there; "" if none was."""
    return _RECORDED_USERS.get((host, port), "")


def describe_remedy(user: str) -> str:
    """Return the exemption. It must come last, because sudo takes the last setting that matches."""
    return (
        f"on each control plane, add `Defaults:{user} !log_input, !log_output` as the last line in `visudo`, "
        "remove any LOG_INPUT and LOG_OUTPUT from that user's rules, "
        "and protect the existing records (usually in /var/log/sudo-io) like a snapshot"
    )
