"""The merge of three versions of one object, and what keeps its present value."""

import copy
import json
import operator

import pytest
from hypothesis import given
from hypothesis import strategies as st

from runbook.plan import note_ids
from runbook.revert.apply.managers import hand_back_fields
from runbook.revert.apply.updates import Update, UpdateState
from runbook.revert.merge.content import Circumstances, content_of, overlay_change, revert_fields
from runbook.revert.merge.merging import format_path
from runbook.snapshots.etcd_files.objects.cleaning import LAST_APPLIED, field_at

ENV_KEYS = {"f:spec": {"f:containers": {'k:{"name":"web"}': {"f:env": {'k:{"name":"A"}': {"f:name": {}}}}}}}
ATOMIC_FIELDS = {"f:spec": {"f:selector": {}, "f:secretKeyRef": {}}}


def manager(name, fields, operation="Update"):
    return {"manager": name, "operation": operation, "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": fields}


def make(kind="Deployment", version="apps/v1", metadata=None, **spec):
    metadata = {"name": "web", "namespace": "shop", "uid": "1", **(metadata or {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def build_request(wanted, live):
    return revert_fields(wanted, live, live).request


def with_variables(*pairs, is_declared=True):
    variables = [{"name": name, "value": value} for name, value in pairs]
    metadata = {"managedFields": [manager("helm", ENV_KEYS)]} if is_declared else {}
    return make(metadata=metadata, containers=[{"name": "web", "env": variables}])


def list_variables(body):
    return [(variable["name"], variable["value"]) for variable in body["spec"]["containers"][0]["env"]]


# The property test has its own model: an object is a flat table of fields, from which `build` makes the JSON.
# A selector, a reference and a probe are one field each, although their values are maps. Any mixture of two values
# is none of the three. A probe that exists throughout is merged field by field, so the object never begins with one.
MAPS = {
    "selector": {"x": {"app": "a"}, "y": {"app": "a", "track": "b"}, "z": {"track": "b"}},
    "secretKeyRef": {"x": {"name": "a", "key": "a"}, "y": {"name": "b", "key": "a"}, "z": {"name": "b", "key": "b"}},
    "probe": {"x": {"exec": {}}, "y": {"exec": {}, "delay": 5}, "z": {"grpc": {"port": 1}, "period": 1}},
}
PLAIN_FIELDS = [(place, name) for place in ("label", "setting", "variable", "image") for name in "abc"] + [("args", "")]
FIELDS = [*PLAIN_FIELDS, *(("map", name) for name in MAPS)]
TABLES = st.dictionaries(st.sampled_from(FIELDS[:-1]), st.sampled_from("xyz"))
VALUES = st.sampled_from(["x", "y", "z", None])
EDITS = st.builds(
    operator.or_,
    st.dictionaries(st.sampled_from(PLAIN_FIELDS), VALUES, max_size=4),
    st.dictionaries(st.sampled_from(FIELDS[-len(MAPS) :]), VALUES),
)


def build(table):
    def select(wanted):
        return {name: value for (place, name), value in table.items() if place == wanted}

    variables = [{"name": name, "value": value} for name, value in select("variable").items()]
    main = {"name": "web", "env": [{"name": "A", "value": ""}, *variables], "args": list(select("args").values())}
    containers = [main, *({"name": name, "image": image} for name, image in select("image").items())]
    managers = [manager("helm", ENV_KEYS), manager("kubectl", ATOMIC_FIELDS)]
    metadata = {"labels": select("label"), "managedFields": managers}
    maps = {name: MAPS[name][value] for name, value in select("map").items()}
    return make(metadata=metadata, settings=select("setting"), containers=containers, **maps)


def read_table(body):
    main, *others = body["spec"]["containers"]
    table = {("label", name): value for name, value in body["metadata"].get("labels", {}).items()}
    table |= {("setting", name): value for name, value in body["spec"]["settings"].items()}
    table |= {("variable", variable["name"]): variable["value"] for variable in main["env"] if variable["value"]}
    table |= {("image", container["name"]): container["image"] for container in others}
    for name in MAPS.keys() & body["spec"].keys():
        table["map", name] = next((key for key, value in MAPS[name].items() if value == body["spec"][name]), "mixed")
    return table | {("args", ""): main["args"][0]} if main.get("args") else table


def edit(table, edits):
    return {field: value for field, value in (table | edits).items() if value}


def sort_lists(table):
    return dict(sorted(table.items()))


@given(TABLES, EDITS, EDITS)
def test_the_mistake_goes_back_and_later_edits_stay_or_a_conflict_is_named(before, mistake, later):
    after = edit(before, mistake)
    now = edit(after, later)
    of_mistake = [field for field in FIELDS if before.get(field) != after.get(field)]
    third_values = [field for field in of_mistake if now.get(field) not in (before.get(field), after.get(field))]
    versions = [build(sort_lists(table)) for table in (before, after, now)]
    untouched = copy.deepcopy(versions)

    reverted = revert_fields(*versions)

    assert versions == untouched
    assert len(reverted.conflicts) == len(third_values)
    if third_values:
        return
    assert read_table(reverted.request) == edit(now, {field: before.get(field) for field in of_mistake})
    update = Update("", "", reverted.request, versions[2], written=reverted.request, live=reverted.request)
    assert update.find_undo_state() is (UpdateState.PENDING if reverted.changed else UpdateState.DONE)
    assert content_of(update.undo.request) == content_of(versions[2])


@given(TABLES, EDITS, EDITS)
def test_lost_work_comes_back_without_the_mistake_and_mixes_no_values(restored, mistake, later):
    after = edit(restored, mistake)
    replaced = edit(after, later)
    work = {field: replaced.get(field) for field in FIELDS if replaced.get(field) != after.get(field)}
    versions = [build(sort_lists(table)) for table in (after, replaced, restored)]
    assert read_table(overlay_change(*versions)) == edit(restored, work)


def test_a_removed_structure_is_not_mixed_with_its_successor():
    reverted = revert_fields(make(probe={"exec": {}}), make(), make(probe={"grpc": {"port": 1}}))
    assert reverted.conflicts == [("spec", "probe")]


def test_a_later_restart_is_no_conflict_with_the_first_annotation_of_a_template():
    def annotate(**annotations):
        return make(template={"metadata": {"annotations": annotations} if annotations else {}})

    reverted = revert_fields(annotate(), annotate(bad="1"), annotate(bad="1", restartedAt="now"))
    assert not reverted.conflicts
    assert reverted.request["spec"] == annotate(restartedAt="now")["spec"]


def test_a_map_is_not_atomic_if_another_manager_has_a_field_in_it():
    managers = [manager("helm", {"f:spec": {"f:sizes": {}}}), manager("kubectl", {"f:spec": {"f:sizes": {"f:a": {}}}})]
    versions = [make(metadata={"managedFields": managers}, sizes={"a": a, "b": b}) for a, b in ("11", "21", "22")]
    reverted = revert_fields(*versions)
    assert not reverted.conflicts
    assert reverted.request["spec"]["sizes"] == {"a": "1", "b": "2"}


def test_a_field_that_stays_is_no_conflict_in_an_atomic_value():
    metadata = {"managedFields": [manager("helm", {"f:spec": {}})]}
    versions = [make(metadata=metadata, image=image, replicas=count) for image, count in ("a1", "b1", "b2")]
    reverted = revert_fields(*versions)
    assert not reverted.conflicts
    assert reverted.request["spec"] == {"image": "a", "replicas": "2"}


def test_a_rollback_does_not_mix_an_atomic_value_with_a_later_one():
    bad, good, later = (build({("map", "selector"): value}) for value in "xyz")
    update = Update("", "", good, bad, written=good, live=later)
    assert update.find_undo_state() is UpdateState.CONFLICT


@given(st.permutations("abcde"), st.permutations("abcde"), st.integers(0, 5), st.integers(0, 5))
def test_without_later_edits_a_list_gets_exactly_its_earlier_order(first, second, first_length, second_length):
    before = with_variables(*((name, "") for name in first[:first_length]))
    after = with_variables(*((name, "") for name in second[:second_length]))
    assert content_of(revert_fields(before, after, after).request) == content_of(before)


def test_a_conflict_names_the_field():
    reverted = revert_fields(*(with_variables(("A", value)) for value in ("good", "bad", "other")))
    assert list(map(format_path, reverted.conflicts)) == ["spec.containers[name=web].env[name=A].value"]


def test_a_removed_element_comes_back_at_its_place():
    before = with_variables(("A", ""), ("B", ""), ("C", ""))
    after = with_variables(("A", ""), ("C", ""))
    now = with_variables(("Z", ""), ("A", ""), ("C", ""))
    assert [name for name, _ in list_variables(revert_fields(before, after, now).request)] == ["Z", "A", "B", "C"]


@pytest.mark.parametrize(
    ("later", "is_declared"),
    [pytest.param(("B", ""), False, id="no key is declared"), pytest.param(("A", ""), True, id="a key occurs twice")],
)
def test_a_list_without_usable_keys_is_one_field(later, is_declared):
    versions = [[("A", "good")], [("A", "bad")], [("A", "bad"), later]]
    assert revert_fields(*(with_variables(*pairs, is_declared=is_declared) for pairs in versions)).conflicts


def test_a_field_does_not_come_back_alone_in_a_map_that_was_removed_later():
    reverted = revert_fields(make(probe={"port": 80, "delay": 5}), make(probe={"port": 80}), make())
    assert reverted.conflicts == [("spec", "probe")]


def test_later_work_is_not_mixed_into_another_version_of_the_api():
    before = make("Book", "example.com/v1", pages=1)
    after = make("Book", "example.com/v2", length=2)
    assert revert_fields(before, after, after).request["apiVersion"] == "example.com/v1"
    assert revert_fields(before, after, make("Book", "example.com/v2", length=2, cover="red")).conflicts


def applied(**spec):
    return make(metadata={"annotations": {LAST_APPLIED[-1]: json.dumps({"spec": spec})}}, **spec)


def test_the_last_applied_configuration_is_merged_as_json():
    reverted = revert_fields(applied(image="good"), applied(image="bad"), applied(image="bad", later=True))
    assert not reverted.conflicts
    assert json.loads(field_at(reverted.request, LAST_APPLIED)) == {"spec": {"image": "good", "later": True}}


@pytest.mark.parametrize(
    ("after", "now", "is_autoscaled", "requested"),
    [
        pytest.param(1, 1, False, 3, id="only the mistake has scaled it"),
        pytest.param(1, 5, False, 5, id="it was scaled later"),
        pytest.param(1, 1, True, 1, id="it has an autoscaler"),
        pytest.param(0, 0, True, 3, id="the autoscaler cannot leave zero"),
    ],
)
def test_which_replicas_go_back(after, now, is_autoscaled, requested):
    versions = [make(replicas=count) for count in (3, after, now)]
    reverted = revert_fields(*versions, Circumstances(is_autoscaled=is_autoscaled))
    assert not reverted.conflicts
    assert reverted.request["spec"]["replicas"] == requested
    assert bool(reverted.kept) == (requested != 3)


def application(**sync_policy):
    return make("Application", "argoproj.io/v1alpha1", syncPolicy=sync_policy)


def flux_controller(replicas):
    return make(metadata={"name": "kustomize-controller"}, replicas=replicas)


NOT_RECONCILED = {"annotations": {"kustomize.toolkit.fluxcd.io/reconcile": "disabled"}}


@pytest.mark.parametrize(
    ("running", "stopped"),
    [
        pytest.param(
            make("CronJob", "batch/v1", suspend=False), make("CronJob", "batch/v1", suspend=True), id="suspend"
        ),
        pytest.param(make(), make(paused=True), id="paused"),
        pytest.param(make(), make(metadata=NOT_RECONCILED), id="Flux's annotation"),
        pytest.param(application(automated={}), application(), id="Argo CD's automated sync is removed"),
        pytest.param(application(automated={}), application(automated={"enabled": False}), id="it is disabled"),
        pytest.param(flux_controller(1), flux_controller(0), id="the controller is scaled to zero"),
    ],
)
def test_a_brake_stays_unless_it_is_known_to_be_the_mistake(running, stopped):
    without_end = revert_fields(running, stopped, stopped, Circumstances(has_end=False))
    assert not without_end.changed
    assert [field.reason for field in without_end.kept] == [note_ids.BRAKES_KEPT]
    assert content_of(revert_fields(running, stopped, stopped).request) == content_of(running)


@pytest.mark.parametrize(("author", "finalizers"), [("helm", None), ("aws-controller", ["example.com/clean"])])
def test_only_a_finalizer_that_a_tool_has_added_is_removed(author, finalizers):
    fields = {"f:metadata": {"f:finalizers": {'v:"example.com/clean"': {}}}}
    after = make(metadata={"finalizers": ["example.com/clean"], "managedFields": [manager(author, fields)]})
    reverted = revert_fields(make(), after, after)
    assert reverted.request["metadata"].get("finalizers") == finalizers
    assert bool(reverted.kept) == bool(finalizers)


def claim(size):
    return make("PersistentVolumeClaim", "v1", resources={"requests": {"storage": size}})


def definition(*versions):
    listed = [{"name": name, "storage": name == versions[-1]} for name in versions]
    return make("CustomResourceDefinition", "apiextensions.k8s.io/v1", versions=listed)


def stateful_set(start, replicas):
    policy = {"whenScaled": "Delete"}
    return make(
        "StatefulSet", replicas=replicas, ordinals={"start": start}, persistentVolumeClaimRetentionPolicy=policy
    )


def volume(policy):
    return make("PersistentVolume", "v1", persistentVolumeReclaimPolicy=policy)


ERASING = [
    pytest.param(claim("900Mi"), claim("1Gi"), id="a smaller claim"),
    pytest.param(definition("v1"), definition("v1", "v2"), id="a stored version is removed"),
    pytest.param(stateful_set(0, 3), stateful_set(0, 5), id="fewer replicas"),
    pytest.param(stateful_set(0, 3), stateful_set(3, 3), id="other ordinals"),
    pytest.param(stateful_set(2, 3), stateful_set(0, 5), id="a higher first ordinal"),
    pytest.param(volume("Delete"), volume("Retain"), id="the policy Delete"),
]


@pytest.mark.parametrize(("erasing", "present"), ERASING)
def test_a_revert_keeps_and_names_a_field_that_would_erase_data(erasing, present):
    reverted = revert_fields(erasing, present, present)
    assert reverted.request["spec"] == present["spec"]
    assert reverted.kept


@pytest.mark.parametrize(("erasing", "present"), ERASING)
def test_a_rollback_keeps_a_field_that_would_erase_data(erasing, present):
    assert Update("", "", present, erasing, written=present, live=present).undo.request["spec"] == present["spec"]


def test_a_third_size_of_a_claim_is_no_conflict():
    assert not revert_fields(claim("1Gi"), claim("10Gi"), claim("20Gi")).conflicts


def test_a_rollback_keeps_what_was_merged_in_after_the_question():
    request = build_request(make(image="good"), make(image="bad"))
    written = make(image="good", later=True)
    update = Update("", "", request, make(image="bad"), written=written, live=written)
    assert update.undo.request["spec"] == {"image": "bad", "later": True}


def test_only_the_reverted_fields_get_their_earlier_managers():
    old = [manager("helm", {"f:data": {".": {}, "f:image": {}, "f:size": {}, "f:color": {}}}, "Apply")]
    present = [
        manager("helm", {"f:data": {".": {}, "f:color": {}}}, "Apply"),
        manager("kubectl-edit", {"f:data": {"f:size": {}}}),
        manager("runbook", {"f:reverting": {}, "f:data": {"f:image": {}}}),
    ]
    helm = manager("helm", {"f:data": {".": {}, "f:image": {}, "f:color": {}}}, "Apply")
    assert hand_back_fields(old, present) == [helm, present[1]]


def test_the_last_applied_configuration_gets_its_earlier_manager():
    annotations = {"f:metadata": {"f:annotations": {".": {}, f"f:{LAST_APPLIED[-1]}": {}}}}
    old = [manager("kubectl-client-side-apply", annotations)]
    assert hand_back_fields(old, [manager("runbook", {"f:reverting": {}}), manager("kubectl", annotations)]) == old


def test_a_removed_element_loses_the_manager_of_a_value_that_is_not_stored():
    def applied_with(*names):
        elements = {f'k:{{"name":"{name}"}}': {".": {}, "f:name": {}, "f:value": {}} for name in names}
        entry = manager("argocd-controller", {"f:spec": {"f:env": elements}}, "Apply")
        return make(metadata={"managedFields": [entry]}, env=[{"name": name} for name in names])

    before = applied_with("A")
    request = build_request(before, applied_with("A", "EXTRA"))
    assert request["metadata"]["managedFields"][0] == before["metadata"]["managedFields"][0]
