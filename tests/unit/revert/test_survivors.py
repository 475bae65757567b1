"""What an undelete does for objects that were never deleted: a volume's claim, and a webhook in its way."""

import json
import shlex

import pytest

from runbook.plan.finding import TASK
from runbook.plan.states import judge_answer
from runbook.plan.step import RunInputs
from runbook.revert.apply import cluster_objects, work
from runbook.revert.parcel import parcel
from runbook.revert.steps import AwaitDeletion
from tests.support.deleted_shop import SHOP, make_object, terminating

CLAIM = make_object("PersistentVolumeClaim", "logs", spec={"volumeName": "disk"}, status={"phase": "Lost"})
RESERVATION = {"namespace": "shop", "name": "logs", "uid": CLAIM["metadata"]["uid"]}
VOLUME = make_object(
    "PersistentVolume", "disk", spec={"claimRef": RESERVATION, "persistentVolumeReclaimPolicy": "Delete"}
)


def list_patches(world, find_changes):
    live = cluster_objects.parse_objects("\n".join(f"whole\t{json.dumps(body)}" for body in world.live.values()))
    live.items = parcel.read_items(world.plan.deleted_objects)
    return [json.loads(change.line.split("\t")[1]) for change in find_changes(live)]


@pytest.fixture
def volume_is_back(world):
    world.put(SHOP, CLAIM, VOLUME)
    world.delete(VOLUME)
    world.undelete("pv/disk")
    return world


def test_a_volume_that_returns_gets_the_uid_of_its_surviving_claim(volume_is_back):
    assert list_patches(volume_is_back, work.link_changes) == [{"spec": {"claimRef": {"uid": RESERVATION["uid"]}}}]


def test_a_claim_that_stays_lost_fails_the_verification(volume_is_back):
    (failure,) = (finding for finding in volume_is_back.findings if finding.is_blocking)
    assert "persistentvolumeclaim/shop/logs" in failure.saw


def test_a_volume_is_not_bound_to_a_claim_that_has_another_volume(volume_is_back):
    volume_is_back.put({**CLAIM, "spec": {"volumeName": "other"}})
    assert list_patches(volume_is_back, work.link_changes) == []


def test_a_terminating_volume_gets_the_policy_retain_and_the_advice_keeps_its_claim(world):
    world.put(SHOP, CLAIM, VOLUME, terminating(VOLUME))
    advice = world.save("pv/disk")["finalizers"].do
    assert list_patches(world, work.retain_changes) == [{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}]
    assert "kubectl patch pv disk" in advice


@pytest.mark.parametrize(("claim", "is_final"), [(CLAIM, True), (terminating(CLAIM), False)])
def test_the_run_does_not_wait_for_a_terminating_volume_whose_claim_stays(world, claim, is_final):
    world.put(SHOP, claim, VOLUME, terminating(VOLUME))
    world.save("pv/disk")
    world.packed = world.plan.deleted_objects
    world.created = {}
    step = AwaitDeletion(0, world.plan.repair[0], ["m1"])
    (question,) = step.done(cluster_objects.host_of(world.plan, RunInputs())).questions
    answer = judge_answer(question, world.answer(question.command))
    assert not answer.is_yes
    assert answer.is_final == is_final


def apply_patch(configuration, command):
    """Change the configuration as the printed `kubectl patch` does."""
    words = shlex.split(command[command.index("kubectl") :])
    patch = json.loads(words[words.index("-p") + 1])
    configuration["webhooks"][0] |= patch["webhooks"][0]
    annotations = patch["metadata"]["annotations"]
    configuration["metadata"]["annotations"] = {name: value for name, value in annotations.items() if value}


@pytest.fixture
def guard(world):
    """A webhook without pods, which must admit the deleted namespace."""
    hook = {"name": "rules.example.com", "failurePolicy": "Fail", "rules": [{"resources": ["namespaces"]}]}
    hook["clientConfig"] = {"service": {"namespace": "shop", "name": "guard"}}
    configuration = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    configuration |= {"metadata": {"name": "rules", "uid": "rules"}, "webhooks": [hook]}
    world.put(SHOP, configuration)
    world.delete(SHOP)
    return configuration


def list_task_commands(world):
    return [finding.data[TASK][1] for finding in world.findings if TASK in finding.data]


def test_a_webhook_that_was_suspended_after_a_declined_question_is_a_task_of_the_next_run(world, guard):
    apply_patch(guard, world.save("namespace/shop")["webhooks"].do)
    world.undelete("namespace/shop")
    (command,) = list_task_commands(world)
    apply_patch(guard, command)
    assert guard["webhooks"][0]["failurePolicy"] == "Fail"
    assert guard["metadata"]["annotations"] == {}


def test_a_webhook_that_nobody_has_suspended_is_no_task(world, guard):
    world.undelete("namespace/shop")
    assert list_task_commands(world) == []
