"""Where this machine keeps what outlasts a command."""

from __future__ import annotations

import os
import pwd
from pathlib import Path

_IN_HOME = ".local/state"
COPIES = "copies"
"""The directory for what was fetched from hosts and stores."""


def state_path() -> Path:
    """Return ``$RUNBOOK_STATE_DIR``, else ``$XDG_STATE_HOME/runbook``, else ``~/.local/state/runbook``."""
    own = os.environ.get("RUNBOOK_STATE_DIR")
    base = os.environ.get("XDG_STATE_HOME")
    return Path(own) if own else (Path(base) if base else Path.home() / _IN_HOME) / "runbook"


def usual_state_path(user: str) -> Path:
    """Return another user's directory, if no variable moves it. Raises KeyError for an unknown user."""
    return Path(pwd.getpwnam(user).pw_dir) / _IN_HOME / "runbook"
