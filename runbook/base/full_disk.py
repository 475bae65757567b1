"""A full disk on this machine, which any write may meet, and which is no bug."""

import contextlib
import errno
import os
import shutil
import tempfile
from pathlib import Path
from typing import TypeGuard

from runbook.base.errors import NextStep
from runbook.base.pasting import format_command
from runbook.base.state_directory import state_path


def is_full_disk(error: BaseException) -> TypeGuard[OSError]:
    """Return True if a write has failed for lack of space."""
    return isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)


def describe(error: OSError) -> tuple[str, NextStep]:
    """Return a message that names the directory, and the command that shows its disk."""
    directory = Path(os.fsdecode(error.filename)).absolute().parent if error.filename else _find_fullest_directory()
    look = NextStep(format_command(t"df -h {directory}"), "shows the disk. Free some space there")
    return f"this machine has no space left in {directory}: {error.strerror}", look


def _find_fullest_directory() -> Path:
    """Choose among the places to which runbook writes, because a failed write does not name its file."""
    free_bytes = {}
    for find_directory in (state_path, tempfile.gettempdir, Path.cwd):
        with contextlib.suppress(OSError):
            directory = Path(find_directory())
            free_bytes[directory] = shutil.disk_usage(directory).free
    return min(free_bytes, key=free_bytes.__getitem__, default=Path())
