"""Look at an error without reading its sentences."""

from runbook.base.errors import LABELS, NextStep, RunbookError


def advice(error: RunbookError) -> tuple[str, list[str]]:
    """Return the reference and the next commands. Fail if a sentence is missing, or if no command is explained."""
    assert all((error.message, error.facts, error.meaning, any(step.note for step in error.next)))
    assert "None" not in str(error)
    return error.reference, [step.command for step in error.next]


def next_steps(output: str) -> list[NextStep]:
    """Return the commands that an output says to type next, each with the note above it."""
    steps, note = [], []
    for line in filter(None, output.partition(f"{LABELS[-1]}\n")[2].splitlines()):
        if not line.startswith("  "):
            break
        if line.startswith("  # "):
            note.append(line.removeprefix("  # "))
        else:
            steps.append(NextStep(line.strip(), " ".join(note)))
            note = []
    return steps
