"""One accident deletes objects that no owner ties together, as `helm uninstall` does."""

import shlex

import pytest

from runbook.revert.preparation.recent_deletions import NamespaceExists
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.view.result import list_tasks
from tests.support.deleted_shop import SHOP, WEB, key, make_object

PASSWORD = make_object("Secret", "db", data={"password": "old"})
LABELS = {"owner": "helm", "name": "web", "version": "2", "status": "uninstalling"}
RECORD = make_object("Secret", "sh.helm.release.v1.web.v2", {"labels": LABELS})
SETTINGS = make_object("ConfigMap", "settings")
RELEASE = (SETTINGS, PASSWORD, RECORD)


@pytest.fixture
def uninstalled(world):
    world.put(SHOP, *RELEASE)
    world.delete(*RELEASE)
    return world


def follow(world, command):
    words = shlex.split(command)
    world.undelete(f"{words[2]}, from: {words[words.index('--snapshot') + 1]}")


def commands(world):
    return [task["command"] for task in list_tasks(world.past)]


def owned_by(owner):
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
    return {"ownerReferences": [reference | {name: owner["metadata"][name] for name in ("name", "uid")}]}


def test_other_objects_of_the_deletion_are_named_and_kept_past_compaction_and_finish(uninstalled):
    names = uninstalled.undelete("cm/shop/settings")["also-deleted"].data["names"]
    assert names == ["secrets/shop/db", "secrets/shop/sh.helm.release.v1.web.v2"]
    assert key(PASSWORD) not in uninstalled.live
    uninstalled.compact()
    uninstalled.finish()
    uninstalled.undelete("secret/shop/db")
    uninstalled.finish()
    assert uninstalled.live[key(PASSWORD)]["data"] == PASSWORD["data"]
    assert len(KeptCopy.list_all()) == 1, "the record is not back"


def test_the_results_lead_to_all_objects_and_then_to_helm(uninstalled):
    uninstalled.undelete("cm/shop/settings")
    (command,) = commands(uninstalled)
    uninstalled.finish()
    uninstalled.compact()
    follow(uninstalled, command)
    assert set(map(key, RELEASE)) <= uninstalled.live.keys()
    assert commands(uninstalled) == ["helm rollback web 2 -n shop"]
    uninstalled.finish()
    assert not KeptCopy.list_all()


@pytest.mark.parametrize("declined_earlier", [False, True])
def test_a_namespace_that_exists_leads_to_what_it_has_lost(uninstalled, declined_earlier):
    if declined_earlier:
        uninstalled.save("cm/shop/settings")
        uninstalled.compact()
    with pytest.raises(NamespaceExists) as refusal:
        uninstalled.save("namespace/shop")
    uninstalled.compact()
    follow(uninstalled, refusal.value.next[0].command)
    assert set(map(key, RELEASE)) <= uninstalled.live.keys()


def test_each_object_has_its_own_moment_and_its_dependents(world):
    dependent = make_object("ConfigMap", "made", owned_by(PASSWORD))
    world.put(SHOP, SETTINGS, RECORD)
    world.delete(SETTINGS, RECORD)
    world.put(PASSWORD, dependent, PASSWORD | {"data": {"password": "changed"}})
    world.delete(PASSWORD, dependent)
    world.save("cm/shop/settings")
    world.compact()
    world.undelete("secret/shop/db")
    assert world.live[key(PASSWORD)]["data"] == {"password": "changed"}
    assert key(dependent) in world.live


def test_daily_work_and_other_namespaces_are_no_part_of_the_accident(world):
    others = (make_object("Pod", "web-1", owned_by(WEB)), make_object("Secret", "db", {"namespace": "blog"}), PASSWORD)
    world.put(SHOP, WEB, SETTINGS, *others)
    world.delete(SETTINGS, *others)
    world.put(make_object("Secret", "db", data=PASSWORD["data"]))
    assert "also-deleted" not in world.save("cm/shop/settings")


def test_a_password_that_a_new_installation_has_replaced_is_saved(uninstalled):
    uninstalled.put(make_object("Secret", "db", data={"password": "new"}))
    assert "secrets/shop/db" in uninstalled.save("cm/shop/settings")["also-deleted"].data["names"]


def test_a_dry_run_names_the_objects_and_saves_none(uninstalled):
    _, command = uninstalled.save("cm/shop/settings", save_copies=False)["also-deleted"].data["task"]
    assert not KeptCopy.list_all()
    uninstalled.undelete(*shlex.split(command)[2:5])
    assert set(map(key, RELEASE)) <= uninstalled.live.keys()
