"""Compare the loss that the responder agreed to with the loss that is counted under the lock."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from runbook.checks.preflight.data_loss import WhatIsLost
from runbook.guidance.findings import in_the_way
from runbook.model.finding import Finding


@dataclass
class Agreed:
    """``shown`` are the findings at the prompt. ``worse``: only a worse loss has stopped the run."""

    shown: Sequence[Finding]
    any_loss: bool = False
    worse: bool = False

    def review(self, found: Sequence[Finding]) -> Sequence[Finding]:
        """Return a finding that blocks if the loss is worse now."""
        if self.any_loss or in_the_way(found) or not _worse(_counts(self.shown), _counts(found)):
            return ()
        self.worse = True
        saw = "you may lose more than the summary showed"
        return [WhatIsLost().blocks("", saw, "start the run again, and read the new summary")]


def _counts(findings: Sequence[Finding]) -> list[int] | None:
    """Return the objects created, changed and deleted, without Leases and events; None if they were not counted."""
    data = next((f.data for f in findings if f.check == WhatIsLost.id() and "created" in f.data), None)
    return [data.get(what, 0) for what in ("created", "changed", "deleted")] if data else None


def _worse(before: Sequence[int] | None, now: Sequence[int] | None) -> bool:
    """Return True if a count has grown, can no longer be made, or shows a loss for the first time."""
    if now is None:
        return before is not None
    if before is None:
        return any(now)
    return any(new > old for old, new in zip(before, now, strict=True))
