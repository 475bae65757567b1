"""Actions as the journal records them: as text, with scripts by name and secrets masked."""

from __future__ import annotations

from runbook.base.shell import Script
from runbook.model.step import Action, Upload


def words(action: Action) -> str:
    """Return a command, or an upload's destination, as text for the journal. Scripts by name, secrets masked."""
    if isinstance(action, Upload):
        return f"upload {action.dest} sha256 {action.sha256}" if action.sha256 else f"upload {action.dest}"
    shown = [f"<{w.name if isinstance(w, Script) else 'script'}>" if "\n" in str(w) else str(w) for w in action.argv]
    return " ".join(shown)
