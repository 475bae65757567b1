"""The finding by which a check reports a hazard."""

from collections.abc import Mapping, Sequence
from typing import Any

from runbook.plan.check import Check
from runbook.plan.finding import Finding
from runbook.snapshots.comparison.hazards import ABOUT, Hazard
from runbook.snapshots.comparison.summary import MAX_NAMES, format_names


def warn_of_hazard(check: Check, hazard: Hazard, names: Sequence[str], count: int = 0) -> Finding:
    """Return the warning that screens show as the hazard's row and task. ``count`` includes unnamed objects."""
    objects: Mapping[str, Any] = {"count": count or len(names), "names": list(names[:MAX_NAMES])}
    saw = f"{hazard.label}: {hazard.row.format(format_names(objects))}"
    return check.warns("", saw, hazard.advice, {ABOUT: hazard.id, **objects})
