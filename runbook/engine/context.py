"""What all parts of the engine share, and what never changes while it runs."""

from collections.abc import Collection
from dataclasses import dataclass
from functools import cached_property

from runbook.base.clock import Clock
from runbook.base.errors import ClosingSentences
from runbook.engine.advice import Advice
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.live_history import LiveHistory
from runbook.engine.runs.replicas import HostCopies
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.procedure import Procedure
from runbook.plan.states import HostAnswers
from runbook.plan.transport import RunHosts


@dataclass(frozen=True)
class RunContext:
    """One run with its journal and its hosts. This process has locked the journal."""

    run_id: str
    procedure: Procedure
    hosts: RunHosts
    journal: Journal
    copies: HostCopies
    """The hosts' copies of the journal."""
    clock: Clock
    advice: Advice
    excluded_nodes: Collection[str] = ()
    """Absent nodes that are not asked to catch up, because the responder has just excluded them."""

    @property
    def history(self) -> RunHistory:
        """The run's current state, replayed from the journal."""
        return self._live_history.after(self.journal.lines)

    @cached_property
    def _live_history(self) -> LiveHistory:
        return LiveHistory(self.procedure.effects)

    def describe_situation(self, answers: HostAnswers | None = None) -> ClosingSentences:
        """Return the closing sentences of an error, from the run's state and the hosts' latest answers."""
        return self.advice.describe_run(self.history, self.run_id, answers or {})
