"""Whether the scripts of a plan's local steps are in the directory in which those steps start."""

import os
from pathlib import Path

from runbook.base import terminal
from runbook.base.text import listed, printable
from runbook.control_plane.checks.shell_text import scripts_in
from runbook.engine.runs.local_checks import approval_digest, step_directory, steps_on_this_machine, vouches_for
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.events import Event
from runbook.plan.plan import Plan


def should_start_beside(file_plan: Plan, approved_plan: Plan, history: RunHistory) -> bool:
    """Return True if local steps move to the file of ``resume --plan``.

    They do if it has the run's own commands, or if only its directory has their scripts. They never leave those behind.
    """
    missing_beside_file = _find_missing_scripts(file_plan, file_plan.directory)
    missing_so_far = _find_missing_scripts(file_plan, step_directory(history))
    adopted_digests = [line.get("withheld", "") for line in history.lines if line["event"] == Event.ADOPTED]
    if any(vouches_for(file_plan, digest) for digest in (approval_digest(approved_plan), *adopted_digests)):
        return not missing_so_far < missing_beside_file
    return missing_beside_file < missing_so_far


def warn_of_missing_scripts(plan: Plan, history: RunHistory) -> None:
    """Warn if the directory in which the plan's local steps start lacks their scripts.

    This is only a warning, because a script must not keep a cluster down, and a step or an undo that fails can be tried
    again.
    """
    directory = step_directory(history)
    if missing_scripts := _find_missing_scripts(plan, directory):
        terminal.warn(
            printable(
                f"the plan's local steps start in {directory.absolute()}, which lacks "
                f"{listed(sorted(missing_scripts))}; if you type `runbook adopt PLAN`, they start in the directory of "
                "PLAN instead"
            )
        )


def _find_missing_scripts(plan: Plan, directory: Path) -> set[str]:
    paths = set()
    for step in steps_on_this_machine(plan):
        paths |= {script.path for script in (*scripts_in(step.run), *scripts_in(step.undo))}
    return {path for path in paths if not os.path.exists(directory / os.path.expanduser(path))}
