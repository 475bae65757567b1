"""The list of `runbook runs`: a table, or a short paragraph for each run if the terminal is too narrow for that."""

from collections.abc import Sequence
from typing import NamedTuple

from runbook.base.errors import RunbookError
from runbook.base.layout import Screen
from runbook.base.text import columns, duration, format_timestamp, printable
from runbook.engine.runs import migrations
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.explanation import describe_unreadable
from runbook.operate.registry import extension_of_run, procedure_of_run
from runbook.operate.view.status import needs_a_process

EMPTY_CELL = "-"
KEPT_DATA_HINT = (
    "Kept data contains the cluster's Secrets. `runbook status RUN` shows where it is, and "
    "`runbook finish RUN --discard-kept` removes it."
)
HOSTS_NOT_ASKED = (
    "This list shows only this machine's journals. If a colleague has taken over a run, its outage may have ended. "
    "To ask the hosts, type `runbook status PLAN`."
)


class RunRow(NamedTuple):
    """The cells of one run."""

    run: str
    state: str
    step: str = EMPTY_CELL
    outage: str = EMPTY_CELL
    controllers_stopped: str = EMPTY_CELL
    last_activity: str = EMPTY_CELL
    work: str = ""
    """What a revert or an undelete has undone. It is no column, and stands below the other cells."""


HEADING = RunRow("RUN", "STATE", "STEP", "OUTAGE (TOTAL)", "CONTROLLERS STOPPED", "LAST ACTIVITY")


def build_row(history: RunHistory, *, is_running: bool) -> RunRow:
    """Return the row of a run. ``is_running``: a process on this machine works on it."""
    state = history.display_status
    if history.is_unsigned:
        state += f", unsigned ({migrations.FIRST_RELEASE})"
    if keeping_hosts := dict.fromkeys(kept.host for kept in history.kept):
        state += f", keeps data on {', '.join(keeping_hosts)}"
    if is_running:
        state += ", running now"
    elif history.superseded_at and not history.is_outdated:
        state += " (then taken over by another machine)"
    elif needs_a_process(history):
        state += ", no process is working on it"
    outage = _format_time(history.outage_seconds(), is_cut=bool(history.superseded_at and history.in_outage))
    controllers_stopped = _format_time(
        history.controllers_stopped_seconds(), is_cut=bool(history.superseded_at and history.are_controllers_stopped)
    )
    return RunRow(
        run=history.run_id,
        state=state,
        step=procedure_of_run(history.header).name_of_step(history.current_step) or EMPTY_CELL,
        outage=outage if history.outages else EMPTY_CELL,
        controllers_stopped=controllers_stopped if history.outages else EMPTY_CELL,
        last_activity=format_timestamp(history.lines[-1]["at"]) if history.lines else EMPTY_CELL,
        work=extension_of_run(history).describe_work(history),
    )


def _format_time(seconds: float, *, is_cut: bool) -> str:
    """Format a duration, with "at least" in front if ``is_cut``.

    ``is_cut`` means that only another machine knows when this period has ended.
    """
    return f"at least {duration(seconds)}" if is_cut else duration(seconds)


def build_unreadable_row(run_id: str, error: RunbookError) -> RunRow:
    """Return the row of a run whose journal cannot be read."""
    return RunRow(run_id, describe_unreadable(error.reference), last_activity=error.message)


def format_runs(rows: Sequence[RunRow], screen: Screen) -> str:
    """Return the list, in the given order."""
    rows = [RunRow(*map(printable, row)) for row in rows]
    table = columns([row[:-1] for row in (HEADING, *rows)])
    fits = screen.count_rows(table) == len(table)
    lines = table[:1] if fits else []
    for row, table_line in zip(rows, table[1:], strict=True):
        lines += [table_line] if fits else _format_paragraph(row, screen)
        lines += screen.wrap(row.work, "  ") if row.work else []
    return "\n".join(lines)


def _format_paragraph(row: RunRow, screen: Screen) -> list[str]:
    lines = screen.wrap(f"{row.run}: {row.state}", rest="  ")
    if row.step != EMPTY_CELL:
        lines += screen.wrap(f"last step, at {row.last_activity}: {row.step}", "  ")
    elif row.last_activity != EMPTY_CELL:
        lines += screen.wrap(row.last_activity, "  ")
    if row.outage != EMPTY_CELL:
        lines += screen.wrap(f"API down {row.outage}; controllers stopped {row.controllers_stopped}", "  ")
    return lines
