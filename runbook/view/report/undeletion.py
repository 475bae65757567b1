"""What the journal of an undelete says about its objects."""

from __future__ import annotations

from runbook.checks.undelete.afterwards import NOT_BACK
from runbook.model.finding import Finding
from runbook.runs.run_state import RunState
from runbook.undelete.parcel import MEANWHILE, OTHER_CLUSTER, TWICE

ENDED = ("complete", "unverified")
_DOUBTS = (OTHER_CLUSTER, TWICE, MEANWHILE)


def shortfalls(past: RunState) -> list[Finding]:
    """Return the findings that name objects which are missing or differ, once the run has ended."""
    return [one for one in past.findings if one.data.get(NOT_BACK)] if past.state in ENDED else []


def doubts(past: RunState) -> list[Finding]:
    """Return the warnings that the objects may be the wrong ones. With ``--yes``, nobody has read them."""
    found = past.findings if past.state in ENDED else []
    return list({one.saw: one for one in found if one.do and one.data.get("about") in _DOUBTS}.values())
