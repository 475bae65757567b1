"""What a revert selects from etcd's history, the requests that it builds, and the input that it refuses."""

import copy
import io
import json
from dataclasses import replace

import pytest

from runbook.base.errors import FinalRefusal, NotFound, Refused, UsageError
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.advice.repairs import advice_for_repair
from runbook.operate.view.report import aftercare
from runbook.plan import note_ids
from runbook.plan.file.problems import PlanErrors
from runbook.plan.plan import Recovery
from runbook.plan.recovery_report import RecoveryReport
from runbook.plan.recovery_url import with_until
from runbook.plan.run_status import RunStatus
from runbook.plan.step import RunInputs, Upload, format_for_journal
from runbook.revert import steps
from runbook.revert.apply import cluster_objects, updates
from runbook.revert.apply.updates import Update, UpdateState
from runbook.revert.checks.reverts import Revertible
from runbook.revert.merge.content import content_digest
from runbook.revert.parcel import parcel
from runbook.revert.preparation import deleted_objects
from runbook.revert.saved.kept_copy import KeptCopy
from runbook.revert.view import reverted_fields
from runbook.revert.view.question import format_question
from runbook.snapshots.comparison.protection.choice import FORMER_SCHEDULE_TIME
from runbook.snapshots.members.recovery import moment
from tests.support import repair_plans
from tests.support.deleted_shop import make_object, terminating
from tests.support.driver.in_process import invoke
from tests.support.journal_lines import HEADER, line
from tests.unit.revert.test_merge import build_request

OLD_DATA, RESTORED = "/backups/old.db", "/backups/restored.db"
FINISHED = {"conditions": [{"type": "Complete", "status": "True"}]}


def change(body, **fields):
    return {**copy.deepcopy(body), **fields}


def make_config(name, value="good", **metadata):
    return make_object("ConfigMap", name, metadata, data={"value": value})


def make_volume(policy):
    return make_object("PersistentVolume", "disk", spec={"persistentVolumeReclaimPolicy": policy})


def mark_revision(world):
    return world.writes[-1][0]


def build_plan(target, source, **keys):
    values = {name: value if isinstance(value, bool) else str(value) for name, value in keys.items()}
    entry = {"revert": target, "from": source, **values}
    return repair_plans.plan(json.dumps(entry)[1:-1])


def select(world, to, target="namespace/shop", **keys):
    """Return the parcel of a revert. ``to`` is a revision or a source."""
    source = f"member://freshest?until={to}" if isinstance(to, int) else to
    return deleted_objects.capture_deleted_objects(build_plan(target, source, **keys), io.StringIO()).deleted_objects


def list_work(packed):
    """Return what becomes of each object, by its name."""
    work = {item.id.name: "create" for item in parcel.read_items(packed)}
    return work | {item.id.name: item.change for item in parcel.read_changed_items(packed)}


def find_note(packed, note_id):
    return next((note for note in parcel.read_notes(packed) if note.id == note_id), None)


@pytest.fixture
def shop(world):
    objects = {name: make_config(name) for name in ("changed", "twice", "deleted", "later", "fixed")}
    world.put(make_object("Namespace", "shop"), *objects.values())
    return objects


def make_mistake(world, shop):
    """Return the revisions before and after a mistake, which later work follows."""
    before = mark_revision(world)
    world.put(*(change(shop[name], data={"value": "bad"}) for name in ("changed", "twice", "fixed")))
    world.put(make_config("stray"))
    world.delete(shop["deleted"])
    through = mark_revision(world)
    world.put(*(change(shop[name], data={"value": "later"}) for name in ("twice", "later")))
    world.put(shop["fixed"], make_config("new"))
    return before, through


def test_only_the_mistake_is_selected_and_a_later_change_is_a_conflict(world, shop):
    before, through = make_mistake(world, shop)
    packed = select(world, before, "/registry/", through=through)
    assert list_work(packed) == {"changed": "update", "deleted": "create", "twice": "conflict"}
    assert find_note(packed, note_ids.NEW).command == "kubectl delete -n shop configmap/stray"


def test_without_through_every_difference_is_reverted(world, shop):
    before, _ = make_mistake(world, shop)
    expected = {"changed": "update", "deleted": "create", "twice": "update", "later": "update"}
    assert list_work(select(world, before)) == expected


def test_a_named_object_is_the_only_one(world, shop):
    before, _ = make_mistake(world, shop)
    assert list_work(select(world, before, "cm/shop/twice")) == {"twice": "update"}


def test_a_namespace_comes_back_whole_if_its_deletion_had_only_begun(world):
    namespace = make_object("Namespace", "shop")
    world.put(namespace, make_config("prices"))
    before = mark_revision(world)
    world.put(terminating(namespace))
    through = mark_revision(world)
    world.delete(namespace)
    assert list_work(select(world, before, "/registry/", through=through)) == {"shop": "create", "prices": "create"}


def test_a_job_that_ended_before_its_deletion_does_not_run_again(world, shop):
    job = make_object("Job", "pay", spec={})
    world.put(job)
    before = mark_revision(world)
    world.put(change(job, status=FINISHED))
    world.delete(job, shop["deleted"])
    assert list_work(select(world, before)) == {"deleted": "create"}


def test_a_deleted_volume_whose_disk_is_gone_comes_back_only_by_name_and_is_retained(world, shop):
    volume = make_volume("Delete")
    world.put(volume)
    before = mark_revision(world)
    world.delete(volume, shop["deleted"])
    assert list_work(select(world, before, "/registry/", through=mark_revision(world))) == {"deleted": "create"}
    ((_, body),) = parcel.read_bodies(select(world, before, "pv/disk"))
    assert body["spec"]["persistentVolumeReclaimPolicy"] == "Retain"


def test_a_gitops_controller_is_named(world, shop):
    before = mark_revision(world)
    synced = change(shop["changed"], data={})
    synced["metadata"]["labels"] = {"kustomize.toolkit.fluxcd.io/name": "shop"}
    world.put(synced)
    assert "Flux" in find_note(select(world, before), note_ids.GITOPS).saw


def restore(world, shop):
    """Make a mistake and later work, and restore the state before both. Return the end of the mistake."""
    world.backups[RESTORED] = world.database()
    kept_writes, kept_objects = list(world.writes), dict(world.live)
    world.put(change(shop["changed"], data={"value": "bad"}))
    through = mark_revision(world)
    claim = make_object("PersistentVolumeClaim", "data", spec={"volumeName": "disk"})
    world.put(
        *(change(shop[name], data={"value": "work"}) for name in ("twice", "later")), claim, make_volume("Delete")
    )
    world.backups[OLD_DATA] = world.database()
    world.writes, world.live = kept_writes, kept_objects
    world.put(change(shop["twice"], data={"value": "since the restore"}))
    return through


def test_the_work_after_the_mistake_comes_back_with_its_volume(world, shop):
    packed = select(world, OLD_DATA, restored=RESTORED, through=restore(world, shop))
    assert list_work(packed) == {"later": "update", "twice": "conflict", "data": "create", "disk": "create"}
    assert not find_note(packed, note_ids.MISTAKE_RETURNS)


def test_without_through_the_mistake_comes_back_too_and_a_note_says_so(world, shop):
    restore(world, shop)
    packed = select(world, OLD_DATA, restored=RESTORED)
    assert list_work(packed)["changed"] == "update"
    assert find_note(packed, note_ids.MISTAKE_RETURNS).do
    assert find_note(packed, note_ids.MISTAKE_RETURNS).saw.startswith("if the restore has undone a mistake")


def test_what_the_restore_has_brought_back_is_not_offered_for_deletion_as_a_part_of_the_mistake(world, shop):
    world.backups[RESTORED] = world.database()
    world.delete(shop["deleted"])
    world.put(change(shop["later"], data={"value": "work"}))
    world.backups[OLD_DATA] = world.database()
    world.put(shop["deleted"], shop["later"])
    assert find_note(select(world, OLD_DATA, restored=RESTORED), note_ids.NEW).do.startswith("keep them")


def test_the_edit_of_a_restore_is_no_conflict(world, shop):
    cron_job = make_object("CronJob", "bill", spec={"schedule": "@daily"})
    world.put(cron_job)
    world.backups[RESTORED] = world.database()
    world.put(change(cron_job, spec={"schedule": "@hourly"}))
    world.backups[OLD_DATA] = world.database()
    edited = change(cron_job, status={"lastScheduleTime": "2026-04-09T14:00:00Z"})
    edited["metadata"]["annotations"] = {FORMER_SCHEDULE_TIME: "never"}
    world.put(edited)
    assert list_work(select(world, OLD_DATA, restored=RESTORED)) == {"bill": "update"}


def make_stateful_set(replicas, when_scaled):
    policy = {"whenScaled": when_scaled}
    return make_object("StatefulSet", "db", spec={"replicas": replicas, "persistentVolumeClaimRetentionPolicy": policy})


@pytest.mark.parametrize(
    ("wanted", "when_scaled", "requested"),
    [
        pytest.param(1, "Delete", 3, id="claims would be deleted"),
        pytest.param(1, "Retain", 1, id="claims are retained"),
        pytest.param(5, "Delete", 5, id="more replicas"),
    ],
)
def test_a_request_never_makes_a_stateful_set_delete_its_claims(wanted, when_scaled, requested):
    request = build_request(make_stateful_set(wanted, when_scaled), make_stateful_set(3, when_scaled))
    assert request["spec"]["replicas"] == requested


def test_a_stateful_set_that_keeps_its_replicas_is_named(world, shop):
    world.put(make_stateful_set(1, "Delete"))
    before = mark_revision(world)
    world.put(make_stateful_set(3, "Delete"))
    assert "shop/db" in find_note(select(world, before), note_ids.NOT_SCALED_DOWN).saw


def test_a_resumed_run_does_not_select_a_change_from_after_the_question(world, shop):
    before, _ = make_mistake(world, shop)
    packed = select(world, before, "cm/shop/changed")
    world.put(change(shop["changed"], data={"value": "after the question"}))
    saved = KeptCopy.with_name(find_note(packed, note_ids.SOURCE).copies[0])
    plan = build_plan("cm/shop/changed", f"member://freshest?until={before}")
    resumed = deleted_objects.capture_deleted_objects(plan, io.StringIO(), approved_copies={"cm/shop/changed": saved})
    assert resumed.deleted_objects == packed
    assert KeptCopy.list_all() == [], "an undelete must not take it for a deletion"


def test_a_compacted_moment_is_refused(world, shop):
    before, _ = make_mistake(world, shop)
    world.compact()
    with pytest.raises(FinalRefusal, match="no source has the state") as refusal:
        select(world, before)
    assert refusal.value.reference == "moment-outside-window"


def test_a_change_of_the_status_alone_is_an_empty_selection(world, shop):
    before = mark_revision(world)
    world.put(change(shop["changed"], status={"phase": "other"}))
    with pytest.raises(Refused) as refusal:
        select(world, before)
    assert refusal.value.reference == "revert-empty"


def test_a_mistyped_name_gets_the_nearest_one(world, shop):
    with pytest.raises(NotFound) as refusal:
        select(world, mark_revision(world), "cm/shop/chnged")
    assert "changed" in refusal.value.nearest[0]


def test_a_mistyped_namespace_names_each_source_once(world, shop):
    with pytest.raises(NotFound) as refusal:
        select(world, mark_revision(world), "namespace/shpo")
    assert refusal.value.message.count("etcd's data") == 1


def test_after_a_conflict_the_next_steps_have_no_triage():
    header = {"repair": [{"verb": "revert", "target": "namespace/shop"}]}
    history = RunHistory({}, status=RunStatus.UNVERIFIED, header=header)
    commands = [step.command for step in advice_for_repair(history, "RUN")]
    assert commands == ["runbook resume RUN", "runbook finish RUN --accept"]


def test_an_end_before_the_snapshot_is_refused(world, shop):
    early = mark_revision(world)
    make_mistake(world, shop)
    world.backups[OLD_DATA] = world.database()
    with pytest.raises(UsageError) as refusal:
        select(world, OLD_DATA, through=early)
    assert refusal.value.reference == "revert-moments"


def test_the_data_of_another_cluster_is_refused(world, shop):
    world.backups[OLD_DATA] = world.database()
    world.put(make_object("Namespace", "kube-system"), change(shop["changed"], data={}))
    with pytest.raises(Refused) as refusal:
        select(world, OLD_DATA)
    assert refusal.value.reference == "revert-other-cluster"


@pytest.mark.parametrize(
    ("target", "source", "keys"),
    [
        pytest.param("namespace/shop", "", {}, id="no source"),
        pytest.param("/registry/", OLD_DATA, {}, id="the whole cluster without through"),
        pytest.param("namespace/shop", "member://freshest?until=20", {"through": 10}, id="through is before from"),
        pytest.param("namespace/shop", OLD_DATA, {"through": "10m ago"}, id="a time that moves"),
    ],
)
def test_a_faulty_entry_is_refused(target, source, keys):
    with pytest.raises(PlanErrors):
        build_plan(target, source, **keys)


def test_a_request_keeps_what_the_cluster_has_written_and_drops_what_the_mistake_has_added():
    wanted = make_object("Service", "web", {"resourceVersion": "1"}, spec={"clusterIP": "10.0.0.1"})
    metadata = {
        "resourceVersion": "9",
        "annotations": {"added": "yes", "endpoints.kubernetes.io/over-capacity": "warning"},
        "finalizers": ["example.com/added", "service.kubernetes.io/load-balancer-cleanup"],
    }
    live = make_object("Service", "web", metadata, spec={"clusterIP": "10.0.0.2", "added": True}, status={"up": True})
    assert build_request(wanted, live) == {
        **live,
        "metadata": {
            **live["metadata"],
            "annotations": {"endpoints.kubernetes.io/over-capacity": "warning"},
        },
        "spec": {"clusterIP": "10.0.0.2"},
    }


@pytest.mark.parametrize("policy", ["Delete", "Recycle"])
def test_a_request_never_sets_a_policy_that_erases_the_volume(policy):
    assert build_request(make_volume(policy), make_volume("Retain"))["spec"] == make_volume("Retain")["spec"]


def test_an_empty_selector_is_content():
    policies = [make_object("NetworkPolicy", "web", spec={"from": [peer]}) for peer in ({}, {"namespaceSelector": {}})]
    assert content_digest(policies[0]) != content_digest(policies[1])


GOOD = make_config("prices", managedFields=[{"manager": "helm"}])
BAD = change(GOOD, data={"value": "bad"})
REQUEST = build_request(GOOD, BAD)
MUTATED = change(REQUEST, data={"value": "good", "by": "a webhook"})
EDITED = change(BAD, data={"value": "edited"})


@pytest.mark.parametrize(
    ("live", "state"),
    [
        pytest.param(change(BAD, status={"new": 1}), UpdateState.PENDING, id="only the status is new"),
        pytest.param(EDITED, UpdateState.CONFLICT, id="edited"),
        pytest.param({}, UpdateState.CONFLICT, id="deleted"),
        pytest.param(make_config("prices", "bad"), UpdateState.CONFLICT, id="created again"),
        pytest.param(GOOD, UpdateState.DONE, id="corrected by hand"),
        pytest.param(REQUEST, UpdateState.PENDING, id="written, and the record is lost"),
    ],
)
def test_the_state_of_an_update(live, state):
    assert Update("", "", REQUEST, BAD, live=live).find_state() is state


@pytest.mark.parametrize(
    ("written", "live", "state"),
    [
        pytest.param(REQUEST, GOOD, UpdateState.PENDING, id="as it was written"),
        pytest.param(MUTATED, MUTATED, UpdateState.PENDING, id="as a webhook has changed the request"),
        pytest.param({}, REQUEST, UpdateState.PENDING, id="written, and the record is lost"),
        pytest.param({}, GOOD, UpdateState.DONE, id="corrected by somebody else"),
        pytest.param(REQUEST, EDITED, UpdateState.CONFLICT, id="edited since"),
        pytest.param(REQUEST, {}, UpdateState.CONFLICT, id="deleted since"),
    ],
)
def test_the_state_of_an_undo(written, live, state):
    assert Update("", "", REQUEST, BAD, written, live).find_undo_state() is state


def roll_back(live):
    """Return the tasks in the result of a rollback that finds the reverted object like this."""
    plan = build_plan("namespace/shop", OLD_DATA)
    step = steps.UpdateObjects(0, plan.repair[0], ["m1"])
    actions = step.undo(cluster_objects.host_of(plan, RunInputs(HEADER["run"])))
    versions = {"revert\tword\t3": REQUEST, "put-back\tword\t3": BAD, "written\tword": REQUEST, "live": live}
    look = "".join(f"{start}\t{json.dumps(body)}\n" for start, body in versions.items())
    files = {}
    lines = []
    for key, action in enumerate(actions):
        output = ""
        if isinstance(action, Upload):
            files[action.dest] = action.transform(look) if action.dest.endswith(note_ids.LEFT_ALONE_FILE) else ""
        elif action.argv[0] == "head":
            output = files[action.argv[-1]].splitlines()[0]
        place = {"step": step.id(), "host": "m1", "key": str(key)}
        lines.append(line("begin", key, action=format_for_journal(action), **place))
        lines.append(line("end", key, code=0, said=output, **place))
    header = {"repair": [{"verb": "revert", "target": "namespace/shop"}]}
    history = RunHistory({}, status=RunStatus.ROLLED_BACK, header=header, lines=lines)
    return aftercare.list_manual_tasks(history, None)


def test_the_result_of_a_rollback_names_an_object_that_was_edited_since():
    (task,) = roll_back(EDITED)
    assert task["why"].endswith(": configmap/shop/prices")


def test_a_rollback_that_puts_everything_back_leaves_no_task():
    assert roll_back(BAD) == []


def test_the_question_shows_a_single_deletion_in_the_namespace_of_another_team(world):
    synced = [make_config(name, namespace=f"team-{number}") for number in range(8) for name in ("a", "b")]
    other = make_config("unwanted", namespace="zoo")
    world.put(*synced, other)
    before = mark_revision(world)
    world.delete(*synced, other)
    packed = select(world, before, "/registry/", through=mark_revision(world))
    plan = replace(build_plan("namespace/shop", OLD_DATA), deleted_objects=packed)
    finding = Revertible().ok("", "", {"about": note_ids.CHANGES, **parcel.read_summary(packed)})
    question = format_question(plan, RunInputs(), [finding])
    assert "zoo: 1 back" in " ".join(question.split())
    assert "+ configmap/zoo/unwanted" in reverted_fields.format_differences(plan)


def test_a_look_that_is_cut_off_is_not_taken_for_deleted_objects():
    with pytest.raises(ValueError, match="cut off"):
        updates.format_work(f'revert\tword\t3\t{json.dumps(REQUEST)}\nlive\t{{"kind":"Li')


@pytest.mark.parametrize(
    ("until", "revision"),
    [
        pytest.param("1970-01-01T00:01:45Z", 20, id="between two renewals"),
        pytest.param("1970-01-01T00:01:50Z", 30, id="in the second of a renewal"),
    ],
)
def test_the_end_of_a_mistake_is_rounded_up(until, revision):
    window = moment.RevisionWindow(10, 35, ((10, 100), (20, 110), (30, 120)))
    assert moment.find_revision(None, window, Recovery(until=until, rounds_up=True), RecoveryReport())[0] == revision


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        pytest.param("s3://b/p?latest=verified", "s3://b/p?latest&until=7", id="a store"),
        pytest.param("s3://b/p?latest&until=3", "s3://b/p?latest&until=7", id="another moment"),
        pytest.param("member://m1?dir=/old", "member://m1?dir=/old&until=7", id="old data"),
        pytest.param("/my backups/a.db", "file:///my%20backups/a.db?until=7", id="a path"),
    ],
)
def test_a_source_gets_another_moment(source, expected):
    assert with_until(source, "7") == expected


@pytest.mark.parametrize(
    ("words", "named"),
    [
        pytest.param("-n shop", "--to", id="no earlier state"),
        pytest.param("--to 10", "--through", id="the whole cluster without an end"),
        pytest.param("--to 20 --through 10", "before", id="revisions in the wrong order"),
        pytest.param(
            "--to 2026-04-09T14:07:00Z --through 2026-04-09T14:05:00Z", "before", id="times in the wrong order"
        ),
        pytest.param("-n shop --to soon", "'soon'", id="no moment"),
        pytest.param("-n shop --to 10 --through=", "--through", id="an unset variable"),
        pytest.param("--run prod-1 --through 10", "OBJECT", id="a run without objects"),
        pytest.param("--run prod-1 -n shop --to 10", "--to", id="a run and a moment"),
        pytest.param("deploy/web --to 10", "namespace", id="no namespace"),
    ],
)
def test_bad_options_are_refused_before_any_login(words, named, monkeypatch):
    monkeypatch.setattr(
        "runbook.triage.plan_writing.repair_writer.draft_undelete", lambda _: pytest.fail("it has logged in")
    )
    done = invoke("revert", *words.split(), "--host=cp1", "--yes")
    assert done.exit_code == 2
    assert named in done.stderr.rpartition("Error:")[2]
