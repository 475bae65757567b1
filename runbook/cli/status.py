"""Show the state of a run and what to do next."""

from __future__ import annotations

import sys
import time
from datetime import UTC, datetime

import click

from runbook.base import process
from runbook.base.text import as_json
from runbook.cli.options import OUTPUT, RUN
from runbook.cli.result import show
from runbook.guidance import run_selection
from runbook.guidance.approved_plan import try_load_plan
from runbook.procedures.replay import replay_run
from runbook.runs.directory import Run
from runbook.view import status as status_view

POLL_INTERVAL = 1.0
"""Seconds between two looks of ``--follow``."""


@click.command(epilog="Example: runbook status")
@RUN
@click.option("--follow", is_flag=True, help="Print each change, and the whole status when the run stops.")
@click.option("--exit-code", "coded", is_flag=True, help="Exit with 0, 4, 5 or 7, according to the state.")
@OUTPUT
def status(run: str | None, follow: bool, coded: bool, output: str) -> None:
    """Show the state of a run, the last known state of each host, and the next command.

    Exit codes with --exit-code: 0 complete or rolled back, 4 halted, 5 in progress, 7 done but not verified.
    """
    selected_run = run_selection.select_run(run, "status")
    code = _show_status(selected_run, was_named=bool(run), output=output, follow=follow)
    if coded:
        sys.exit(code)


def _show_status(run: Run, *, was_named: bool, output: str, follow: bool) -> int:
    """Print the status, and with ``follow`` each change until no engine works on the run. Return the exit code."""
    last_shown: object = None
    while True:
        engine = run.find_engine_process()  # first: an engine that has ended by now has written its last line
        history = replay_run(run)
        engine = engine or run.find_engine_process()  # one may have started meanwhile
        other_runs = [] if was_named else run_selection.list_other_open_runs(run)
        plan = try_load_plan(run, history)
        closed_count = 0 if was_named or other_runs else run_selection.count_if_all_closed()
        document = status_view.document(
            history.lines, history, engine=engine, others=other_runs, all_closed=closed_count, plan=plan
        )
        current: object
        if follow and output == "json":
            # These change with the clock alone.
            current = {**document, "outage_seconds": 0, "controllers_stopped_seconds": 0, "means": ""}
            if current != last_shown:
                click.echo(as_json(document))
        else:
            current = status_view.position(document, history)
            if last_shown is None or engine is None:
                show(document, "" if output == "json" else status_view.text(document, history), output)
            elif current != last_shown:
                click.echo(f"{datetime.now(UTC):%H:%M:%S} UTC  {current}")
        last_shown = current
        if not follow or engine is None or process.reader_left():
            return status_view.exit_code(history, engine)
        time.sleep(POLL_INTERVAL)
