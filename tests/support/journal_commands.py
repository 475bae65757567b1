"""Find the starts and ends of commands, and the states of steps, in a run's journal."""

from collections.abc import Callable

from runbook.engine.runs.journal import Line


def begins(step: str, host: str = "") -> Callable[[Line], bool]:
    """The journal line that announces an action of a step."""
    return lambda line: line["event"] == "begin" and line["step"] == step and line["host"].startswith(host)


def ends(step: str, host: str = "") -> Callable[[Line], bool]:
    """The journal line of an action's end."""
    return lambda line: line["event"] == "end" and line["step"] == step and line["host"].startswith(host)


def reaches(step: str, state: str) -> Callable[[Line], bool]:
    """The journal line of a step's state."""
    return lambda line: line["event"] == "step" and line["step"] == step and line["to"] == state
