"""An unnamed file in memory, for a plain copy that should stay off the disk. Only Linux has one."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import IO

ROOT = Path("/")
_SHARE = 4
"""The file may take one of so many parts of the memory, because etcd may run on this machine."""


def create(size: int) -> IO[bytes] | None:
    """Return a file for ``size`` bytes; None unless there is plenty of memory."""
    with contextlib.suppress(OSError, ValueError):
        if hasattr(os, "memfd_create") and _SHARE * size <= min(_limits()):
            fd = os.memfd_create("runbook")
            os.fchmod(fd, 0o600)
            return os.fdopen(fd, "w+b")
    return None


def _limits() -> Iterator[int]:
    """Yield the available memory, and the limit of each cgroup around this process, beyond which it is killed."""
    available = re.search(r"MemAvailable: +(\d+) kB", (ROOT / "proc/meminfo").read_text())
    yield 1024 * int(available[1]) if available else 0
    for line in (ROOT / "proc/self/cgroup").read_text().splitlines():
        _, controller, path = line.split(":", 2)
        own, name = Path(path.lstrip("/")), "memory.limit_in_bytes" if controller else "memory.max"
        for group in (own, *own.parents):
            with contextlib.suppress(OSError, ValueError):  # no limit
                yield int((ROOT / "sys/fs/cgroup" / controller / group / name).read_text())
