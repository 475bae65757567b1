"""How commands that work on a run print its progress and its result."""

import json
import sys
from typing import TextIO

import click

from runbook.base.errors import LABELS, NextStep, format_closing, format_last_screen
from runbook.base.formats import first_event
from runbook.base.layout import Screen
from runbook.base.plain_data import to_plain
from runbook.base.terminal import is_terminal
from runbook.base.text import as_json, visible
from runbook.cli.colour import colourise
from runbook.cli.log_options import is_verbose
from runbook.engine.runs import crash_log
from runbook.engine.runs.directory import Run, state_dir
from runbook.operate.advice import explanation, next_steps, outage, run_commands
from runbook.operate.advice.repair_outcome import STILL_DOWN, leaves_cluster_down
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.outcome import NothingToDo, Outcome
from runbook.operate.registry import extension_of_run
from runbook.operate.view.progress.json_lines import JsonView, ResultFields
from runbook.operate.view.progress.listener import ProgressView, describe_dropped, make_dropped_event
from runbook.operate.view.progress.plain import PlainView
from runbook.operate.view.progress.relay import NonBlockingStream
from runbook.operate.view.report import aftercare
lazy from runbook.operate.view.progress.live import LiveView


def listener_for(output: str) -> ProgressView:
    """Return the listener that shows a run's progress."""
    return make_listener(output, sys.stderr, sys.stdout, redraws=not is_verbose(), summary=aftercare.document)


def show_run_result(outcome: Outcome, output: str, status_text: str = "") -> None:
    """Print the result of a command on a run. JSON has a ``result`` line already, unless there was nothing to do.

    ``status_text`` replaces the run's status in the headline, for a result that the status does not describe.
    """
    if output != "json":
        text = _format_outcome_safely(outcome, status_text)
        _print_result(colourise(visible(text), sys.stdout))
    elif isinstance(outcome, NothingToDo):
        result = {
            "event": "result",
            "run": outcome.history.run_id,
            "state": outcome.history.status,
            "exit_code": 0,
            "kept": to_plain(outcome.history.kept),
            "note": outcome.reason.value,
            "message": outcome.reason.value,
        }
        _print_result(f"{as_json(first_event())}\n{as_json(result)}")


def show_result_without_run(message: str, output: str, **fields: object) -> None:
    """Print the result of a command that has needed no run. JSON also has the ``fields``."""
    result = {"event": "result", "exit_code": 0, "note": message, "message": message, **fields}
    _print_result(f"{as_json(first_event())}\n{as_json(result)}" if output == "json" else visible(message))


def _format_outcome_safely(outcome: Outcome, status_text: str) -> str:
    """Return the result of a run for people. A bug here must not look like a failure of the run."""
    try:
        return _format_outcome(outcome, status_text)
    except Exception as error:
        crash_report = crash_log.write_report(error)
        details = f"; details are in {crash_report}" if crash_report else ""
        warning = f"warning: the rest of this result is missing, because runbook has a bug{details}"
        headline = _format_headline(outcome, status_text)
        return f"{headline}\n{warning}\n{LABELS[-1]}\n  runbook status {outcome.history.run_id}"


def _format_headline(outcome: Outcome, status_text: str) -> str:
    history = outcome.history
    if isinstance(outcome, NothingToDo):
        return f"{history.run_id}: {outcome.reason.value}"
    if not status_text and leaves_cluster_down(history):
        return f"{history.run_id}: {STILL_DOWN}; the repair is {history.status}"
    return f"{history.run_id}: {status_text or history.status}"


def _format_outcome(outcome: Outcome, status_text: str) -> str:
    history = outcome.history
    headline = _format_headline(outcome, status_text)
    current_state = ""
    if isinstance(outcome, NothingToDo):
        current_state = next_steps.describe_from_journal(history, history.run_id)["facts"]
    elif history.outages:
        headline += f"; {outage.describe_outage(history)}"
    screen = Screen.current()
    advice = run_commands.advice_for_run(history, history.run_id)
    if isinstance(outcome, NothingToDo) or status_text:
        meaning = format_closing("", explanation.format_meaning(history), ())
        return "\n".join(format_last_screen(headline, format_closing(current_state, "", ()), meaning, advice, screen))
    plan = try_load_plan(Run(state_dir() / "runs" / history.run_id), history)
    advice = tuple(NextStep(step.command) if step.verb == "report" else step for step in advice)  # it needs no note
    tasks = aftercare.format_tasks_and_warnings(history, plan)
    loss = aftercare.format_loss(history, plan)
    above = aftercare.count_tasks_and_warnings(history, plan)
    summary = aftercare.format_summary(history)
    if result := extension_of_run(history).state_result(history):
        headline = f"{result}\n{headline}"
        summary = summary if history.absent else []  # it would only repeat the result
    return "\n".join(format_last_screen(headline, tasks, summary, advice, screen, essentials=loss, above=above))


def _print_result(text: str) -> None:
    """Print the result of a run. If that fails, the exit code is still the one of the run."""
    try:
        click.echo(text)
    except OSError as error:
        click.echo(f"warning: the result could not be printed: {error.strerror}; type: runbook status", err=True)


def make_listener(
    output: str, stream_err: TextIO, stream_out: TextIO, *, redraws: bool = True, summary: ResultFields | None = None
) -> ProgressView:
    """Return a listener: JSON lines on ``stream_out``, else a live view or (no terminal) text on ``stream_err``.

    ``redraws``: False if other lines appear on the terminal, too.
    """
    if output == "json":
        return JsonView(
            NonBlockingStream(stream_out, lambda count: json.dumps(make_dropped_event(count)) + "\n"), summary
        )
    if redraws and is_terminal(stream_err):
        return LiveView(stream_err, terminal=0)
    stream = NonBlockingStream(stream_err, lambda count: f"{describe_dropped(count)}\n")
    return PlainView(stream, may_be_brief=redraws and stream_err.isatty())
