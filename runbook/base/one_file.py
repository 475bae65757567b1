"""The whole program in one file, which unpacks itself into a cache, and runs from there.

`runbook` brings its own interpreter. `runbook.pyz`, which pex makes, uses the machine's.
"""

import os
import sys
from pathlib import Path

MARKER = "RUNBOOK-STANDALONE"
"""A file in the prefix of the interpreter that `runbook` brings."""
NAMES = {"x86_64": "runbook", "aarch64": "runbook-arm64"}
"""That program's name in a release, by machine."""


def is_standalone() -> bool:
    """Return True if this is the program with its own interpreter."""
    return Path(sys.prefix, MARKER).is_file()


def as_started() -> str:
    """Return the file that the user started, as the shell named it; "" if runbook was installed as a package.

    Both kinds name it in a variable, which their children inherit.
    """
    if is_standalone():
        return os.environ.get("RUNBOOK_PROGRAM", "")
    return os.environ.get("PEX", "") if Path(sys.prefix, "PEX-INFO").is_file() else ""


def path() -> Path | None:
    """Return the same file as an absolute path, or None."""
    started = as_started()
    return Path(started).absolute() if started else None
