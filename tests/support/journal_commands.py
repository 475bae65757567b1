"""Find the starts and ends of commands in a run's journal."""

from __future__ import annotations

from collections.abc import Callable

from runbook.runs.journal import Line


def begins(step: str, host: str = "") -> Callable[[Line], bool]:
    return lambda line: line["event"] == "begin" and line["step"] == step and line["host"].startswith(host)


def ends(step: str) -> Callable[[Line], bool]:
    return lambda line: line["event"] == "end" and line["step"] == step
