"""List the runs known on this machine."""

from __future__ import annotations

import click

from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.text import as_json, visible
from runbook.cli.options import OUTPUT
from runbook.procedures.replay import replay, replay_run
from runbook.runs import directory as runs
from runbook.view import run_list, status


@click.command("runs", epilog="Example: runbook runs")
@click.option("--all", "every", is_flag=True, help="List also the runs that were refused before they changed a host.")
@OUTPUT
def runs_(every: bool, output: str) -> None:
    """List the runs on this machine, newest first."""
    all_runs = runs.all_runs()
    if output == "json":  # with all runs: each says whether it was refused
        click.echo(as_json({"runs": [_build_document(run) for run in all_runs]}, 2))
        return
    rows = []
    for run in all_runs:
        try:
            history = replay_run(run)
            if every or not history.was_refused:
                rows.append(run_list.build_row(history, is_running=run.find_engine_process() is not None))
        except RunbookError as error:
            rows.append(run_list.build_unreadable_row(run.id, error))
    click.echo(visible(run_list.format_runs(rows, Screen.current())))
    if hidden_count := len(all_runs) - len(rows):
        click.echo(f"{hidden_count} refused, not shown: runbook runs --all")


def _build_document(run: runs.Run) -> dict[str, object]:
    try:
        history = replay_run(run)
        return status.document(history.lines, history, engine=run.find_engine_process())
    except RunbookError as error:
        return status.document([], replay([])) | {"run": run.id, "why": error.message, "unreadable": error.reference}
