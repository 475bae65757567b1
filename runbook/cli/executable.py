"""Where this program is installed."""

import shutil
import sys
from pathlib import Path

import click

from runbook.base import one_file
from runbook.base.text import visible


def find_service_executable(plan: Path, *, warn: bool) -> Path:
    """Return the executable for a systemd unit. ``warn`` if the service's user cannot read it or the plan."""
    invoked_as = Path(sys.argv[0]).absolute()
    if invoked_as.name == "runbook":
        installed = invoked_as
    else:
        installed = Path(shutil.which("runbook") or "/usr/local/bin/runbook")
    program = one_file.path() or installed
    for path in (program.resolve(), plan.absolute()):
        if warn and path.parts[1] in ("root", "home", "tmp"):
            remedy = "move it below /opt or /etc, then type this command again"
            click.echo(visible(f"warning: the service's user cannot read {path}: {remedy}"), err=True)
    return program
