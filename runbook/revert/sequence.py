"""The procedure of an undelete or a revert."""

from collections.abc import Sequence

from runbook.plan.check import CheckList, CheckStep
from runbook.plan.plan import Plan
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.repairs import Revert
from runbook.plan.step import Phase, Step
from runbook.repair.frame import assemble_procedure
from runbook.repair.steps.base import RepairStep
from runbook.restore.steps.prepare import CheckEverything
from runbook.restore.steps.verify import VerifyCluster
from runbook.revert import steps
from runbook.revert.parcel.scopes import Purpose
from runbook.revert.removal_steps import DeleteNewGates, DeleteNewObjects
lazy from runbook.revert.check_lists import BEFORE_DELETION, UNDELETE, UNDELETED


class CheckUndelete(CheckEverything, id="CheckUndelete"):
    """Check that the API server can take the objects, before anything is changed."""

    @property
    def checks(self) -> CheckList:
        return UNDELETE


class VerifyUndelete(VerifyCluster, id="VerifyUndelete"):
    """Compare the objects with their source, wait until they work, and run the plan's own checks."""

    short_title = "Verify the objects"
    state_when_done = "the objects were verified"
    kept_data_text = ""

    @property
    def checks(self) -> CheckList:
        return UNDELETED


class VerifyBeforeDeletion(CheckStep, id="VerifyBeforeDeletion"):
    """Verify the reverted objects and their rollouts, before the objects that the change has created are deleted."""

    short_title = "Verify before deleting"
    phase = Phase.VERIFY
    state_when_done = "the last of the objects that the change has created are not deleted yet"

    @property
    def checks(self) -> CheckList:
        return BEFORE_DELETION

    def has_work(self, plan: Plan) -> bool:
        return steps.concerns_objects(plan, Purpose.NEW)


def build_procedure(entries: Sequence[Repair]) -> Procedure:
    """Return the procedure of these entries. They share all steps, because their objects may own each other."""
    first = entries[0]
    is_revert = isinstance(first, Revert)
    deletes_new = isinstance(first, Revert) and first.delete_new
    step_classes: Sequence[type[RepairStep]] = (
        steps.StageObjects,
        *([DeleteNewGates] if deletes_new else []),
        steps.RetainVolumes,
        steps.AwaitDeletion,
        steps.FreeVolumes,
        steps.CreateBase,
        steps.CompleteAccounts,
        *([steps.UpdateObjects] if is_revert else []),
        steps.CreateWorkloads,
        steps.LinkOwners,
        steps.RemindControllers,
        steps.RestoreManagers,
        steps.CreateLimits,
        *([steps.DeleteStuckPods] if is_revert else []),
    )
    all_steps: list[Step] = [step_class(0, first, first.required_hosts) for step_class in step_classes]
    if deletes_new:
        all_steps += [VerifyBeforeDeletion(), DeleteNewObjects(0, first, first.required_hosts)]
    return assemble_procedure(CheckUndelete(), all_steps, VerifyUndelete())
