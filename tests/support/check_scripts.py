"""Run a check's shell text in a real shell."""

import os
import subprocess
from pathlib import Path

from runbook.hosts.commands import read_only_script
from runbook.plan.step import Result
from runbook.restore.checks.runner import run_locally


def sh(text: str, *words: str | Path, path: str = "") -> Result:
    """Run a script here, as a host would."""
    command = read_only_script(text, *map(str, words))
    if path:
        env = {**os.environ, "PATH": f"{path}:{os.environ['PATH']}"}
        done = subprocess.run(command.unmasked_argv(), capture_output=True, text=True, env=env, check=False)
        return Result(done.returncode, done.stdout, done.stderr)
    return run_locally(command)
