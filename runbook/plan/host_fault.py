"""Why a command failed on a host, if the host is at fault: a full or read-only disk, a lack of memory. Pure.

The tools' own output rarely says so: on a full disk, dash reports "I/O error", and the next command a missing file.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from runbook.base.text import size

FULL_BELOW_BYTES = 1 << 16
"""A file system with fewer free bytes counts as full."""
KILLED_EXIT_CODE = 137
MAKE_ROOM = "free space there, but delete none of etcd's files"

_WRITE_ERROR = re.compile(r"write|creat|i/o error|space|quota|read-only", re.IGNORECASE)
_NO_SPACE = re.compile(r"no space left on device|disk quota exceeded", re.IGNORECASE)
_READ_ONLY = re.compile(r"read-only file system", re.IGNORECASE)
_IO_ERROR = re.compile(r"input/output error|structure needs cleaning", re.IGNORECASE)
_NO_MEMORY = re.compile(r"cannot allocate memory|out of memory", re.IGNORECASE)


@dataclass(frozen=True)
class FileSystem:
    """The file system of a directory that the run writes to. ``free`` is in bytes, and includes root's reserve."""

    directory: str
    mount: str
    free: int
    has_inodes: bool = True
    writable: bool = True

    def __str__(self) -> str:
        return "the root file system" if self.mount == "/" else self.mount


def may_be_disk_fault(code: int | None, output: str) -> bool:
    """Return False if the command has named another reason: a full disk is then a coincidence.

    The exit code and the output are themselves kept in files, so on a full disk they may be missing.
    """
    return code is None or not output.strip() or bool(_WRITE_ERROR.search(output) or _IO_ERROR.search(output))


def describe_host_fault(code: int | None, output: str, disks: Sequence[FileSystem] = ()) -> str:
    """Return the cause of a failure and what to do about it; "" if nothing shows that the host is at fault.

    ``disks``: as seen just after the failure. By then, the command may have removed the file that did not fit.
    """
    if may_be_disk_fault(code, output):
        fault = _describe_full_disk(output, disks) or _describe_read_only_disk(output, disks)
        if fault:
            return fault
    if _IO_ERROR.search(output):
        return f"{_describe_suspect_disks(output, disks)} has I/O errors; check the disk, and read `dmesg` there"
    if _NO_MEMORY.search(output):
        return "the host is out of memory; stop other processes there"
    if code == KILLED_EXIT_CODE:
        return "a command was killed, perhaps for lack of memory; read `dmesg` there"
    return ""


def _describe_full_disk(output: str, disks: Sequence[FileSystem]) -> str:
    for disk in disks:
        if disk.free < FULL_BELOW_BYTES:
            return f"{disk} is full; {MAKE_ROOM}"
        if not disk.has_inodes:
            return f"{disk} is full: it has no free inodes; remove files there, but none of etcd's"
    if not _NO_SPACE.search(output):
        return ""
    suspects = _find_suspect_disks(output, disks)
    free_note = f" ({size(suspects[0].free)} free without this command's files)" if len(suspects) == 1 else ""
    return f"{_describe_suspect_disks(output, disks)} is full{free_note}; {MAKE_ROOM}"


def _describe_read_only_disk(output: str, disks: Sequence[FileSystem]) -> str:
    read_only_disks = [disk for disk in disks if not disk.writable]
    if not read_only_disks and not _READ_ONLY.search(output):
        return ""
    suspects = _describe_suspect_disks(output, read_only_disks)
    return f"{suspects} is read-only; read `dmesg` there for the reason, then mount it read-write"


def _find_suspect_disks(output: str, disks: Sequence[FileSystem]) -> list[FileSystem]:
    """Return the file systems that the output names, or else all; each once."""
    mentioned_disks = [disk for disk in disks if disk.directory in output]
    return list({disk.mount: disk for disk in mentioned_disks or disks}.values())


def _describe_suspect_disks(output: str, disks: Sequence[FileSystem]) -> str:
    return " or ".join(map(str, _find_suspect_disks(output, disks))) or "a disk"
