"""Continue a run that was interrupted."""

import sys
from pathlib import Path

import click

from runbook.base import process, typed_command
from runbook.cli.confirm import build_confirmer
from runbook.cli.log_options import with_log_options
from runbook.cli.options import (
    ACCEPT_MANIFEST,
    APPROVE_LOCAL,
    IGNORE_CHECK,
    OUTPUT,
    PAUSE_AT,
    RUN,
    SKIP_STEP,
    WITHOUT,
    YES,
)
from runbook.cli.output import listener_for, show_run_result
from runbook.operate import resume as use_case
from runbook.operate.adopt import own_run
from runbook.operate.consent.prompt import Consent
from runbook.operate.selection import run_selection


@click.command(epilog="Example: runbook resume --without m3")
@RUN
@click.option(
    "--plan",
    "plan_file",
    type=click.Path(path_type=Path),
    help=(
        "Continue with this edited copy of the plan. It may change the connection, timeout, verify and notify "
        "settings, and correct custom steps."
    ),
)
@APPROVE_LOCAL
@PAUSE_AT
@SKIP_STEP
@WITHOUT
@IGNORE_CHECK
@ACCEPT_MANIFEST
@YES
@OUTPUT
@with_log_options
def resume(
    run: str | None,
    plan_file: Path | None,
    approve_local: str,
    pause_at: tuple[str, ...],
    skip: tuple[str, ...],
    without: tuple[str, ...],
    accepting: tuple[str, ...],
    yes: bool,
    ignored_checks: tuple[str, ...],
    output: str,
) -> None:
    """Continue a run that was interrupted, halted or paused.

    runbook finds the remaining steps from the journal and the hosts. It also repeats the final checks if they failed,
    and runs the pending steps of nodes that were absent. If the outage has not begun and you would now lose more than
    you accepted, it asks you to confirm again.
    """
    process.outlive_terminal()
    selected_run = own_run.select_run(run, "resume", without, plan_file)
    typed_command.name_run(selected_run.id)
    if not plan_file and (named_plan := run_selection.load_named_plan(run)):
        use_case.warn_of_unused_edits(selected_run, named_plan)
    ask_to_confirm = None if yes or not sys.stdin.isatty() else build_confirmer(False)
    options = use_case.ResumeOptions(plan_file, without, accepting, approve_local, skip, pause_at, ignored_checks)
    outcome = use_case.resume(selected_run, options, listener_for(output), Consent(ask_to_confirm, yes))
    show_run_result(outcome, output)
