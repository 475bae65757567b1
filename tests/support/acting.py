"""Carry out a step's actions on this machine, with the real shell. All their paths must be temporary ones."""

import subprocess
from pathlib import Path

from runbook.plan.sequels import fill_upload
from runbook.plan.step import Command, Result


def run(command, env=None) -> Result:
    done = subprocess.run(command.unmasked_argv(), capture_output=True, check=False, env=env)
    return Result(done.returncode, done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace"))


def act(actions, run=run) -> Result:
    """Return the first failure, or else success."""
    for action in actions:
        made = run(action) if isinstance(action, Command) else fill_upload(action, run)
        if not isinstance(made, Result):
            Path(made.dest).write_bytes(made.content)
        elif not made.ok:
            return made
    return Result(0)
