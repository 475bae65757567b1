"""Remove a file or directory when this process ends, also by SIGKILL."""

import subprocess
from pathlib import Path


def start_remover(path: Path) -> subprocess.Popen[bytes]:
    """Start a process that removes the path once its input is closed, by the caller or by the caller's end."""
    return subprocess.Popen(
        ["/bin/sh", "-c", 'read -r _; exec /bin/rm -rf -- "$0"', str(path.absolute())],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd="/",
        start_new_session=True,
    )
