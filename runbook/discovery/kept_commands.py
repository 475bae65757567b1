"""The team's steps and checks in a plan with other nodes. One without its node is work by hand, with a pause."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from runbook.base.redaction import redact
from runbook.discovery.draft import Draft
from runbook.model.own_step import AFTER_VERIFY, WORKERS
from runbook.model.plan import Plan
from runbook.planfile.formats import check_line, check_shell

BY_HAND = "by hand"
"""The key of a draft's warnings about what it cannot keep."""
_MAX_STEPS = 50
"""As in the schema."""

Values = dict[str, Any]


def place_commands(
    draft: Draft, plan: Plan, checks: Sequence[Values], steps: Sequence[Values]
) -> tuple[list[Values], list[Values]]:
    """Return the plan's checks and steps for the draft, and warn of those that it cannot run."""
    new_names = _find_new_names(draft, plan)
    placed_checks, left_out_checks, placed_steps = [], [], []
    for check in checks:
        if placed := _place(check, new_names):
            placed_checks.append(placed)
        else:
            left_out_checks.append(_describe_work("check", check, plan))
            draft.warn(BY_HAND, left_out_checks[-1])
    for step in steps:
        if placed := _place(step, new_names):
            placed_steps.append(placed)
        else:
            work = _describe_work("step", step, plan)
            draft.warn(BY_HAND, work)
            point = AFTER_VERIFY if step.get("onFailure") == "warn" else step["at"]  # it may not prolong the outage
            placed_steps.append({"name": step["name"], "at": point, "pause": work})
    if left_out_checks and len(placed_steps) < _MAX_STEPS:
        name = _find_free_name("checks by hand", placed_steps)
        message = "\n".join(left_out_checks)
        if check_shell(message):
            message = "the plan leaves out the nodes of some checks; the warnings at its top name them"
        placed_steps.append({"name": name, "at": AFTER_VERIFY, "pause": message})
    return placed_checks, placed_steps


def _find_new_names(draft: Draft, plan: Plan) -> dict[str, str]:
    """Return the draft's name for each of the plan's nodes; "" for a place that it lacks."""
    nodes = draft.to_plan().nodes
    new_names = {} if draft.workers else {WORKERS: ""}
    for old in plan.nodes:
        same_hosts = [node.name for node in nodes if (node.host, node.ssh.port) == (old.host, old.ssh.port)]
        namesakes = [node.name for node in nodes if node.name == old.name]
        new_names[old.name] = next(iter(same_hosts or namesakes), "")
    return new_names


def _place(entry: Values, new_names: dict[str, str]) -> Values | None:
    place = entry.get("on", "")
    if place not in new_names:
        return entry
    return entry | {"on": new_names[place]} if new_names[place] else None


def _describe_work(noun: str, entry: Values, plan: Plan) -> str:
    moment = f"at {entry['at']}" if "at" in entry else "afterwards"
    left_out = f'the plan leaves out {entry["on"]}, and so your {noun} "{entry["name"]}"'
    undo = f"; after a rollback: {_quote_command(entry, 'undo', plan)}" if entry.get("undo") else ""
    return f"{left_out}; if it is still needed, do it by hand {moment}: {_quote_command(entry, 'run', plan)}{undo}"


def _quote_command(entry: Values, key: str, plan: Plan) -> str:
    """A screen joins lines and spaces, and the report has a pause's message. So some commands stay in their file."""
    text = entry[key].strip()
    is_plain_line = not check_line(text) and "  " not in text and "`" not in text
    return f"`{text}`" if is_plain_line and redact(text) == text else f"see its {key} in {plan.file}"


def _find_free_name(name: str, steps: Sequence[Values]) -> str:
    taken = {step["name"] for step in steps}
    candidates = [name, *(f"{name} {number}" for number in range(2, len(steps) + 2))]
    return next(candidate for candidate in candidates if candidate not in taken)
