"""Which restored objects are edited, and how."""

import json

import pytest

from runbook.plan.edits import ChosenEdits, DoubtReason, EditReason
from runbook.snapshots.comparison.count import CountedObjects
from runbook.snapshots.comparison.protection import transactions
from runbook.snapshots.comparison.protection.remaining import apply_edits
from runbook.snapshots.etcd_files.objects.decoding import PROTOBUF, decode
from runbook.snapshots.etcd_files.objects.encryption import PROVIDERS, EncryptionKey, decrypt
from runbook.snapshots.etcd_files.wal.records import encode_message
from tests.support.protection import (
    BEFORE,
    CLAIM,
    COMPLETE,
    CRON_JOB,
    DELETED,
    FAILED,
    JOB,
    PASSWORD,
    POD,
    RUNNING,
    SINCE,
    VOLUME,
    build_object,
    choose,
    claim,
    cron_job,
    job,
    namespace,
    pod,
    volume,
)

NOON, ONE = "2026-04-09T12:00:00Z", "2026-04-09T13:00:00Z"
BY_KMS = b"k8s:enc:kms:v2:vault:sealed"
BOUND = {VOLUME: volume(), CLAIM: claim(), "namespaces/shop": namespace()}


@pytest.mark.parametrize(
    ("restored", "later", "reason"),
    [
        pytest.param(BOUND, volume("Retain"), EditReason.RETAINED_SINCE, id="retained since"),
        pytest.param(BOUND, volume("Retain", uid="new"), EditReason.RETAINED_SINCE, id="created again with Retain"),
        pytest.param({VOLUME: volume()}, volume(), EditReason.CLAIM_MISSING, id="no claim"),
        pytest.param({VOLUME: volume("Recycle")}, volume(), EditReason.CLAIM_MISSING, id="recycled"),
        pytest.param({VOLUME: volume()}, BY_KMS, EditReason.CLAIM_MISSING, id="no claim, later version unreadable"),
        pytest.param(BOUND | {CLAIM: claim("new")}, volume(), EditReason.CLAIM_REPLACED, id="another claim"),
        pytest.param(BOUND | {CLAIM: claim(**DELETED)}, volume(), EditReason.CLAIM_TERMINATING, id="claim deleted"),
        pytest.param(
            BOUND | {"namespaces/shop": namespace(**DELETED)},
            volume(),
            EditReason.NAMESPACE_TERMINATING,
            id="namespace deleted",
        ),
    ],
)
def test_a_volume_that_would_be_erased_is_retained(restored, later, reason):
    choice = choose(restored, {VOLUME: later})
    assert choice.reasons == {VOLUME: reason}
    edited = choice.read_json(VOLUME)
    assert edited["spec"] == {**restored[VOLUME]["spec"], "persistentVolumeReclaimPolicy": "Retain"}
    former_policy = restored[VOLUME]["spec"]["persistentVolumeReclaimPolicy"]
    assert edited["metadata"]["annotations"] == {"runbook/reclaim-policy": former_policy}


@pytest.mark.parametrize(
    ("restored", "replaced"),
    [
        pytest.param(BOUND, BOUND, id="a bound volume"),
        pytest.param(BOUND, {}, id="a volume that was deleted since"),
        pytest.param({VOLUME: volume(claim_uid="")}, {}, id="a volume that is only reserved"),
        pytest.param({VOLUME: volume("Retain")}, None, id="a retained volume"),
        pytest.param({JOB: job(RUNNING), POD: pod()}, {JOB: job(RUNNING)}, id="a Job that still runs"),
        pytest.param({JOB: job(COMPLETE)}, None, id="a Job that had finished"),
        pytest.param({CRON_JOB: cron_job(NOON)}, {CRON_JOB: cron_job(NOON)}, id="a CronJob that has not run"),
        pytest.param({CRON_JOB: cron_job(ONE)}, {CRON_JOB: cron_job(NOON)}, id="a snapshot that is the newer side"),
    ],
)
def test_a_harmless_object_is_neither_edited_nor_in_doubt(restored, replaced):
    choice = choose(restored, replaced)
    assert choice.values == {}
    assert choice.doubts == {}
    assert choice.packed.chosen.sha256 == ""


@pytest.mark.parametrize(
    ("status", "phase"),
    [pytest.param(COMPLETE, "Succeeded", id="complete"), pytest.param(FAILED, "Failed", id="failed")],
)
def test_a_finished_job_gets_its_final_status_and_its_pods_end(status, phase):
    others = {"pods/shop/ended": pod("Failed"), "pods/shop/other": pod(job_uid="another"), "pods/shopping/a": pod()}
    choice = choose({JOB: job(RUNNING), POD: pod(), **others}, {JOB: job(status)})
    assert set(choice.values) == {JOB, POD}
    assert choice.read_json(JOB)["status"] == status
    assert choice.read_json(JOB)["spec"] == {}
    assert json.loads(choice.read_json(JOB)["metadata"]["annotations"]["runbook/job-status"]) == RUNNING
    assert choice.read_json(POD)["status"] == {"phase": phase}
    assert choice.read_json(POD)["metadata"]["annotations"] == {"runbook/pod-phase": "Running"}


@pytest.mark.parametrize(
    ("former", "annotation"), [pytest.param(NOON, NOON, id="has run"), pytest.param(None, "never", id="has never run")]
)
def test_a_cron_job_gets_its_later_schedule_time(former, annotation):
    edited = choose({CRON_JOB: cron_job(former)}, {CRON_JOB: cron_job(ONE)}).read_json(CRON_JOB)
    assert edited["status"] == {"lastScheduleTime": ONE}
    assert edited["metadata"]["annotations"] == {"runbook/last-schedule-time": annotation}


@pytest.mark.parametrize(
    ("restored", "replaced", "doubts"),
    [
        pytest.param({JOB: job(RUNNING)}, {}, {JOB: DoubtReason.GONE}, id="a Job that was deleted"),
        pytest.param({JOB: job(RUNNING)}, {JOB: job(COMPLETE, "new")}, {JOB: DoubtReason.GONE}, id="another Job"),
        pytest.param(
            {CRON_JOB: cron_job(NOON)},
            {CRON_JOB: cron_job(ONE, "new")},
            {CRON_JOB: DoubtReason.GONE},
            id="another CronJob",
        ),
        pytest.param(
            {JOB: job(RUNNING)},
            {JOB: job({**RUNNING, "succeeded": 3})},
            {JOB: DoubtReason.UNFINISHED},
            id="a Job that has made progress",
        ),
        pytest.param(BEFORE, None, dict.fromkeys((VOLUME, JOB), DoubtReason.NOT_COMPARED), id="no data to compare"),
        pytest.param({JOB: BY_KMS}, SINCE, {JOB: DoubtReason.UNREADABLE}, id="an encrypted Job"),
        pytest.param(BOUND, {VOLUME: BY_KMS}, {VOLUME: DoubtReason.UNREADABLE}, id="a volume that is encrypted now"),
        pytest.param(BOUND | {CLAIM: BY_KMS}, BOUND, {VOLUME: DoubtReason.UNREADABLE}, id="an encrypted claim"),
        pytest.param({VOLUME: b"{damaged"}, BOUND, {VOLUME: DoubtReason.UNREADABLE}, id="a damaged volume"),
    ],
)
def test_what_cannot_be_known_is_named_and_left_alone(restored, replaced, doubts):
    choice = choose(restored, replaced)
    assert choice.values == {}
    assert choice.doubts == doubts


def test_a_pod_that_cannot_be_decrypted_is_named_and_its_job_is_edited():
    choice = choose({JOB: job(RUNNING), POD: BY_KMS}, SINCE)
    assert set(choice.values) == {JOB}
    assert choice.doubts == {POD: DoubtReason.UNREADABLE}


@pytest.mark.parametrize("provider", PROVIDERS)
def test_an_encrypted_object_stays_encrypted_under_the_clusters_own_prefix(provider):
    key = EncryptionKey(provider, "first", b"k" * 32)

    def encrypt(objects):
        start = f"k8s:enc:{provider}:v1:first:".encode()
        return {path: start + key.seal(f"/own/{path}".encode(), json.dumps(objects[path]).encode()) for path in objects}

    restored = encrypt({**BEFORE, "namespaces/kube-system": namespace("kube-system")})
    choice = choose(restored, encrypt(SINCE), [key], prefix="/own")
    assert set(choice.values) == {VOLUME, JOB, POD}
    assert PASSWORD.encode() not in choice.packed.content
    assert json.loads(decrypt(f"/own/{POD}".encode(), choice.values[POD], [key]))["status"]["phase"] == "Succeeded"


def encode_object(version, kind, status, owner=b""):
    """Return protobuf with the UID ``job-1``, and with a field that runbook does not know."""
    metadata = encode_message(b"name", 0, 0, 0, b"job-1", *[0] * 7, owner or 0)
    body = encode_message(metadata, encode_message(*[0] * 98, b"new"), status or 0)
    return PROTOBUF + encode_message(encode_message(version, kind), body)


def test_protobuf_keeps_the_fields_that_are_not_edited():
    complete = encode_message(encode_message(b"Complete", b"True"), 0, 0, 0, 1)
    owner = encode_message(b"Job", 0, b"pay", b"job-1", 0, 1)
    restored = {
        JOB: encode_object(b"batch/v1", b"Job", encode_message(0, 0, 0, 1)),
        POD: encode_object(b"v1", b"Pod", encode_message(b"Running", 0, 0, 0, b"10.0.1.10"), owner),
        CRON_JOB: encode_object(b"batch/v1", b"CronJob", b""),
    }
    replaced = {
        JOB: encode_object(b"batch/v1", b"Job", complete),
        CRON_JOB: encode_object(b"batch/v1", b"CronJob", encode_message(0, 0, 0, encode_message(60))),
    }
    edited = {path: decode(value) for path, value in choose(restored, replaced).values.items()}
    assert edited[JOB].body["status"] == COMPLETE
    assert edited[POD].body["status"] == {"phase": "Succeeded", "hostIP": "10.0.1.10"}
    assert edited[CRON_JOB].body["status"] == {"lastScheduleTime": "1970-01-01T00:01:00Z"}
    assert all(decoded.unknown == [(".spec.#99", b"new")] for decoded in edited.values())


def test_a_status_is_copied_from_json_into_an_object_that_was_protobuf():
    restored = {JOB: encode_object(b"batch/v1", b"Job", encode_message(0, 0, 0, 1))}
    assert choose(restored, SINCE).read_json(JOB)["status"] == COMPLETE


def test_a_job_with_many_pods_takes_several_transactions_and_shares_none_with_a_volume():
    pods = {f"pods/shop/pay-{number}": pod() for number in range(transactions.MAX_WRITES)}
    edits = choose({**BEFORE, **pods}, SINCE).packed.chosen.edits
    assert {edit.object_name: edit.transactions for edit in edits} == {VOLUME: (1,), JOB: (2, 3)}


def test_the_stored_form_has_the_edits_without_any_content():
    chosen = choose(BEFORE, SINCE).packed.chosen
    assert PASSWORD not in json.dumps(chosen.to_stored())
    assert ChosenEdits.from_stored({**chosen.to_stored(), "later": "key"}) == chosen


THIRTY_OTHERS = tuple(f"jobs/shop/a-{number}" for number in range(30))


def test_jobs_that_the_comparison_only_counts_stay_counted():
    compared = {"jobs": CountedObjects(31, THIRTY_OTHERS[:20])}
    assert apply_edits(compared, choose(BEFORE, SINCE).packed.chosen)["jobs"].count == 30


def test_an_unwritten_edit_is_named_although_the_comparison_only_counts_its_job():
    compared = {"jobs": CountedObjects(31, THIRTY_OTHERS[:20])}
    remaining = apply_edits(compared, choose(BEFORE, SINCE).packed.chosen, [2])["jobs"]
    assert remaining.names[0] == JOB
    assert remaining.count == 31


def test_protected_volumes_that_the_comparison_only_counts_are_subtracted():
    paths = [f"persistentvolumes/disk-{number:02}" for number in range(30)]
    chosen = choose(dict.fromkeys(paths, volume()), dict.fromkeys(paths, volume("Retain"))).packed.chosen
    compared = {"volumes-changed": CountedObjects(30, tuple(edit.name for edit in chosen.edits[:20]))}
    assert "volumes-changed" not in apply_edits(compared, chosen)


def test_a_count_that_is_already_corrected_does_not_shrink_again():
    chosen = choose(BEFORE, SINCE).packed.chosen
    corrected = apply_edits({"jobs": CountedObjects(31, THIRTY_OTHERS[:20])}, chosen)
    assert apply_edits(corrected, chosen, is_corrected=True) == corrected


def test_a_job_that_only_an_earlier_runs_old_data_shows_as_finished_keeps_its_status():
    choice = choose({JOB: job(RUNNING), POD: pod()}, {}, earlier={JOB: job(COMPLETE)})
    assert choice.read_json(JOB)["status"] == COMPLETE
    assert choice.read_json(POD)["status"]["phase"] == "Succeeded"
    assert choice.doubts == {}


def test_another_job_of_that_name_in_an_earlier_runs_old_data_shows_nothing():
    choice = choose({JOB: job(RUNNING)}, {}, earlier={JOB: job(COMPLETE, uid="other")})
    assert (choice.reasons, choice.doubts) == ({}, {JOB: DoubtReason.GONE})


@pytest.mark.parametrize(("replaced", "earlier"), [(NOON, ONE), (ONE, NOON)])
def test_a_cron_job_gets_the_latest_time_of_all_data(replaced, earlier):
    choice = choose({CRON_JOB: cron_job(None)}, {CRON_JOB: cron_job(replaced)}, earlier={CRON_JOB: cron_job(earlier)})
    assert choice.read_json(CRON_JOB)["status"]["lastScheduleTime"] == ONE
    assert choice.doubts == {}


@pytest.mark.parametrize("replaced", [None, {}], ids=["unknown data", "deleted since"])
@pytest.mark.parametrize(
    ("spec", "last_run", "is_hazard"),
    [
        pytest.param({"schedule": "0 3 * * *"}, None, False, id="it has never been due"),
        pytest.param({"schedule": "0 12 * * *"}, NOON, False, id="it is not due again"),
        pytest.param({"schedule": "0 14 * * *"}, None, True, id="its first run was due"),
        pytest.param({"schedule": "@hourly"}, NOON, True, id="it was due again"),
        pytest.param({"schedule": "10 16 * * *"}, None, True, id="it may run before the outage"),
        pytest.param({"schedule": "0 14 * * *", "timeZone": "America/Lima"}, None, False, id="later in its zone"),
        pytest.param({"schedule": "0 3 * * *"}, NOON, True, id="its last run shows another zone"),
        pytest.param({"schedule": "0 9-17/5 * * MON-WED"}, None, False, id="other weekdays"),
        pytest.param({"schedule": "0 9-17/5 1 * THU"}, None, True, id="either kind of day"),
        pytest.param({"schedule": "@every 24h"}, None, True, id="not understood"),
    ],
)
def test_a_cron_job_is_a_hazard_only_if_it_has_been_due(spec, last_run, is_hazard, replaced):
    status = {"lastScheduleTime": last_run} if last_run else {}
    restored = build_object("CronJob", "report", "1", spec, status, creationTimestamp="2026-04-09T10:00:00Z")
    chosen = choose({CRON_JOB: restored}, replaced).packed.chosen
    assert ("jobs" in apply_edits({"jobs": CountedObjects(1, (CRON_JOB,))}, chosen)) == is_hazard


def test_a_cron_job_may_still_run_again_if_only_an_earlier_runs_old_data_can_be_read():
    chosen = choose({CRON_JOB: cron_job(NOON)}, None, earlier={CRON_JOB: cron_job(ONE)}).packed.chosen
    assert [edit.becomes for edit in chosen.edits] == [ONE]
    assert apply_edits({}, chosen)["jobs"].names == (CRON_JOB,)


@pytest.mark.parametrize(("changed_at", "reasons"), [(1000, {VOLUME: EditReason.RETAINED_SINCE}), (1, {})])
def test_retain_in_an_earlier_runs_old_data_counts_only_if_it_was_set_after_the_snapshot(changed_at, reasons):
    assert choose(BOUND, BOUND, earlier={VOLUME: volume("Retain")}, changed_at=changed_at).reasons == reasons


def owned_by(*kinds):
    return {"ownerReferences": [{"kind": kind, "name": "db", "uid": kind} for kind in kinds]}


def owner(kind, uid="", **metadata):
    return {f"{kind.lower()}s/shop/db": build_object(kind, "db", uid or kind, **metadata)}


@pytest.mark.parametrize(
    ("kinds", "owners", "is_retained"),
    [
        pytest.param(["StatefulSet"], {}, True, id="gone"),
        pytest.param(["StatefulSet"], owner("StatefulSet"), False, id="there"),
        pytest.param(["StatefulSet"], owner("StatefulSet", "new"), True, id="created again"),
        pytest.param(["StatefulSet"], owner("StatefulSet", **DELETED), True, id="being deleted"),
        pytest.param(["StatefulSet"], owner("StatefulSet", **DELETED, finalizers=["orphan"]), False, id="orphaning"),
        pytest.param(
            ["StatefulSet"],
            owner("StatefulSet", **owned_by("Cluster"), finalizers=["orphan"]),
            False,
            id="it will orphan when it is collected",
        ),
        pytest.param(["StatefulSet", "Pod"], owner("Pod"), False, id="one of two stays"),
        pytest.param(["StatefulSet"], owner("StatefulSet", **owned_by("Cluster")), True, id="its own owner is gone"),
        pytest.param(
            ["StatefulSet"],
            {
                **owner("StatefulSet", **owned_by("Cluster")),
                "example.org/anything/db": build_object("C", "db", "Cluster"),
            },
            False,
            id="its own owner is a custom resource",
        ),
        pytest.param(["StatefulSet"], owner("StatefulSet", **owned_by("StatefulSet")), False, id="a cycle"),
        pytest.param(["StatefulSet"], {"secrets/shop/db": BY_KMS}, True, id="gone, beside an unreadable Secret"),
    ],
)
def test_a_volume_is_retained_if_no_owner_of_its_claim_stays(kinds, owners, is_retained):
    restored = {**BOUND, CLAIM: claim(**owned_by(*kinds)), **owners}
    choice = choose(restored, restored)
    assert choice.reasons == ({VOLUME: EditReason.OWNERS_GONE} if is_retained else {})
    assert choice.doubts == {}


def test_a_volume_is_in_doubt_if_the_owner_of_its_claim_cannot_be_read():
    restored = {**BOUND, CLAIM: claim(**owned_by("StatefulSet")), "statefulsets/shop/db": BY_KMS}
    assert choose(restored, restored).doubts == {VOLUME: DoubtReason.UNREADABLE}


def single_pod(phase, policy="Never"):
    return {"pods/shop/migrate": build_object("Pod", "migrate", "pod-2", {"restartPolicy": policy}, {"phase": phase})}


def workflow(**status):
    return {"argoproj.io/workflows/shop/payout": build_object("Workflow", "payout", "workflow-1", status=status)}


@pytest.mark.parametrize(
    ("restored", "replaced", "names"),
    [
        pytest.param(single_pod("Pending"), single_pod("Succeeded"), ("pods/shop/migrate",), id="a pod has ended"),
        pytest.param(single_pod("Running"), {}, ("pods/shop/migrate",), id="a pod is gone"),
        pytest.param(single_pod("Running"), None, ("pods/shop/migrate",), id="nothing is known"),
        pytest.param(single_pod("Pending"), single_pod("Running"), (), id="a pod still runs"),
        pytest.param(single_pod("Succeeded"), {}, (), id="a pod had ended"),
        pytest.param(single_pod("Running", "Always"), {}, (), id="a server"),
        pytest.param({"pods/shop/migrate": BY_KMS}, {}, (), id="an unreadable pod"),
        pytest.param(
            workflow(progress="1/3"),
            workflow(progress="2/3"),
            ("workflows.argoproj.io/shop/payout",),
            id="a workflow has gone on",
        ),
        pytest.param(workflow(progress="1/3"), workflow(progress="1/3"), (), id="a workflow has not"),
        pytest.param(workflow(finishedAt=NOON), {}, (), id="a workflow had ended"),
    ],
)
def test_workflows_and_single_pods_that_may_run_again_are_named_and_not_edited(restored, replaced, names):
    chosen = choose(restored, replaced).packed.chosen
    assert chosen.edits == ()
    assert apply_edits({}, chosen).get("jobs", CountedObjects()).names == names
