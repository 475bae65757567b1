"""Where this machine keeps what outlasts a command."""

import contextlib
import fcntl
import os
import pwd
from pathlib import Path

from runbook.base import expiry

DELETIONS = "deleted"
RECORDS_OF_DELETIONS = "undeleted"
"""The directories for the copies of `undelete`, and for their records."""
DELETIONS_DAYS = 7
"""How long such a copy stays."""
_IN_HOME = ".local/state"
COPIES = "copies"
"""The directory for what was fetched from hosts and stores."""
PLAIN_COPY = ".fetched-"
"""Begins the name of a running command's plain snapshot, on a machine where it needs a name."""


def state_path() -> Path:
    """Return ``$RUNBOOK_STATE_DIR``, else ``$XDG_STATE_HOME/runbook``, else ``~/.local/state/runbook``."""
    if state_dir := os.environ.get("RUNBOOK_STATE_DIR"):
        return Path(state_dir)
    if state_home := os.environ.get("XDG_STATE_HOME"):
        return Path(state_home) / "runbook"
    return Path.home() / _IN_HOME / "runbook"


def usual_state_path(user: str) -> Path:
    """Return another user's directory, if no variable moves it. Raises KeyError for an unknown user."""
    return Path(pwd.getpwnam(user).pw_dir) / _IN_HOME / "runbook"


def remove_expired_deletions() -> None:
    """Remove the copies of deletions whose time is over, and the records of all that are gone."""
    with contextlib.suppress(OSError, RuntimeError):  # an account may have no home
        copies = state_path() / DELETIONS
        files = (file for pattern in ("*.sealed", "*.undone", ".*.part") for file in copies.glob(pattern))
        lifetimes = dict.fromkeys(files, DELETIONS_DAYS * 86400)
        for file in expiry.find_expired(lifetimes, state_path() / "overdue-deletions-v1.json"):
            with contextlib.suppress(OSError):
                file.unlink()
        for file in (state_path() / RECORDS_OF_DELETIONS).glob("*.json"):
            if not (copies / f"{file.stem}.sealed").exists():
                file.unlink()


def remove_abandoned_copies(directory: Path) -> None:
    """Remove the plain snapshots that no process has locked. An empty file may be about to get its lock."""
    for path in directory.glob(f"{PLAIN_COPY}*"):
        with contextlib.suppress(OSError), path.open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if file.read(1):
                path.unlink()
