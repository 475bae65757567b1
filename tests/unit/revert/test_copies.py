"""What is saved of a deletion, which deletion a command takes, and when its copy goes."""

import shlex
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.revert.parcel import parcel
from runbook.revert.preparation import deleted_copies
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.view.result import undelete_doubts
from runbook.snapshots.etcd_files.objects.order import Wave
from tests.support.deleted_shop import (
    BOOK,
    CLAIM,
    PLAN,
    SHOP,
    WEB,
    item_names,
    key,
    make_object,
    pack_parcel,
    terminating,
    volume,
)
from tests.unit.revert.world import now


def secret(password, **meta):
    return make_object("Secret", "db", meta, data={"password": password})


OLD, SETTINGS = secret("old"), make_object("ConfigMap", "settings")


@pytest.fixture
def lost(world):
    world.put(SHOP, OLD, SETTINGS)
    world.delete(SHOP)
    return world


def password(world):
    return world.live[key(OLD)]["data"]["password"]


def list_versions(world, target):
    """Return the entries of the two commands with which an undelete refuses."""
    with pytest.raises(Refused) as refusal:
        world.save(target)
    assert refusal.value.reference == "deleted-twice"
    latest, earlier = (f"{target}, from: {shlex.split(step.command)[-1]}" for step in refusal.value.next)
    return SimpleNamespace(latest=latest, earlier=earlier)


@pytest.mark.parametrize(("version", "taken"), [("latest", "new"), ("earlier", "old")])
def test_a_copy_that_differs_from_the_latest_deletion_needs_a_choice(world, version, taken):
    world.put(SHOP, OLD)
    world.delete(OLD)
    world.save("secret/shop/db")
    world.put(secret("new"))
    world.compact()
    world.delete(OLD)
    versions = list_versions(world, "secret/shop/db")
    world.compact()
    world.undelete(getattr(versions, version))
    assert password(world) == taken


def test_a_copy_that_equals_the_latest_deletion_needs_no_choice(world):
    world.put(SHOP, OLD)
    world.delete(OLD)
    world.save("secret/shop/db")
    world.put(secret("old"))
    world.delete(OLD)
    world.undelete("secret/shop/db")
    assert password(world) == "old"


@pytest.mark.parametrize("compacts", [False, True])
def test_the_saved_claim_wins_over_the_one_that_was_made_anew(world, compacts):
    world.put(SHOP, volume(), CLAIM)
    world.delete(CLAIM)
    world.put(empty := make_object("PersistentVolumeClaim", "data", spec={"volumeName": "empty"}))
    assert "volumes-passed-over" in world.undelete("pvc/shop/data")
    if compacts:
        world.compact()
    world.delete(empty)
    both = world.undelete("pvc/data -n shop")["deleted-twice"]
    assert world.live[key(CLAIM)]["spec"]["volumeName"] == "disk"
    assert ("pv/disk" in both.saw, "pv/empty" in both.saw, len(KeptCopy.list_all())) == (True, True, 2)
    assert both.saw in [one.saw for one in undelete_doubts(world.past)]


def test_of_two_deletions_both_are_saved_and_the_advice_takes_the_other(lost):
    lost.put(make_object("Namespace", "shop"), secret("new"))
    lost.delete(SHOP)
    lost.save("ns/shop")
    lost.compact()
    (other,) = lost.undelete("ns/shop")["deleted-twice"].data["copies"]
    assert password(lost) == "new"
    lost.rollback()
    lost.undelete(f"ns/shop, from: {other}")
    assert password(lost) == "old"


def test_a_password_that_is_not_back_is_named_and_outlasts_finish(lost):
    lost.save("ns/shop")
    lost.put(make_object("Namespace", "shop"), secret("new"))
    lost.compact()
    assert lost.undelete("ns/shop")["differing"].data["names"] == lost.not_back == ["secret/shop/db"]
    (copy,) = KeptCopy.list_all()
    assert shlex.split(lost.finish().splitlines()[-1]) == ["rm", str(copy.path)]
    lost.delete(OLD)
    lost.undelete(list_versions(lost, "secret/shop/db").earlier)
    lost.finish()
    assert password(lost) == "old"
    assert not copy.path.exists()


def test_an_object_that_differs_only_in_an_annotation_is_named(world):
    world.put(SHOP, secret("a", annotations={"example.com/role": "admin"}))
    world.delete(OLD)
    world.put(secret("a"))
    assert "differing" in world.save("secret/shop/db")


def test_the_volume_is_saved_before_anybody_names_it(world):
    world.put(SHOP, volume(), CLAIM)
    world.delete(SHOP, volume())
    assert "volumes-forgotten" in world.undelete("ns/shop")
    world.finish()
    world.compact()
    world.undelete("ns/shop", "pv/disk")
    world.finish()
    assert (key(volume()) in world.live, KeptCopy.list_all()) == (True, [])


def test_one_object_saves_its_whole_deletion_and_brings_only_itself(lost):
    lost.put(make_object("Namespace", "shop"))
    lost.undelete("secret/shop/db")
    assert key(SETTINGS) not in lost.live
    assert "configmap/shop/settings" in lost.finish()
    lost.compact()
    lost.undelete("cm/shop/settings")
    assert key(SETTINGS) in lost.live


def test_saving_a_dependent_saves_its_owner_too(world):
    world.put(SHOP, BOOK, owned := make_object("Secret", "db", owner=BOOK))
    world.delete(BOOK, owned)
    world.save("secret/shop/db")
    world.compact()
    world.save("book/shop/main")
    assert item_names(world.plan.deleted_objects) == ["db", "main"]


def test_a_typo_does_not_keep_the_other_names_from_being_saved(lost):
    with pytest.raises(Refused):
        lost.save("ns/blog", "ns/shop")
    lost.compact()
    lost.undelete("ns/shop")
    assert password(lost) == "old"


def test_what_cannot_be_read_is_saved_named_and_kept(world):
    world.put(SHOP, SETTINGS, make_object("Secret", "db", stored=b"k8s:enc:aescbc:v1:gone:x"))
    world.delete(SHOP)
    with pytest.raises(Refused):
        world.save("ns/shop")
    world.compact()
    world.undelete("ns/shop, partial: true")
    assert world.not_back == ["secrets/shop/db"]
    assert not [one for one in world.findings if one.severity == "blocks"]
    world.finish()
    (copy,) = KeptCopy.list_all()
    assert copy.require_deletion(b"key").index().read_stored(key(OLD))[1] == b"k8s:enc:aescbc:v1:gone:x"


@pytest.mark.parametrize("compacts", [False, True])
def test_after_a_rollback_the_first_copy_is_taken_again(lost, compacts):
    lost.undelete("ns/shop")
    lost.rollback()
    lost.finish()
    if compacts:
        lost.compact()
    lost.undelete("ns/shop")
    lost.finish()
    assert (password(lost), KeptCopy.list_all()) == ("old", [])


@pytest.mark.parametrize(("created", "taken"), [(-60, "old"), (1800, "new")])
def test_only_what_was_created_after_a_rollback_wins_over_the_copy(lost, created, taken):
    lost.undelete("ns/shop")
    lost.rollback()
    lost.put(make_object("Namespace", "shop", {"creationTimestamp": now(created)}), secret("new"))
    lost.delete(SHOP)
    lost.undelete("ns/shop")
    assert password(lost) == taken


def test_after_a_rollback_another_version_of_unknown_age_needs_a_choice(lost):
    lost.undelete("ns/shop")
    lost.rollback()
    lost.put(make_object("Namespace", "shop", {"creationTimestamp": None}), secret("new"))
    lost.delete(SHOP)
    lost.undelete(list_versions(lost, "ns/shop").latest)
    assert password(lost) == "new"


def test_a_second_accident_after_an_undelete_loses_no_change(lost):
    lost.undelete("ns/shop")
    lost.put({**lost.live[key(OLD)], "data": {"password": "rotated"}})
    lost.delete(SHOP)
    lost.undelete("ns/shop")
    assert password(lost) == "rotated"


@pytest.mark.parametrize(
    ("meanwhile", "stays"), [("edit", False), ("password", True), ("delete", True), ("anew", True), ("down", True)]
)
def test_finish_asks_the_cluster_before_it_removes_the_copy(lost, meanwhile, stays):
    lost.undelete("ns/shop")
    lost.put({**lost.live[key(OLD if meanwhile == "password" else SETTINGS)], "data": {"password": "rotated"}})
    if meanwhile in ("delete", "anew"):
        lost.delete(OLD)
    if meanwhile == "anew":
        lost.put(secret("new"))
    lost.answers = meanwhile != "down"
    lost.finish()
    assert bool(KeptCopy.list_all()) == stays


def test_a_resumed_run_takes_the_deletion_that_was_agreed(lost):
    lost.save("ns/shop")
    agreed = deleted_copies.copies_by_entry(lost.findings)
    lost.put(make_object("Namespace", "shop"))
    lost.delete(SHOP)
    lost.save("ns/shop", approved_copies=agreed)
    assert "db" in item_names(lost.plan.deleted_objects)
    agreed["ns/shop"].remove()
    with pytest.raises(Refused) as refusal:
        lost.save("ns/shop", approved_copies=agreed)
    assert refusal.value.reference == "undelete-copy"


def test_a_preview_saves_nothing(lost, tmp_path):
    lost.save("ns/shop", save_copies=False)
    assert not list(tmp_path.glob("*deleted/*"))


def test_another_clusters_copy_is_not_taken(lost):
    lost.save("ns/shop")
    lost.compact()
    lost.secret = b"another"
    with pytest.raises(Refused):
        lost.save("ns/shop")


def test_a_copy_of_a_later_release_is_reported(lost):
    KeptCopy.with_name("later").write(b'{"format": "runbook/deletion/v2"}\n', b"key")
    assert "create" in lost.save("ns/shop")
    with pytest.raises(Refused) as refusal:
        lost.save("ns/blog")
    assert refusal.value.reference == "later-release"


@pytest.mark.parametrize("typed", ["namespace/shop", "ns/shop"])
def test_a_copy_that_is_a_parcel_is_found_by_its_objects(world, typed):
    world.put(SHOP, OLD, WEB)
    world.delete(SHOP)
    world.compact()
    KeptCopy.for_plan(PLAN).write(pack_parcel(SHOP, OLD, WEB), b"key")
    world.undelete(typed)
    world.finish()
    assert (password(world), key(WEB) in world.live, KeptCopy.list_all()) == ("old", True, [])


@pytest.mark.parametrize("is_foreign", [False, True])
def test_a_backup_shows_its_age_and_whether_it_is_of_another_cluster(world, is_foreign):
    lease = make_object("Lease", "a", {"namespace": "kube-system"}, spec={"renewTime": "2026-04-09T14:00:00.000000Z"})
    world.put(SHOP, lease)
    world.backups["/backup.db"] = world.database()
    world.delete(SHOP)
    if is_foreign:
        world.put(make_object("Namespace", "kube-system"))
    found = world.undelete("ns/shop, from: /backup.db")
    assert "2026-04-09 14:00" in found["source"].saw
    assert ("other-cluster" in found) is is_foreign
    assert any(one.data["about"] == "other-cluster" for one in undelete_doubts(world.past)) is is_foreign


def test_a_dependent_that_the_garbage_collector_has_yet_to_delete_is_not_back(world):
    world.put(SHOP, BOOK, make_object("Secret", "db", owner=BOOK))
    world.delete(BOOK)
    world.undelete("book/shop/main")
    world.finish()
    assert (world.not_back, len(KeptCopy.list_all())) == (["secret/shop/db"], 1)


@pytest.mark.parametrize("anew", [False, True])
def test_a_held_back_version_keeps_the_copy_until_it_is_back(world, anew):
    world.put(SHOP, {**WEB, "status": {"replicas": 1}}, old := make_object("ReplicaSet", "old", owner=WEB))
    world.delete(WEB, old)
    if anew:
        world.put(make_object("Deployment", "web"))
    assert ("rollouts-lost" in world.undelete("deploy/shop/web")) == anew
    world.finish()
    assert bool(KeptCopy.list_all()) == anew


def test_what_was_saved_from_a_backup_is_offered_beside_what_was_made_anew(world):
    world.put(SHOP, OLD)
    world.backups["/backup.db"] = world.database()
    world.delete(OLD)
    world.put(secret("new"))
    world.compact()
    world.save("ns/shop, from: /backup.db")
    world.delete(OLD)
    world.undelete(list_versions(world, "secret/shop/db").earlier)
    assert password(world) == "old"


def test_a_bare_backup_leaves_a_task_that_names_the_access(world):
    world.put(SHOP, OLD, SETTINGS)
    world.backups["/backup.db"] = world.database()
    world.delete(SHOP)
    found = world.undelete("ns/shop, from: /backup.db")["bare-backup"]
    assert found.data["names"] == ["secrets/shop/db"]
    assert found.data["task"]


def test_a_finished_run_does_not_capture_the_next_accident(lost):
    lost.put(make_object("Namespace", "shop"), secret("new"))
    lost.undelete("ns/shop")
    lost.finish()
    lost.delete(SHOP)
    lost.undelete("ns/shop")
    assert password(lost) == "new"


def test_the_deletion_itself_wins_over_a_parcel_of_it(lost):
    KeptCopy.for_plan(PLAN).write(pack_parcel(SHOP), b"key")
    lost.undelete("namespace/shop")
    assert password(lost) == "old"


def test_what_has_outlived_one_deletion_returns_from_the_next(world):
    world.put(SHOP, OLD, SETTINGS)
    world.writes.append((len(world.writes) + 2, key(SHOP), None))  # directly in etcd, so its content stays
    del world.live[key(SHOP)]
    world.undelete("ns/shop")
    world.put({**OLD, "data": {"password": "rotated"}})
    world.compact()
    world.delete(OLD)
    world.undelete("secret/shop/db")
    assert password(world) == "rotated"


SEVERAL = ("deploy/shop/web", "book/shop/main", "cm/shop/settings")


@pytest.fixture
def several(world):
    """One kubectl has deleted three names. The second owns the first, which was not gone yet."""
    web, owned = (
        make_object("Deployment", "web", owner=BOOK),
        {**make_object("Secret", "db", owner=BOOK), "data": OLD["data"]},
    )
    world.put(SHOP, BOOK, web, owned, SETTINGS, terminating(web))
    world.delete(BOOK, SETTINGS, web, owned)
    return world


@pytest.mark.parametrize("compacts", [False, True])
def test_after_a_rollback_no_copy_waits_for_the_objects_of_another(several, compacts):
    several.undelete(*SEVERAL)
    several.rollback()
    if compacts:
        several.compact()
    several.undelete(*SEVERAL)
    assert (len(several.finish().splitlines()), KeptCopy.list_all()) == (1, [])


def test_finish_keeps_only_the_copy_that_has_an_object_which_is_not_back(several):
    several.put(secret("new"))
    several.undelete(*SEVERAL)
    several.finish()
    assert [key(OLD) in copy.require_deletion(b"key").objects for copy in KeptCopy.list_all()] == [True]


def test_several_copies_share_each_sentence(several, tmp_path):
    for _ in ("new", "kept"):
        several.save(*SEVERAL)
        assert several.screen.getvalue().splitlines() == [f"Saved for 7 days, encrypted: {tmp_path}/deleted"]
        several.compact()
    assert [one.data["names"] for one in several.findings if one.data.get("about") == "kept"] == [list(SEVERAL)]


def test_a_limit_waits_for_a_claim_that_was_named_beside_it(world):
    claim = make_object("PersistentVolumeClaim", "data", spec={"resources": {"requests": {"storage": "1Gi"}}})
    limit = make_object(
        "LimitRange", "max", spec={"limits": [{"type": "PersistentVolumeClaim", "max": {"storage": "1Mi"}}]}
    )
    world.put(SHOP, claim, limit)
    world.delete(claim, limit)
    world.save("pvc/shop/data", "limitrange/shop/max")
    first, second = parcel.read_items(world.plan.deleted_objects)
    assert (first.over_limit, second.wave) == (True, Wave.CLAIM_LIMITS)


def test_a_copy_that_was_brought_back_once_leaves_a_task_the_second_time(lost):
    lost.undelete("ns/shop")
    lost.delete(SHOP)
    lost.compact()
    assert lost.undelete("ns/shop")["bare-backup"].data["task"]


@pytest.mark.parametrize(("version", "taken"), [("latest", "rotated"), ("earlier", "old")])
def test_a_saved_namespace_does_not_hide_what_it_has_lost_since(world, version, taken):
    world.put(SHOP, OLD)
    world.backups["/backup.db"] = world.database()
    world.save("ns/shop, from: /backup.db")
    world.put({**OLD, "data": {"password": "rotated"}})
    world.delete(OLD)
    world.undelete(getattr(list_versions(world, "ns/shop"), version))
    assert password(world) == taken
