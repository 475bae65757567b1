"""What a deletion has taken, who creates each object again, and in which form."""

import json

import pytest

from runbook.plan.step import Result, RunInputs
from runbook.revert.apply import cluster_objects, managers, source_comparison, work
from runbook.revert.deletions.reading import ObjectReader
from runbook.revert.parcel import parcel
from runbook.revert.view.result import undelete_shortfalls
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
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
    patches,
    seen,
    terminating,
)
from tests.support.held_back_objects import HASH, READY, held_back, pod

TENANT = make_object("Tenant", "team")


def definition(*versions, owner=None, **spec):
    spec |= {"group": "example.com", "names": {"kind": "Book"}, "versions": versions}
    return make_object("CustomResourceDefinition", "books.example.com", owner=owner, spec=spec)


def order(made, *live):
    """The names in the order of their first turn; a wait is ``ready`` or ``bound``."""
    rows = (line.split("\t") for line in work.creation_list(seen(made, *live), partial=False).splitlines())
    return list(
        dict.fromkeys(wave if wave in ("ready", "bound") else word.rpartition("/")[2] for wave, word, _ in rows)
    )


def body_of(made, name):
    return next(one for _, one in parcel.read_bodies(made) if one["metadata"]["name"] == name)


def test_owners_and_content_are_followed_until_nothing_is_added():
    shop = make_object("Namespace", "shop", owner=TENANT)
    far = make_object("Book", "far", {"namespace": "b"})
    chain = (definition(owner=shop), far, make_object("Secret", "db", {"namespace": "b"}, far))
    made = pack_parcel(TENANT, shop, CLAIM, *chain, make_object("Secret", "theirs", {"namespace": "b"}))
    assert set(item_names(made)) == {"team", "shop", "data", "books.example.com", "far", "db"}


@pytest.mark.parametrize("why", ["orphaned", "second owner"])
def test_an_object_that_outlived_its_owner_belongs_to_another_deletion(world, why):
    shop, other = make_object("Namespace", "shop", owner=TENANT), make_object("Tenant", "other")
    if why == "second owner":
        shop["metadata"]["ownerReferences"] += make_object("Pod", "", owner=other)["metadata"]["ownerReferences"]
    world.put(TENANT, other, shop, WEB)
    world.delete(TENANT, WEB)
    if why == "orphaned":
        world.put({**shop, "metadata": {**shop["metadata"], "ownerReferences": []}})
        world.delete(shop)
    assert world.save("tenant/team")["spared"].data["names"] == ["namespaces/shop"]
    assert item_names(world.plan.deleted_objects) == ["team"]


def test_a_deployment_finds_its_replica_sets_unless_somebody_has_made_it_anew():
    old = make_object("ReplicaSet", "web-old", owner=WEB, spec={"replicas": 2})
    made = pack_parcel(WEB, old, pod("web-old-a", old))
    assert (order(made), order(made, make_object("Deployment", "web"))) == (["web-old", "web"], [])


def test_held_back_pods_and_their_revision_come_before_the_stateful_set():
    db, *parts = held_back()
    made = pack_parcel(db, *parts)
    assert order(made) == ["old", "db-0", "db-2", "db-1", "db"]
    absent = body_of(made, "db-1")["spec"]
    assert absent["containers"] == [{"image": "old"}]
    assert absent["volumes"] == [{"name": "data", "persistentVolumeClaim": {"claimName": "data-db-1"}}]
    for updated, wanted in ((1, [{"status": {"currentRevision": "old"}}]), (3, [])):
        live = {**db, "status": {"currentRevision": "new", "updatedReplicas": updated}}
        assert patches(work.status_changes(seen(made, own=[live]))) == wanted


def test_a_rollout_is_named_before_the_prompt_and_if_it_has_gone_on(world):
    db, *parts = held_back()
    world.put(SHOP, db, *parts)
    world.delete(db, *parts)
    assert "rollouts" in world.save("sts/shop/db")
    world.put(*parts, pod("db-1", db), {**db, "status": {"observedGeneration": 1, "replicas": 3, "updatedReplicas": 3}})
    world.undelete("sts/shop/db")
    assert world.not_back == ["statefulset.apps/shop/db"]


@pytest.mark.parametrize(("first", "created"), [(READY, ["db"]), ({}, ["db-0", "db-1", "db"])])
def test_a_stateful_set_makes_its_own_pods_unless_a_broken_one_is_in_the_way(first, created):
    db = make_object("StatefulSet", "db", status={"updateRevision": "a"})
    assert order(pack_parcel(db, pod("db-0", db, "a", first), pod("db-1", db, "a"))) == created


@pytest.mark.parametrize(("version", "between"), [("new", []), ("old", ["agent-a", "ready"])])
def test_a_daemon_set_sees_its_old_pods_only_when_they_are_ready(version, between):
    agent = make_object("DaemonSet", "agent")
    newest = make_object("ControllerRevision", "new", {"labels": {HASH: "new"}}, agent, revision=2)
    assert order(pack_parcel(agent, newest, pod("agent-a", agent, version))) == ["new", *between, "agent"]


def test_a_daemon_sets_second_pod_on_a_node_stays_younger_than_the_one_that_serves():
    agent = make_object("DaemonSet", "agent")
    newest = make_object("ControllerRevision", "new", {"labels": {HASH: "new"}}, agent, revision=2)
    places = (("a", "new"), ("a", "old"), ("b", "new"))
    pods = (pod(f"{node}-{version}", agent, version) | {"spec": {"nodeName": node}} for node, version in places)
    assert order(pack_parcel(agent, newest, *pods)) == ["new", "a-old", "b-new", "ready", "agent"]


@pytest.mark.parametrize(("image", "created"), [("new", ["bare"]), ("old", ["a", "bare"])])
def test_a_bare_replica_set_keeps_the_pods_of_its_former_template(image, created):
    bare = make_object("ReplicaSet", "bare", spec={"template": {"spec": {"containers": [{"image": "new"}]}}})
    assert (
        order(pack_parcel(bare, make_object("Pod", "a", owner=bare, spec={"containers": [{"image": image}]})))
        == created
    )


def test_a_cron_jobs_running_job_is_named_created_and_active_again(world):
    billing = make_object("CronJob", "billing")
    world.put(SHOP, billing, job := make_object("Job", "now", owner=billing))
    world.delete(SHOP)
    assert "job.batch/shop/now" in world.save("ns/shop")["jobs"].saw
    (patch,) = patches(work.status_changes(seen(world.plan.deleted_objects, own=[billing, job])))
    assert [one["uid"] for one in patch["status"]["active"]] == [job["metadata"]["uid"]]
    assert not patches(work.status_changes(seen(world.plan.deleted_objects, own=[billing | patch, job])))


def test_an_operators_objects_come_back_and_its_missing_pods_are_named(world):
    service = make_object("Service", "pg", owner=BOOK, spec={"type": "LoadBalancer"})
    world.put(SHOP, BOOK, service, db := make_object("StatefulSet", "pg", owner=BOOK), pod("worker", BOOK))
    world.delete(SHOP)
    assert {"balancers", "operated"} <= world.undelete("ns/shop").keys()
    assert {key(service), key(db)} <= world.live.keys()
    assert world.not_back == ["pod/shop/worker"]
    assert [one.severity for one in undelete_shortfalls(world.past)] == ["warns"]


def test_a_new_pod_stands_in_for_one_old_pod_of_the_same_controller():
    old, new = make_object("ReplicaSet", "old"), make_object("ReplicaSet", "new")
    now = seen(pack_parcel(SHOP), pod("x", old), pod("y", new))
    now.expected = [item for name in "ab" for item in parcel.read_items(pack_parcel(pod(name, old)))]
    assert [item.id.name for item in source_comparison.find_not_recreated(now)] == ["b"]


def test_the_claim_of_an_ephemeral_volume_is_left_to_its_pod():
    bare = make_object("Pod", "a")
    assert item_names(pack_parcel(bare, make_object("PersistentVolumeClaim", "a-scratch", owner=bare))) == ["a"]


@pytest.mark.parametrize(("hour", "then"), [(13, ["limits", "web"]), (15, ["a", "limits", "web"])])
def test_a_limit_range_comes_after_what_it_may_refuse(hour, then):
    web = make_object("ReplicaSet", "web")
    limits = make_object(
        "LimitRange",
        "limits",
        {"creationTimestamp": f"2026-04-09T{hour}:00:00Z"},
        spec={"limits": [{"type": "Container"}]},
    )
    made = pack_parcel(SHOP, CLAIM, web, limits, pod("a", web, creationTimestamp="2026-04-09T14:00:00Z"))
    assert order(made) == ["shop", "data", *then]


@pytest.mark.parametrize(("field", "node"), [("f:nodeName", "m1"), ("f:containers", None)])
def test_a_pod_keeps_only_the_node_that_its_author_has_set(field, node):
    bare = make_object("Pod", "a", {"managedFields": [{"fieldsV1": {"f:spec": {field: {}}}}]}, spec={"nodeName": "m1"})
    assert body_of(pack_parcel(bare), "a")["spec"].get("nodeName") == node


def test_the_field_managers_come_back_with_the_new_owner_and_spare_a_later_apply():
    def entry(manager, operation="Apply", owner=BOOK):
        fields = {"f:ownerReferences": {"k:" + parcel.compact_json({"uid": owner["metadata"]["uid"]}): {}}}
        return {"manager": manager, "operation": operation, "fieldsV1": {"f:metadata": fields}}

    made, new = (
        pack_parcel(make_object("Secret", "db", {"managedFields": [entry("helm")]}, BOOK)),
        make_object("Book", "main"),
    )
    live = make_object("Secret", "db", owner=new)
    for is_own in (True, False):
        now = seen(made, live, own=[live] if is_own else [])
        now.managers = dict(rest.split("\t") for _, rest in parcel.read_requests(made, "fields"))
        now.live[now.items[0].id].body["metadata"]["managedFields"] = [entry("runbook", "Update"), entry("later")]
        wanted = [{"metadata": {"managedFields": [entry("helm", owner=new), entry("later")]}}]
        assert patches(managers.restore_changes(now)) == (wanted if is_own else [])


def test_an_api_service_that_holds_the_deletion_is_named():
    own, other = (
        make_object("APIService", f"v1.{name}", spec={"service": {"namespace": name}}) for name in ("shop", "b")
    )
    now = seen(pack_parcel(SHOP), terminating(SHOP), own, other)
    for said in (work.describe_pending_deletions(now), work.describe_setting_aside(now, "admin.conf")):
        assert ("apiservice/v1.shop" in said, "v1.b" in said) == (True, False)


@pytest.mark.parametrize(
    ("remembers", "strategy", "version"),
    [(True, "Webhook", "v1"), (False, "None", "v1"), (False, "Webhook", "v1beta1")],
)
def test_a_version_that_is_no_longer_served_is_converted(world, remembers, strategy, version):
    world.put({**BOOK, "apiVersion": "example.com/v1beta1"})
    converted = make_object("Book", "main", {"resourceVersion": str(world.writes[-1][0])})
    world.kinds["Book.example.com"] = "example.com/v1"
    world.put(definition({"name": "v1beta1"}, {"name": "v1", "served": True}, conversion={"strategy": strategy}))

    def ask(command):
        page = {"apiVersion": "example.com/v1", "kind": "BookList", "metadata": {}, "items": [converted]}
        return Result(0 if remembers else 1, json.dumps(page)) if "Exact" in command.argv[-1] else world.answer(command)

    found = ObjectReader(ask, cluster_objects.host_of(PLAN, RunInputs())).object(
        Index("", world.database(), WantedKeys(), ()), key(BOOK)
    )
    assert found.body["apiVersion"] == f"example.com/{version}"


@pytest.mark.parametrize(
    ("bound", "size", "refuses"),
    [("max", "500Mi", True), ("max", "1G", True), ("max", "1024Mi", False), ("min", "2e9", True)],
)
def test_a_limit_range_that_a_claim_exceeds_waits_for_its_binding(bound, size, refuses):
    claim = {**CLAIM, "spec": {"volumeName": "disk", "resources": {"requests": {"storage": "1Gi"}}}}
    limits = make_object(
        "LimitRange", "limits", spec={"limits": [{"type": "PersistentVolumeClaim", bound: {"storage": size}}]}
    )
    assert order(pack_parcel(SHOP, claim, limits, WEB))[2:] == (
        ["web", "bound", "limits"] if refuses else ["limits", "web"]
    )


@pytest.mark.parametrize(("own", "sent"), [({"app": "a", "controller-uid": "1"}, None), ({"app": "a"}, {"app": "a"})])
def test_a_job_that_had_the_labels_of_its_pods_gets_them_from_the_api_server_again(own, sent):
    spec = {"template": {"metadata": {"labels": {"app": "a", "controller-uid": "1"}}}}
    assert (
        body_of(pack_parcel(make_object("Job", "a", {"labels": own}, spec=spec)), "a")["metadata"].get("labels") == sent
    )


@pytest.mark.parametrize(("start", "created"), [(0, ["db-0", "db-1", "db"]), (1, ["db-0", "db-1", "db-2", "db"])])
def test_a_pod_that_was_scaled_away_does_not_return(start, created):
    db = make_object("StatefulSet", "db", spec={"replicas": 2, "ordinals": {"start": start}})
    assert order(pack_parcel(db, pod("db-0", db), pod("db-1", db, status={}), terminating(pod("db-2", db)))) == created


def test_a_half_gone_entry_revives_only_its_own_terminating_objects(world):
    blog, unwanted = make_object("Namespace", "blog"), make_object("Secret", "unwanted", {"namespace": "blog"})
    world.put(
        SHOP, terminating(BOOK), terminating(make_object("Secret", "db", owner=BOOK)), blog, terminating(unwanted)
    )
    world.backups["/backup.db"] = world.database()
    world.save("book/shop/main, from: /backup.db", "ns/blog, from: /backup.db")
    assert set(item_names(world.plan.deleted_objects)) == {"main", "db", "blog"}


def test_a_dependent_that_the_garbage_collector_has_not_reached_gets_the_new_owner():
    secret, new = make_object("Secret", "db", owner=BOOK), make_object("Book", "main")
    made = pack_parcel(BOOK, secret)
    linked = make_object("Secret", "db", {"uid": secret["metadata"]["uid"]}, new)
    wanted = {name: linked["metadata"][name] for name in ("uid", "ownerReferences")}
    assert patches(work.owner_changes(seen(made, secret, own=[new]))) == [{"metadata": wanted}]
    orphaned = make_object("Secret", "db", {"uid": secret["metadata"]["uid"]})
    for other in (linked, orphaned, terminating(secret), make_object("Secret", "db", owner=BOOK)):
        assert not patches(work.owner_changes(seen(made, other, own=[new])))
    assert not patches(work.owner_changes(seen(made, secret, BOOK)))


def test_a_dependent_is_doomed_too_if_somebody_else_has_made_its_owner_anew(world):
    world.put(SHOP, BOOK, make_object("Secret", "db", owner=BOOK))
    world.delete(BOOK)
    world.put(make_object("Book", "main"))
    assert world.save("book/shop/main")["differing"].data["names"] == ["secret/shop/db"]
