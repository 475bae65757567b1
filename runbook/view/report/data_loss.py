"""What was lost by a run: changes since the snapshot, or changes that a rollback discarded."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.model.generation import OLD
from runbook.model.states import FINISHED
from runbook.runs.run_state import RECOVERED
from runbook.view.report import newest_findings

if TYPE_CHECKING:
    from runbook.runs.journal import Line
    from runbook.runs.run_state import Replay

SINCE_SNAPSHOT, SINCE_RESTORE, NOTHING, OPEN = "since-snapshot", "since-restore", "nothing", "open"
"""What is lost: all changes after the snapshot, all changes to the restored cluster, nothing; or not decided yet."""


def lost(lines: Sequence[Line], past: Replay) -> dict[str, Any]:
    """Return what was lost, with the figures of the check that compared the snapshot with the running cluster.

    ``created``, ``changed`` and ``deleted`` count objects since the snapshot, None if they were not counted. ``taken``
    is the snapshot's time, ``at`` that of the check. ``from`` and ``to`` are the time in which the discarded changes
    were made. Times are RFC 3339, "" if unknown. ``saw`` has the findings of the check. ``revision`` is
    there only if the snapshot was built from a log.
    """
    seen = [line for line in newest_findings.newest(lines) if line.get("check") == WhatIsLost.id()]
    newest = [line for line in seen if line["epoch"] == seen[-1]["epoch"]]
    figures: dict[str, Any] = next((line["data"] for line in newest if isinstance(line.get("data"), dict)), {})
    counts = {name: figures.get(name) for name in ("created", "changed", "deleted")}
    what = _what(past)
    start, end = _served(past) if what == SINCE_RESTORE else ("", "")
    return {
        "what": what,
        "at": newest[0]["at"] if newest else "",
        "taken": str(figures.get("taken", "")),
        **{name: count if isinstance(count, int) else None for name, count in counts.items()},
        "at_least": bool(figures.get("at_least")),
        **({"revision": past.header[RECOVERED].get("revision")} if RECOVERED in past.header else {}),
        "from": start,
        "to": end,
        "saw": list(dict.fromkeys(str(line.get("saw", "")) for line in newest)),
    }


def _what(past: Replay) -> str:
    if past.state == "rolled-back" and not past.back.number:
        return SINCE_RESTORE if past.discarded_on else NOTHING
    swapped = past.steps.get(past.roles.swap) in FINISHED
    if past.outdated or not (swapped and past.served):
        return OPEN
    return SINCE_RESTORE if past.back.to == OLD else SINCE_SNAPSHOT


def _served(past: Replay) -> tuple[str, str]:
    """Return when the discarded data served: from the end of the last outage but one to the start of the last."""
    if len(past.outages) < 2 or not past.outages[-2][1]:
        return "", ""
    return past.outages[-2][1].isoformat(), past.outages[-1][0].isoformat()
