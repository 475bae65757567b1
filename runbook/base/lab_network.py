"""Find the lab to which a known-hosts file belongs, and enter its network."""

from __future__ import annotations

import ctypes
import os
from pathlib import Path

ROOT = Path("/run/runbook-lab")
"""Has a directory for each lab."""
KNOWN_HOSTS = "known_hosts"
HOLDER_FILE = "holder.pid"
"""The file in that directory with the ID and the start time of the process that holds the lab's namespaces."""
_CLONE_NEWNET = 0x40000000
_STATE_FIELD = 0
_START_TIME_FIELD = 19
"""Positions in ``/proc/PID/stat``, after the name of the program."""


def is_known_hosts(path: Path) -> bool:
    """Return True if this is the path of a lab's known-hosts file. The lab need not be running."""
    return path.name == KNOWN_HOSTS and path.parent.parent == ROOT


def find_holder_pid(known_hosts: Path) -> int | None:
    """Return the holder's process ID if this known-hosts file is that of a running lab; else None."""
    real = Path(os.path.realpath(known_hosts))
    if not is_known_hosts(real):
        return None
    try:
        pid, start = real.with_name(HOLDER_FILE).read_text().split()
        fields = Path(f"/proc/{int(pid)}/stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError, ValueError):
        return None
    is_running = fields[_STATE_FIELD] not in "ZX"
    if is_running and fields[_START_TIME_FIELD] == start:  # the ID may be another process's by now
        return int(pid)
    return None


def enter(holder_pid: int) -> None:
    """Move the calling thread, and the threads and processes that it starts later, into the holder's network."""
    fd = os.open(f"/proc/{holder_pid}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        if ctypes.CDLL(None, use_errno=True).setns(fd, _CLONE_NEWNET) < 0:  # os.setns needs Python 3.12
            error_number = ctypes.get_errno()
            raise OSError(error_number, f"enter the net namespace of process {holder_pid}: {os.strerror(error_number)}")
    finally:
        os.close(fd)
