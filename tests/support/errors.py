"""Look at an error without reading its sentences."""

from __future__ import annotations

from runbook.base.errors import RunbookError


def advice(error: RunbookError) -> tuple[str, list[str]]:
    """Return the reference and the next commands. Fail if a sentence is missing, or if no command is explained."""
    assert all((error.message, error.true, error.means, any(step.note for step in error.next)))
    assert "None" not in str(error)
    return error.reference, [step.command for step in error.next]
