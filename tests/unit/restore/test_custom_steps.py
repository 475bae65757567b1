"""Where a plan's custom steps stand in each kind of restore."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.base.errors import UsageError
from runbook.operate.custom_steps.step_options import StepOptions
from runbook.operate.planning.digest import with_digest
from runbook.operate.registry import procedure_for_plan
from runbook.operate.view.preview import summary
from runbook.plan.custom_step import STEP_POINTS, list_custom_steps
from runbook.plan.file.load import load
from runbook.plan.plan import RepairPlan, Timeouts
from runbook.plan.repairs import Restart
from runbook.plan.step import Phase, RunInputs, Target
from runbook.restore.custom_steps import with_custom_steps
from runbook.restore.fresh_hosts.procedure import ON_FRESH_HOSTS
from runbook.restore.moving.procedure import AT_NEW_ADDRESSES
from runbook.restore.procedure import PROCEDURE, WITH_UNITS

EXAMPLE = Path(__file__).parents[3] / "plans" / "gitops.yaml"


@pytest.mark.parametrize("restore", [PROCEDURE, WITH_UNITS, AT_NEW_ADDRESSES, ON_FRESH_HOSTS], ids=lambda p: p.name)
def test_each_restore_has_the_three_points(restore) -> None:
    procedure = with_custom_steps(restore, list_custom_steps((), STEP_POINTS))
    ids = [step.id() for step in procedure.steps]
    assert ids.index("Pause-1") == sum(step.phase is Phase.PREPARE for step in restore.steps)
    assert ids.index("StartApiServers") < ids.index("Pause-2") == ids.index("StartControllers") - 1
    assert ids[-2:] == ["VerifyCluster", "Pause-3"]
    assert procedure.rollback_steps == restore.rollback_steps


def test_a_repair_has_no_point_to_pause_at() -> None:
    repair = RepairPlan("prod", (), repair=(Restart("m1"),))
    with pytest.raises(UsageError) as raised:
        StepOptions(pause_at=("before-outage",)).require_usable(repair, has_approved_digest=False)
    assert raised.value.reference == "step-option"


def test_a_step_without_a_timeout_has_that_of_any_command() -> None:
    plan = replace(load(EXAMPLE), timeouts=Timeouts(command=7))
    node = Target(plan, RunInputs(), plan.nodes[0])
    for step_id, seconds in (("OwnStep-1", 7), ("OwnStep-2", 180)):
        step = procedure_for_plan(plan).step(step_id)
        (target,) = step.select_targets([node], [replace(node, host=plan.workers[0])])
        assert step.do(target)[-1].timeout == step.undo(target)[-1].timeout == seconds


@pytest.mark.parametrize(("step_id", "name"), [("OwnStep-1", "any"), ("OwnStep-2", "workers")])
def test_a_node_with_the_name_of_a_keyword_keeps_its_meaning(step_id: str, name: str) -> None:
    plan = load(EXAMPLE)
    plan = replace(plan, nodes=(plan.nodes[0], replace(plan.nodes[1], name=name)))
    nodes = [Target(plan, RunInputs(), node) for node in plan.nodes]
    assert procedure_for_plan(plan).step(step_id).select_targets(nodes, ()) == (nodes[1],)


def test_a_step_on_any_node_skips_a_node_without_an_api_server() -> None:
    plan = load(EXAMPLE)
    plan = replace(plan, nodes=(replace(plan.nodes[0], services=("etcd",)), *plan.nodes[1:]))
    nodes = [Target(plan, RunInputs(), node) for node in plan.nodes]
    assert procedure_for_plan(plan).step("OwnStep-1").select_targets(nodes, ()) == (nodes[1],)


def test_the_preview_of_the_example_is_one_page() -> None:
    plan = load(EXAMPLE)
    assert (
        len(summary.render(with_digest(plan, RunInputs(), procedure_for_plan(plan))).splitlines()) <= summary.PAGE_ROWS
    )
