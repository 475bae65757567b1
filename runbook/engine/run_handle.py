"""The active run as an operation sees it. The operation may read all of it, but fires no transition."""

from collections.abc import Sequence
from typing import Protocol

from runbook.base.clock import Clock
from runbook.base.errors import ClosingSentences
from runbook.engine.executor import Executor
from runbook.engine.runs.journal import Journal
from runbook.engine.runs.replicas import HostCopies
from runbook.engine.runs.run_history import RunHistory
from runbook.plan.generation import Generation
from runbook.plan.plan import Plan, Snapshot
from runbook.plan.procedure import Procedure
from runbook.plan.run_status import RunStatus
from runbook.plan.states import HostAnswers, StepState
from runbook.plan.step import RunInputs, Step
from runbook.plan.transport import RunHosts


class StepProgress(Protocol):
    """How far one step is."""

    @property
    def step(self) -> Step: ...
    @property
    def state(self) -> StepState: ...


class RunHandle(Protocol):
    """Implemented and documented by :class:`runbook.engine.active_run.ActiveRun`."""

    @property
    def approved_plan(self) -> Plan: ...
    @property
    def plan(self) -> Plan: ...
    @property
    def inputs(self) -> RunInputs: ...
    @property
    def generation(self) -> Generation: ...
    @property
    def status(self) -> RunStatus: ...
    @property
    def history(self) -> RunHistory: ...
    @property
    def steps(self) -> Sequence[StepProgress]: ...
    @property
    def has_begun_locking(self) -> bool: ...
    @property
    def procedure(self) -> Procedure: ...
    @property
    def executor(self) -> Executor: ...
    @property
    def hosts(self) -> RunHosts: ...
    @property
    def journal(self) -> Journal: ...
    @property
    def copies(self) -> HostCopies: ...
    @property
    def clock(self) -> Clock: ...

    def rebind(
        self, *, approved_plan: Plan | None = None, sha256: str | None = None, staged_snapshot: Snapshot | None = None
    ) -> None: ...
    def halt(self, reason: str, message: str) -> None: ...
    def describe_situation(self, answers: HostAnswers | None = None) -> ClosingSentences: ...
