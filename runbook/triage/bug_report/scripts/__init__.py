"""The read-only shell texts of ``runbook diagnose``: constant POSIX sh; values from a plan are arguments.

Their output reads like a terminal: ``$ command``, its output, and its exit code if that is not 0. Every command has its
own time limit. Only the end of its output is kept, beginning with a complete line.
"""

from runbook.base.shell import load, load_folder
from runbook.hosts.programs.host_yaml import KEY_NAMES

CUT = "[cut: "
"""Start of the line that replaces output that was cut off."""


END = 'exit "$worst"\n'

ONE = 'say "$@"\n'
"""Runs one command."""

ENCRYPTION = KEY_NAMES + load(__file__, "ENCRYPTION")
__getattr__ = load_folder(__file__)
