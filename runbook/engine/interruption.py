"""Halt a run after Ctrl-C. This needs no engine, which may not exist yet, and it asks no host."""

import contextlib

from runbook.base.errors import Halted
from runbook.engine.runs.journal import Journal
from runbook.plan.events import Event
from runbook.plan.run_status import UNDER_WAY, RunStatus


def record_interruption(journal: Journal, status: RunStatus) -> None:
    """Journal that a run in this state is halted. A rollback keeps its state."""
    if status not in UNDER_WAY:
        return
    with contextlib.suppress(Halted):  # disk full: the run can be resumed without this line
        journal.append(Event.STATE, {"from": status, "to": RunStatus.HALTED, "why": "interrupted"})
