"""Disks that a host's /etc/fstab or mount units name, and that are not mounted."""

import os
import posixpath
import signal
import subprocess
from dataclasses import dataclass
from subprocess import DEVNULL, PIPE

from runbook.base.pasting import format_command
from runbook.base.shell import Script, load
from runbook.base.text import printable
from runbook.plan.step import Result

FUNCTIONS = load(__file__, "mounts")
ABOVE_OR_BELOW_SCRIPT = Script("mounts.AROUND", FUNCTIONS + load(__file__, "unmounted_around"))
"""Names the disks that would hold one of the directories in its arguments, or a folder in one."""
ABOVE_SCRIPT = Script("mounts.ABOVE", FUNCTIONS + load(__file__, "unmounted_above"))
"""Names only the disks that would hold the directory in its argument. It follows a bind mount to its source."""
TIMEOUT = 5.0
"""Timeout for both. Another mount that hangs must stop neither a restore nor a backup."""


@dataclass(frozen=True)
class UnmountedDisk:
    """A disk that ``file`` puts at ``point``, and that is not mounted. ``at_boot`` is False with ``noauto``."""

    point: str
    file: str
    at_boot: bool = True

    @property
    def mount_command(self) -> tuple[str, ...]:
        """The command that mounts it."""
        if self.file.endswith(".mount"):
            return ("systemctl", "start", posixpath.basename(self.file))
        return ("mount", self.point)

    @property
    def removal_advice(self) -> str:
        """How a person says that the disk is gone."""
        return f"remove {self.file}" if self.file.endswith(".mount") else f"remove its line from {self.file}"

    def __str__(self) -> str:
        return f"{self.point} is in {self.file}, but is not mounted"


def parse_unmounted(result: Result) -> tuple[UnmountedDisk, ...]:
    """Return the disks that the script's functions have named, in the order in which they must be mounted."""
    by_point: dict[str, UnmountedDisk] = {}
    for line in result.out.splitlines():
        match [printable(word) for word in line.split("\t")]:
            case ["unmounted", point, file, when] if point.startswith("/"):
                by_point.setdefault(point, UnmountedDisk(point, file, when != "noauto"))
    return tuple(by_point.values())


def find_unmounted_locally(script: str, directory: str) -> tuple[UnmountedDisk, ...]:
    """Run ``ABOVE_OR_BELOW_SCRIPT`` or ``ABOVE_SCRIPT`` on this machine, and return the disks that it names in time."""
    words = ("/bin/sh", "-c", script, "runbook", directory)
    env = {**os.environ, "MAY_BE_SANDBOXED": "yes"}
    try:
        shell = subprocess.Popen(words, stdin=DEVNULL, stdout=PIPE, stderr=DEVNULL, env=env, start_new_session=True)
    except OSError:
        return ()
    with shell:
        try:
            printed, _ = shell.communicate(timeout=TIMEOUT)
        except subprocess.TimeoutExpired as late:
            printed = late.output or b""
        finally:
            if shell.returncode is None:
                os.killpg(shell.pid, signal.SIGKILL)
    return parse_unmounted(Result(shell.returncode, printed.decode(errors="replace")))


def describe_hidden_backups(mount: UnmountedDisk, host: str) -> str:
    """Warn of a disk in a place for backups."""
    return f"on {host}, {mount}: that disk may have newer backups, and mounting it hides the files that are there now"


def describe_hiding_later(mount: UnmountedDisk, host: str, then: str) -> str:
    """Warn of a disk that would cover the directory that is being written to. ``then`` is the last step."""
    command = format_command(t"{mount.mount_command}")
    return (
        f"on {host}, {mount}: what is stored now does not reach that disk, and will be hidden once it is mounted. "
        f"Run `{command}` there, renew any bind mount from that disk, and {then}. "
        f"If the disk is gone for good, {mount.removal_advice}"
    )
