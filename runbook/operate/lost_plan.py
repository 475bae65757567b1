"""A run's own copy of its plan was edited or is gone: the commands that restore it, then the original command.

Another file is suggested only if it has the approved plan's SHA-256. Otherwise `adopt` fetches the approved text from
the hosts, with the logins from any plan of the run that is left.
"""

import hashlib
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from runbook.base import files
from runbook.base.errors import NextStep, RepeatCommand, RunbookError
from runbook.base.pasting import format_command, format_word
from runbook.plan.command_lines import adopt_command
from runbook.plan.file import load as planfile
from runbook.plan.run_status import RunStatus

if TYPE_CHECKING:
    from runbook.engine.runs.directory import Run
    from runbook.engine.runs.run_history import RunHistory
    from runbook.plan.plan import Node


def quoted_plan_path(history: RunHistory) -> str:
    """The path of the plan that the run began with, quoted for a shell."""
    return format_word(history.header.get("plan_file") or "PLAN")


def missing_plan_advice(run: Run, history: RunHistory) -> tuple[str, ...]:
    """The next steps if the plan cannot be read."""
    list_step = NextStep(format_command(t"ls -l {run.plan_path}"), "check that the file exists and is readable")
    return list_step, _restore_plan_command(run, history), RepeatCommand.unchanged()


def edited_plan_advice(run: Run, history: RunHistory) -> tuple[str, ...]:
    """The next steps if the plan was edited."""
    restore_step = _restore_plan_command(run, history)
    if history.status in (RunStatus.COMPLETE, RunStatus.ROLLED_BACK) or history.closed:
        # Nothing is left to resume with other settings.
        return restore_step, RepeatCommand.unchanged()
    # Keep the base of the plan's relative paths: otherwise they would name other files.
    base_dir = Path(str(history.header.get("plan_base", "")))
    copy_path = (base_dir if base_dir.is_dir() else Path()) / f"{history.header.get('plan', 'plan')}-edited.yaml"
    return (
        NextStep(format_command(t"cp -i {run.plan_path} {copy_path}"), "saves your edits, if you need them"),
        restore_step,
        RepeatCommand.unchanged(),
        NextStep(
            format_command(t"runbook resume {run.id} --plan {copy_path}"),
            "instead of the command above: continues with your edited connection, timeout, verify and notify settings",
        ),
    )


def _restore_plan_command(run: Run, history: RunHistory) -> str:
    """The command that restores the approved text."""
    file = Path(str(history.header.get("plan_file", "")))
    if _is_approved(file, history):
        return NextStep(
            format_command(t"cp {file} {run.plan_path}"),
            "restores the approved plan, and overwrites any edits",
        )
    node = next(_login_candidates(run, history, file), None)
    if node is None:
        return NextStep(
            f"runbook adopt --run {run.id} --host HOST", "HOST: any host of the run; fetches the approved plan"
        )
    return NextStep(adopt_command(node, run.id), "fetches the approved plan from the hosts")


def _is_approved(file: Path, history: RunHistory) -> bool:
    try:
        return hashlib.sha256(files.read_regular_file(file)).hexdigest() == history.header.get("plan_sha256")
    except OSError, ValueError:
        return False


def _login_candidates(run: Run, history: RunHistory, file: Path) -> Iterator[Node]:
    """Hosts of the run, likeliest to answer first, from any copy of its plan. Use them only to log in."""
    base_dir = Path(str(history.header.get("plan_base", "/")))
    settings_copies = [(run.settings_path, Path(history.settings_base))] if history.settings_base else []
    for path, path_base in (*settings_copies, (run.plan_path, base_dir), (file, base_dir)):
        if not path.is_file():  # reading a pipe would block
            continue
        try:
            plan = planfile.load(path, base=path_base)
        except RunbookError:
            continue
        # another cluster's plan may be at this path by now
        if plan.name == history.header.get("plan") and [node.name for node in plan.nodes] == history.header.get(
            "nodes"
        ):
            yield from (node for node in plan.nodes if node.name not in history.absent)
