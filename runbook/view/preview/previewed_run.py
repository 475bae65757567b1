"""What the flow hands to each form of the preview."""

from dataclasses import dataclass

from runbook.model.plan import Plan
from runbook.model.procedure import Procedure
from runbook.model.step import RunInputs


@dataclass(frozen=True)
class PreviewedRun:
    """A run that has not begun, and the digest that approves it."""

    plan: Plan
    inputs: RunInputs
    procedure: Procedure
    digest: str
