"""How a command on a run ends, unless it raises an error."""

from dataclasses import dataclass

from runbook.engine.runs.run_history import RunHistory
from runbook.operate.preconditions import NoWork


@dataclass(frozen=True)
class Finished:
    """The engine has done what the command asked for."""

    history: RunHistory


@dataclass(frozen=True)
class NothingToDo:
    """The run already was where the command would take it."""

    history: RunHistory
    reason: NoWork


@dataclass(frozen=True)
class NoRunNeeded:
    """No run was started, because it would change nothing."""

    explanation: str


Outcome = Finished | NothingToDo
