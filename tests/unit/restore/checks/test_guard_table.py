"""Every operation has every guard, or ``empty_cells.yaml`` says why not.

A cell is filled if the operation lists the check before its changes, and the check looks at something for one of the
operation's plans. ``python -m tests.unit.restore.checks.test_guard_table`` prints the table.
"""

from functools import cache
from pathlib import Path

import yaml

from runbook.control_plane.checks.surveyed import Surveyed
from runbook.operate.registry import procedure_for_plan
from runbook.plan.check import Check, CheckStep, plan_hosts
from runbook.plan.plan import Plan
from runbook.plan.step import Phase, RunInputs, Target
from runbook.restore.fresh_hosts.procedure import ON_FRESH_HOSTS
from tests.support.guard_table import GROUPS, OPERATIONS, RESTORES, _repair_plans
from tests.support.healthy_cluster import PLAN


def _guards(plan: Plan, operation: str) -> list[Check]:
    procedure = ON_FRESH_HOSTS if operation == "newMachines" else procedure_for_plan(plan)
    steps = procedure.rollback_steps if operation == "rollback" else procedure.steps
    return [
        check for step in steps if isinstance(step, CheckStep) and step.phase is Phase.PREPARE for check in step.checks
    ]


def _looks(check: Check, plan: Plan) -> bool:
    if type(check).host_commands is Check.host_commands and not isinstance(
        check, Surveyed
    ):  # it concerns this machine, whatever the verb is
        return True
    return check.applies(plan) and any(
        check.all_host_commands(Target(plan, RunInputs(), place)) for place in plan_hosts(plan)
    )


@cache
def filled() -> dict[str, set[str]]:
    """Return each guard with its operations. All repairs share one list, so there each check chooses by the verb."""
    cells = [(check, operation) for operation in RESTORES for check in _guards(PLAN, operation)]
    for verb in GROUPS["repairs"]:
        cells += [(check, verb) for plan in _repair_plans(verb) for check in _guards(plan, verb) if _looks(check, plan)]
    return {check.id(): {operation for c, operation in cells if c.id() == check.id()} for check, _ in cells}


def test_every_guard_that_an_operation_lacks_has_exactly_one_recorded_reason() -> None:
    explained = [
        (check, operation)
        for checks, reasons in yaml.safe_load(Path(__file__).with_name("empty_cells.yaml").read_text()).items()
        for check in checks.split()
        for words, reason in reasons.items()
        for word in words.split()
        for operation in GROUPS.get(word, (word,))
        if reason
    ]
    empty = {(check, operation) for check, has in filled().items() for operation in OPERATIONS if operation not in has}
    assert sorted(empty - {*explained}) == [], "give the operation this check, or a reason in empty_cells.yaml"
    assert sorted({*explained} - empty) == [], "remove these reasons from empty_cells.yaml"
    assert len(explained) == len(empty), "a cell has two reasons"


if __name__ == "__main__":
    for name, has in filled().items():
        print(
            f"{name:22}", *(operation if operation in has else "-".center(len(operation)) for operation in OPERATIONS)
        )
