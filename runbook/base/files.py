"""Write a file on this machine completely or not at all."""

from __future__ import annotations

import errno
import os
from pathlib import Path

PRIVATE = 0o600


def sync(path: Path) -> None:
    """Fsync a file or a directory: after a power failure, a file is found only if its name is on disk too."""
    fd = os.open(path, os.O_RDONLY)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)


def sync_name(path: Path) -> None:
    """Make a new name durable, unless its directory may not be read, or is on a share that syncs none."""
    try:
        sync(path.parent)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EINVAL, errno.ENOTSUP):
            raise


def commit_file(part: Path, path: Path) -> None:
    """Give a complete file its name, so that both outlast a power cut. Raises OSError."""
    sync(part)
    part.replace(path)
    sync_name(path)


def replace_file(path: Path, content: bytes, mode: int | None = PRIVATE) -> None:
    """Put a file with this content in place by a rename. ``mode`` None leaves it to the umask. Raises OSError."""
    part = path.with_name(f".{path.name}.{os.urandom(4).hex()}.part")
    try:
        with open(part, "xb", opener=lambda name, flags: os.open(name, flags, mode or 0o666)) as file:
            if mode:
                os.fchmod(file.fileno(), mode)
            file.write(content)
        commit_file(part, path)
    finally:
        part.unlink(missing_ok=True)
