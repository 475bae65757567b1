"""The procedure of an undelete or a revert."""

from collections.abc import Sequence
from itertools import groupby

from runbook.plan.check import CheckList
from runbook.plan.procedure import Procedure
from runbook.plan.repair import Repair
from runbook.plan.step import Step
from runbook.repair.frame import assemble_procedure
from runbook.repair.steps.base import RepairGroup
from runbook.restore.steps.prepare import CheckEverything
from runbook.restore.steps.verify import VerifyCluster
from runbook.revert.steps import build_steps
lazy from runbook.revert.check_lists import UNDELETE, UNDELETED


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


def build_procedure(entries: Sequence[Repair], nodes: Sequence[str]) -> Procedure:
    """Return the procedure of these entries. Neighbours with the same verb share their steps."""
    steps: list[Step] = []
    for _, neighbours in groupby(enumerate(entries), lambda entry: type(entry[1])):
        steps += build_steps(RepairGroup(list(neighbours), entries, nodes))
    return assemble_procedure(CheckUndelete(), steps, VerifyUndelete())
