"""Replay a journal with the effects of the procedure that its first line names."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from runbook.engine.runs.replay import replay_with_effects
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.registry import procedure_of_run
from runbook.plan.events import Event

if TYPE_CHECKING:
    from runbook.engine.runs.directory import Run
    from runbook.engine.runs.journal import Line


def replay(lines: Sequence[Line]) -> RunHistory:
    """Derive a run's state from its journal. A journal that names no procedure is a restore's."""
    header = next((line for line in lines if line["event"] == Event.RUN), {})
    return replay_with_effects(procedure_of_run(header).effects, lines)


def replay_run(run: Run) -> RunHistory:
    """Derive a run's state. Raises JournalDamaged. Without a first line, the run is named after its directory."""
    history = replay(run.read_lines())
    history.run_id = history.run_id or run.id
    return history
