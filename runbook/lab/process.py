"""The lab's own processes: started in a bare interpreter, identified by pid and start time, killed by both."""

import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import IO

import runbook
from runbook.lab.errors import LabError
from runbook.lab.guest import kernel


def running_pid(path: Path) -> int | None:
    """Return the pid in a pid file, if that very process is running."""
    try:
        pid, start = path.read_text().split()
    except FileNotFoundError, ValueError:
        return None
    return int(pid) if kernel.started_at(int(pid)) == start else None


def kill_by_pid_file(path: Path, wait: float = 20.0) -> None:
    """Kill the process in a pid file, and with it its pid namespace; return when all its processes are gone."""
    pid = running_pid(path)
    if pid is None:
        return
    start = path.read_text().split()[1]
    kernel.kill_exactly(pid, start)
    deadline = time.monotonic() + wait
    while kernel.started_at(pid) == start:
        if time.monotonic() > deadline:
            raise LabError(f"process {pid} ({path}) was killed, but is still there after {wait:g} s")
        time.sleep(0.002)


def start_guest_script(
    module: str, *argv: str, stderr: int | IO[bytes] | None = None, pass_fds: Sequence[int] = ()
) -> subprocess.Popen[bytes]:
    """Run one of the package's scripts in a bare interpreter that does not share this process's memory."""
    home = str(Path(runbook.__file__).parent.parent)
    code = (
        f"import sys; sys.path.insert(0, {home!r}); from runbook.lab.guest.{module} import main; "
        "sys.exit(main(sys.argv[1:]))"
    )
    null = subprocess.DEVNULL
    command = [sys.executable, "-I", "-S", "-c", code, *argv]
    return subprocess.Popen(command, stdin=null, stdout=null, stderr=stderr, pass_fds=pass_fds)
