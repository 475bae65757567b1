"""Tell in the journal which build of runbook works on a run, and whether its steps are the previewed ones."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from runbook import __version__
from runbook.model.events import Event
from runbook.model.plan import Plan
from runbook.model.procedure import Procedure
from runbook.planfile import load as planfile
from runbook.runs import program_source
from runbook.runs.directory import Run
from runbook.runs.journal import Journal
from runbook.runs.run_state import RunState
from runbook.view.preview import collect


def this_build(plan: Plan, procedure: Procedure) -> dict[str, Any]:
    """Return the fields that identify this program, and the steps that it has for the plan."""
    steps = collect.steps_digest(plan, procedure)
    return {"version": __version__, "installed": program_source.origin(), "steps_digest": steps}


def note_other_steps(run: Run, journal: Journal, past: RunState, procedure: Procedure) -> None:
    """Journal both builds if this one has other steps for the approved plan than the one that started the run.

    A journal without the digest is from a build with other steps: they differ at least in the lock that they write.
    """
    approved = planfile.load(run.plan_path, base=Path(past.header["plan_base"]))
    now = this_build(approved, procedure)
    if now["steps_digest"] != past.build["steps_digest"]:
        journal.append(Event.BUILD, {"previewed": past.build, "running": now})
