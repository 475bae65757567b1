"""Which changes a revert asks about."""

import contextlib
import json
from unittest import mock

import pytest

from runbook.base.errors import NextStep
from runbook.revert.changes import related
from runbook.revert.changes.choice import choose_changes
from runbook.snapshots.members.recovery.change_log import ChangeLog
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.made_log import CONTROLLERS, OWNED, MadeLog, of_argo, of_release

APPLY, ARGO = "kubectl-client-side-apply", "argocd-controller"
PRICES, WEB, BINDING = "configmaps/shop/prices", "deployments/shop/web", "clusterrolebindings/contractor"
DEFINITION = "apiextensions.k8s.io/customresourcedefinitions/books.a.io"


@pytest.fixture
def log():
    log = MadeLog()
    for name in (PRICES, WEB, BINDING):
        log.write(name, "kubectl-create")
    log.wait(1000)
    return log


@contextlib.contextmanager
def choosing(log, *numbers, kept=()):
    opened = log.as_change_log()
    with contextlib.closing(opened.writes):
        yield choose_changes([opened], numbers, NextStep("runbook history"), kept)


def list_related(log, *numbers, kept=()):
    with choosing(log, *numbers, kept=kept) as chosen:
        return [change.number for change, _ in chosen.list_related()]


def upgrade(log, version, release="shop", namespace="shop"):
    first = log.record(release, version, "pending-upgrade", namespace)
    log.write(f"deployments/{namespace}/{release}", "helm", **of_release(release, namespace))
    log.record(release, version, "deployed", namespace)
    return first


def keep_busy(log, seconds):
    """Write what other teams, operators and controllers do. Each of them acts every other second."""
    for _ in range(seconds // 2):
        log.wait(2)
        tick = log.now
        log.write(f"namespaces/preview-{tick}", "helm")
        upgrade(log, tick % 10**6, "bank", "bank")
        upgrade(log, tick % 10**6, "cache", "shop")
        log.write(f"configmaps/ads/c{tick}", ARGO, **of_argo("ads"))
        log.write("clusterroles/ads", ARGO, **of_argo("ads"))
        log.write(f"configmaps/search/c{tick}", APPLY)
        log.write(f"clusterroles/search-{tick}", APPLY)
        log.delete(f"configmaps/search/c{tick}")
        log.delete(f"minions/worker-{tick}")
        log.delete(f"persistentvolumes/pvc-{tick}")
        log.write(f"cilium.io/ciliumendpoints/shop/web-{tick}", "cilium-agent")
        log.delete(f"cilium.io/ciliumendpoints/shop/older-than-the-log-{tick}")
        log.write("configmaps/shop/operator-state", "some-operator")
        log.write(f"jobs/shop/report-{tick}", CONTROLLERS, **OWNED)
        log.delete(f"jobs/shop/report-{tick}")
        log.delete(f"pods/shop/report-{tick}")


@pytest.mark.parametrize(
    "make_mistake",
    [
        pytest.param(lambda log: upgrade(log, 2), id="a Helm upgrade"),
        pytest.param(lambda log: log.write(PRICES, "kubectl-edit"), id="kubectl edit"),
    ],
)
def test_the_ordinary_case_stays_quiet_on_a_busy_cluster(log, make_mistake):
    upgrade(log, 1)
    log.write("configmaps/shop/teammate", APPLY)
    log.delete("configmaps/shop/teammate")
    keep_busy(log, 20)
    mistake = make_mistake(log)
    log.write("configmaps/bank/limits", APPLY)
    keep_busy(log, 4)
    log.write("configmaps/bank/limits", "kubectl-edit")
    upgrade(log, 3)
    keep_busy(log, 16)
    log.write(WEB, "kubectl-edit")
    assert list_related(log, mistake) == []


@pytest.mark.parametrize(
    ("seconds", "act", "is_related"),
    [
        pytest.param(15, lambda log: log.delete(WEB), True, id="a deletion in the namespace"),
        pytest.param(16, lambda log: log.delete(WEB), False, id="a later deletion"),
        pytest.param(0, lambda log: log.delete(BINDING), True, id="a deletion without a namespace"),
        pytest.param(0, lambda log: log.delete("configmaps/bank/a"), False, id="a deletion in another namespace"),
        pytest.param(5, lambda log: log.remove_field(PRICES, APPLY), True, id="an unknown writer of the same object"),
        pytest.param(15, lambda log: log.write(WEB, "kubectl-set"), True, id="kubectl in the namespace"),
        pytest.param(3, lambda log: log.write("configmaps/bank/a", APPLY), True, id="the same manager elsewhere"),
        pytest.param(4, lambda log: log.write("configmaps/bank/a", APPLY), False, id="the same manager later"),
        pytest.param(0, lambda log: log.write(BINDING, "kubectl-edit"), False, id="another manager elsewhere"),
        pytest.param(0, lambda log: log.write(WEB, ARGO), False, id="another tool"),
    ],
)
def test_what_is_related_to_a_kubectl_apply(log, seconds, act, is_related):
    applied = log.write(PRICES, APPLY)
    log.wait(seconds)
    other = act(log)
    assert list_related(log, applied) == ([other] if is_related else [])


def test_an_apply_set_is_not_related_to_an_apply_in_another_namespace(log):
    label = "applyset.kubernetes.io/part-of"
    entry = {"manager": APPLY, "time": rfc3339(log.now), "fieldsV1": {"f:metadata": {"f:labels": {f"f:{label}": {}}}}}
    metadata = {"managedFields": [entry], "labels": {label: "applyset-1"}}
    applied = log.put_value("configmaps/shop/member", json.dumps({"metadata": metadata}).encode())
    log.write("configmaps/bank/a", APPLY)
    assert list_related(log, applied) == []


def test_the_deletions_in_a_namespace_are_related_to_a_deletion_without_one(log):
    first, second = log.delete(BINDING), log.delete(WEB)
    assert list_related(log, first) == [second]


@pytest.mark.parametrize(("seconds", "is_related"), [(0, True), (14, False)])
def test_deletions_in_two_namespaces_are_related_if_one_command_can_have_made_them(log, seconds, is_related):
    first = log.delete(WEB)
    log.wait(seconds)
    second = log.delete("configmaps/blog/settings")
    assert list_related(log, first) == ([second] if is_related else [])


def test_an_edit_without_a_namespace_is_not_related_to_the_deletions_in_every_namespace(log):
    edited = log.write(BINDING, "kubectl-edit")
    log.delete(WEB)
    assert list_related(log, edited) == []


def test_a_tick_of_the_logs_clock_does_not_hide_the_rest_of_an_apply(log):
    log.now += 9
    first = log.write(PRICES, APPLY)
    log.wait(1)
    second = log.write("configmaps/bank/a", APPLY)
    assert list_related(log, first) == [second]


def apply_in_four_namespaces(log):
    return [log.wait(2) or log.write(f"configmaps/tenant-{number}/limits", APPLY) for number in range(4)]


def test_what_is_related_to_a_related_change_is_listed_too(log):
    first, *rest = apply_in_four_namespaces(log)
    assert list_related(log, first) == rest


def test_nothing_is_related_through_a_kept_change(log):
    first, second, third, _ = apply_in_four_namespaces(log)
    assert list_related(log, first, kept=[third]) == [second]


def test_the_field_managers_of_terraform_are_one_tool(log):
    first, second = log.write(WEB, "HashiCorp"), log.write("configmaps/bank/limits", "Terraform")
    assert list_related(log, first) == [second]


def sync_in_waves(log, seconds):
    return [log.wait(seconds) or log.write(f"configmaps/shop/{name}", ARGO, **of_argo("shop")) for name in "abcde"]


def test_the_waves_of_a_sync_are_related_but_not_those_of_the_syncs_around_it(log):
    _, waves, _ = (sync_in_waves(log, 25) for _ in range(3))
    assert list_related(log, waves[-1]) == waves[:-1]


def test_waves_are_followed_back_for_as_long_as_they_last(log):
    waves = sync_in_waves(log, 600)
    assert list_related(log, waves[-1]) == waves[:-1]


def test_a_sync_after_more_than_ten_minutes_is_not_related(log):
    assert list_related(log, sync_in_waves(log, 601)[2]) == []


def test_the_change_that_has_deleted_an_object_is_found_however_old_it_is(log):
    deleted = log.delete(PRICES)
    also_deleted = log.delete(BINDING)
    log.wait(5000)
    edited = log.write(WEB, "kubectl-edit")
    with choosing(log, edited) as chosen:
        deleter = chosen.find_deleter(f"/registry/{PRICES}".encode())
        found = chosen.list_related({deleter.number: "it has deleted it"})
    assert [change.number for change, _ in found] == [deleted, also_deleted]


def test_the_log_is_read_once_for_all_deleted_objects(log, monkeypatch):
    deleted = [log.delete(PRICES), log.delete(BINDING)]
    with choosing(log, log.write(WEB, "kubectl-edit")) as chosen:
        assert chosen.find_deleter(f"/registry/{PRICES}".encode()).number == deleted[0]
        monkeypatch.delattr(ChangeLog, "events")
        assert chosen.find_deleter(f"/registry/{BINDING}".encode()).number == deleted[1]


def test_each_change_of_one_command_is_compared_once(log, monkeypatch):
    first, *others = (log.write(f"configmaps/team-{number}/prices", APPLY) for number in range(30))
    compare = mock.Mock(wraps=related._may_be_one_command)
    monkeypatch.setattr(related, "_may_be_one_command", compare)
    assert list_related(log, first) == others
    assert compare.call_count < 2 * len(others)


def test_an_object_that_exists_again_has_no_deleter(log):
    log.delete(PRICES)
    created = log.write(PRICES, APPLY)
    with choosing(log, created) as chosen:
        assert chosen.find_deleter(f"/registry/{PRICES}".encode()) is None


def put(log, name, manager, spec, subresource=""):
    entry = {"manager": manager, "time": rfc3339(log.now), "subresource": subresource}
    return log.put_value(name, json.dumps({"metadata": {"managedFields": [entry]}, "spec": spec}).encode())


@pytest.mark.parametrize(("value", "is_related"), [("good", False), ("other", True)], ids=["undone", "not undone"])
def test_a_change_that_a_revert_has_undone_needs_no_decision(log, value, is_related):
    put(log, "configmaps/bank/a", APPLY, {"x": "good"})
    log.wait(100)
    first, second = log.write(PRICES, APPLY), put(log, "configmaps/bank/a", APPLY, {"x": "bad"})
    deleted = log.delete(BINDING)
    log.wait(100)
    put(log, "configmaps/bank/a", "runbook", {"x": value, "later": "work"})
    log.write(BINDING, "runbook")
    related = list_related(log, first)
    assert (second in related) is is_related
    assert deleted not in related


def test_resources_that_have_lost_a_definitions_dropped_field_are_related(log):
    for name in ("shop/a", "bank/b"):
        put(log, f"a.io/books/{name}", ARGO, {"title": "t", "pages": [{"size": 1}]})
    log.wait(100)
    schema = {"properties": {"spec": {"properties": {"title": {}, "pages": {"items": {"type": "object"}}}}}}
    defined = put(log, DEFINITION, APPLY, {"versions": [{"schema": {"openAPIV3Schema": schema}}]})
    log.wait(5000)
    pruned = put(log, "a.io/books/shop/a", "kubectl-label", {"title": "t", "pages": [{}]})
    log.wait(100)
    put(log, "a.io/books/bank/b", ARGO, {"pages": [{"size": 1}]})
    assert list_related(log, defined) == [pruned]


@pytest.mark.parametrize(
    ("spec", "is_related"),
    [
        pytest.param({"replicas": 3}, False, id="as an autoscaler does"),
        pytest.param({"replicas": 0}, True, id="to zero"),
        pytest.param({"replicas": 3, "paused": True}, True, id="with another field"),
    ],
)
def test_a_scaling_that_leaves_no_manager_is_not_an_unknown_writer(log, spec, is_related):
    def store(generation, spec):
        return log.put_value(WEB, json.dumps({"metadata": {"generation": generation}, "spec": spec}).encode())

    store(1, {"replicas": 2})
    log.wait(100)
    edited, scaled = log.write(PRICES, "kubectl-edit"), store(2, spec)
    assert list_related(log, edited) == ([scaled] if is_related else [])
