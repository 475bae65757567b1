"""The procedure's shell scripts. They are constants and never contain text from a plan.

Values from a plan are only passed as positional arguments. The scripts use a small subset of POSIX shell (one simple
command a line, ``if``, ``for``, ``while``, ``commit_file``, no pipes that change files). So they are easy to read, and
the tests' fake shell can interpret the same text and stop between any two commands.

Every script that changes files can be run again after an interruption at any point, and makes its changes durable
before it records them as done. It does so with ``sync -d``: without an option, the ``sync`` of uutils (Ubuntu 26.04)
ignores its files and flushes every file system, so one hung mount would stall the outage. On a directory, Linux's
fdatasync(2) does the same as fsync(2), and every file is followed by its directory.
"""

from runbook.base.shell import load, load_folder
from runbook.hosts.programs import kept_server
from runbook.restore import file_digest

SERVER = kept_server.ASK_SCRIPT
DIGEST = file_digest.DIGEST
MARK = load(__file__, "MARK", "repair.MARK")


__getattr__ = load_folder(__file__)
