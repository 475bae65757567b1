"""Programs on PATH, and the cache directory for those that are not."""

import fcntl
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from runbook.lab.errors import MissingProgram

SBIN = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")


def cache_dir() -> Path:
    """Return the project's cache directory."""
    if configured := os.environ.get("RUNBOOK_CACHE_DIR"):
        return Path(configured).absolute()
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache").absolute() / "runbook"


def on_path(name: str) -> Path | None:
    """Return the program's path, from PATH or the usual directories of administration programs."""
    path = shutil.which(name, path=os.pathsep.join([os.environ.get("PATH", os.defpath), *SBIN]))
    return Path(path) if path else None


def output_of(argv: list[str], env: dict[str, str] | None = None) -> str:
    """Return a program's output on both streams; "" if it cannot run."""
    try:
        result = subprocess.run(
            argv, env=env, capture_output=True, text=True, timeout=60, check=False, stdin=subprocess.DEVNULL
        )
    except OSError, subprocess.TimeoutExpired:
        return ""
    return result.stdout + result.stderr


@contextmanager
def locked(cache: Path) -> Iterator[None]:
    """Hold the cache's lock: only one bootstrap at a time."""
    try:
        cache.mkdir(parents=True, exist_ok=True)
        fd = os.open(cache / ".lock", os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
    except OSError as error:
        raise MissingProgram(
            f"the cache directory {cache} cannot be written ({error.strerror}): set RUNBOOK_CACHE_DIR."
        ) from error
    try:
        fcntl.flock(fd, fcntl.LOCK_EX)
        yield
    finally:
        os.close(fd)
