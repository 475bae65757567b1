"""Whose changes a revert selects, what a second restore means for it, and what its saved copy can do."""

import json
from dataclasses import replace

import pytest

from runbook.base.errors import FinalRefusal, Refused
from runbook.plan import note_ids
from runbook.plan.step import RunInputs
from runbook.revert.apply import updates
from runbook.revert.parcel import parcel
from runbook.revert.saved import migrations
from runbook.revert.saved.kept_copy import REVERT_SUFFIX, KeptCopy
from runbook.revert.view.question import format_question
from tests.support.deleted_shop import make_object
from tests.unit.revert.test_merge import manager
from tests.unit.revert.test_revert import (
    OLD_DATA,
    RESTORED,
    build_plan,
    change,
    find_note,
    list_work,
    make_config,
    mark_revision,
    select,
)

NAMESPACE = make_object("Namespace", "shop")


def read_requests(packed):
    return {update.id.name: update.request for update in updates.parse_updates(parcel.read_update_lines(packed))}


def make_book(name, **fields):
    """Return a custom resource. Each field has a value and a manager."""
    entries = [manager(author, {"f:spec": {f"f:{field}": {}}}) for field, (_, author) in fields.items()]
    spec = {field: value for field, (value, _) in fields.items()}
    return make_object("Book", name, {"uid": name, "managedFields": entries}, spec=spec)


@pytest.fixture
def books(world):
    """Return the revision before a tool and a controller change custom resources."""
    world.put(NAMESPACE, make_book("record", node=("w1", "librarian")), make_book("gone", node=("w1", "librarian")))
    world.put(make_book("deployed", size=(1, "helm"), node=("w1", "librarian")))
    before = mark_revision(world)
    world.put(make_book("record", node=("w2", "librarian")))
    world.put(make_book("deployed", size=(2, "helm"), node=("w2", "librarian")))
    world.delete(make_book("gone"))
    return before


def test_only_what_a_tool_has_written_to_custom_resources_goes_back(world, books):
    packed = select(world, books)
    assert list_work(packed) == {"deployed": "update"}
    assert read_requests(packed)["deployed"]["spec"] == {"size": 1, "node": "w2"}
    assert "2 books.example.com" in find_note(packed, note_ids.UNATTRIBUTED).saw
    assert "books.example.com/shop/record" in find_note(packed, note_ids.UNATTRIBUTED).saw


def test_a_named_kind_needs_no_known_tool(world, books):
    packed = select(world, books, "books.example.com -n shop")
    assert list_work(packed) == {"deployed": "update", "record": "update", "gone": "create"}


def test_a_controllers_resource_returns_with_its_namespace(world):
    world.put(NAMESPACE, make_book("record", node=("w1", "librarian")))
    before = mark_revision(world)
    world.delete(NAMESPACE)
    assert list_work(select(world, before)) == {"shop": "create", "record": "create"}


def test_an_autoscalers_target_keeps_its_replicas_and_is_named(world):
    web = make_object("Deployment", "web", spec={"replicas": 3, "image": "good"})
    scaler = make_object(
        "HorizontalPodAutoscaler", "web", spec={"scaleTargetRef": {"kind": "Deployment", "name": "web"}}
    )
    world.put(NAMESPACE, web, scaler)
    before = mark_revision(world)
    world.put(change(web, spec={"replicas": 30, "image": "bad"}))
    packed = select(world, before)
    assert read_requests(packed)["web"]["spec"] == {"replicas": 30, "image": "good"}
    assert "deployments/shop/web (spec.replicas: 30)" in find_note(packed, note_ids.REPLICAS_KEPT).saw


def test_a_brake_has_the_command_that_lifts_it(world):
    schedule = make_object("CronJob", "bill", spec={"suspend": False})
    world.put(NAMESPACE, schedule)
    before = mark_revision(world)
    world.put(change(schedule, spec={"suspend": True}))
    command = find_note(select(world, before), note_ids.BRAKES_KEPT).command
    assert command == """kubectl patch cronjobs bill -n shop --type=merge -p '{"spec":{"suspend":false}}'"""


@pytest.mark.parametrize(("creator", "work"), [("kubectl-create", "conflict"), ("runbook", "create")])
def test_an_object_that_somebody_has_created_and_deleted_again_stays_deleted(world, creator, work):
    world.put(NAMESPACE, first := make_config("vendor"))
    before = mark_revision(world)
    world.delete(first)
    through = mark_revision(world)
    world.put(second := make_config("vendor", managedFields=[manager(creator, {"f:data": {}})]))
    world.delete(second)
    assert list_work(select(world, before, through=through)) == {"vendor": work}


def make_reverted(kind):
    """Return an object as a run creates it."""
    return make_object(kind, "vendor", {"managedFields": [manager("runbook", {"f:data": {}})]})


@pytest.mark.parametrize("kind", ["Secret", "ServiceAccount", "Role", "RoleBinding"])
def test_a_repeated_revert_does_not_bring_back_access_that_was_revoked_since(world, kind):
    world.put(NAMESPACE, first := make_object(kind, "vendor"))
    before = mark_revision(world)
    world.delete(first)
    through = mark_revision(world)
    world.put(second := make_reverted(kind))
    world.delete(second)
    assert list_work(select(world, before, through=through)) == {"vendor": "conflict"}
    assert list_work(select(world, before, f"{kind.lower()}/shop/vendor")) == {"vendor": "create"}


def test_a_revert_can_be_repeated_after_its_rollback_has_deleted_the_namespace_with_its_secrets(world):
    world.put(NAMESPACE, make_object("Secret", "vendor"))
    before = mark_revision(world)
    world.delete(NAMESPACE)
    through = mark_revision(world)
    world.put(make_object("Namespace", "shop", {"managedFields": [manager("runbook", {"f:spec": {}})]}))
    world.put(make_reverted("Secret"))
    world.delete(NAMESPACE)
    assert list_work(select(world, before, through=through)) == {"shop": "create", "vendor": "create"}


def test_access_stays_revoked_after_etcd_has_forgotten_that_a_revert_had_brought_it_back(world):
    world.put(NAMESPACE, secret := make_object("Secret", "vendor"))
    before = mark_revision(world)
    world.delete(secret)
    through = mark_revision(world)
    select(world, before, through=through)
    (copy,) = KeptCopy.list_reverts("*")
    with copy.recording() as record:
        record.settled = ["secret/shop/vendor"]
    world.compact()
    assert list_work(select(world, before, through=through)) == {"vendor": "conflict"}
    assert list_work(select(world, str(copy.path))) == {"vendor": "conflict"}
    assert list_work(select(world, before, "secret/shop/vendor")) == {"vendor": "create"}


def test_a_revert_to_the_same_moment_in_another_cluster_holds_no_access_back(world):
    world.put(NAMESPACE, secret := make_object("Secret", "vendor"))
    before = mark_revision(world)
    world.delete(secret)
    through = mark_revision(world)
    select(world, before, through=through)
    (copy,) = KeptCopy.list_reverts("*")
    copy.write(b"{}", b"the secret of another cluster")
    with copy.recording() as record:
        record.settled = ["secret/shop/vendor"]
    assert list_work(select(world, before, through=through)) == {"vendor": "create"}


@pytest.mark.parametrize("kind", ["Secret", "RoleBinding"])
def test_access_has_a_warning_if_etcd_has_forgotten_the_later_writes(world, kind):
    world.put(NAMESPACE, access := make_object(kind, "vendor"))
    before = mark_revision(world)
    world.delete(access)
    through = mark_revision(world)
    assert not find_note(select(world, before, through=through), "unseen-writes")
    world.compact()
    assert find_note(select(world, before, through=through), "unseen-writes").names == [f"{kind.lower()}s/shop/vendor"]


def test_lost_work_comes_back_without_the_mistake_in_the_same_object(world):
    world.put(NAMESPACE, prices := make_object("ConfigMap", "prices", data={"tea": "good", "milk": "good"}))
    world.backups[RESTORED] = world.database()
    world.put(change(prices, data={"tea": "bad", "milk": "bad"}))
    through = mark_revision(world)
    world.put(change(prices, data={"tea": "bad", "milk": "work"}))
    world.backups[OLD_DATA] = world.database()
    world.put(prices)
    packed = select(world, OLD_DATA, restored=RESTORED, through=through)
    assert read_requests(packed)["prices"]["data"] == {"tea": "good", "milk": "work"}


def test_nothing_older_than_the_restored_data_comes_back(world):
    world.put(NAMESPACE, ledger := make_config("ledger", "monday"), obsolete := make_config("obsolete"))
    world.backups[OLD_DATA] = world.database()
    world.put(change(ledger, data={"value": "tuesday"}), make_config("orders"))
    world.delete(obsolete)
    world.backups[RESTORED] = world.database()
    with pytest.raises(Refused) as refusal:
        select(world, OLD_DATA, restored=RESTORED)
    assert refusal.value.reference == "revert-empty"
    assert not refusal.value.next, "nobody has deleted the orders"


@pytest.fixture
def declined(world):
    """Save a revert of two namespaces, with one conflict. Return its moments."""
    objects = [make_config(name) for name in ("changed", "twice", "deleted")] + [make_config("other", namespace="zoo")]
    world.put(NAMESPACE, *objects)
    before = mark_revision(world)
    world.put(*(change(body, data={"value": "bad"}) for body in objects))
    world.delete(objects[2])
    through = mark_revision(world)
    world.put(change(objects[1], data={"value": "later"}), make_config("new"))
    select(world, before, "/registry/", through=through)
    return before, through


IN_SHOP = {"changed": "update", "twice": "conflict", "deleted": "create"}


def test_a_narrower_selection_works_from_the_saved_copy(world, declined):
    before, through = declined
    (copy,) = KeptCopy.list_reverts("*")
    world.compact()
    assert list_work(select(world, before, through=through)) == IN_SHOP
    from_file = select(world, str(copy.path))
    assert list_work(from_file) == IN_SHOP
    assert not find_note(from_file, note_ids.NEW), "an object that the copy lacks is not new"


def test_a_conflict_can_be_overwritten_from_the_saved_copy(world, declined):
    world.compact()
    assert read_requests(select(world, declined[0], "cm/shop/twice"))["twice"]["data"] == {"value": "good"}


def test_a_saved_copy_does_not_answer_for_changes_that_it_lacks(world, declined):
    world.compact()
    with pytest.raises(FinalRefusal, match="no source has the state"):
        select(world, declined[0])


def test_no_command_removes_an_earlier_copy(world, declined):
    (first,) = KeptCopy.list_reverts("*")
    world.put(world.live[b"/registry/configmaps/shop/changed"])
    select(world, declined[0], "/registry/", through=declined[1])
    assert first.open_revert(world.secret)


def test_a_copy_that_is_only_a_parcel_works_whole_and_in_part(world, declined):
    before, through = declined
    (copy,) = KeptCopy.list_reverts("*")
    packed = copy.open_revert(world.secret).parcel
    copy.remove()
    plan = build_plan("/registry/", f"member://freshest?until={before}", through=through)
    old_copy = KeptCopy.with_name(f"{migrations.name_revert_copy(plan.name, plan.repair)}-1{REVERT_SUFFIX}")
    old_copy.write(packed, world.secret)
    world.compact()
    assert list_work(select(world, before, "/registry/", through=through)) == list_work(packed)
    assert list_work(select(world, str(old_copy.path))) == {"changed": "update", "deleted": "create"}


def test_the_question_shows_the_changed_fields_and_masks_secrets(world):
    secret = make_object("Secret", "db", data={"password": "Z29vZA=="})
    world.put(NAMESPACE, secret, prices := make_config("prices"))
    before = mark_revision(world)
    world.put(change(secret, data={"password": "YmFk"}), change(prices, data={"value": "bad"}))
    plan = replace(build_plan("namespace/shop", OLD_DATA), deleted_objects=select(world, before))
    lines = [line.strip() for line in format_question(plan, RunInputs(), []).splitlines()]
    assert 'data.value: "bad" -> "good"' in lines
    assert 'data.password: "<masked>" -> "<masked>"' in lines
    assert "Z29vZA" not in json.dumps(lines)
