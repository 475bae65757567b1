"""What the engine needs to word an error. It is handed in, because good advice knows the checks and the steps."""

from collections.abc import Mapping, Sequence
from typing import Protocol

from runbook.base.errors import ClosingSentences, HostLocked, NextStep
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.finding import Finding
from runbook.plan.reason import Reason
from runbook.plan.states import HostAnswers
from runbook.plan.step import Target
from runbook.plan.transport import Hosts


class Advice(Protocol):
    """The texts and commands with which the engine's errors end."""

    def describe_run(self, history: RunHistory, run_id: str, answers: HostAnswers) -> ClosingSentences:
        """Return the sentences for the run's state. The answers are not journalled yet."""

    def describe_refused_rollback(
        self,
        history: RunHistory,
        members: Sequence[Target],
        answers: HostAnswers,
        without_old_data: Sequence[str] = (),
        /,
    ) -> ClosingSentences:
        """Return the sentences if a rollback may not start."""

    def describe_missing_directory(self, history: RunHistory, run_id: str, hosts: Sequence[str]) -> ClosingSentences:
        """Return the sentences if these hosts have lost the run's directory, but have other traces of the run."""

    def describe_takeover(self, run_id: str, adopt_command: str) -> ClosingSentences:
        """Return the sentences if another machine has the run. ``adopt_command`` is the command that takes it back."""

    def rollback_command(self, history: RunHistory, run_id: str) -> NextStep:
        """Return the command that rolls the run back from this state."""

    def alternatives_to_rollback(self, history: RunHistory, run_id: str) -> tuple[NextStep, ...]:
        """Return the next steps if a step's guard refuses the rollback."""

    def describe_blocking_findings(self, findings: Sequence[Finding]) -> list[str]:
        """Return one line for each finding that blocks. Equal findings are merged."""

    def format_refusal(self, headline: str, findings: Sequence[Finding]) -> str:
        """Return a message that begins with ``headline``, and has the findings that block, with their remedies."""

    def foreign_lock_error(
        self,
        hosts: Hosts,
        nodes: Sequence[Target],
        foreign_locks: Mapping[str, Reason],
        /,
        *,
        facts: str,
        again: str = "",
    ) -> HostLocked:
        """Return the error for hosts that another run has locked. ``facts`` and ``again`` are its closing lines."""
