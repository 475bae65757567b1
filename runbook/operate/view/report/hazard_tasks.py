"""The work by hand for the hazards of the data that now serves."""

from collections.abc import Mapping
from dataclasses import replace

from runbook.base.text import printable
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.view.preview.follow_up import format_kubectl_command
from runbook.operate.view.report.data_loss import SINCE_SNAPSHOT, correct_for_edits, find_run_loss
from runbook.plan.step import Target
from runbook.snapshots.comparison.amount import Uncounted
from runbook.snapshots.comparison.count import LossCount
from runbook.snapshots.comparison.hazards import HAZARDS, Hazard, parse_hazards

MAX_NAMES = 8


def list_tasks(history: RunHistory, api_host: Target | None) -> list[dict[str, str]]:
    """Return a task for each hazard, the gravest first. Without ``api_host``, the tasks have no commands."""
    count = _find_newest_count(history)
    if count is None:
        return []
    tasks = []
    for hazard in reversed(HAZARDS.values()):
        objects = count.hazards.get(hazard.id)
        if objects and hazard.task:
            why = hazard.task.format(printable(objects.format_names(MAX_NAMES)))
            tasks.append({"id": hazard.id, "why": why, **_place_command(hazard, api_host), "when": ""})
        elif hazard.task_if_unknown and isinstance(count.amount, Uncounted):
            tasks.append({"id": hazard.id, "why": hazard.task_if_unknown, "on": "", "command": "", "when": ""})
    return tasks


def _find_newest_count(history: RunHistory) -> LossCount | None:
    """Return the comparison of the data that now serves with the data that it has replaced; None if there is none."""
    discarded = history.set_aside_writes
    lost = find_run_loss(history)
    if not (discarded and discarded.is_compared_with_served):
        if lost.what == SINCE_SNAPSHOT:
            return lost.count
        return correct_for_edits(LossCount(), history) if history.edits.doubts else None
    discarded = correct_for_edits(discarded, history)
    began = history.before_generation.lines[-1]["seq"]
    checked = (result.data for result in history.check_results if result.seq > began)
    return replace(discarded, hazards={**discarded.hazards, **parse_hazards(checked)})


def _place_command(hazard: Hazard, api_host: Target | None) -> Mapping[str, str]:
    if not (hazard.kubectl and api_host):
        return {"on": "", "command": ""}
    return {"on": api_host.name, "command": format_kubectl_command(api_host, *hazard.kubectl)}
