"""What a revert does with the records of a Helm release."""

import base64
import gzip
import json
from dataclasses import replace

import pytest

from runbook.plan import note_ids
from runbook.plan.finding import TASK
from runbook.plan.step import Result
from runbook.revert.apply import updates
from runbook.revert.apply.cluster_objects import LOOK_UPDATES
from runbook.revert.checks.afterwards import Undeleted
from runbook.revert.checks.reverts import Reverted
from runbook.revert.parcel import parcel
from runbook.revert.parcel.scopes import Purpose
from runbook.revert.view.reverted_fields import format_fields
from tests.support.deleted_shop import SHOP, make_object
from tests.unit.revert.test_revert import OLD_DATA, build_plan, find_note, list_work, mark_revision, select

MARKS = {"annotations": {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "shop"}}
HOOK = {"kind": "Job", "name": "migrate-back", "events": ["pre-rollback"]}
ROLLBACK = "helm rollback shop 1 -n shop"
GET_VALUES = "helm get values shop --revision 1 -n shop"


def make_chart(value, size="1Gi"):
    claim_spec = {"resources": {"requests": {"storage": size}}}
    return [
        make_object("ConfigMap", "prices", {**MARKS, "uid": "prices"}, data={"value": value}),
        make_object("ConfigMap", "texts", {**MARKS, "uid": "texts"}, data={"value": value}),
        make_object("PersistentVolumeClaim", "orders", {**MARKS, "uid": "orders"}, spec=claim_spec),
    ]


def make_record(revision, status, value, *, kind="Secret", manager="Helm", hooks=(), is_in_subchart=False):
    manifest = "".join(f"---\n# Source: all.yaml\n{json.dumps(body)}\n" for body in make_chart(value))
    config = {} if is_in_subchart else {"value": value}
    content = {"name": "shop", "version": revision, "config": config, "chart": {"metadata": {"name": "shop"}}}
    content |= {"info": {"status": status}, "manifest": manifest, "hooks": hooks, "apply_method": "ssa"}
    text = base64.b64encode(gzip.compress(json.dumps(content).encode(), mtime=0))
    labels = {"owner": "helm", "name": "shop", "version": str(revision), "status": status, "team": value}
    managers = [{"manager": manager, "operation": "Update", "apiVersion": "v1"}]
    metadata = {"labels": labels, "uid": f"record-{revision}", "managedFields": managers}
    data = {"release": (base64.b64encode(text) if kind == "Secret" else text).decode()}
    return make_object(kind, f"sh.helm.release.v1.shop.v{revision}", metadata, data=data)


def decode(record):
    text = record["data"]["release"]
    return json.loads(gzip.decompress(base64.b64decode(base64.b64decode(text) if record["kind"] == "Secret" else text)))


BAD_RECORD = make_record(2, "deployed", "bad")
NEW_RECORD = "v1/Secret/shop/sh.helm.release.v1.shop.v3"


def upgrade(world, *, ends_as="deployed", size="1Gi", **record):
    """Install and upgrade in the order of Helm's writes. Return the revisions before and after the upgrade."""
    world.put(SHOP, *make_chart("good"), make_record(1, "deployed", "good", **record))
    before = mark_revision(world)
    world.put(make_record(2, "pending-upgrade", "bad", **record), *make_chart("bad", size))
    if ends_as == "deployed":
        world.put(make_record(1, "superseded", "good", **record))
    world.put(make_record(2, ends_as, "bad", **record))
    return before, mark_revision(world)


def list_added(packed):
    return [body for _, body in parcel.read_bodies(packed)]


def list_tasks(packed):
    return [note for note in parcel.read_notes(packed) if note.id == note_ids.HELM_TASK]


@pytest.mark.parametrize("kind", ["Secret", "ConfigMap"])
def test_a_revert_adds_a_revision_with_the_earlier_values_and_supersedes_the_bad_one(world, kind):
    before, through = upgrade(world, kind=kind)
    packed = select(world, before, through=through)

    (added,) = list_added(packed)
    earlier = decode(make_record(1, "deployed", "good"))
    assert added["metadata"]["name"] == "sh.helm.release.v1.shop.v3"
    assert added["metadata"]["labels"].items() >= {"version": "3", "status": "deployed", "team": "good"}.items()
    assert decode(added) | {"info": None} == earlier | {"version": 3, "info": None}
    assert decode(added)["info"]["status"] == "deployed"

    requests = {update.id.name: update.request for update in updates.parse_updates(parcel.read_update_lines(packed))}
    assert set(requests) == {"prices", "texts", "sh.helm.release.v1.shop.v2"}
    assert decode(requests["sh.helm.release.v1.shop.v2"]) == decode(make_record(2, "superseded", "bad"))
    assert find_note(packed, note_ids.NEW) is None
    assert list_tasks(packed) == []


def test_an_upgrade_that_only_the_manifest_shows_gets_the_revision_too(world):
    before, through = upgrade(world, is_in_subchart=True)
    (added,) = list_added(select(world, before, through=through))
    assert decode(added)["manifest"] == decode(make_record(1, "deployed", "good"))["manifest"]


def test_after_a_failed_upgrade_the_revision_that_is_still_deployed_is_superseded(world):
    before, through = upgrade(world, ends_as="failed")
    work = list_work(select(world, before, through=through))
    assert work["sh.helm.release.v1.shop.v1"] == "update"
    assert work["sh.helm.release.v1.shop.v3"] == "create"


def test_the_revision_is_added_although_the_records_were_written_outside_the_moments(world):
    before, through = upgrade(world)
    assert list_added(select(world, before + 1, through=through - 2))


def test_a_narrower_selection_from_the_saved_copy_still_knows_the_release(world):
    before, through = upgrade(world)
    select(world, before, through=through)
    world.compact()
    assert list_added(select(world, before, through=through))
    (task,) = list_tasks(select(world, before, "cm/shop/prices", through=through))
    assert task.command == GET_VALUES  # the copy lacks the unchanged claim, so the upgrade may have created it


@pytest.mark.parametrize(
    ("record", "later", "target", "command"),
    [
        pytest.param({"ends_as": "pending-upgrade"}, [], "namespace/shop", ROLLBACK, id="it is pending"),
        pytest.param({"manager": "helm-controller"}, [], "namespace/shop", GET_VALUES, id="Flux owns it"),
        pytest.param({}, [make_record(3, "deployed", "later")], "namespace/shop", GET_VALUES, id="a later upgrade"),
        pytest.param({}, make_chart("third")[:1], "namespace/shop", ROLLBACK, id="a conflict"),
        pytest.param({}, [], "configmap/shop/prices", ROLLBACK, id="an object is not selected"),
        pytest.param({"size": "9Gi"}, make_chart("third")[:1], "namespace/shop", GET_VALUES, id="Helm cannot go back"),
    ],
)
def test_a_task_takes_the_place_of_the_revision(world, record, later, target, command):
    before, through = upgrade(world, **record)
    world.put(*later)
    packed = select(world, before, target, through=through)
    assert [task.command for task in list_tasks(packed)] == [command]
    assert not any(name.startswith("sh.helm") for name in list_work(packed))
    assert find_note(packed, note_ids.NEW) is None


def test_a_record_in_another_format_leads_to_a_task(world):
    before, through = upgrade(world)
    world.put(make_record(2, "deployed", "bad") | {"data": {"release": "bm8="}})
    assert [task.command for task in list_tasks(select(world, before, through=through))] == [ROLLBACK]


def test_a_release_that_has_its_earlier_values_again_needs_nothing(world):
    before, through = upgrade(world)
    world.put(make_record(2, "superseded", "bad"), make_record(3, "deployed", "good"))
    packed = select(world, before, through=through)
    assert list_added(packed) == []
    assert list_tasks(packed) == []


def test_an_edit_by_hand_is_no_upgrade(world):
    upgrade(world, ends_as="failed")
    before = mark_revision(world)
    world.put(*make_chart("edited"))
    packed = select(world, before)
    assert list_work(packed) == {"prices": "update", "texts": "update"}
    assert list_tasks(packed) == []


def test_an_enlarged_claim_does_not_prevent_the_revision_and_a_task_names_its_size(world):
    before, through = upgrade(world, size="9Gi")
    packed = select(world, before, through=through)
    (task,) = list_tasks(packed)
    assert list_added(packed)
    assert "9Gi" in task.do


def test_the_rollback_hooks_are_named(world):
    before, through = upgrade(world, hooks=[HOOK, {**HOOK, "name": "migrate", "events": ["pre-upgrade"]}])
    (task,) = list_tasks(select(world, before, through=through))
    assert task.saw.endswith(": job/migrate-back")


def look_at_updates(packed, *live, written=(), created=()):
    """Return what ``look_updates.sh`` prints once the objects with the ``written`` names are reverted."""
    lines = [line for line in parcel.read_update_lines(packed) if line.split("/")[2] not in written]
    lines += [f"created\t{word}\n" for word in created]
    return "".join([*lines, f"live\t{json.dumps({'kind': 'List', 'items': live})}\n"])


def list_words(work):
    return [line.split("\t")[1] for line in work.splitlines() if not line.startswith("patch\t")]


def test_the_revision_is_added_after_the_objects_and_before_the_bad_one_is_superseded(world):
    before, through = upgrade(world)
    packed = select(world, before, through=through)
    assert Purpose.BASE not in parcel.read_purposes(packed)

    look = look_at_updates(packed, BAD_RECORD, written=("prices", "texts"))
    assert list_words(updates.format_helm_work(look, partial=False)) == [NEW_RECORD]
    assert updates.format_work(look) == ""

    look = look_at_updates(packed, BAD_RECORD, written=("prices", "texts"), created=[NEW_RECORD])
    assert updates.format_helm_work(look, partial=False) == ""
    assert list_words(updates.format_work(look)) == ["Secret/shop/sh.helm.release.v1.shop.v2/record-2"]


@pytest.mark.parametrize(
    ("value", "record", "added"),
    [
        pytest.param("third", BAD_RECORD, [], id="an object has become a conflict"),
        pytest.param("bad", BAD_RECORD, [], id="the API server refuses an object"),
        pytest.param("good", BAD_RECORD, [NEW_RECORD], id="somebody has corrected an object"),
        pytest.param("good", make_record(2, "uninstalling", "bad"), [], id="Helm has begun other work"),
    ],
)
def test_the_revision_depends_on_what_has_happened_since_the_question(world, value, record, added):
    before, through = upgrade(world)
    look = look_at_updates(select(world, before, through=through), make_chart(value)[0], record, written=("texts",))
    assert list_words(updates.format_helm_work(look, partial=False)) == added


def test_a_task_takes_the_place_of_the_revision_after_a_late_conflict_whose_field_is_named(world, monkeypatch):
    before, through = upgrade(world)
    world.packed = select(world, before, through=through)
    world.created = {}
    plan = replace(build_plan("namespace/shop", OLD_DATA), deleted_objects=world.packed)
    world.put(prices := make_chart("third")[0], make_chart("good")[1])
    look = Result(0, look_at_updates(world.packed, prices, BAD_RECORD, written=("texts",)))
    answer = world.answer
    monkeypatch.setattr(world, "answer", lambda asked: look if LOOK_UPDATES in asked.argv else answer(asked))

    findings = [*world.judged(Undeleted(), plan), *world.judged(Reverted(), plan)]
    (conflict,) = (finding for finding in findings if finding.is_blocking)
    assert conflict.saw.endswith(": configmap/shop/prices (data.value)")
    assert [finding.data[TASK][1] for finding in findings if TASK in finding.data] == [GET_VALUES]


BOOK = make_object("Book", "db", MARKS)


@pytest.mark.parametrize(
    ("created", "command"),
    [
        pytest.param([make_object("PersistentVolumeClaim", "uploads", MARKS, spec={})], GET_VALUES, id="a claim"),
        pytest.param(
            [make_object("Book", "db", {**MARKS, "finalizers": ["example.com/drop-database"]})],
            GET_VALUES,
            id="a custom resource with a finalizer",
        ),
        pytest.param(
            [BOOK, make_object("PersistentVolumeClaim", "db-1", {}, BOOK, spec={})],
            GET_VALUES,
            id="the owner of a claim",
        ),
        pytest.param([BOOK], ROLLBACK, id="a custom resource without data"),
    ],
)
def test_helm_rollback_is_not_advised_if_it_would_delete_data_outside_the_selection(world, created, command):
    before, _ = upgrade(world)
    world.put(*created)
    packed = select(world, before, "configmap/shop/prices", through=mark_revision(world))
    assert [task.command for task in list_tasks(packed)] == [command]


def test_helm_rollback_is_not_advised_if_it_would_scale_down_a_conflict_that_deletes_its_claims(world):
    def make_stateful_set(replicas, seconds):
        spec = {"replicas": replicas, "minReadySeconds": seconds}
        spec["persistentVolumeClaimRetentionPolicy"] = {"whenScaled": "Delete"}
        return make_object("StatefulSet", "db", {**MARKS, "uid": "db"}, spec=spec)

    world.put(make_stateful_set(1, 1))
    before, _ = upgrade(world)
    world.put(make_stateful_set(3, 2))
    through = mark_revision(world)
    world.put(make_stateful_set(3, 3))
    assert [task.command for task in list_tasks(select(world, before, through=through))] == [GET_VALUES]


def test_the_differences_do_not_show_a_record_in_a_config_map_because_it_has_the_secrets(world):
    before, through = upgrade(world, kind="ConfigMap")
    shown = "\n".join(format_fields(select(world, before, through=through)))
    assert "data.release" in shown
    assert "H4sI" not in shown  # gzip in base64
