"""What this process may do, and whether that is enough for a lab."""

import enum
import os
import platform
from pathlib import Path

from runbook.lab.errors import LabUsageError

WITHOUT_ROOT = "`runbook demo` shows a real restore, and needs no privileges."
ALL_USERS = ["0", "0", "4294967295"]
"""The map of user IDs outside any user namespace; see user_namespaces(7)."""


class Capability(enum.IntEnum):
    """Bits of linux/capability.h."""

    CHOWN = 0
    DAC_OVERRIDE = 1
    KILL = 5
    SETGID = 6
    SETUID = 7
    NET_ADMIN = 12
    SYS_ADMIN = 21


def lacking(*wanted: Capability) -> list[str]:
    """Return the names of those capabilities that this process does not have."""
    _, _, after_label = Path("/proc/self/status").read_text().partition("CapEff:")
    effective = int(after_label.split()[0], 16)
    return [f"CAP_{capability.name}" for capability in wanted if not effective & 1 << capability]


def in_user_namespace() -> bool:
    """Return True if this process is in a user namespace, so that its root is not the machine's root."""
    users = Path("/proc/self/uid_map")
    return users.exists() and users.read_text().split() != ALL_USERS


def require_root_on_linux() -> None:
    """Raise LabUsageError if this process cannot have a lab."""
    if platform.system() != "Linux":
        raise LabUsageError(
            "the lab needs root on Linux, for namespaces and mounts: use a Linux machine or VM. "
            "Here, `runbook demo` shows the commands that need no cluster."
        )
    if os.geteuid() != 0:
        cause = "run the command as root or with sudo"
    elif missing := lacking(Capability.SYS_ADMIN, Capability.NET_ADMIN):
        cause = f"this root lacks {' and '.join(missing)}, as in a container that is not privileged"
    elif in_user_namespace():
        cause = "this is only the root of a user namespace, as in a rootless container"
    else:
        return
    raise LabUsageError(f"the lab needs root for namespaces and mounts: {cause}. {WITHOUT_ROOT}")
