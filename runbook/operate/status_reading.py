"""One look at a run, for `status`: from this machine's journal, or from the hosts."""

import time
from collections.abc import Generator, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.base.errors import NextStep
from runbook.engine.runs.directory import EngineProcess, Run, all_runs
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.approved_plan import try_load_plan
from runbook.operate.replay import replay_run
from runbook.operate.selection import run_selection
from runbook.operate.selection.run_selection import LocalRun
from runbook.operate.view import status

POLL_INTERVAL = 1.0
"""Seconds between two looks of ``--follow`` at this machine's journal."""


@dataclass(frozen=True)
class StatusReading:
    """``who_runs`` and ``advice`` replace what the journal alone would say, if the hosts were asked."""

    document: dict[str, Any]
    history: RunHistory
    is_in_progress: bool
    who_runs: str | None = None
    advice: Sequence[NextStep] = ()
    source_note: str = ""
    """Why the journal is shown although the hosts were asked; its time follows."""

    @property
    def exit_code(self) -> int:
        """The code for ``--exit-code``."""
        return status.exit_code(self.history, EngineProcess() if self.is_in_progress else None)

    def format_text(self) -> str:
        """Return the status for people."""
        return status.format_status(
            self.document, self.history, who_runs=self.who_runs, advice=self.advice, source_note=self.source_note
        )


def watch_journal(run: Run, *, was_named: bool = True) -> Generator[StatusReading]:
    """Yield the status from the run's journal, again and again."""
    while True:
        yield read_local_status(run, was_named=was_named)
        time.sleep(POLL_INTERVAL)


def read_local_status(run: Run, *, was_named: bool = True) -> StatusReading:
    """Read the run's journal. Unless the responder has named the run, the status mentions the others."""
    engine = run.find_engine_process()  # first: an engine that has ended by now has written its last line
    history = replay_run(run)
    engine = engine or run.find_engine_process()  # one may have started meanwhile
    other_runs = [] if was_named else run_selection.list_other_open_runs(run)
    plan = try_load_plan(run, history, only_to_show=True)
    are_all_closed = not (was_named or other_runs) and LocalRun(run, history).is_closed
    closed_count = len(all_runs()) if are_all_closed else 0
    document = status.document(
        history.lines, history, engine=engine, others=other_runs, all_closed=closed_count, plan=plan
    )
    return StatusReading(document, history, is_in_progress=engine is not None)
