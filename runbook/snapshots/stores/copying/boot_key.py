"""A key that later commands of this user can read. It is in POSIX shared memory.

A reboot destroys it, and so does systemd at an ordinary user's last logout (``RemoveIPC=`` in logind.conf(5)).
"""

import contextlib
import errno
import importlib
import mmap
import os
from typing import Any

LENGTH = 32


def _shared_memory() -> Any:
    """Return Python's private module for POSIX shared memory.

    Raises OSError if this Python lacks it. The public class on top of that module is of no use here, because it removes
    the memory when the process ends.
    """
    try:
        return importlib.import_module("_posixshmem")
    except ImportError as error:
        raise OSError(errno.ENOSYS, "this Python has no shared memory") from error


def create(name: str, key: bytes = b"") -> bytes:
    """Store and return that key, or a new one. The name has at most 20 characters. Raises OSError."""
    key = key or os.urandom(LENGTH)
    fd = _shared_memory().shm_open(f"/runbook-{name}", os.O_RDWR | os.O_CREAT | os.O_EXCL, mode=0o600)
    try:
        # With a full /dev/shm, only an allocation gives an error instead of SIGBUS. A Mac has neither.
        if hasattr(os, "posix_fallocate"):
            os.posix_fallocate(fd, 0, LENGTH)
        os.ftruncate(fd, LENGTH)
        with mmap.mmap(fd, LENGTH) as memory:
            memory.write(key)
    finally:
        os.close(fd)
    return key


def read(name: str) -> bytes | None:
    """Return the key; None if it is gone, or if another user has made it or could read it."""
    with contextlib.suppress(OSError, ValueError):
        fd = _shared_memory().shm_open(f"/runbook-{name}", os.O_RDWR, mode=0)
        try:
            status = os.fstat(fd)
            if status.st_uid == os.geteuid() and not status.st_mode & 0o077:
                with mmap.mmap(fd, LENGTH, access=mmap.ACCESS_READ) as memory:
                    return memory.read()
        finally:
            os.close(fd)
    return None


def destroy(name: str) -> None:
    """Remove the key, if it exists."""
    with contextlib.suppress(OSError):
        _shared_memory().shm_unlink(f"/runbook-{name}")
