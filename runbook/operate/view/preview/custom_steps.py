"""A plan's custom steps in the preview, and above the confirmation prompt."""

from collections.abc import Collection

from runbook.base.layout import Screen
from runbook.base.text import clipped, duration, printable
from runbook.operate.view.preview.summary_rows import SummaryRow, format_rows
from runbook.plan.custom_step import list_custom_steps
from runbook.plan.plan import Plan

BRIEF_LENGTH = 80
"""Characters of a step's text in the short preview."""


def format_briefly(plan: Plan) -> list[str]:
    """Return one line for each step, so that the short preview stays a page."""
    lines = []
    for step in list_custom_steps(plan.steps):
        entry = step.find_definition(plan.steps)
        undo = f"  (undo: {_shorten(entry.undo)})" if entry.undo else ""
        text = f"$ {_shorten(entry.run)}{undo}" if entry.run else f"a pause: {_shorten(entry.pause)}"
        lines.append(f"  {entry.name}, {entry.at}: {text}")
    heading = "The plan's custom steps are shell commands or pauses; --commands shows them in full:"
    return ["", heading, *lines] if lines else []


def _shorten(text: str) -> str:
    return clipped(printable(" / ".join(text.strip().splitlines())), BRIEF_LENGTH)


def format_definitions(plan: Plan) -> list[str]:
    """Return each step with its text, in the order of the run. No line is wrapped: they are shell text."""
    lines = []
    for step in list_custom_steps(plan.steps):
        entry = step.find_definition(plan.steps)
        facts = [entry.at]
        if entry.run:
            limit = duration(entry.timeout or plan.timeouts.command)
            facts += [f"on {entry.on}", f"at most {limit}", f"a failure {entry.on_failure}s"]
        lines.append(f"  {entry.name} ({', '.join(facts)})")
        for key, text in (("run:", entry.run), ("undo:", entry.undo), ("pause:", entry.pause)):
            for number, line in enumerate(text.expandtabs().splitlines()):
                lines.append(f"    {'' if number else key:7}{line}")
    if not lines:
        return []
    heading = "The plan's custom steps are shell commands, which run unchanged:"
    return ["", heading, *lines, "  The digest covers these texts, but not the files that they call."]


def format_announcement(plan: Plan, pause_at: Collection[str], skip: Collection[str], screen: Screen) -> str:
    """Return the lines that name the steps of this run by point, before its prompt; "" if it has none."""
    by_point: dict[str, list[str]] = {}
    for step in list_custom_steps(plan.steps, pause_at):
        name = step.name
        if not step.is_in_plan:
            name = "a pause"
        elif name in skip:
            name += " (skipped)"
        elif step.is_pause:
            name += " (a pause)"
        by_point.setdefault(step.at, []).append(name)
    texts = (f"at {point}: {', '.join(names)}" for point, names in by_point.items())
    return "".join(f"{line}\n" for line in format_rows(screen, (SummaryRow("Your steps", text) for text in texts)))
