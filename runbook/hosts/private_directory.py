"""A directory for this process's sockets and small files. It is removed when the process ends, also by SIGKILL."""

import atexit
import hashlib
import os
import tempfile
import threading
from pathlib import Path

from runbook.base import leftovers

MAX_PARENT_BYTES = 50
"""Bytes in the path of its parent. A socket's path has at most 104, and ``ssh`` needs 17 of them for a suffix."""
_LOCK = threading.RLock()
_DIRECTORIES: list[Path] = []


def ensure() -> Path:
    """Return the directory, which only this user can enter. Raises OSError."""
    with _LOCK:
        if not (_DIRECTORIES and _DIRECTORIES[-1].is_dir()):  # a cleaner of /tmp may outlive a follower's directory
            _DIRECTORIES.append(_create())
        return _DIRECTORIES[-1]


def path_if_created() -> Path | None:
    """Return the directory if it has been needed."""
    return _DIRECTORIES[-1] if _DIRECTORIES else None


def hashed_name(text: str) -> str:
    """Return a short file name that stands for the text."""
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:16]


def write_file(text: str, mode: int = 0o600) -> Path:
    """Return a file with this text. Raises OSError."""
    with _LOCK:
        file_path = ensure() / hashed_name(text)
        if not file_path.exists():
            partial_file = file_path.with_suffix(".part")
            partial_file.write_bytes(os.fsencode(text))
            partial_file.chmod(mode)
            partial_file.rename(file_path)
        return file_path


def _create() -> Path:
    # not $XDG_RUNTIME_DIR first: it is removed at logout, while a restore in tmux goes on
    parents = (os.environ.get("TMPDIR"), "/tmp", "/var/tmp", os.environ.get("XDG_RUNTIME_DIR"), Path.home())  # noqa: S108 - mkdtemp
    usable = [
        str(candidate)
        for candidate in parents
        if candidate and len(os.fsencode(candidate)) <= MAX_PARENT_BYTES and os.access(candidate, os.W_OK | os.X_OK)
    ]
    usable.sort(key=lambda parent: os.statvfs(parent).f_flag & getattr(os, "ST_NOEXEC", 0))
    directory = Path(tempfile.mkdtemp(prefix="runbook-ssh-", dir=next(iter(usable), None))).absolute()
    atexit.register(leftovers.start_remover(directory).communicate)
    return directory
