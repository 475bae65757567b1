"""The generated pages of ``docs/``: ``python -m tools.docs`` writes them, and tests compare them with the program.

The IDs and the plan keys have a page each. The commands, events, steps and states are parts of a page, between markers.
"""

from collections.abc import Callable
from pathlib import Path

from runbook.engine.lifecycle import RUN_TRANSITIONS, STEP_TRANSITIONS, Transition
from runbook.operate import registry
from runbook.plan.run_status import Trigger
from runbook.restore.steps.protect import with_edit_steps
from tools import command_reference, event_reference, id_reference, man_page, plan_reference


def steps() -> str:
    """The steps of a restore, from their classes."""
    procedure = with_edit_steps(registry.RESTORE)
    lines = ["| phase | step | undo | ID |", "|---|---|---|---|"]
    lines += [f"| {s.phase.name.lower()} | {s.title()} | {s.undo_short or '–'} | `{s.id()}` |" for s in procedure.steps]
    lines += ["", "A rollback after the API servers have started uses most of these steps again, and also these:", ""]
    lines += [f"- {s.title()} (`{s.id()}`)." for s in procedure.rollback_steps if s not in procedure.steps]
    return "\n".join([*lines, ""])


def drawing() -> str:
    """Both state tables as Mermaid diagrams."""
    out = []
    for name, initial, rows in (("run", "planned", RUN_TRANSITIONS), ("step", "PENDING", STEP_TRANSITIONS)):
        out += [f"**The {name}**", "", "```mermaid", "stateDiagram-v2", f"    [*] --> {_id(initial)}"]
        out += [f"    {_id(r['source'])} --> {_id(r['dest'])}: {_label(r)}" for r in rows]
        out += ["```", ""]
    return "\n".join(out)


def _id(state: str) -> str:
    return state.replace("-", "_")


def _guard(row: Transition) -> str:
    return " and ".join(row["conditions"]).replace("_", " ")


def _label(row: Transition) -> str:
    guard = _guard(row)
    trigger = Trigger(row["trigger"]).name.lower().replace("_", " ")
    return f"{trigger} [{guard}]" if guard else trigger


def put_between(text: str, name: str, part: str) -> str:
    """Replace the text between the two markers of that name. Raises ValueError if a marker is missing."""
    first, last = f"<!-- {name}:begin -->", f"<!-- {name}:end -->"
    head, begin, rest = text.partition(first)
    _, end, tail = rest.partition(last)
    if not begin or not end:
        raise ValueError(f"the lines {first} and {last} are needed")
    return f"{head}{first}\n{part}\n{last}{tail}"


FOLDER = Path(__file__).parents[1] / "docs"
PAGES: dict[str, Callable[[], str]] = {
    "reference/ids.md": id_reference.page,
    "reference/plan-reference.md": plan_reference.page,
    "runbook.1": lambda: man_page.page(command_reference.ordered(), command_reference.summary),
}
PARTS = {
    "dev/architecture.md": ("lifecycle", drawing),
    "reference/commands.md": ("commands", command_reference.commands),
    "reference/programs.md": ("events", event_reference.describe_events),
    "how-it-works.md": ("steps", steps),
}


def written(name: str) -> str:
    """The text that a page should have now."""
    if name in PAGES:
        return PAGES[name]()
    marker, part = PARTS[name]
    return put_between((FOLDER / name).read_text(encoding="utf-8"), marker, part())


def main() -> None:
    """Write all pages."""
    for name in (*PAGES, *PARTS):
        (FOLDER / name).write_text(written(name), encoding="utf-8")


if __name__ == "__main__":
    main()
