"""Which pods keep a reverted value, and what a revert does about them."""

import json
from dataclasses import replace
from datetime import timedelta, timezone

import pytest

from runbook.plan import note_ids
from runbook.plan.finding import TASK
from runbook.revert.apply import updates
from runbook.revert.checks.late_starts import LateStarts
from runbook.revert.extension import _hash_deleted_objects
from runbook.revert.mistakes import restarts
from runbook.revert.parcel import parcel
from tests.support.deleted_shop import SHOP, make_object
from tests.unit.revert.test_revert import OLD_DATA, build_plan, change, find_note, make_config, mark_revision, select

GOOD = change(make_config("settings"), data={"value": "good", "other": "same"})
BAD = change(GOOD, data={"value": "bad", "other": "same"})
READS_ALL = {"envFrom": [{"configMapRef": {"name": "settings"}}]}
RESTART = "kubectl rollout restart deployment/web -n shop"


def read_key(key):
    return {"env": [{"name": "A", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": key}}}]}


def make_workload(kind="Deployment", container=READS_ALL, owner=None, image="1", **spec):
    template = {"spec": {"containers": [{"name": "web", "image": image, **container}]}}
    return make_object(kind, "web", {"uid": "web"}, owner, spec={"replicas": 2, "template": template, **spec})


def make_pods(workload, version="1"):
    """Return a pod of the workload, after its ReplicaSet if it has one."""
    owners = [make_object("ReplicaSet", f"web-{version}", {}, workload)] if workload["kind"] == "Deployment" else []
    spec = workload["spec"]["template"]["spec"]
    return [*owners, make_object("Pod", f"web-{version}-a", {}, [workload, *owners][-1], spec=spec)]


def revert(world, earlier, mistake=(), later=()):
    """Return the parcel for a mistake that has changed the ConfigMap, and has written these further objects."""
    world.put(SHOP, GOOD, *earlier)
    before = mark_revision(world)
    world.put(BAD, *mistake)
    through = mark_revision(world)
    world.put(*later)
    return select(world, before, through=through)


def list_restarted(packed):
    return [item.id.name for item in parcel.read_changed_items(packed) if item.is_restarted]


@pytest.mark.parametrize(
    ("container", "restarted"),
    [
        pytest.param(READS_ALL, ["web"], id="all keys"),
        pytest.param(read_key("value"), ["web"], id="the reverted key"),
        pytest.param(read_key("other"), [], id="another key"),
    ],
)
def test_a_deployment_is_restarted_if_a_new_pod_has_read_a_reverted_key(world, container, restarted):
    web = make_workload(container=container)
    packed = revert(world, [web], later=make_pods(web))
    assert list_restarted(packed) == restarted
    assert find_note(packed, note_ids.STALE_PODS) is None


@pytest.mark.parametrize(("restart_count", "restarted"), [(0, []), (1, ["web"])])
def test_an_older_pod_counts_only_if_a_container_has_started_again(world, restart_count, restarted):
    replica_set, pod = make_pods(web := make_workload())
    earlier = change(pod, status={"containerStatuses": [{"restartCount": 0, "ready": True}]})
    later = change(pod, status={"containerStatuses": [{"restartCount": restart_count, "ready": False}]})
    assert list_restarted(revert(world, [web, replica_set, earlier], later=[later])) == restarted


def test_a_deployment_that_rolls_out_anyway_is_not_restarted(world):
    bad = make_workload(image="2")
    packed = revert(world, [make_workload()], [bad], make_pods(bad, "2"))
    assert list_restarted(packed) == []
    assert find_note(packed, note_ids.STALE_PODS) is None


def test_a_pod_of_the_earlier_template_would_outlast_the_rollout(world):
    replica_set, pod = make_pods(good := make_workload())
    assert list_restarted(revert(world, [good, replica_set], [make_workload(image="2")], [pod])) == ["web"]


@pytest.mark.parametrize(
    ("workload", "command"),
    [
        pytest.param(make_workload(strategy={"type": "Recreate"}), RESTART, id="Recreate"),
        pytest.param(make_workload(strategy={"rollingUpdate": {"maxUnavailable": "100%"}}), RESTART, id="all at once"),
        pytest.param(make_workload(replicas=1, strategy={"rollingUpdate": {"maxSurge": 0}}), RESTART, id="no surge"),
        pytest.param(make_workload(owner=make_object("Book", "operator")), RESTART, id="an operator's"),
        pytest.param(make_workload("StatefulSet"), RESTART.replace("deployment", "statefulset"), id="a StatefulSet"),
        pytest.param(make_workload(paused=True), "kubectl delete -n shop pod/web-1-a", id="paused"),
    ],
)
def test_any_other_workload_is_a_task(world, workload, command):
    packed = revert(world, [workload], later=make_pods(workload))
    assert list_restarted(packed) == []
    assert find_note(packed, note_ids.STALE_PODS).command == command


def test_a_single_pod_is_saved_before_it_is_replaced(world):
    pod = make_object("Pod", "tool", spec={"containers": [READS_ALL]})
    command = find_note(revert(world, [], later=[pod]), note_ids.STALE_PODS).command
    assert command.startswith("kubectl get pod tool -n shop -o yaml > pod-shop-tool.yaml.new")


def test_no_command_deletes_a_pod_with_an_ephemeral_claim(world):
    pod = make_object("Pod", "tool", spec={"containers": [READS_ALL], "volumes": [{"ephemeral": {}}]})
    note = find_note(revert(world, [], later=[pod]), note_ids.STALE_PODS)
    assert note.names == ["pod/shop/tool"]
    assert note.command == ""


def test_no_restart_gives_more_pods_the_values_of_a_conflict(world):
    web = make_workload(container={"envFrom": [{"configMapRef": {"name": name}} for name in ("settings", "texts")]})
    texts = make_config("texts")
    bad, third = (change(texts, data={"value": value}) for value in ("bad", "third"))
    packed = revert(world, [web, texts], [bad], [third, *make_pods(web)])
    assert list_restarted(packed) == []
    assert find_note(packed, note_ids.STALE_PODS).command == RESTART


@pytest.mark.parametrize(("was_stale", "commands"), [(False, ["kubectl delete -n shop pod/web-1-b"]), (True, [])])
def test_a_pod_that_starts_during_the_question_is_a_task_unless_it_is_restarted(world, was_stale, commands):
    replica_set, pod = make_pods(web := make_workload())
    packed = revert(world, [web, replica_set, pod], later=make_pods(web) if was_stale else ())
    metadata = {"resourceVersion": str(mark_revision(world) + 1), "labels": {"pod-template-hash": "1"}}
    world.put(make_object("Pod", "web-1-b", metadata, replica_set, spec=pod["spec"]))
    findings = world.judged(LateStarts(), replace(build_plan("namespace/shop", OLD_DATA), deleted_objects=packed))
    assert [finding.data[TASK][1] for finding in findings] == commands


def list_sent(packed, *live):
    """Return the kinds of the updates that are sent, if none has a record yet."""
    look = [*parcel.read_update_lines(packed), f"live\t{json.dumps({'kind': 'List', 'items': live})}"]
    lines = (line.split("\t") for line in updates.format_work("\n".join(look)).splitlines())
    return [word.partition("/")[0] for tag, word, *_ in lines if tag == parcel.REVERT]


@pytest.mark.parametrize(
    ("settings", "sent"),
    [
        pytest.param(BAD, ["ConfigMap"], id="not reverted yet"),
        pytest.param(change(BAD, data={"value": "third"}), [], id="it has become a conflict"),
        pytest.param(GOOD, ["Deployment"], id="reverted"),
    ],
)
def test_a_restart_is_sent_only_after_the_values(world, settings, sent):
    web = make_workload()
    assert list_sent(revert(world, [web], later=make_pods(web)), settings, web) == sent


def test_a_resumed_run_does_not_restart_again(world):
    web = make_workload()
    packed = revert(world, [web], later=make_pods(web))
    *_, restart = updates.read_updates(packed)
    assert list_sent(packed, GOOD, restart.request) == []


def test_a_rollback_restarts_the_pods_after_it_has_put_the_values_back(world):
    web = make_workload()
    *_, restart = updates.read_updates(revert(world, [web], later=make_pods(web)))
    restart.written = restart.live = restart.request
    assert restart.undo.request["spec"] == web["spec"]


def test_the_time_of_a_restart_does_not_change_the_digest(world, monkeypatch):
    web = make_workload()
    first = revert(world, [web], later=make_pods(web))
    monkeypatch.setattr(restarts, "UTC", timezone(timedelta(hours=1)))
    second = select(world, mark_revision(world) - 3, through=mark_revision(world) - 2)
    assert list(parcel.read_update_lines(first)) != list(parcel.read_update_lines(second))
    assert _hash_deleted_objects(first) == _hash_deleted_objects(second)


def test_a_custom_resource_with_a_pod_template_is_a_task(world):
    good, bad = (make_workload("Book", {}, image=image) for image in "12")
    world.put(SHOP, good)
    before = mark_revision(world)
    world.put(bad)
    assert find_note(select(world, before, "book/shop/web"), note_ids.CUSTOM_ROLLOUTS).names == [
        "book.example.com/shop/web"
    ]
