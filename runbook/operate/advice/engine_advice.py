"""The advice that is handed to the engine."""

from collections.abc import Sequence

from runbook.base.errors import ClosingSentences
from runbook.operate.advice import explanation, foreign_lock, next_steps, repairs, run_commands
from runbook.operate.advice.findings import blocking_groups, format_refusal
from runbook.plan.finding import Finding


class EngineAdvice:
    """Implements :class:`runbook.engine.advice.Advice`."""

    describe_run = staticmethod(next_steps.describe_situation)
    describe_refused_rollback = staticmethod(next_steps.describe_refused_rollback)
    describe_missing_directory = staticmethod(next_steps.describe_missing_run_dir)
    rollback_command = staticmethod(run_commands.rollback_command)
    alternatives_to_rollback = staticmethod(repairs.refused_undo_advice)
    foreign_lock_error = staticmethod(foreign_lock.host_locked_error)

    def describe_takeover(self, run_id: str, adopt_command: str) -> ClosingSentences:
        """Return the sentences if another machine has the run."""
        return {
            "facts": "this machine can no longer change anything for this run",
            "meaning": explanation.SUPERSEDED,
            "next": run_commands.superseded_advice(adopt_command, run_id),
        }

    def describe_blocking_findings(self, findings: Sequence[Finding]) -> list[str]:
        """Return one line for each finding that blocks."""
        return [group.text for group in blocking_groups(findings)]

    def format_refusal(self, headline: str, findings: Sequence[Finding]) -> str:
        """Return a message with the findings that block."""
        return format_refusal(headline, blocking_groups(findings))
