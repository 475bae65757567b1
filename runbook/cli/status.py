"""Show the state of a run and what to do next."""

import contextlib
import sys
from collections.abc import Generator, Iterator
from datetime import UTC, datetime

import click

from runbook.base import process
from runbook.base.text import as_json
from runbook.cli.options import OUTPUT, RUN
from runbook.cli.result import show
from runbook.operate.approved_plan import load_plan_and_inputs
from runbook.operate.replay import replay_run
from runbook.operate.selection import run_selection
from runbook.operate.status_reading import StatusReading, watch_journal
from runbook.operate.view import status as status_view
from runbook.plan.plan import Plan
lazy from runbook.operate.adopt import status_from_hosts


@click.command(epilog="Example: runbook status")
@RUN
@click.option(
    "--follow", is_flag=True, help="Keep printing the run's progress, and print the whole status when the run stops."
)
@click.option(
    "--exit-code",
    "coded",
    is_flag=True,
    help=(
        "Report the state in the exit code: 0 complete or rolled back, 4 halted, 5 in progress, 7 done but not "
        "verified."
    ),
)
@click.option(
    "--from-hosts",
    is_flag=True,
    help="Read the state from the hosts, even if you give a run's ID. Fail if no host answers.",
)
@click.option("--run", "run_id", default="", help="With PLAN: show the run with this ID from the plan's hosts.")
@OUTPUT
def status(run: str | None, follow: bool, coded: bool, from_hosts: bool, run_id: str, output: str) -> None:
    """Show the state of a run, the last known state of each host, and the next command.

    If you give a plan's file, status shows the run that has locked the plan's hosts. If they are not locked, it shows
    the plan's newest open run. It changes nothing, and does not take the run over.
    """
    with contextlib.closing(_watch(run, run_id, from_hosts=from_hosts)) as readings:
        code = _show_status(readings, output=output, follow=follow)
    if coded:
        sys.exit(code)


def _watch(name: str | None, run_id: str, *, from_hosts: bool) -> Generator[StatusReading]:
    """Choose between this machine's journal and the hosts."""
    if plan := run_selection.load_named_plan(name):
        running_run = None if from_hosts or run_id else run_selection.find_running_run(plan)
        return watch_journal(running_run) if running_run else _watch_hosts(plan, run_id, needs_hosts=from_hosts)
    if run_id:
        raise click.UsageError(
            "--run can only be used with a plan's file; for a run of this machine, type: runbook status RUN"
        )
    run = run_selection.select_run(name, "status")
    if not from_hosts:
        return watch_journal(run, was_named=bool(name))
    run_plan, _ = load_plan_and_inputs(run, replay_run(run))
    return _watch_hosts(run_plan, run.id, needs_hosts=True)


def _watch_hosts(plan: Plan, run_id: str, *, needs_hosts: bool) -> Generator[StatusReading]:
    if run_id:
        return status_from_hosts.watch_run(plan, run_id)
    return status_from_hosts.watch_plan(plan, needs_hosts=needs_hosts)


def _show_status(readings: Iterator[StatusReading], *, output: str, follow: bool) -> int:
    """Print the status, and with ``follow`` each change until no engine works on the run. Return the exit code."""
    last_shown: object = None
    while True:
        reading = next(readings)
        document = reading.document
        current: object
        if follow and output == "json":
            # These change with the clock alone.
            current = {**document, "outage_seconds": 0, "controllers_stopped_seconds": 0, "means": ""}
            if current != last_shown:
                click.echo(as_json(document))
        else:
            current = status_view.describe_progress(document, reading.history)
            if last_shown is None or not reading.is_in_progress:
                show(document, "" if output == "json" else reading.format_text(), output)
            elif current != last_shown:
                click.echo(f"{datetime.now(UTC):%H:%M:%S} UTC  {current}")
        last_shown = current
        if not (follow and reading.is_in_progress) or process.has_reader_left():
            return reading.exit_code
