"""Find the lab to which a known-hosts file belongs, enter its network, and keep advice within it."""

import functools
import os
from pathlib import Path

from runbook.base.pasting import format_word

ROOT = Path("/run/runbook-lab")
"""Has a directory for each lab."""
DEFAULT_NAME = "default"
NAME_VARIABLE = "RUNBOOK_LAB"
KNOWN_HOSTS = "known_hosts"
HOLDER_FILE = "holder.pid"
"""The file in that directory with the ID and the start time of the process that holds the lab's namespaces."""
_STATE_FIELD = 0
_START_TIME_FIELD = 19
"""Positions in ``/proc/PID/stat``, after the name of the program."""


def selected_name() -> str:
    """Return the name of the lab that `runbook lab` means without --name."""
    return os.environ.get(NAME_VARIABLE) or DEFAULT_NAME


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
    except FileNotFoundError, ProcessLookupError, ValueError:
        return None
    is_running = fields[_STATE_FIELD] not in "ZX"
    if is_running and fields[_START_TIME_FIELD] == start:  # the ID may be another process's by now
        return int(pid)
    return None


def keep_within_lab(command: str, known_hosts: Path) -> str:
    """Return a command that connects to a host with this known-hosts file, as the user's shell must run it.

    Outside a lab's network, its addresses may be those of real machines.
    """
    if not is_known_hosts(known_hosts) or _was_started_within_lab(known_hosts):
        return command
    name = known_hosts.parent.name
    name_option = "" if name == selected_name() else f" --name {format_word(name)}"
    return f"runbook lab{name_option} exec operator -- {command}"


def _was_started_within_lab(known_hosts: Path) -> bool:
    try:
        holder_pid = find_holder_pid(known_hosts)
        return holder_pid is not None and os.readlink(f"/proc/{holder_pid}/ns/net") == _read_first_network()
    except OSError:
        return False


@functools.cache
def _read_first_network() -> str:
    """Return the network in which this process was started."""
    return os.readlink("/proc/self/ns/net")


def enter(holder_pid: int) -> None:
    """Move the calling thread, and the threads and processes that it starts later, into the holder's network."""
    _read_first_network()  # afterwards it is too late
    fd = os.open(f"/proc/{holder_pid}/ns/net", os.O_RDONLY | os.O_CLOEXEC)
    try:
        os.setns(fd, os.CLONE_NEWNET)
    except OSError as error:
        raise OSError(error.errno, f"enter the net namespace of process {holder_pid}: {error.strerror}") from None
    finally:
        os.close(fd)
