"""The edits of the restored objects in the result, and the task that each one gives."""

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import Any

from runbook.base.plain_data import to_plain
from runbook.base.text import plural, printable
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.view.preview.follow_up import format_kubectl_command
from runbook.plan.edits import Edit
from runbook.plan.step import Target
from runbook.snapshots.comparison.protection.wording import Task, describe_edit, task_after_edit, task_after_failure

AFTER_EDIT = "after-edit"
AFTER_FAILURE = "edit-not-written"
RUN_CUT_OFF = "run-cut-off"
"""The IDs of the tasks."""
MAX_ON_SCREEN = 5
"""Edits that a screen shows with their tasks. Nearly every CronJob of a cluster has one."""
_SUMMARIES = {
    AFTER_EDIT: "read the tasks for {} in the report",
    AFTER_FAILURE: "at once, do the tasks in the report for {} that runbook could not write",
    RUN_CUT_OFF: "do the tasks in the report for {} of Jobs that were cut off",
}


def _split_edits(history: RunHistory) -> tuple[list[Edit], list[Edit]]:
    """Return the edits that were written, and those that are not known to be."""
    unwritten = history.edits.select_unwritten(history.failed_transactions)
    left_out = set(unwritten)
    return [edit for edit in history.edits.edits if edit not in left_out], unwritten


def document(history: RunHistory) -> list[dict[str, Any]]:
    """Return each edit for programs, once the data with the edits serves."""
    written, unwritten = _split_edits(history)
    return [
        {**to_plain(edit), "written": is_written}
        for edits, is_written in ((written, True), (unwritten, False))
        for edit in edits
    ]


def describe_edits(history: RunHistory) -> list[str]:
    """Return a sentence for each of the first edits that were written, and count the others."""
    written, _ = _split_edits(history)
    is_rollback = history.generation.is_rollback
    sentences = [printable(describe_edit(edit, is_rollback=is_rollback)) for edit in written[:MAX_ON_SCREEN]]
    if further := written[MAX_ON_SCREEN:]:
        sentences.append(f"and {plural(len(further), 'more edit')}")
    return sentences


def list_urgent_tasks(history: RunHistory, api_host: Target | None) -> list[dict[str, str]]:
    """Return the tasks for the objects that the run could not protect, and for the runs that it has cut off."""
    written, unwritten = _split_edits(history)
    tasks = [_place_task(AFTER_FAILURE, task_after_failure(edit), api_host) for edit in unwritten]
    if history.edits.failure:
        why = (
            "check at once that each PersistentVolume without a claim has the reclaim policy Retain, and that no Job "
            f"runs a second time; runbook could not examine them: {history.edits.failure}"
        )
        tasks.append(_place_task(AFTER_FAILURE, Task("", why, (("get", "persistentvolumes,jobs", "-A"),)), api_host))
    task_for = partial(task_after_edit, is_rollback=history.generation.is_rollback)
    return tasks + [_place_task(RUN_CUT_OFF, task_for(edit), api_host) for edit in written if edit.cuts_off_run]


def list_optional_tasks(history: RunHistory, api_host: Target | None) -> list[dict[str, str]]:
    """Return, for each edit that was written, how to undo it or how to run its Job again."""
    written, _ = _split_edits(history)
    task_for = partial(task_after_edit, is_rollback=history.generation.is_rollback)
    return [_place_task(AFTER_EDIT, task_for(edit), api_host) for edit in written if not edit.cuts_off_run]


def shorten_for_screen(tasks: Sequence[dict[str, str]], run_id: str) -> list[dict[str, str]]:
    """Return the first tasks of each kind for edits, with one task in place of the others, and all further tasks."""
    totals = Counter(task.get("id") for task in tasks)
    seen: Counter[str] = Counter()
    shown = []
    for task in tasks:
        kind = task.get("id", "")
        seen[kind] += 1
        if kind not in _SUMMARIES or seen[kind] <= MAX_ON_SCREEN:
            shown.append(task)
        elif seen[kind] == MAX_ON_SCREEN + 1:
            why = _SUMMARIES[kind].format(plural(totals[kind] - MAX_ON_SCREEN, "more edit"))
            shown.append({"why": why, "on": "", "command": f"runbook report {run_id}", "when": ""})
    return shown


def _place_task(task_id: str, task: Task, api_host: Target | None) -> dict[str, str]:
    commands = [format_kubectl_command(api_host, *words) for words in task.kubectl] if api_host else []
    return {
        "id": task_id,
        "why": printable(task.why),
        "on": api_host.name if api_host else "",
        "command": printable(" | ".join(commands)),
        "when": task.when,
    }
