"""The state of a run whose journal grows: each line is applied once, however often the state is asked for."""

import copy
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from runbook.engine.runs.custom_steps import CustomStepRecord
from runbook.engine.runs.journal import Line
from runbook.engine.runs.replay import apply_line
from runbook.engine.runs.run_history import EarlierGeneration, RunHistory
from runbook.plan.step import Effect


class _Replayed(NamedTuple):
    history: RunHistory
    line_count: int
    last_line: Line | None


class LiveHistory:
    """It has the same answer as a whole replay. Later lines never change a state that it has returned."""

    def __init__(self, effects: Mapping[Effect, str]) -> None:
        self._start = _Replayed(RunHistory(effects), 0, None)
        self._replayed = self._start

    def after(self, lines: Sequence[Line]) -> RunHistory:
        """Return the state after these lines."""
        known = self._replayed  # another thread may replace it
        line_count = len(lines)
        if not (0 < known.line_count <= line_count and lines[known.line_count - 1] is known.last_line):
            known = self._start  # a journal takes back a line that it could not write
        elif known.line_count == line_count:
            return known.history
        history = RunHistory(**_copy_mutable_parts({**vars(known.history), "lines": ()}))
        history.lines = lines
        for line in lines[known.line_count : line_count]:
            apply_line(history, line)
        self._replayed = _Replayed(history, line_count, lines[line_count - 1] if line_count else None)
        return history


def _copy_mutable_parts(value: Any) -> Any:
    """Copy what a line can change in place. All else is shared, such as the list of edits, which may be long."""
    match value:
        case dict():
            return {key: _copy_mutable_parts(item) for key, item in value.items()}
        case list():
            return list(map(_copy_mutable_parts, value))
        case CustomStepRecord():
            return copy.deepcopy(value)
        case EarlierGeneration():
            return replace(value, steps=dict(value.steps), absent=_copy_mutable_parts(value.absent))
    return value
