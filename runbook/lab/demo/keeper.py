"""The parent of all the hosts' processes: ``python -m runbook.lab.demo.keeper DIRECTORY``.

Each line of its input has the options of a process to start. The input ends when the demo does, even by SIGKILL. The
keeper then ends what it has started, and removes the directory.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Collection
from pathlib import Path

from runbook.lab.guest import kernel

START_ERROR_FILE = "unstarted"
"""This file of the directory says why a process could not be started."""


def list_children() -> list[int]:
    """Return the IDs of this process's children."""
    pids = []
    for name in filter(str.isdecimal, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError):
            _state, parent, *_ = Path("/proc", name, "stat").read_bytes().rpartition(b")")[2].split()
            if int(parent) == os.getpid():
                pids.append(int(name))
    return pids


def _reap(*_: object) -> None:
    """Collect the children that have ended."""
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass


def end_descendants(spared: Collection[int] = ()) -> None:
    """Kill the descendants of this process, which must be a subreaper.

    Every orphan becomes our child, and a child keeps its ID until we collect it. So no stranger gets a signal.
    """
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    while running := set(list_children()).difference(spared):
        for child in running:
            os.kill(child, signal.SIGKILL)
        for child in running:
            os.waitpid(child, 0)


def main(directory: str) -> None:
    """Start processes until the input ends."""
    try:
        # A signal to all of the user's processes must leave time for the cleanup. Children would inherit SIG_IGN.
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            signal.signal(number, lambda *_: None)
        signal.signal(signal.SIGCHLD, _reap)
        kernel.prctl(kernel.PR_SET_CHILD_SUBREAPER, 1)
        kernel.prctl(kernel.PR_SET_NO_NEW_PRIVS, 1)
        for line in sys.stdin:
            subprocess.Popen(**json.loads(line), stdin=subprocess.DEVNULL, start_new_session=True, umask=0o022)
    except OSError as error:
        reason = Path(directory, "reason")
        reason.write_text(str(error))
        reason.rename(reason.with_name(START_ERROR_FILE))
        sys.stdin.read()
    finally:
        end_descendants()
        shutil.rmtree(directory)


if __name__ == "__main__":
    main(sys.argv[1])
