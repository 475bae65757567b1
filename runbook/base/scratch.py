"""Temporary space on this machine's disk, or in its memory, for a snapshot from elsewhere.

A snapshot contains every Secret of the cluster. So the copy has no name: no other user can open it, and it disappears
when this process ends, however it ends. The copy is in ``TMPDIR``, or else in ``/var/tmp``, which is on disk: a file
system in memory may not have enough room.
"""

import contextlib
import fcntl
import os
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import IO
lazy import ctypes

from runbook.base import leftovers, process
from runbook.base.state_directory import PLAIN_COPY, remove_abandoned_copies

RESERVE = 64 << 20
"""Bytes that must remain free on this machine's disk."""
PROC = Path("/proc")
_NAMED_FILES: set[Path] = set()
ROOT = Path("/")
_MFD_CLOEXEC = 1
_MEMORY_SHARE = 4
"""The file may take one of so many parts of the memory, because etcd may run on this machine."""


def directory() -> str:
    """Return the directory for the copy."""
    usual = "/var/tmp" if os.access("/var/tmp", os.W_OK | os.X_OK) else tempfile.gettempdir()  # noqa: S108
    return os.environ.get("TMPDIR") or usual


def create_file(size: int) -> IO[bytes]:
    """Create an unnamed file for ``size`` bytes. Raises OSError if there is not enough room."""
    where = directory()
    require_room(where, size)
    with naming_local_errors(where):
        return tempfile.TemporaryFile(dir=where)


def create_spooled_file() -> IO[bytes]:
    """Create an unnamed file that stays in memory while it is small, so that a full disk stops only large work."""
    return tempfile.SpooledTemporaryFile(4 << 20, dir=directory())


@contextlib.contextmanager
def file_with_path(size: int, get_private_dir: Callable[[], Path]) -> Iterator[tuple[IO[bytes], Path]]:
    """Yield a file for ``size`` bytes, and a path by which this process and its children can open it.

    The path is valid until the block ends. ``get_private_dir`` returns a directory that only this user can access.
    It is used on a machine without ``/proc`` (a Mac), or if this process may not use ``/proc``: other processes then
    cannot open an unnamed file, so the file has a name until the block ends. It is also removed if this process is
    killed. After a power cut, the next command removes it.

    Raises:
        OSError: there is not enough room.
    """
    proc_entry = PROC / str(os.getpid())
    if _can_children_open(proc_entry):
        with create_file(size) as file:
            yield file, proc_entry / "fd" / str(file.fileno())
        return
    private_dir = get_private_dir()
    remove_abandoned_copies(private_dir)
    require_room(str(private_dir), size)
    with naming_local_errors(str(private_dir)):
        named = tempfile.NamedTemporaryFile(dir=private_dir, prefix=PLAIN_COPY, delete=False)  # noqa: SIM115 # closed below
    path = Path(named.name)
    with contextlib.ExitStack() as stack:
        stack.enter_context(named)
        stack.callback(path.unlink, missing_ok=True)
        fcntl.flock(named, fcntl.LOCK_EX)
        stack.enter_context(leftovers.start_remover(path))
        _NAMED_FILES.add(path)
        stack.callback(_NAMED_FILES.discard, path)
        yield named.file, path


def _remove_named() -> None:
    """Remove the temporary files of :func:`file_with_path` that still exist.

    A command may exit within that function's block, and must not leave its copies behind.
    """
    for path in list(_NAMED_FILES):
        path.unlink(missing_ok=True)


process.at_exit(_remove_named)


def _can_children_open(proc_entry: Path) -> bool:
    """Return False if only root may use this process's ``/proc`` entry, as for a program with file capabilities."""
    try:
        return proc_entry.stat().st_uid == os.geteuid() and (proc_entry / "fd").is_dir()
    except OSError:
        return False


def has_room(size: int) -> bool:
    """Return True if ``size`` more bytes fit."""
    try:
        require_room(directory(), size)
    except OSError:
        return False
    return True


def require_room(where: str, size: int) -> None:
    """Raise OSError unless this directory has room for ``size`` bytes and the reserve."""
    with naming_local_errors(where):
        disk = os.statvfs(where)
    free = disk.f_bavail * disk.f_frsize
    if free < size + RESERVE:
        shortage = f"{where} on this machine has only {free >> 20} MiB free, but {size + RESERVE >> 20} MiB are needed"
        raise OSError(f"{shortage}: free some space there, or set TMPDIR to another directory")


@contextlib.contextmanager
def naming_local_errors(where: str) -> Iterator[None]:
    """Add "on this machine" to disk errors, because all other errors here concern the host."""
    try:
        yield
    except OSError as error:
        raise OSError(f"{where} on this machine: {error.strerror}") from error


def write(pieces: Iterable[bytes], into: IO[bytes], where: str) -> None:
    """Write all pieces to a file in the directory ``where``. Their own errors are passed on as they are."""
    for piece in pieces:
        with naming_local_errors(where):
            into.write(piece)
    with naming_local_errors(where):
        into.flush()


# An unnamed file in memory, for a plain copy that should stay off the disk. Only Linux has one.
def create_in_memory(size: int) -> IO[bytes] | None:
    """Return a file for ``size`` bytes; None unless there is plenty of memory."""
    with contextlib.suppress(OSError, ValueError):
        if sys.platform == "linux" and _MEMORY_SHARE * size <= min(_memory_limits()):
            fd = _create_memory_file()
            os.fchmod(fd, 0o600)
            return os.fdopen(fd, "w+b")
    return None


def _create_memory_file() -> int:
    """Create a file in memory, and return its descriptor.

    Raises OSError. If Python has no ``os.memfd_create``, as in conda-forge's build, the function of libc is called.
    """
    if hasattr(os, "memfd_create"):
        return os.memfd_create("runbook")
    memfd_create = getattr(ctypes.CDLL(None), "memfd_create", None)  # since glibc 2.27
    fd: int = memfd_create(b"runbook", _MFD_CLOEXEC) if memfd_create else -1
    if fd < 0:
        raise OSError("this system creates no file in memory")
    return fd


def _memory_limits() -> Iterator[int]:
    """Yield the available memory, and the limit of each cgroup around this process, beyond which it is killed."""
    available = re.search(r"MemAvailable: +(\d+) kB", (ROOT / "proc/meminfo").read_text())
    yield 1024 * int(available[1]) if available else 0
    for line in (ROOT / "proc/self/cgroup").read_text().splitlines():
        _, controller, path = line.split(":", 2)
        cgroup = Path(path.lstrip("/"))
        name = "memory.limit_in_bytes" if controller else "memory.max"
        for group in (cgroup, *cgroup.parents):
            with contextlib.suppress(OSError, ValueError):  # no limit
                yield int((ROOT / "sys/fs/cgroup" / controller / group / name).read_text())
