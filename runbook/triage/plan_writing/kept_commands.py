"""The team's steps and checks in a plan with other nodes. One without its node is work by hand."""

from collections.abc import Sequence
from typing import Any

from runbook.base.redaction import redact
from runbook.plan.custom_step import WORKERS
from runbook.plan.file.value_formats import check_line
from runbook.plan.plan import Plan
from runbook.triage.plan_writing.draft import Draft

BY_HAND = "by hand"
"""The key of a draft's warnings about what it cannot keep."""

Values = dict[str, Any]


def place_commands(draft: Draft, plan: Plan, noun: str, entries: Sequence[Values]) -> list[Values]:
    """Return the steps or checks under the draft's names for their nodes, and warn of those that it cannot run."""
    new_names = _find_new_names(draft, plan)
    placed = []
    for entry in entries:
        place = entry.get("on", "")
        if place not in new_names:
            placed.append(entry)
        elif new_names[place]:
            placed.append(entry | {"on": new_names[place]})
        else:
            draft.warn(BY_HAND, _describe_work(noun, entry, plan))
    return placed


def _find_new_names(draft: Draft, plan: Plan) -> dict[str, str]:
    """Return the draft's name for each of the plan's nodes; "" for a place that it lacks."""
    nodes = draft.to_plan().nodes
    new_names = {} if draft.workers else {WORKERS: ""}
    for old in plan.nodes:
        same_hosts = [node.name for node in nodes if (node.host, node.ssh.port) == (old.host, old.ssh.port)]
        namesakes = [node.name for node in nodes if node.name == old.name]
        new_names[old.name] = next(iter(same_hosts or namesakes), "")
    return new_names


def _describe_work(noun: str, entry: Values, plan: Plan) -> str:
    moment = f"at {entry['at']}" if "at" in entry else "afterwards"
    left_out = f'the plan leaves out {entry["on"]}, and so your {noun} "{entry["name"]}"'
    undo = f"; after a rollback: {_quote_command(entry, 'undo', plan)}" if entry.get("undo") else ""
    return f"{left_out}; if it is still needed, do it by hand {moment}: {_quote_command(entry, 'run', plan)}{undo}"


def _quote_command(entry: Values, key: str, plan: Plan) -> str:
    """Return the command in backticks, or a pointer to its file if it cannot be shown as it is.

    A screen joins lines and spaces, and must show no secret.
    """
    text = entry[key].strip()
    is_plain_line = not check_line(text) and "  " not in text and "`" not in text
    return f"`{text}`" if is_plain_line and redact(text) == text else f"see its {key} in {plan.file}"
