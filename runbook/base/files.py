"""Files on this machine: read and decode one, or write it completely or not at all."""

import contextlib
import errno
import fcntl
import json
import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

PRIVATE_MODE = 0o600


def flush_to_disk(fd: int) -> None:
    """Make what was written outlast a power cut. A Mac's fsync leaves it in the drive's cache: see its fsync(2)."""
    if full_sync := getattr(fcntl, "F_FULLFSYNC", None):
        try:
            fcntl.fcntl(fd, full_sync)
        except OSError as error:
            if error.errno not in (errno.ENOTSUP, errno.EINVAL, errno.ENOTTY):  # network file systems lack it
                raise
        else:
            return
    os.fsync(fd)


def sync(path: Path) -> None:
    """Flush a file or a directory to disk. After a power failure, a file is found only if its name is on disk too."""
    fd = os.open(path, os.O_RDONLY)
    try:
        flush_to_disk(fd)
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


def replace_file(path: Path, content: bytes, mode: int | None = PRIVATE_MODE) -> None:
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


def decode_text(data: bytes, errors: str = "strict") -> str:
    """Return the text of a file in UTF-8, UTF-16 or UTF-32, without a byte order mark. Raises UnicodeDecodeError.

    Windows PowerShell writes UTF-16. JSON and YAML tell the encodings apart by the same rule.
    """
    return data.decode(json.detect_encoding(data), errors)


# Read this program's own files, and only regular ones: reading a pipe could block forever.
@contextlib.contextmanager
def open_regular_file(path: Path) -> Iterator[BinaryIO]:
    """Open a file for reading. Raises OSError, also for a pipe or a device, without waiting for it."""
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC), "rb") as file:
        if not stat.S_ISREG(os.fstat(file.fileno()).st_mode):
            raise OSError(errno.EINVAL, "this is not a regular file")
        yield file


def read_regular_file(path: Path, max_bytes: int | None = None) -> bytes:
    """Return the file's bytes. Raises OSError, also if it is not a regular file or has more than ``max_bytes``."""
    with open_regular_file(path) as file:
        raw = file.read(-1 if max_bytes is None else max_bytes + 1)
    if max_bytes is not None and len(raw) > max_bytes:
        raise OSError(errno.EFBIG, f"the file has more than {max_bytes:,} bytes")
    return raw


def write_all(fd: int, data: bytes) -> None:
    """Write all of the data, also if the system takes only a part at a time."""
    view = memoryview(data)
    while view:
        view = view[os.write(fd, view) :]
