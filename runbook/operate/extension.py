"""The one interface through which the flow of a run reaches a repair, an undelete or a revert."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from runbook.engine.runs.run_history import RunHistory
from runbook.plan.finding import Finding
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.step import RunInputs
from runbook.plan.transport import Hosts


@dataclass(frozen=True)
class Wording:
    """The words in which screens, reports and notifications speak of an operation other than a restore."""

    purpose: str
    doing: str
    done: str
    """For example "repair etcd", "repairing" and "repaired"."""
    while_preparing: str
    while_verifying: str
    """For the headings of those phases in a preview."""
    success: str
    undone: str
    """For the notifications about a complete run, and about one that was rolled back."""


class Extension:
    """The moments at which the flow asks the plan's operation, in their order. A restore adds nothing to any."""

    reads_source_first = False
    """The plan is complete only when its source has been read."""
    has_brief_progress = False
    """On a terminal, only problems and slow steps leave lines behind."""

    def complete_plan(self, plan: Plan, *, is_dry_run: bool = False) -> Plan:
        """Return the plan with what has to be read before the checks. Raises Refused."""
        return plan

    def hash_content(self, plan: Plan) -> str:
        """Return a SHA-256 of what ``complete_plan`` has read, for the digest; "" if it has read nothing."""
        return ""

    def format_changes(self, plan: Plan) -> list[str]:
        """Return the lines in which the dry run shows all that a completed plan changes."""
        return []

    def format_dry_run(self, plan: Plan, inputs: RunInputs, findings: Sequence[Finding], verdict: str) -> list[str]:
        """Return the end of a dry run that has passed, with this last sentence; nothing for the usual one."""
        return []

    def format_question(self, plan: Plan, inputs: RunInputs, findings: Sequence[Finding]) -> str:
        """Return the text above the confirmation prompt; "" for the usual one."""
        return ""

    def end_without_run(self, plan: Plan, findings: Sequence[Finding]) -> str:
        """If the first checks have found nothing to do, clean up and return the result. Otherwise return ""."""
        return ""

    def complete_plan_for_resume(self, plan: Plan, history: RunHistory) -> Plan:
        """Return the plan with what has to be read again for the remaining steps. Raises Halted."""
        return plan

    def record_outcome(self, plan: Plan, history: RunHistory) -> None:
        """Note how `run`, `resume` or `rollback` has left the run."""

    def list_tasks(self, history: RunHistory) -> list[dict[str, str]]:
        """Return the work by hand that only this operation leaves."""
        return []

    def state_result(self, history: RunHistory) -> str:
        """Return the sentence with which the result begins; "" if the run's state says enough."""
        return ""

    def format_remainder(self, history: RunHistory) -> list[str]:
        """Return the last lines of the result, about what is still wrong or in doubt."""
        return []

    def describe_work(self, history: RunHistory) -> str:
        """Say in one line which Kubernetes objects the run has changed; "" if it is about none."""
        return ""

    def list_objects(self, history: RunHistory) -> list[dict[str, str]]:
        """Return the ``name`` and the ``outcome`` of each Kubernetes object of the run, for its report."""
        return []

    def prepare_finish(self, plan: Plan, inputs: RunInputs, history: RunHistory, hosts: Hosts) -> None:
        """Read from the hosts what is still needed, before `finish` removes the run's files."""

    def release_copies(self, plan: Plan, history: RunHistory) -> Iterable[str]:
        """Remove this machine's copies that the closed run no longer needs, and say what has become of each."""
        return ()


class RepairExtension(Extension, ABC):
    """An operation whose plan has ``spec.repair``. It builds its own procedure from those entries."""

    @abstractmethod
    def choose_wording(self, entries: Sequence[Repair]) -> Wording:
        """Return the words for a plan with these entries."""

    @abstractmethod
    def build_procedure(self, entries: Sequence[Repair], nodes: Sequence[str], *, stacked: bool) -> Procedure:
        """Return the procedure of a new run. ``nodes`` are those that take part."""

    @abstractmethod
    def adapt_to_run(self, procedure: Procedure, header: Mapping[str, Any]) -> Procedure:
        """Return the procedure with the steps that the run with this first line of its journal has begun with."""
