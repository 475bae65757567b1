"""A directory for this process's sockets and small files. It is removed when the process ends, also by SIGKILL."""

from __future__ import annotations

import atexit
import hashlib
import os
import tempfile
import threading
from pathlib import Path

from runbook.base import leftovers

LONGEST = 50
"""Bytes in the path of its parent. A socket's path has at most 104, and ``ssh`` needs 17 of them for a suffix."""
_LOCK = threading.RLock()
_MADE: list[Path] = []


def path() -> Path:
    """Return the directory, which only this user can enter. Raises OSError."""
    with _LOCK:
        if not (_MADE and _MADE[-1].is_dir()):  # a cleaner of /tmp may outlive a follower's directory
            _MADE.append(_make())
        return _MADE[-1]


def made() -> Path | None:
    """Return the directory if it has been needed."""
    return _MADE[-1] if _MADE else None


def name_for(text: str) -> str:
    """Return a short file name that stands for the text."""
    return hashlib.sha256(os.fsencode(text)).hexdigest()[:16]


def file(text: str, mode: int = 0o600) -> Path:
    """Return a file with this text. Raises OSError."""
    with _LOCK:
        found = path() / name_for(text)
        if not found.exists():
            part = found.with_suffix(".part")
            part.write_bytes(os.fsencode(text))
            part.chmod(mode)
            part.rename(found)
        return found


def _make() -> Path:
    # not $XDG_RUNTIME_DIR first: it is removed at logout, while a restore in tmux goes on
    parents = (os.environ.get("TMPDIR"), "/tmp", "/var/tmp", os.environ.get("XDG_RUNTIME_DIR"), Path.home())  # noqa: S108 - mkdtemp
    usable = [str(p) for p in parents if p and len(os.fsencode(p)) <= LONGEST and os.access(p, os.W_OK | os.X_OK)]
    usable.sort(key=lambda parent: os.statvfs(parent).f_flag & getattr(os, "ST_NOEXEC", 0))
    directory = Path(tempfile.mkdtemp(prefix="runbook-ssh-", dir=next(iter(usable), None))).absolute()
    atexit.register(leftovers.remover(directory).communicate)
    return directory
