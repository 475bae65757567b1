"""Before any command, remove what has expired in the state directory."""

from __future__ import annotations

import contextlib

from runbook.base import state_directory


def tidy() -> None:
    """Remove the kept copies whose time is over. Nothing here stops a command."""
    with contextlib.suppress(OSError, RuntimeError):  # an account may have no home
        if (state_directory.state_path() / state_directory.COPIES).exists():
            from runbook.snapshots.copying import shared_copy  # noqa: PLC0415 # slow to import

            shared_copy.remove_expired()
