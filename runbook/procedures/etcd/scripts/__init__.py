"""The procedure's shell scripts. They are constants and never contain text from a plan.

Values from a plan are only passed as positional arguments. The scripts use a small subset of POSIX shell (one simple
command a line, ``if``, ``for``, ``while``, no functions, no pipes that change files). So they are easy to review, and
the tests' fake shell can interpret the same text and stop between any two commands.

Every script that changes files can be run again after an interruption at any point, and makes its changes durable
before it records them as done. It does so with ``sync -d``: without an option, the ``sync`` of uutils (Ubuntu 26.04)
ignores its files and flushes every file system, so one hung mount would stall the outage. On a directory, Linux's
fdatasync(2) does the same as fsync(2), and every file is followed by its directory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from runbook.base.shell import Script, load, not_loaded
from runbook.cluster import kept_server
from runbook.procedures import file_digest

SERVER = kept_server.ASK
ABSENT = load(__file__, "ABSENT")
ANSWERED = load(__file__, "ANSWERED")
AWAIT = load(__file__, "AWAIT")
DATA_IS_OLD = load(__file__, "DATA_IS_OLD")
DATA_IS_RESTORED = load(__file__, "DATA_IS_RESTORED")
DATA_REPLACED = load(__file__, "DATA_REPLACED")
DIGEST = file_digest.DIGEST
DROP_DISCARDED = load(__file__, "DROP_DISCARDED")
FIGURES = load(__file__, "FIGURES")
IF_OPEN = load(__file__, "IF_OPEN")
IF_KUBELET = load(__file__, "IF_KUBELET")
KEEP_DISCARDED = load(__file__, "KEEP_DISCARDED")
KEPT = load(__file__, "KEPT")
LAST_REVISION = load(__file__, "LAST_REVISION")
LEADER_LAST = load(__file__, "LEADER_LAST")
LOCK = load(__file__, "LOCK")
MAKE_DIR = load(__file__, "MAKE_DIR")
MARK = load(__file__, "MARK", "repair.MARK")
MOVED_DIRECTORY = load(__file__, "MOVED_DIRECTORY")
MOVE_DIRECTORY = load(__file__, "MOVE_DIRECTORY")
PROVEN = load(__file__, "PROVEN")
REMOVE = load(__file__, "REMOVE")
RESTART_KUBELET = load(__file__, "RESTART_KUBELET")
RESTORE = load(__file__, "RESTORE")
RESTORED = load(__file__, "RESTORED")
REVISION_NOW = load(__file__, "REVISION_NOW")
SNAPSHOT_REVISION = load(__file__, "SNAPSHOT_REVISION")
SOURCE_FIGURES = load(__file__, "SOURCE_FIGURES")
SWAP = load(__file__, "SWAP")
SWAPPED = load(__file__, "SWAPPED")
SWAP_BACK = load(__file__, "SWAP_BACK")
SWEEP = load(__file__, "SWEEP")
SWEPT = load(__file__, "SWEPT")
TAKEN = load(__file__, "TAKEN")
TAKE_SOURCE = load(__file__, "TAKE_SOURCE")
UNLOCK = load(__file__, "UNLOCK")
UNRESTORE = load(__file__, "UNRESTORE")
UNSWAPPED = load(__file__, "UNSWAPPED")
UNTAKE = load(__file__, "UNTAKE")
UNTAKEN = load(__file__, "UNTAKEN")
WAKE_KUBELET = load(__file__, "WAKE_KUBELET")
WHILE_OPEN = load(__file__, "WHILE_OPEN")


if not TYPE_CHECKING:  # mypy would accept any name

    def __getattr__(name: str) -> Script:
        """Say what to do about a script that has no line above."""
        raise not_loaded(__file__, name)
