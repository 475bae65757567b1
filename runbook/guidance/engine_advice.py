"""The advice that is handed to the engine."""

from __future__ import annotations

from collections.abc import Sequence

from runbook.base.errors import Sentences
from runbook.guidance import explanation, foreign_lock, next_steps, repairs, run_commands
from runbook.guidance.findings import in_the_way, reason
from runbook.model.finding import Finding


class EngineAdvice:
    """Implements :class:`runbook.engine.advice.Advice`."""

    describe = staticmethod(next_steps.describe)
    not_back = staticmethod(next_steps.not_back)
    half_gone = staticmethod(next_steps.half_gone)
    rollback_command = staticmethod(run_commands.back)
    instead_of_undo = staticmethod(repairs.instead_of_undo)
    without_finish = staticmethod(run_commands.without_finish)
    locked_by_another = staticmethod(foreign_lock.by_another)

    def taken_over(self, run: str, adopt: str) -> Sentences:
        """Return the sentences if another machine has the run."""
        return {
            "true": "this machine can no longer change anything for this run",
            "means": explanation.SUPERSEDED,
            "next": run_commands.superseded(adopt, run),
        }

    def obstacles(self, findings: Sequence[Finding]) -> list[str]:
        """Return one line for each finding that blocks."""
        return [group.said for group in in_the_way(findings)]

    def refusal(self, what: str, findings: Sequence[Finding]) -> str:
        """Return a message with the findings that block."""
        return reason(what, in_the_way(findings))
