"""The shell texts that make a snapshot of old data and remove it again, run by the shells of this machine."""

import os
import subprocess
import sys
from pathlib import Path

from runbook.restore import scripts

GREP = """#!/bin/sh
/bin/grep "$@"
code=$?
[ "$code" -ne 0 ] || exit 2
exit "$code"
"""
"""As grep ends where it has found something, and could not read another file: any process that ended meanwhile."""


def test_an_etcd_that_was_left_behind_is_stopped_while_other_processes_end(tmp_path: Path) -> None:
    grep, work, snapshot = tmp_path / "bin/grep", tmp_path / "work", tmp_path / "snapshot.db"
    grep.parent.mkdir()
    grep.write_text(GREP)
    grep.chmod(0o700)
    work.mkdir()
    words = [sys.executable, "-c", "import time; time.sleep(60)", f"--data-dir={work}/data"]
    with subprocess.Popen(words) as left:
        try:
            ask = ["sh", "-c", scripts.UNTAKE, "runbook", str(work), str(snapshot)]
            path = f"{grep.parent}:{os.environ['PATH']}"
            subprocess.run(ask, env={**os.environ, "PATH": path}, check=True, timeout=30)
            assert left.wait(5) == -9
        finally:
            left.kill()
    assert not work.exists()
