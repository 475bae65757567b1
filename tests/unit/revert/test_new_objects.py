"""Which of the objects that a change has created its revert deletes, and what the run does with them."""

import copy
import gzip
import json
from dataclasses import replace

import pytest

from runbook.base.errors import Refused
from runbook.operate.planning.digest import steps_digest
from runbook.plan import note_ids
from runbook.plan.finding import TASK, Severity
from runbook.plan.step import Result, RunInputs
from runbook.revert import sequence
from runbook.revert.apply import cluster_objects, rehearsal, removals
from runbook.revert.apply.new_objects import Stay
from runbook.revert.apply.refusals import NewGates
from runbook.revert.checks.removed import NewObjectsGone
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import id_of
from runbook.revert.parcel.scopes import Purpose
from tests.support.deleted_shop import make_object, terminating
from tests.unit.revert.test_revert import build_plan, mark_revision, select
from tests.unit.revert.test_scripts import run

COMPLETE = {"conditions": [{"type": "Complete", "status": "True"}]}
PLAN = build_plan("/registry/", "member://freshest?until=4", revisions="5", through=5, deleteNew=True)


def manage(manager, fields):
    return {"managedFields": [{"manager": manager, "operation": "Update", "fieldsV1": fields}]}


def make_user(kind, name, config_map, **more):
    spec = {"containers": [{"name": "web", "envFrom": [{"configMapRef": {"name": config_map}}]}]}
    return make_object(kind, name, spec=spec if kind == "Pod" else {"template": {"spec": spec}}, **more)


def make_webhook():
    body = make_object("ValidatingWebhookConfiguration", "guard") | {"apiVersion": "admissionregistration.k8s.io/v1"}
    del body["metadata"]["namespace"]
    return body


def edit(body, **fields):
    return copy.deepcopy(body) | fields


@pytest.fixture
def shop(world):
    world.put(make_object("Namespace", "shop"), make_object("ConfigMap", "prices", {"uid": "p"}, data={"v": "good"}))
    return world


def make_change(world, *bodies):
    """Write a change that updates one ConfigMap and puts these objects. Return its revisions."""
    first = mark_revision(world) + 1
    world.put(make_object("ConfigMap", "prices", {"uid": "p"}, data={"v": "bad"}), *bodies)
    return list(range(first, mark_revision(world) + 1))


def revert(world, revisions, target="/registry/", **keys):
    keys = {"revisions": ",".join(map(str, revisions)), "through": revisions[-1], "deleteNew": True, **keys}
    return select(world, revisions[0] - 1, target, **keys)


def list_removed(packed):
    return {item.id.name for item in parcel.read_removed_items(packed)}


def find_new_note(packed, name):
    notes = (note for note in parcel.read_notes(packed) if note.id in (note_ids.NEW, note_ids.NEW_WITH_DATA))
    (note,) = (note for note in notes if any(listed.endswith(f"/{name}") for listed in note.names))
    return note


def stays_for(packed, name, reason):
    return name not in list_removed(packed) and reason.value[0] in find_new_note(packed, name).saw


def test_a_new_workload_goes_with_its_parts_and_its_configuration(shop):
    workload = make_user("Deployment", "web", "settings")
    change = make_change(shop, make_object("ConfigMap", "settings"), workload)
    replica_set = make_user("ReplicaSet", "web-1", "settings", owner=workload)
    shop.put(replica_set, make_user("Pod", "web-1-a", "settings", owner=replica_set), make_object("ConfigMap", "later"))
    assert list_removed(revert(shop, change)) == {"settings", "web"}
    shop.compact()
    assert list_removed(revert(shop, change)) == {"settings", "web"}, "from the saved copy"


def test_a_plan_without_the_key_deletes_nothing_and_offers_the_command(shop):
    packed = revert(shop, make_change(shop, make_object("ConfigMap", "settings")), deleteNew=False)
    assert not list_removed(packed)
    assert find_new_note(packed, "settings").command == "kubectl delete -n shop configmap/settings"


def test_a_plan_without_the_key_has_the_steps_of_earlier_releases():
    def list_steps(**keys):
        plan = build_plan("/registry/", "member://freshest?until=4", revisions="5", through=5, **keys)
        return [step.id() for step in sequence.build_procedure(plan.repair).steps]

    added = ["DeleteNewGates-1", "VerifyBeforeDeletion", "DeleteNewObjects-1"]
    assert [step for step in list_steps(deleteNew=True) if step not in list_steps()] == added


def test_a_change_that_has_only_created_objects_is_not_empty(shop):
    shop.put(make_object("ConfigMap", "settings"))
    assert list_removed(revert(shop, [mark_revision(shop)])) == {"settings"}
    with pytest.raises(Refused) as refusal:
        revert(shop, [mark_revision(shop)], deleteNew=False)
    assert refusal.value.reference == "revert-empty"


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        pytest.param(make_object("ConfigMap", "it", {"finalizers": ["a.io/b"]}), Stay.FINALIZER, id="a finalizer"),
        pytest.param(
            make_object("Secret", "it", {"annotations": {"helm.sh/resource-policy": "keep"}}), Stay.MARKED, id="keep"
        ),
        pytest.param(
            make_object("Secret", "it", {"annotations": {"argocd.argoproj.io/sync-options": "A=b, Prune=false"}}),
            Stay.MARKED,
            id="Prune=false",
        ),
        pytest.param(make_object("Service", "it", spec={"type": "LoadBalancer"}), Stay.ADDRESS, id="a load balancer"),
        pytest.param(make_object("Ingress", "it"), Stay.ADDRESS, id="an Ingress"),
        pytest.param(make_object("Job", "it"), Stay.RUNNING, id="an unfinished Job"),
        pytest.param(make_object("Secret", "sh.helm.release.v1.it.v1"), Stay.HELM_RECORD, id="Helm's record"),
    ],
)
def test_an_object_stays_for_what_it_is(shop, body, reason):
    packed = revert(shop, make_change(shop, body, make_object("ConfigMap", "plain")))
    assert stays_for(packed, body["metadata"]["name"], reason)
    assert list_removed(packed) == {"plain"}


@pytest.mark.parametrize(
    "body",
    [
        pytest.param(make_object("PersistentVolumeClaim", "it"), id="a claim"),
        pytest.param(make_object("Namespace", "it"), id="a namespace"),
        pytest.param(make_object("Book", "it", {"finalizers": ["a.io/b"], **manage("helm", {})}), id="a finalizer"),
        pytest.param(make_object("StatefulSet", "it", spec={"volumeClaimTemplates": [{}]}), id="claim templates"),
    ],
)
def test_all_new_objects_stay_if_one_has_data(shop, body):
    change = make_change(shop, body, make_object("Secret", "password"))
    assert not list_removed(revert(shop, change))
    assert stays_for(revert(shop, change), "password", Stay.BESIDE_DATA)


def test_data_that_is_not_selected_keeps_the_selected_objects_too(shop):
    change = make_change(shop, make_object("PersistentVolumeClaim", "data"), make_object("ConfigMap", "settings"))
    assert stays_for(revert(shop, change, "configmaps"), "settings", Stay.BESIDE_DATA)
    shop.compact()
    assert stays_for(revert(shop, change, "configmaps"), "settings", Stay.BESIDE_DATA), "from the saved copy"


def test_the_owner_of_a_later_claim_gets_no_command(shop):
    change = make_change(shop, owner := make_object("ConfigMap", "owner"))
    shop.put(make_object("PersistentVolumeClaim", "data", owner=owner))
    packed = revert(shop, change)
    assert not list_removed(packed)
    assert not find_new_note(packed, "owner").command


@pytest.mark.parametrize(
    ("make_later", "reason"),
    [
        pytest.param(lambda it: edit(it, data={"by": "hand"}), Stay.EDITED, id="an edit"),
        pytest.param(lambda _: make_object("ConfigMap", "it"), Stay.OTHER_UID, id="another UID"),
        pytest.param(lambda it: make_object("Secret", "own", owner=it), Stay.DEPENDENTS, id="a dependent"),
        pytest.param(
            lambda it: make_object("Deployment", "own", manage("kubectl-create", {}), owner=it),
            Stay.DEPENDENTS,
            id="a dependent that only claims to have a controller",
        ),
        pytest.param(lambda _: make_user("Deployment", "web", "it"), Stay.IN_USE, id="a workload"),
        pytest.param(lambda _: make_user("Book", "web", "it"), Stay.IN_USE, id="a custom workload"),
        pytest.param(lambda _: make_user("Pod", "web", "it"), Stay.IN_USE, id="a single pod"),
    ],
)
def test_an_object_stays_for_later_work(shop, make_later, reason):
    change = make_change(shop, new := make_object("ConfigMap", "it"))
    shop.put(make_later(new))
    assert stays_for(revert(shop, change), "it", reason)


@pytest.mark.parametrize("used", ["a.b", "a.b-2", "a.c", "z" * 253], ids=["short", "longer", "sibling", "longest"])
def test_the_used_one_of_similar_names_stays(shop, used):
    names = {"a.b", "a.b-2", "a.c", "z" * 253}
    change = make_change(shop, *(make_object("ConfigMap", name) for name in names))
    shop.put(make_user("Deployment", "web", used))
    assert list_removed(revert(shop, change)) == names - {used}


def test_what_kubernetes_has_written_since_is_no_edit(shop):
    change = make_change(shop, new := make_object("Deployment", "web", spec={"replicas": 1}))
    scaled = edit(new, spec={"replicas": 5}, status={"replicas": 5})
    scaled["metadata"] |= manage("kube-controller-manager", {"f:spec": {"f:replicas": {}}})
    shop.put(scaled)
    assert list_removed(revert(shop, change)) == {"web"}


def test_a_workload_that_the_revert_points_elsewhere_keeps_nothing(shop):
    shop.put(good := make_user("Deployment", "web", "prices"))
    bad = edit(good, spec=make_user("Deployment", "web", "settings")["spec"])
    change = make_change(shop, make_object("ConfigMap", "settings"), bad)
    shop.put(make_user("ReplicaSet", "web-2", "settings", owner=good))
    assert list_removed(revert(shop, change)) == {"settings"}


def test_a_new_workload_that_stays_keeps_what_it_refers_to(shop):
    change = make_change(shop, make_object("ConfigMap", "settings"), make_user("Job", "migrate", "settings"))
    assert stays_for(revert(shop, change), "settings", Stay.IN_USE)


def test_a_new_webhook_that_stays_keeps_its_server(shop):
    webhook = make_webhook()
    webhook["metadata"]["annotations"] = {"helm.sh/resource-policy": "keep"}
    packed = revert(shop, make_change(shop, webhook, make_object("Service", "guard-server")))
    assert stays_for(packed, "guard-server", Stay.WEBHOOK_STAYS)


def test_an_object_that_replaces_a_deleted_one_stays(shop):
    shop.put(old := make_object("ConfigMap", "it"))
    shop.delete(old)
    change = make_change(shop, make_object("ConfigMap", "it"))
    assert stays_for(revert(shop, change), "it", Stay.REPLACEMENT)
    shop.compact()
    assert stays_for(revert(shop, change), "it", Stay.REPLACEMENT), "from the saved copy"


def test_an_edit_between_two_selected_changes_keeps_the_object(shop):
    edited, untouched = make_object("ConfigMap", "edited"), make_object("ConfigMap", "untouched")
    first = make_change(shop, edited, untouched)
    shop.put(edit(edited, data={"by": "hand"}))
    second = make_change(shop, edit(edited, data={"by": "hand", "v": "2"}), edit(untouched, data={"v": "2"}))
    packed = revert(shop, first + second)
    assert stays_for(packed, "edited", Stay.EDITED)
    assert list_removed(packed) == {"untouched"}


def test_a_new_custom_resource_of_an_unknown_writer_is_named(shop):
    packed = revert(shop, make_change(shop, make_object("Book", "it", manage("some-script", {}))))
    (note,) = (note for note in parcel.read_notes(packed) if note.id == note_ids.UNATTRIBUTED)
    assert note.names == ["books.example.com/shop/it"]


def look(packed, *bodies, records=""):
    """Return what the run's look prints if the cluster has these objects, and the namespace."""
    lines = [f"item\t{parcel.compact_json(vars(item))}" for item in parcel.read_removed_items(packed)]
    lines += [line for line in records.splitlines() if not line.startswith("delete")]
    for body in (make_object("Namespace", "shop"), *bodies):
        kind, dot, group = id_of(body).kind.partition(".")
        lines.append(f"served\t{id_of(body).kind}\t{kind.lower()}s{dot}{group}\t{body['apiVersion']}\ttrue")
        metadata = {"resourceVersion": "999", **body["metadata"]}
        lines.append(f"templates\t{json.dumps({**body, 'metadata': metadata})}")
    return "\n".join(lines)


def see(*arguments, **keys):
    return cluster_objects.parse_objects(look(*arguments, **keys))


def decide(packed, *bodies, gates=False, records=""):
    return removals.format_first_work(see(packed, *bodies, records=records), gates=gates)


def list_requests(work):
    rows = (line.split("\t") for line in work.splitlines())
    return {row[1].rpartition("/")[2]: json.loads(row[2])["preconditions"] for row in rows if row[0] == "delete"}


@pytest.fixture
def settings():
    return make_object("ConfigMap", "settings", data={"v": "1"})


@pytest.fixture
def packed(shop, settings):
    return revert(shop, make_change(shop, settings))


def test_a_deletion_names_the_uid_and_the_present_version(packed, settings):
    preconditions = {"uid": settings["metadata"]["uid"], "resourceVersion": "999"}
    assert list_requests(decide(packed, settings)) == {"settings": preconditions}


def test_gates_and_other_objects_go_in_different_steps(shop, settings):
    packed = revert(shop, make_change(shop, settings, quota := make_object("ResourceQuota", "quota")))
    assert list(list_requests(decide(packed, settings, quota, gates=True))) == ["quota"]
    assert list(list_requests(decide(packed, settings))) == ["settings"]


def test_a_webhook_that_the_run_could_not_delete_keeps_its_server(shop):
    new = (make_webhook(), make_object("Service", "guard-server"))
    assert not list_requests(decide(revert(shop, make_change(shop, *new)), *new))


def judge(packed, *bodies, records=""):
    answers = {"m1": (Result(0, look(packed, *bodies, records=records)), Result(0, ""))}
    return list(NewObjectsGone().judge(PLAN, RunInputs(), answers))


def list_tasks(findings):
    return [finding.data[TASK][0] for finding in findings if TASK in finding.data]


@pytest.mark.parametrize(
    ("make_cluster", "reason"),
    [
        pytest.param(lambda it: [edit(it, data={"v": "2"})], Stay.EDITED, id="an edit"),
        pytest.param(lambda it: [make_object("ConfigMap", "settings", data=it["data"])], Stay.OTHER_UID, id="a UID"),
        pytest.param(lambda it: [it, make_object("Secret", "own", owner=it)], Stay.DEPENDENTS, id="a dependent"),
        pytest.param(lambda it: [it, make_object("PersistentVolumeClaim", "c", owner=it)], Stay.HAS_DATA, id="a claim"),
        pytest.param(lambda it: [it, make_user("Pod", "web", "settings")], Stay.IN_USE, id="a pod"),
    ],
)
def test_work_after_the_question_keeps_an_object_and_makes_a_task(packed, settings, make_cluster, reason):
    live, *others = make_cluster(settings)
    work = decide(packed, live, *others)
    assert not list_requests(work)
    findings = judge(packed, live, records=work)
    (task,) = list_tasks(findings)
    assert reason.value[0] in task
    assert not any(finding.is_blocking for finding in findings)


def test_an_edit_between_two_tries_is_a_decision_to_keep_the_object(packed, settings):
    assert list(removals.select_undecided(see(packed, settings)))
    edited = edit(settings, data={"v": "2"})
    work = removals.format_next_work(see(packed, edited, records=decide(packed, settings)))
    assert not list_requests(work)
    assert not list(removals.select_undecided(see(packed, edited, records=work)))
    assert not removals.list_not_back(see(packed, records=work)), "whoever deletes it later, it was not the run"


def test_a_later_command_finds_the_steps_of_the_preview(packed):
    procedure = sequence.build_procedure(PLAN.repair)
    assert steps_digest(replace(PLAN, deleted_objects=packed), procedure) == steps_digest(PLAN, procedure)


def test_a_partial_revert_with_an_unfinished_part_deletes_only_gates(shop, settings):
    packed = revert(shop, make_change(shop, settings, quota := make_object("ResourceQuota", "quota")))
    unfinished = "unfinished\tconfigmap/shop/prices"
    assert not list_requests(decide(packed, settings, records=unfinished))
    assert list_requests(decide(packed, quota, gates=True, records=unfinished))


def test_the_verification_passes_only_once_the_object_is_gone(packed, settings):
    work = decide(packed, settings)

    def find_worst(*bodies):
        findings = judge(packed, *bodies, records=work)
        return Severity.BLOCKS if any(finding.is_blocking for finding in findings) else findings[-1].severity

    assert find_worst() is Severity.OK
    assert find_worst(settings) is Severity.BLOCKS
    assert find_worst(terminating(settings)) is Severity.BLOCKS
    assert find_worst(make_object("ConfigMap", "settings")) is Severity.BLOCKS


def test_a_run_that_ends_before_the_deletion_names_the_objects(packed, settings):
    (task,) = list_tasks(judge(packed, settings))
    assert "configmap/shop/settings" in task


def test_a_rollback_after_a_kill_creates_only_what_the_run_has_deleted(shop, settings):
    packed = revert(shop, make_change(shop, settings, make_object("ConfigMap", "deleted-by-hand")))
    before_kill = decide(packed, settings)
    after_resume = decide(packed, records=before_kill)
    last = removals.format_next_work(see(packed, records=after_resume))
    assert removals.list_not_back(see(packed, records=last)) == [id_of(settings)]
    assert not removals.list_not_back(see(packed, settings, records=before_kill)), "the request was never sent"


def test_a_finished_job_is_deleted_and_does_not_run_again_after_a_rollback(shop):
    packed = revert(shop, make_change(shop, job := make_object("Job", "migrate", status=COMPLETE)))
    work = decide(packed, job)
    assert list(list_requests(work)) == ["migrate"]
    assert not removals.list_not_back(see(packed, records=work))


def test_the_look_prints_the_records_and_reads_the_objects_by_name(packed, settings, tmp_path):
    (tmp_path / parcel.FILE).write_bytes(packed)
    (tmp_path / f"{Purpose.NEW}.work").write_text(decide(packed, settings))
    (tmp_path / removals.UNFINISHED_UPDATES).write_text("configmap/shop/prices\n")
    kubectl = ("sh", "-c", 'case "$*" in api*) echo configmaps v1 true ConfigMap ;; *"-f -"*) cat ;; esac', "kubectl")
    cluster = cluster_objects.parse_objects(run(cluster_objects.LOOK, tmp_path, Purpose.NEW, "", *kubectl).stdout)
    assert cluster.removing == {settings["metadata"]["uid"]}
    assert cluster.unfinished == ["configmap/shop/prices"]
    assert list(cluster.live) == [id_of(settings)]


@pytest.mark.parametrize(
    ("gate", "error"),
    [
        pytest.param(
            make_webhook() | {"webhooks": [{"name": "guard.example.com"}]},
            'Error from server (InternalError): Internal error occurred: failed calling webhook "guard.example.com"',
            id="a webhook",
        ),
        pytest.param(
            make_object("ValidatingAdmissionPolicyBinding", "guard"),
            "The configmaps \"a\" is invalid: : ValidatingAdmissionPolicy 'old' with binding 'guard' denied request",
            id="a policy's binding",
        ),
        pytest.param(
            make_object("ResourceQuota", "guard"),
            'Error from server (Forbidden): configmaps "a" is forbidden: exceeded quota: guard, requested: cpu=1',
            id="a quota",
        ),
    ],
)
def test_only_the_refusals_of_a_gate_that_is_deleted_first_are_excused(gate, error):
    requests = {id_of(body): body for body in (make_object("ConfigMap", name) for name in ("a", "b", "c"))}

    def refuse(command):
        names = [json.loads(line)["metadata"]["name"] for line in gzip.decompress(command.input).splitlines()]
        return Result(1, err="\n".join(error.replace("guard", "older") if name == "b" else error for name in names))

    target = cluster_objects.host_of(PLAN, RunInputs())
    refused = rehearsal._find_refused_by_others("replace", requests, NewGates([gate]), refuse, target)
    assert [name.name for name in refused] == ["b"]


def test_the_server_of_a_new_webhook_stays_if_the_webhook_is_not_selected(shop):
    revisions = make_change(shop, make_object("Service", "guard"), make_webhook())
    packed = revert(shop, revisions, "namespace/shop")
    assert list_removed(packed) == set()
    assert Stay.WEBHOOK_STAYS.value[0] in find_new_note(packed, "guard").saw


def test_the_service_and_the_certificate_of_a_later_ingress_stay(shop):
    revisions = make_change(shop, *(make_object(kind, "front") for kind in ("Service", "Secret", "ServiceAccount")))
    rule = {"http": {"paths": [{"backend": {"service": {"name": "front"}}}]}}
    ingress = make_object("Ingress", "public", spec={"rules": [rule], "tls": [{"secretName": "front"}]})
    ingress["apiVersion"] = "networking.k8s.io/v1"
    shop.writes.append((len(shop.writes) + 2, b"/registry/ingress/shop/public", json.dumps(ingress).encode()))
    assert [item.id.kind for item in parcel.read_removed_items(revert(shop, revisions))] == ["ServiceAccount"]
