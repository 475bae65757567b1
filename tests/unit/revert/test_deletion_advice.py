"""No advice of an undelete or a revert makes Kubernetes erase data."""

import pytest

from runbook.plan import note_ids
from runbook.revert.apply import deletion_advice, undoing
from runbook.revert.apply.cluster_objects import ClusterObjects, LiveObject
from runbook.revert.parcel.item import ParcelItem, id_of
from tests.support.deleted_shop import make_object
from tests.unit.revert.test_revert import change, find_note, make_config, mark_revision, select

DATABASE = make_object("StatefulSet", "db")
DEPLOYMENT = make_object("Deployment", "web")
REPLICA_SET = make_object("ReplicaSet", "web-1", {}, DEPLOYMENT)
POD = make_object("Pod", "web-1-a", {}, REPLICA_SET)
ERASING = {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}


def revert_creation(world, *created):
    """Return the parcel for a mistake that has changed one object, and has created these and a ConfigMap."""
    prices = make_config("prices")
    world.put(make_object("Namespace", "shop"), prices)
    before = mark_revision(world)
    world.put(change(prices, data={"value": "bad"}), make_config("stray"), *created)
    return select(world, before, "/registry/", through=mark_revision(world))


@pytest.mark.parametrize(
    "created",
    [
        pytest.param([make_object("PersistentVolumeClaim", "files")], id="a claim"),
        pytest.param([make_object("PersistentVolume", "disk")], id="a volume"),
        pytest.param([make_object("Namespace", "blog")], id="a namespace"),
        pytest.param([DATABASE, make_object("PersistentVolumeClaim", "files", {}, DATABASE)], id="a claim's owner"),
        pytest.param([make_object("StatefulSet", "db", spec=ERASING)], id="a StatefulSet that deletes its claims"),
        pytest.param(
            [DEPLOYMENT, REPLICA_SET, POD, make_object("PersistentVolumeClaim", "cache", {}, POD)],
            id="the owner of an owner",
        ),
    ],
)
def test_a_new_object_that_takes_data_along_is_named_but_is_not_in_the_command(world, created):
    packed = revert_creation(world, *created)
    assert find_note(packed, note_ids.NEW).command == "kubectl delete -n shop configmap/stray"
    assert str(id_of(created[0])) in find_note(packed, note_ids.NEW_WITH_DATA).names


def test_a_new_workload_that_owns_no_claim_is_in_the_command(world):
    packed = revert_creation(world, DATABASE, make_object("PersistentVolumeClaim", "files-db-0"))
    assert find_note(packed, note_ids.NEW).command == "kubectl delete -n shop configmap/stray statefulset.apps/db"


def test_a_custom_resource_with_a_finalizer_may_take_data_along():
    metadata = {"name": "orders", "uid": "1", "finalizers": ["example.com/drop-database"]}
    assert deletion_advice.takes_data_along({"apiVersion": "example.com/v1", "kind": "Sql", "metadata": metadata}, ())


def test_a_refused_rollback_does_not_advise_deleting_the_owner_of_a_claim():
    edit = {"manager": "kubectl-edit", "operation": "Update", "time": "2026-04-09T14:05:00Z"}
    database = make_object("StatefulSet", "db", {"managedFields": [edit]})
    claim = make_object("PersistentVolumeClaim", "files", {}, database)
    items = [ParcelItem(id_of(body), body["apiVersion"], 0) for body in (database, claim)]
    view = ClusterObjects(items, live={id_of(body): LiveObject(id_of(body), body) for body in (database, claim)})
    view.created = {item.script_name: view.live[item.id].uid for item in items}
    objection = undoing.describe_objection(view)
    assert "statefulset.apps/shop/db" in objection
    assert "delete them yourself" not in objection
