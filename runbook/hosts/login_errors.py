"""How a login fails, with either SSH client."""

import re
from dataclasses import replace
from enum import Enum
from pathlib import Path

lazy import paramiko

from runbook.base.text import printable
from runbook.hosts.address import Address
from runbook.hosts.known_hosts import is_private_key
from runbook.plan.time_limit import CONNECT_TIMEOUT_SETTING, TimeLimit, describe_limit
from runbook.plan.trouble import HostFailure, HostFailureCause

GCM_CIPHERS = ("aes128-gcm@openssh.com", "aes256-gcm@openssh.com")
"""The fastest ciphers, which both clients prefer."""
_REFUSAL_MESSAGE = re.compile(r"permission denied \(|authentication failures|verification failed", re.IGNORECASE)
"""What ``ssh`` says if another attempt would fail in the same way."""


class Retry(Enum):
    """When another attempt to connect may succeed."""

    AT_ONCE = "the server was only too busy"
    LATER = "the host or the network may come back"
    NEVER = "the host key or the login was refused"


class Unreachable(Exception):
    """No connection to this host, or to a jump host before it. The message has the reason and what to check."""

    def __init__(self, address: Address, trouble: HostFailure, retry: Retry = Retry.LATER) -> None:
        super().__init__(f"{address.label}: {trouble}")
        if address.is_jump_host:  # the host itself may be well
            cause = HostFailureCause.JUMP_HOST if trouble.cause is HostFailureCause.UNREACHABLE else trouble.cause
            trouble = replace(trouble, text=f"{address.label}: {trouble.text}", cause=cause)
        self.trouble = trouble
        self.retry = retry

    @property
    def is_refusal(self) -> bool:
        """True if a host or a proxy has counted a failed login."""
        return self.retry is Retry.NEVER and self.trouble.cause in (
            HostFailureCause.LOGIN_REFUSED,
            HostFailureCause.PROXY,
        )


class NeedsSsh(Exception):
    """Paramiko cannot log in here, but the system's ``ssh`` may. The message says why."""


def connection_errors() -> tuple[type[Exception], ...]:
    """Return the exceptions that paramiko raises when a connection ends unexpectedly."""
    return paramiko.SSHException, EOFError, OSError


def error_message(error: Exception) -> str:
    """Return an error's message; paramiko's EOFError has none."""
    return str(error) or "the connection closed"


def stderr_summary(output: bytes) -> str:
    """Return the end of a program's error output as one line."""
    lines = (line.strip().rstrip(".") for line in output[-1000:].decode(errors="replace").splitlines())
    return printable("; ".join(filter(None, lines)))


def is_refusal(message: str) -> bool:
    """Return True if ``ssh`` reports a refused login or host key."""
    return bool(_REFUSAL_MESSAGE.search(message))


def proxy_failed(address: Address, command: str, message: str) -> Unreachable:
    """Return the error for a ``ProxyCommand`` that did not lead to an sshd. Its arguments may be secret."""
    program = command.split(maxsplit=1)[0]
    text = f"the ProxyCommand ({program}) did not connect to the host: {message or 'it printed no reason'}"
    trouble = HostFailure(text, HostFailureCause.PROXY, "the proxy, and that your login for it has not expired")
    return Unreachable(address, trouble, Retry.NEVER if is_refusal(message) else Retry.LATER)


def name_unknown(address: Address, reason: str) -> Unreachable:
    """Return the error for a name that cannot be resolved."""
    check = f"{address.named_by}, and DNS or /etc/hosts on this machine"
    return Unreachable(
        address, HostFailure(f"cannot resolve the host's name ({reason})", HostFailureCause.NAME_UNKNOWN, check)
    )


def _describe_connect_timeout(address: Address) -> str:
    return describe_limit(TimeLimit(address.connect_timeout, CONNECT_TIMEOUT_SETTING))


def no_answer(address: Address, port: int) -> Unreachable:
    """Return the error for a host that is silent."""
    text = f"no answer within {_describe_connect_timeout(address)}"
    return Unreachable(
        address, HostFailure(text, check=f"that the host is up and that this machine can reach its port {port}")
    )


def not_connected(address: Address, port: int, error: OSError) -> Unreachable:
    """Return the error for a failed TCP connection. One that is refused or closed shows that the host is up."""
    cause = HostFailureCause.SSH_UNAVAILABLE if isinstance(error, ConnectionError) else HostFailureCause.UNREACHABLE
    check = f"that the host is up and that its sshd listens on port {port}"
    # reset, not refused: the host has just come back, and closes its end of the last connection
    retry = Retry.AT_ONCE if isinstance(error, ConnectionResetError) else Retry.LATER
    return Unreachable(address, HostFailure(error.strerror or str(error), cause, check), retry)


def not_forwarded(address: Address, jump_host: str, reason: str) -> Unreachable:
    """Return the error for a jump host that cannot connect to the next host."""
    text = f"the jump host {jump_host} cannot connect to this host: {reason}"
    check = "that the jump host allows forwarding (AllowTcpForwarding) and can reach this host"
    return Unreachable(address, HostFailure(text, HostFailureCause.JUMP_HOST, check))


def sshd_busy(address: Address, reason: str, retry: Retry = Retry.AT_ONCE) -> Unreachable:
    """Return the error for an sshd that closes the connection or is slow, without having refused the login."""
    text = f"no login within {_describe_connect_timeout(address)}: {reason.rstrip('.') or 'sshd gave no reason'}"
    if retry is Retry.LATER:  # sshd also closes the connection of an account that PAM denies
        text += address.root_remedy
    check = (
        "sshd on the host: its log, the host's load, MaxStartups, and PerSourcePenalties "
        "(after a few failed logins, OpenSSH 9.8 and newer drop an address's connections for up to 10 minutes)"
    )
    return Unreachable(address, HostFailure(text, HostFailureCause.SSH_UNAVAILABLE, check), retry)


def login_refused(address: Address, user: str, reason: str, manual_login: str) -> Unreachable:
    """Return the error for a refused login."""
    file = address.identity_file
    if file and not _is_key(Path(file).expanduser()):
        text = f"{file} is not a private key, and no other key can log in"
        return Unreachable(address, HostFailure(text, HostFailureCause.LOGIN_REFUSED), Retry.NEVER)
    credentials = f"the key {file}" if file else "the keys of your SSH configuration and agent"
    text = f"the login as {user} failed with {credentials}: {reason}{address.root_remedy}"
    return Unreachable(
        address, HostFailure(text, HostFailureCause.LOGIN_REFUSED, f"the login manually: {manual_login}"), Retry.NEVER
    )


def _is_key(file: Path) -> bool:
    try:
        return file.suffix == ".pub" or is_private_key(file)
    except OSError:
        return True  # it was readable a moment ago; it is not known to be anything but a key
