"""Run the survey's scripts in a real shell."""

import subprocess

from runbook.plan.step import Result


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    return Result(done.returncode, done.stdout, done.stderr)
