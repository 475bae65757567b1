"""When a reverted workload counts as verified, and which stuck pods a revert deletes."""

import copy
import json

import pytest

from runbook.operate.registry import procedure_of_run
from runbook.plan.finding import TASK
from runbook.plan.repairs import repairs_for_journal
from runbook.revert.apply import cluster_objects, workloads
from runbook.revert.checks.afterwards import UndeletedWork
from runbook.revert.parcel.scopes import Purpose
from runbook.revert.preparation import deleted_objects
from tests.support.deleted_shop import SHOP, make_object
from tests.unit.revert.test_revert import build_plan, mark_revision

HEALTHY = {"replicas": 3, "updatedReplicas": 3, "readyReplicas": 3, "availableReplicas": 3, "observedGeneration": 3}
ONE_DOWN = {**HEALTHY, "readyReplicas": 2, "availableReplicas": 2}
STUCK = {**ONE_DOWN, "updatedReplicas": 2}
ON_DELETE = {"updateStrategy": {"type": "OnDelete"}}
EPHEMERAL = {"volumes": [{"name": "cache", "ephemeral": {"volumeClaimTemplate": {}}}]}


def partitioned(partition):
    return {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": partition}}}


def with_image(workload, image, **status):
    changed = copy.deepcopy(workload)
    changed["spec"]["template"] = {"spec": {"containers": [{"name": "main", "image": image}]}}
    return changed | {"status": {"updateRevision": image, **status}}


def revert_image(world, kind, status, **spec):
    """Select the revert of a bad image. Then give the workload its good image, and this status."""
    workload = make_object(kind, "db", {"generation": 3}, spec={"replicas": 3, **spec})
    world.put(SHOP, with_image(workload, "good", **HEALTHY))
    before = mark_revision(world)
    world.put(with_image(workload, "bad", **HEALTHY | {"readyReplicas": 0, "availableReplicas": 0}))
    select(world, before)
    world.put(with_image(workload, "good", **status))
    return workload


def select(world, before, **keys):
    plan = build_plan("namespace/shop", f"member://freshest?until={before}", **keys)
    world.plan = deleted_objects.capture_deleted_objects(plan, None, save_copies=False)
    world.packed = world.plan.deleted_objects
    world.created = {}


def put_pod(world, owner, name="db-2", revision="bad", ready="False", **spec):
    status = {"conditions": [{"type": "Ready", "status": ready}]}
    labels = {"controller-revision-hash": revision}
    world.put(make_object("Pod", name, {"labels": labels}, owner, spec=spec, status=status))


def verify(world):
    return world.judged(UndeletedWork(), world.plan)


def list_commands(findings):
    return [finding.data[TASK][1] for finding in findings if TASK in finding.data]


def list_deleted_pods(world):
    view = cluster_objects.parse_objects("\n".join(world._look(Purpose.STUCK_PODS)))
    return [change.first_object.name for change in workloads.stuck_pod_changes(view)]


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize(
    ("status", "spec", "severity"),
    [
        pytest.param(HEALTHY, {}, "ok", id="recovered"),
        pytest.param(HEALTHY | {"observedGeneration": 2}, {}, "blocks", id="the update is not observed"),
        pytest.param(HEALTHY | {"replicas": 4}, {}, "blocks", id="a pod has the bad template"),
        pytest.param(ONE_DOWN, {}, "blocks", id="fewer pods are available than before the mistake"),
        pytest.param(HEALTHY | {"availableReplicas": 2}, {}, "blocks", id="a pod is ready, but not yet available"),
        pytest.param(ONE_DOWN, {"replicas": 2}, "ok", id="fewer pods are wanted"),
        pytest.param(HEALTHY, {"replicas": 30}, "ok", id="more pods are wanted than before the mistake"),
    ],
)
def test_a_reverted_workload_is_verified_once_it_has_recovered(world, kind, status, spec, severity):
    revert_image(world, kind, status, **spec)
    assert [finding.severity for finding in verify(world)] == [severity]


@pytest.mark.parametrize(
    ("kind", "spec", "command"),
    [
        pytest.param("Deployment", {"paused": True}, "kubectl rollout resume deployment/db -n shop", id="paused"),
        pytest.param("StatefulSet", partitioned(2), "", id="partitioned"),
        pytest.param("StatefulSet", ON_DELETE, "", id="OnDelete"),
    ],
)
def test_a_rollout_that_is_held_back_is_a_task(world, kind, spec, command):
    revert_image(world, kind, STUCK, **spec)
    (task,) = verify(world)
    assert not task.is_blocking
    assert list_commands([task]) == [command]


@pytest.mark.parametrize(
    ("spec", "name"),
    [
        pytest.param({}, "db-2", id="the defaults"),
        pytest.param(partitioned(2), "db-2", id="at the partition"),
        pytest.param({"ordinals": {"start": 5}}, "db-7", id="another first ordinal"),
    ],
)
def test_an_unready_pod_with_the_mistake_is_deleted(world, spec, name):
    put_pod(world, revert_image(world, "StatefulSet", STUCK, **spec), name)
    assert list_deleted_pods(world) == [name]


@pytest.mark.parametrize(
    ("status", "pod"),
    [
        pytest.param(STUCK, {"ready": "True"}, id="it is ready"),
        pytest.param(STUCK, {"revision": "good"}, id="it has the present template"),
        pytest.param(STUCK | {"updateRevision": "merged"}, {"revision": "good"}, id="it is from before the mistake"),
        pytest.param(STUCK | {"observedGeneration": 2}, {}, id="the update is not observed"),
        pytest.param(STUCK, {"name": "db-3"}, id="it is a surplus pod, which may own claims"),
    ],
)
def test_any_other_pod_is_neither_deleted_nor_in_a_command(world, status, pod):
    put_pod(world, revert_image(world, "StatefulSet", status), **pod)
    assert list_deleted_pods(world) == []
    assert list_commands(verify(world)) == []


@pytest.mark.parametrize(
    "spec",
    [
        pytest.param(ON_DELETE, id="OnDelete"),
        pytest.param({"podManagementPolicy": "Parallel"}, id="Parallel"),
        pytest.param(partitioned(3), id="below the partition"),
    ],
)
def test_under_other_policies_the_result_has_the_command_for_a_stuck_pod(world, spec):
    put_pod(world, revert_image(world, "StatefulSet", STUCK, **spec))
    assert list_deleted_pods(world) == []
    assert "kubectl delete -n shop pod/db-2" in list_commands(verify(world))


def test_a_stuck_pod_of_a_third_revision_is_left_to_a_person(world):
    put_pod(world, revert_image(world, "StatefulSet", STUCK), revision="later")
    assert list_deleted_pods(world) == []
    assert "kubectl delete -n shop pod/db-2" in list_commands(verify(world))


def test_the_revisions_of_a_mistake_are_known_although_it_ends_before_the_controller_writes_a_status(world):
    def put_revision(image):
        template = {"$patch": "replace", **with_image(workload, image)["spec"]["template"]}
        world.put(make_object("ControllerRevision", f"db-{image}", {}, workload, data={"spec": {"template": template}}))

    workload = make_object("StatefulSet", "db", {"generation": 3}, spec={"replicas": 3})
    world.put(SHOP, with_image(workload, "good", **HEALTHY))
    put_revision("abandoned")
    before = mark_revision(world)
    put_revision("bad")
    world.put(with_image(workload, "worse", updateRevision="good"))
    through = mark_revision(world)
    put_revision("worse")
    put_revision("later")
    select(world, before, through=through)
    world.put(with_image(workload, "good", **STUCK))
    deleted = {}
    for image in ("abandoned", "bad", "worse", "later"):
        put_pod(world, workload, revision=f"db-{image}")
        deleted[image] = bool(list_deleted_pods(world))
    assert deleted == {"abandoned": False, "bad": True, "worse": True, "later": False}


def test_a_stuck_pod_with_an_ephemeral_claim_is_only_named(world):
    put_pod(world, revert_image(world, "StatefulSet", STUCK), **EPHEMERAL)
    (task,) = (finding.data[TASK] for finding in verify(world) if TASK in finding.data)
    assert list_deleted_pods(world) == []
    assert "pod/shop/db-2" in task[0]
    assert task[1] == ""


def test_the_brief_list_of_pods_shows_an_ephemeral_claim(world):
    owner = revert_image(world, "StatefulSet", STUCK)
    world.put(make_object("Pod", "other"))
    owners = json.dumps(make_object("Pod", "db-2", {}, owner)["metadata"]["ownerReferences"])
    lines = [
        "\t".join(("readiness", "v1", "Pod", "shop", name, name, "", "", "", owners, "bad", "False", ephemeral))
        for name, ephemeral in (("db-1", ""), ("db-2", '{"requests":{"storage":"1Gi"}}'))
    ]
    view = cluster_objects.parse_objects("\n".join([*world._look(Purpose.STUCK_PODS), *lines]))
    assert [change.first_object.name for change in workloads.stuck_pod_changes(view)] == ["db-1"]


@pytest.mark.parametrize(("version", "deletes_pods"), [("0.10.0", False), ("0.11.0", True)])
def test_a_revert_of_a_release_that_deleted_nothing_gets_no_such_step(version, deletes_pods):
    plan = build_plan("namespace/shop", "member://freshest?until=5")
    procedure = procedure_of_run({"version": version, "repair": repairs_for_journal(plan.repair), "nodes": ["m1"]})
    assert ("DeleteStuckPods-1" in [step.id() for step in procedure.steps]) == deletes_pods
