"""After a refused run, ``rollback PLAN`` must not take an earlier restore back, as ``run || rollback`` would."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from runbook.base.errors import NextStep, RunbookError, UsageError
from runbook.base.text import format_timestamp
from runbook.engine.runs.directory import Run
from runbook.operate.advice import run_commands
from runbook.operate.selection import run_selection
from runbook.operate.selection.run_selection import LocalRun
from runbook.plan.file import load as planfile
from runbook.plan.plan import Plan
from runbook.plan.run_status import RunStatus


@contextlib.contextmanager
def noting_refusal(plan_path: Path) -> Iterator[None]:
    """Mark the plan's complete runs if a new one fails in here. That may happen before it has a journal."""
    try:
        yield
    except RunbookError:
        note_refusal(plan_path)
        raise


def note_refusal(plan_path: Path) -> None:
    """Mark the complete runs of the plan in this file. If it is no plan, `rollback` will not take it either."""
    with contextlib.suppress(RunbookError, OSError):  # the refusal itself matters more
        for local in run_selection.list_open_runs_of_plan(planfile.load(plan_path, repairs=True)):
            if _is_complete(local):
                local.run.later_refusal_path.touch(0o600)


def require_none(plan: Plan, run: Run) -> None:
    """Raise UsageError if the run is complete, and a later run of the plan was refused."""
    local = run_selection.find_local_run(run.id)
    if local is None or local.history is None or not _is_complete(local):
        return
    if not (run.later_refusal_path.exists() or _has_later_refused_journal(plan, run)):
        return
    rollback = run_commands.rollback_command(local.history, run.id)
    raise UsageError(
        f"a later run of {plan.file} was refused, so give the ID of the run that you want to roll back",
        reference="run-ambiguous",
        facts="nothing was changed",
        meaning=f"a refused run needs no rollback; {run.id} is complete, and began at "
        f"{format_timestamp(local.history.header['at'])}",
        next=(NextStep(rollback, f"only if you mean that earlier run: {rollback.note}"), "runbook runs --all"),
    )


def _is_complete(local: LocalRun) -> bool:
    return local.history is not None and local.history.status == RunStatus.COMPLETE


def _has_later_refused_journal(plan: Plan, run: Run) -> bool:
    for local in run_selection.list_runs_of_plan(plan, with_refused=True):
        if local.run == run:
            break
        if local.history and local.history.was_refused:
            return True
    return False
