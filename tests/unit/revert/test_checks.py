"""What the question says, and what the verification waits for."""

import json
from dataclasses import replace

import pytest

from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.plan.step import Result, RunInputs
from runbook.revert.checks.afterwards import UndeletedWork
from runbook.revert.checks.beforehand import LIVE_OBJECTS, LiveObjects, Undeletable
from runbook.revert.parcel import parcel
from runbook.revert.view.question import format_question
from tests.support import repair_plans
from tests.support.deleted_shop import BOOK, CLAIM, DONE, DYING, PLAN, SHOP, WEB, make_object, pack_parcel, volume
from tests.support.golden import golden


def judged(made, *live, plan=PLAN, unserved=""):
    items = [item for item in parcel.read_items(made) if item.id.kind != unserved]
    lines = [f"served\t{item.id.kind}\tthings\t{item.api_version}\ttrue" for item in items]
    lines += [f"whole\t{json.dumps(one)}" for one in live]
    results = (Result(0), Result(0, " ".join(item.api_version for item in items)))
    facts = {LIVE_OBJECTS.field: {plan.node("m1"): LiveObjects(Result(0, "\n".join(lines)), {})}}
    return list(
        Undeletable().judge(replace(plan, deleted_objects=made), RunInputs(), SurveyAnswers({"m1": results}, facts))
    )


def test_the_undelete_prompt_has_the_recorded_wording():
    made = pack_parcel(
        SHOP,
        WEB,
        BOOK,
        CLAIM,
        DONE,
        volume("Delete"),
        make_object("Job", "import"),
        make_object("Pod", "a", owner=make_object("ReplicaSet", "web")),
    )
    held = make_object("Book", "main", {**DYING, "finalizers": ["example.com/drop"]})
    golden(
        format_question(
            replace(PLAN, deleted_objects=made),
            RunInputs(),
            judged(made, make_object("Namespace", "shop", DYING), held),
        )
    )


@pytest.mark.parametrize(("live", "unserved"), [([], ""), ([SHOP], "Book.example.com")])
def test_a_missing_namespace_or_definition_blocks_unless_the_plan_is_partial(live, unserved):
    for plan, blocks in ((PLAN, True), (repair_plans.plan("undelete: book/shop/main, partial: true"), False)):
        found = judged(pack_parcel(BOOK), *live, plan=plan, unserved=unserved)
        assert any(one.severity == "blocks" for one in found) == blocks


@pytest.mark.parametrize(
    ("had", "wants", "has", "severity"), [(2, 2, 1, "blocks"), (2, 2, 2, "ok"), (1, 2, 1, "ok"), (3, 1, 1, "ok")]
)
def test_a_workload_must_be_as_available_as_it_was(had, wants, has, severity):
    (item,) = parcel.read_items(pack_parcel({**WEB, "status": {"availableReplicas": had}}))
    now = {**WEB, "spec": {"replicas": wants}, "status": {"observedGeneration": 1, "availableReplicas": has}}
    said = f"item\t{json.dumps(vars(item))}\ncreated\t{item.script_name}\t{item.uid}\nwhole\t{json.dumps(now)}\n"
    assert [one.severity for one in UndeletedWork().judge(PLAN, RunInputs(), {"m1": (Result(0, said),)})] == [severity]
