"""Continue a run that was interrupted."""

from __future__ import annotations

from pathlib import Path

import click

from runbook.base import process
from runbook.cli.log_options import logged
from runbook.cli.options import ACCEPT_MANIFEST, APPROVE_LOCAL, OUTPUT, RUN, SKIP_STEP, WITHOUT, YES
from runbook.cli.output import ended, listener_for
from runbook.guidance import run_selection
from runbook.operate import resume as use_case


@click.command(epilog="Example: runbook resume --without m3")
@RUN
@click.option(
    "--plan",
    "plan_file",
    type=click.Path(path_type=Path),
    help="A plan with other connection, timeout, verify or notify settings, or corrected steps.",
)
@APPROVE_LOCAL
@SKIP_STEP
@WITHOUT
@ACCEPT_MANIFEST
@YES
@OUTPUT
@logged
def resume(
    run: str | None,
    plan_file: Path | None,
    approve_local: str,
    skip: tuple[str, ...],
    without: tuple[str, ...],
    accepting: tuple[str, ...],
    yes: bool,
    output: str,
) -> None:
    """Continue a run that was interrupted, halted or paused.

    The journal and the hosts show which steps remain. Also repeats the final checks if they failed, and runs
    the steps of nodes that were absent.
    """
    process.outlive_terminal()
    found = run_selection.find(run, "resume")
    go_on = use_case.GoOn(accepting, approve_local, skip)
    past, word = use_case.resume(found, plan_file, listener_for(output), without, go_on)
    ended(past, word, output)
