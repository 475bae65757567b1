"""The findings in a journal that still count."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from runbook.model.events import Event
from runbook.model.states import StepState

if TYPE_CHECKING:
    from runbook.runs.journal import Line


def newest(lines: Sequence[Line]) -> list[Line]:
    """Return the ``finding`` lines. A step or a single check that runs again replaces only its own findings."""
    found: dict[tuple[str, str], list[Line]] = {}
    fresh: dict[tuple[str, str], list[Line]] = {}
    for line in lines:
        if line["event"] == Event.STEP:
            found, fresh = found | fresh, {}
            if line["to"] == StepState.ACTING and "joining" not in line:
                found = {key: kept for key, kept in found.items() if key[0] != line["step"]}
        elif line["event"] == Event.FINDING:
            fresh.setdefault((str(line.get("step")), str(line.get("check"))), []).append(line)
    return [line for kept in (found | fresh).values() for line in kept]
