"""A running command of the custom steps, in one phrase: its hosts, its time left, and its latest line."""

from datetime import datetime

from runbook.base.clock import seconds_between
from runbook.base.text import clipped, duration, list_first_few, printable
from runbook.engine.runs.run_history import RunHistory, line_time
from runbook.engine.runs.step_logs import latest_line
from runbook.plan.custom_step import LOCAL
from runbook.plan.plan import Plan
from runbook.plan.states import StepState

MAX_LINE = 120
_MAY_BE_RUNNING = (StepState.ACTING, StepState.UNDOING, StepState.UNKNOWN)


def describe_custom_command(history: RunHistory, plan: Plan, now: datetime, *, is_rollback: bool) -> str | None:
    """Return the phrase, if the run waits for such a command. An earlier engine may have started it."""
    for record in history.custom_steps.values():
        if record.state not in _MAY_BE_RUNNING:
            continue
        if record.state != StepState.UNDOING and (is_rollback or record.is_to_skip):
            continue  # its `run` is ended, and not waited for
        begin_lines = {
            host: line
            for host, line in record.open_commands.items()
            if host not in history.absent and (host != LOCAL or line["epoch"] == history.lines[-1]["epoch"])
        }
        if not begin_lines:
            continue
        timeout = record.step.find_definition(plan.steps).timeout or plan.timeouts.command
        last_begin = max(map(line_time, begin_lines.values()))
        seconds_left = max(0, timeout - seconds_between(last_begin, now))
        phrase = f"waiting for {list_first_few(list(begin_lines), 3)}, {duration(round(seconds_left))} left"
        for host, line in begin_lines.items():
            if output := latest_line(host, line.get("key", "")):
                source = f"; {host}" if len(begin_lines) > 1 else ""
                return f"{phrase}{source}: {clipped(printable(output), MAX_LINE)}"
        return phrase
    return None
