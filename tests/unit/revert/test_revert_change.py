"""What a revert selects if its plan lists the revisions of a change."""

import pytest

from runbook.base.errors import FinalRefusal, Refused
from runbook.plan.file.problems import PlanErrors
from runbook.plan.repairs import Revert
from runbook.revert.apply import updates
from runbook.revert.deletions.history import DeletionHistory
from runbook.revert.parcel import parcel
from runbook.revert.preparation.deletion_sources import DeletionSources
from tests.support.deleted_shop import make_object
from tests.unit.revert import test_helm
from tests.unit.revert.test_revert import build_plan, list_work, mark_revision, select

STORE = "file:///backups?latest"


def put(world, name, **data):
    world.put(make_object("ConfigMap", name, {"uid": name}, data=data))
    return mark_revision(world)


@pytest.fixture
def shop(world):
    world.put(make_object("Namespace", "shop"))
    for name in ("prices", "limits", "pruned", "access"):
        put(world, name, value="good", other="old")
    return world


def delete(world, name):
    world.delete(make_object("ConfigMap", name))
    return mark_revision(world)


def select_change(world, revisions, target="/registry/", source=""):
    to = f"{source}&until={revisions[0] - 1}" if source else revisions[0] - 1
    return select(world, to, target, through=revisions[-1], revisions=",".join(map(str, revisions)))


def list_requests(packed):
    found = updates.parse_updates(parcel.read_update_lines(packed))
    return {update.request["metadata"]["name"]: update.request["data"] for update in found}


def test_what_others_have_written_between_the_revisions_stays(shop):
    own = [put(shop, "prices", value="bad", other="old")]
    put(shop, "prices", value="bad", other="after")
    put(shop, "limits", value="good", other="before")
    delete(shop, "access")
    own += [put(shop, "limits", value="bad", other="before"), delete(shop, "pruned")]
    packed = select_change(shop, own)
    assert list_work(packed) == {"prices": "update", "limits": "update", "pruned": "create"}
    assert list_requests(packed) == {
        "prices": {"value": "good", "other": "after"},
        "limits": {"value": "good", "other": "before"},
    }


@pytest.mark.parametrize(
    ("between", "last", "reverted"),
    [
        pytest.param(
            {"value": "bad", "other": "edited"},
            {"value": "worse", "other": "edited"},
            {"value": "good", "other": "edited"},
            id="another field",
        ),
        pytest.param({"value": "bad"}, {"value": "worse"}, {"value": "good"}, id="a removed field"),
        pytest.param(
            {"value": "by hand", "other": "old"},
            {"value": "worse", "other": "old"},
            {"value": "by hand", "other": "old"},
            id="a field that the change overwrites again",
        ),
    ],
)
def test_a_write_between_two_writes_of_the_same_object_stays(shop, between, last, reverted):
    own = [put(shop, "prices", value="bad", other="old")]
    put(shop, "prices", **between)
    own.append(put(shop, "prices", **last))
    assert list_requests(select_change(shop, own)) == {"prices": reverted}
    shop.compact()
    assert list_requests(select_change(shop, own)) == {"prices": reverted}, "from the saved copy"


def test_a_third_value_between_two_changes_is_a_conflict_until_it_is_corrected(shop):
    own = [put(shop, "prices", value="bad", other="old")]
    put(shop, "prices", value="by hand", other="old")
    own.append(put(shop, "prices", value="by hand", other="bad"))
    (conflict,) = parcel.read_changed_items(select_change(shop, own))
    assert conflict.conflicting_fields == ["data.value"]
    shop.compact()
    put(shop, "prices", value="good", other="bad")
    assert list_requests(select_change(shop, own)) == {"prices": {"value": "good", "other": "old"}}


def test_an_object_that_one_change_has_updated_and_another_has_deleted_comes_back_with_the_work_between(shop):
    own = [put(shop, "prices", value="bad", other="old")]
    put(shop, "prices", value="bad", other="by hand")
    own.append(delete(shop, "prices"))
    ((_, body),) = parcel.read_bodies(select_change(shop, own))
    assert body["data"] == {"value": "good", "other": "by hand"}


def test_changes_that_follow_each_other_directly_are_undone_together(shop):
    own = [put(shop, "prices", value="bad", other="old"), put(shop, "prices", value="worse", other="bad")]
    assert list_requests(select_change(shop, own)) == {"prices": {"value": "good", "other": "old"}}


def test_an_object_that_somebody_has_deleted_between_two_writes_does_not_come_back(shop):
    own = [put(shop, "prices", value="bad"), put(shop, "access", value="bad")]
    delete(shop, "access")
    own += [put(shop, "access", value="worse"), delete(shop, "access")]
    assert list_work(select_change(shop, own)) == {"prices": "update"}


def test_an_object_that_somebody_has_created_between_two_writes_keeps_that_content(shop):
    own = [delete(shop, "prices")]
    put(shop, "prices", value="by hand")
    own.append(put(shop, "prices", value="bad"))
    assert list_requests(select_change(shop, own)) == {"prices": {"value": "by hand"}}


def test_the_end_of_the_changes_own_deletion_is_not_somebody_elses_write(shop):
    shop.put(make_object("ConfigMap", "prices", {"uid": "prices", "deletionTimestamp": "2026-04-09T14:00:00Z"}))
    own = [mark_revision(shop)]
    delete(shop, "prices")
    own.append(put(shop, "prices", value="bad"))
    assert list_requests(select_change(shop, own)) == {"prices": {"value": "good", "other": "old"}}


def test_a_name_narrows_the_change_and_never_widens_it(shop):
    own = [put(shop, "prices", value="bad")]
    delete(shop, "access")
    own.append(put(shop, "limits", value="bad"))
    assert list_work(select_change(shop, own, "configmap/shop/limits")) == {"limits": "update"}
    with pytest.raises(Refused) as refused:
        select_change(shop, own, "configmap/shop/access")
    assert refused.value.reference == "revert-empty"


def test_an_object_that_was_created_and_deleted_again_during_the_change_is_a_conflict(shop):
    own = [delete(shop, "pruned")]
    put(shop, "pruned", value="by hand")
    delete(shop, "pruned")
    own.append(put(shop, "prices", value="bad"))
    assert list_work(select_change(shop, own))["pruned"] == "conflict"


def test_a_change_that_has_outlasted_a_compaction_is_read_from_two_moments(shop, monkeypatch):
    own = [put(shop, "prices", value="bad", other="old")]
    moments = {own[0]: shop.database()}
    put(shop, "prices", value="bad", other="after")
    shop.compact()
    own.append(delete(shop, "pruned"))
    moments[own[1]] = shop.database()

    def open_history(_, source, entry, **options):
        until = int(source.partition("until=")[2] or 0)
        return DeletionHistory(moments.get(until) or shop.database(), [])

    monkeypatch.setattr(DeletionSources, "open_history", open_history)
    with pytest.raises(FinalRefusal, match="no source has the state"):
        select_change(shop, own)
    packed = select_change(shop, own, source=STORE)
    assert list_work(packed) == {"prices": "update", "pruned": "create"}
    assert list_requests(packed) == {"prices": {"value": "good", "other": "after"}}


def test_the_saved_copy_serves_the_same_change_but_not_its_whole_time(shop):
    own = [put(shop, "prices", value="bad")]
    delete(shop, "access")
    own.append(put(shop, "limits", value="bad"))
    selected = list_work(select_change(shop, own))
    shop.compact()
    assert list_work(select_change(shop, own)) == selected
    with pytest.raises(FinalRefusal, match="no source has the state"):
        select(shop, own[0] - 1, "/registry/", through=own[-1])


@pytest.mark.parametrize(
    "keys",
    [
        pytest.param({"revisions": "7,5", "through": 5}, id="not in order"),
        pytest.param({"revisions": "5-x", "through": 5}, id="not a number"),
        pytest.param({"revisions": "5-7", "through": 9}, id="another end"),
        pytest.param({"revisions": "6-7", "through": 7}, id="another beginning"),
        pytest.param({"deleteNew": True, "through": 7}, id="deletion in a window of time"),
    ],
)
def test_revisions_that_do_not_fit_are_refused(keys):
    with pytest.raises(PlanErrors):
        build_plan("/registry/", "member://freshest?until=4", **keys)


def test_only_a_plan_that_says_so_deletes_new_objects():
    def read_entry(**keys):
        return build_plan("/registry/", "member://freshest?until=4", revisions="5-7", through=7, **keys).repair[0]

    assert not read_entry().delete_new
    assert read_entry(deleteNew=True).delete_new


@pytest.mark.parametrize(
    ("target", "keys", "description"),
    [
        pytest.param("/registry/", {}, "all that anybody has changed after 4, up to 7", id="two moments"),
        pytest.param("/registry/", {"revisions": "5,7"}, "the revisions 5,7", id="revisions"),
        pytest.param(
            "namespace/shop",
            {"revisions": "5,7", "changes": ["5: by helm, 1 updated: a", "7: by k9s, 1 deleted: b"]},
            "namespace/shop in change 5: by helm, 1 updated: a; change 7: by k9s, 1 deleted: b",
            id="a part of two changes",
        ),
    ],
)
def test_a_revert_says_what_it_undoes(target, keys, description):
    entry = Revert(target, source="member://freshest?until=4", through="7", **keys)
    assert str(entry) == f"revert {description}"


def test_a_helm_upgrade_gets_its_revision_but_an_edit_during_its_wait_gets_none(world):
    good, bad = test_helm.make_chart("good"), test_helm.make_chart("bad")
    world.put(make_object("Namespace", "shop"), *good, test_helm.make_record(1, "deployed", "good"))
    first = mark_revision(world) + 1
    world.put(test_helm.make_record(2, "pending-upgrade", "bad"), *bad)
    world.put(*({**body, "data": {"value": "bad", "by": "hand"}} for body in bad[:2]))
    edits = [mark_revision(world) - 1, mark_revision(world)]
    world.put(test_helm.make_record(1, "superseded", "good"), test_helm.make_record(2, "deployed", "bad"))
    upgrade = [revision for revision in range(first, mark_revision(world) + 1) if revision not in edits]
    assert list_work(select_change(world, edits)) == {"prices": "update", "texts": "update"}
    assert list_work(select_change(world, upgrade))["sh.helm.release.v1.shop.v3"] == "create"


@pytest.mark.parametrize(("kind", "work"), [("RoleBinding", "conflict"), ("ConfigMap", "create")])
def test_access_that_was_revoked_after_a_revert_does_not_come_back_with_the_same_revert(shop, kind, work):
    shop.put(make_object(kind, "contractor", {"uid": "first"}))
    shop.delete(make_object(kind, "contractor"))
    own = [mark_revision(shop)]
    by_runbook = [{"manager": "runbook", "operation": "Update"}]
    shop.put(make_object(kind, "contractor", {"uid": "second", "managedFields": by_runbook}))
    shop.delete(make_object(kind, "contractor"))
    assert list_work(select_change(shop, own)) == {"contractor": work}
