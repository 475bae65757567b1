"""Why a host could not be reached, or gave no answer: a text for people, and data for programs."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum

from runbook.plan.reason import CauseAndRemedy


class HostFailureCause(StrEnum):
    """The reference id of the trouble."""

    UNREACHABLE = "host-unreachable"
    SSH_UNAVAILABLE = "ssh-unavailable"
    """The host answers, but its sshd does not, or is too busy."""
    JUMP_HOST = "jump-host-unreachable"
    PROXY = "proxy-command-failed"
    NAME_UNKNOWN = "host-name-unknown"
    KEY_UNKNOWN = "host-key-unknown"
    KEY_CHANGED = "host-key-changed"
    KEY_REVOKED = "host-key-revoked"
    KEY_CERTIFIED = "host-key-certified"
    """known_hosts trusts the host through a certificate authority, which only ``ssh`` can check."""
    LOGIN_REFUSED = "login-refused"
    SUDO_REFUSED = "sudo-refused"
    SHELL_UNUSABLE = "shell-unusable"
    SETTINGS = "ssh-settings-unusable"
    """A file on the responder's machine: the identity, ``~/.ssh/config`` or known_hosts."""
    OTHER_NODE = "host-is-another-node"
    LOST = "connection-lost"
    QUORUM_LOST = "quorum-lost"

    @property
    def reference(self) -> str:
        """The same ID, for an error that has this cause."""
        return self.value


MEANINGS: Mapping[HostFailureCause, CauseAndRemedy] = {
    HostFailureCause.QUORUM_LOST: CauseAndRemedy(
        "Half of the control-plane hosts or more do not answer, so the others have no quorum.",
        "Boot them. If they are gone for good, type `runbook triage`, which reads the survivors' disks.",
    ),
    HostFailureCause.UNREACHABLE: CauseAndRemedy(
        "The host does not answer.",
        "Boot the host, or check the network. A run can continue without the host: `--without NODE`.",
    ),
    HostFailureCause.SSH_UNAVAILABLE: CauseAndRemedy(
        "The host is up, but its SSH server refuses connections or is too busy.",
        "On the host's console, start sshd or read its log. After failed logins from your address, wait for up to "
        "10 minutes, until sshd's `PerSourcePenalties` end.",
    ),
    HostFailureCause.JUMP_HOST: CauseAndRemedy(
        "The jump host does not answer, or cannot reach the host.", "Check the jump host first."
    ),
    HostFailureCause.PROXY: CauseAndRemedy(
        "The `ProxyCommand` in your SSH configuration did not connect to the host.",
        "Read the proxy's own words in the message. Log in to it again if your login has expired.",
    ),
    HostFailureCause.NAME_UNKNOWN: CauseAndRemedy(
        "The host's name cannot be resolved.", "Correct the name in the plan, or check DNS."
    ),
    HostFailureCause.KEY_UNKNOWN: CauseAndRemedy(
        "known_hosts has no key for this host.",
        "Compare the offered key with the one on the host's console, then add it to known_hosts.",
    ),
    HostFailureCause.KEY_CHANGED: CauseAndRemedy(
        "The host's key differs from the one in known_hosts.",
        "Find out why before you replace the key.",
    ),
    HostFailureCause.KEY_REVOKED: CauseAndRemedy("known_hosts marks the host's key as revoked.", "Do not connect."),
    HostFailureCause.KEY_CERTIFIED: CauseAndRemedy(
        "known_hosts trusts the host only through a certificate authority, which only the system's `ssh` can check.",
        "Install OpenSSH's client and leave `spec.ssh.transport` at `auto`, or add the host's own key to known_hosts.",
    ),
    HostFailureCause.LOGIN_REFUSED: CauseAndRemedy(
        "The host refuses the login.", "Check `spec.ssh.user` and `spec.ssh.identityFile`."
    ),
    HostFailureCause.SUDO_REFUSED: CauseAndRemedy(
        "The user may not run commands as root.",
        "Type the command on a terminal, which asks for the password; or allow sudo without one; or log in as root.",
    ),
    HostFailureCause.SHELL_UNUSABLE: CauseAndRemedy(
        "The login works, but the host does not run runbook's commands.",
        "Read the host's words in the message. Cloud images often allow only another user than root.",
    ),
    HostFailureCause.SETTINGS: CauseAndRemedy(
        "A file with SSH settings or keys on this machine cannot be used.",
        "Check the file's path, permissions and content.",
    ),
    HostFailureCause.OTHER_NODE: CauseAndRemedy(
        "A node's address now leads to another node of the run, so nothing is run there in its name.",
        "Write the node's own address into a copy of the plan, and type `runbook resume --plan FILE`.",
    ),
    HostFailureCause.LOST: CauseAndRemedy("The connection was lost.", "Check the network, then repeat the command."),
}
"""What each cause means, and what to do."""
FINGERPRINTS_COMMAND = "for k in /etc/ssh/ssh_host_*_key.pub; do ssh-keygen -lf $k; done"
"""Prints the fingerprints of a host's keys on the host itself."""


@dataclass(frozen=True)
class HostFailure:
    """``text`` does not name the host. ``check`` is what to check; ``fix`` is a command to type.

    For an untrusted host key, ``compare`` prints the fingerprints that the host offers, and ``fix`` trusts them.
    """

    text: str
    cause: HostFailureCause = HostFailureCause.UNREACHABLE
    check: str = ""
    compare: str = ""
    fix: str = ""

    def __str__(self) -> str:
        if self.compare:
            compare = f"on this machine: {self.compare}; on the host's console: {FINGERPRINTS_COMMAND}"
            warning = "Compare the fingerprints before you trust the key"
            return f"{self.text}. {warning}: {compare}. If they match: {self.fix}"
        if self.fix:
            return f"{self.text}: {self.fix}"
        return f"{self.text}; check {self.check}" if self.check else self.text


_HEADLINES = {
    HostFailureCause.KEY_CHANGED: "a host's key has changed",
    HostFailureCause.KEY_REVOKED: "a host's key is revoked",
    HostFailureCause.KEY_UNKNOWN: "a host's key is not known yet",
    HostFailureCause.KEY_CERTIFIED: "a host's key cannot be checked",
    HostFailureCause.SUDO_REFUSED: "commands cannot run as root",
    HostFailureCause.LOGIN_REFUSED: "the login was refused",
    HostFailureCause.SHELL_UNUSABLE: "the login gives no usable shell",
    HostFailureCause.SETTINGS: "the SSH settings of this machine cannot be used",
    HostFailureCause.SSH_UNAVAILABLE: "the SSH server takes no login",
}
"""The causes that do not mean that a host is silent, the most urgent first."""


def is_failed_login(trouble: HostFailure) -> bool:
    """Return True if the trouble lies in keys, accounts or SSH's settings, and not in a host that is down."""
    return trouble.cause in _HEADLINES and trouble.cause is not HostFailureCause.SSH_UNAVAILABLE


def describe_unread_hosts(troubles: Iterable[HostFailure | None]) -> tuple[str, HostFailureCause | None]:
    """Return the headline if no host could be read, and its cause; None if all of them were silent."""
    causes = {trouble.cause for trouble in troubles if trouble}
    for cause, explanation in _HEADLINES.items():
        if cause in causes:
            return f"no host could be read, because {explanation}", cause
    return "no host answered", None


def sudo_remedy(user: str, sudo_output: str) -> str:
    """Return the change of sudo's rules that its refusal calls for."""
    if "must have a tty" in sudo_output:
        return f"allow {user} to use sudo without a terminal (Defaults:{user} !requiretty in /etc/sudoers.d)"
    nopasswd_advice = f"allow {user} to use sudo without a password (NOPASSWD: ALL in /etc/sudoers.d)"
    return f"{nopasswd_advice}, or run runbook on a terminal, where it asks for the password"
