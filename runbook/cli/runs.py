"""List the runs known on this machine."""

from dataclasses import replace

import click

from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.plain_data import to_plain
from runbook.base.text import as_json, visible
from runbook.cli.options import OUTPUT
from runbook.engine.runs import directory as runs
from runbook.engine.runs.run_history import RunHistory, line_time
from runbook.operate.replay import replay, replay_run
from runbook.operate.view import run_list, status


@click.command("runs", epilog="Example: runbook runs")
@click.option("--all", "every", is_flag=True, help="Also list the runs that were refused before they changed a host.")
@OUTPUT
def runs_(every: bool, output: str) -> None:
    """List the runs on this machine, newest first."""
    all_runs = runs.all_runs()
    if output == "json":  # with all runs: each says whether it was refused
        click.echo(as_json({"runs": [_build_document(run) for run in all_runs]}, 2))
        return
    rows = []
    has_unattended_outage = has_kept_data = False
    for run in all_runs:
        try:
            history = _read_history(run)
            is_running = run.find_engine_process() is not None
            has_unattended_outage |= history.are_controllers_stopped and not (is_running or history.superseded_at)
            has_kept_data |= bool(history.kept)
            if every or history.kept or not history.was_refused:
                rows.append(run_list.build_row(history, is_running=is_running))
        except RunbookError as error:
            rows.append(run_list.build_unreadable_row(run.id, error))
    click.echo(visible(run_list.format_runs(rows, Screen.current())))
    if has_unattended_outage:
        click.echo("\n".join(Screen.current().wrap(run_list.HOSTS_NOT_ASKED)))
    if has_kept_data:
        click.echo("\n".join(Screen.current().wrap(run_list.KEPT_DATA_HINT)))
    if hidden_count := len(all_runs) - len(rows):
        click.echo(f"{hidden_count} refused, not shown: runbook runs --all")


def _read_history(run: runs.Run) -> RunHistory:
    """Return the run's history from its journal.

    If `status` has seen that another machine went on with the run, the run's clocks stop at the journal's last line.
    """
    history = replay_run(run)
    if history.lines and not history.superseded_at and run.takeover_marker_path(history.lines).exists():
        return replace(history, superseded_at=line_time(history.lines[-1]))
    return history


def _build_document(run: runs.Run) -> dict[str, object]:
    try:
        history = _read_history(run)
        document = status.document(history.lines, history, engine=run.find_engine_process())
        return document | {"taken_over": history.superseded_at is not None, "kept": to_plain(history.kept)}
    except RunbookError as error:
        return status.document([], replay([])) | {
            "run": run.id,
            "why": error.message,
            "unreadable": error.reference,
            "taken_over": False,
            "kept": [],
        }
