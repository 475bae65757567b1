"""What the flow hands to each form of the preview."""

from dataclasses import dataclass

from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.step import RunInputs


@dataclass(frozen=True)
class PreviewedRun:
    """A run that has not begun, and the digest that approves it."""

    plan: Plan
    inputs: RunInputs
    procedure: Procedure
    digest: str
