"""What the content of values adds to the grouping: Helm's manifests, ApplySets, and the fields of custom resources."""

import base64
import contextlib
import json

import pytest

from runbook.revert.changes.grouping import group_changes
from runbook.revert.changes.values import open_values
from runbook.snapshots.etcd_files.objects.encryption import EncryptionKey
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.made_log import MadeLog, of_argo, of_release

KEY = EncryptionKey("aescbc", "one", bytes(32))
DEFINITION, BOOK = "apiextensions.k8s.io/customresourcedefinitions/books.a.io", "a.io/books/bank/b"
CHART = {
    "configmaps/shop/prices": "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: prices",
    "configmaps/bank/rates": "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: rates\n  namespace: bank",
    "clusterroles/reader": "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader}}",
    DEFINITION: "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata:\n  name: books.a.io",
}
PRICES, RATES, ROLE, _ = CHART
HOOK = "apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: migrate"


class EncryptingLog(MadeLog):
    def put_value(self, name, value):
        if name.startswith("secrets/"):
            value = b"k8s:enc:aescbc:v1:one:" + KEY.seal(f"/registry/{name}".encode(), value)
        return super().put_value(name, value)

    def put(self, name, *managers, labels=None, **content):
        metadata = {"managedFields": list(managers), "labels": labels or {}}
        return self.put_value(name, json.dumps({"apiVersion": "a.io/v1", "metadata": metadata, **content}).encode())

    def manager(self, name, fields=None, subresource=""):
        return {"manager": name, "time": rfc3339(self.now), "subresource": subresource, "fieldsV1": fields or {}}

    def release(self, version, status, documents):
        content = {"info": {}, "manifest": "\n---\n".join(documents), "hooks": [{"manifest": HOOK}]}
        data = {"release": base64.b64encode(base64.b64encode(json.dumps(content).encode())).decode()}
        name = f"secrets/shop/sh.helm.release.v1.shop.v{version}"
        return self.put(name, self.manager("Helm"), labels={"status": status}, kind="Secret", data=data)


@pytest.fixture
def log():
    return EncryptingLog()


@pytest.fixture
def installed(log):
    """A log that has lost all writes of the release's first revision."""
    log.release(1, "deployed", CHART.values())
    for name in CHART:
        log.write(name, "helm")
    log.purge()
    return log


def list_changes(log, keys=(KEY,), since=0):
    opened = log.as_change_log()
    with contextlib.closing(opened.writes):
        changes = group_changes(opened.events(), open_values(opened, lambda: keys), since).changes
    return [(change.manager, [write.revision for write in change.writes]) for change in changes]


def test_an_encrypted_secret_has_its_writer_only_with_the_key(log):
    prices, secret = log.write(PRICES, "kubectl-create"), log.write("secrets/shop/db", "kubectl-create")
    assert list_changes(log) == [("kubectl-create", [prices, secret])]
    assert list_changes(log, keys=()) == [("kubectl-create", [prices]), ("", [secret])]


def test_the_keys_are_not_fetched_if_nothing_is_encrypted(log):
    log.write(PRICES, "kubectl-create")
    opened = log.as_change_log()
    with contextlib.closing(opened.writes):
        assert group_changes(opened.events(), open_values(opened, pytest.fail)).changes


def test_an_upgrade_has_what_it_drops_although_the_log_lacks_those_objects(installed):
    log = installed
    own = [log.release(2, "pending-upgrade", [CHART[PRICES]])]
    log.wait(100)
    own += [log.delete(RATES), log.delete(ROLE), log.terminate(DEFINITION)]
    others = [log.delete(PRICES), log.delete("configmaps/shop/rates")]
    own += [log.release(1, "superseded", CHART.values()), log.release(2, "deployed", [CHART[PRICES]])]
    own += [log.delete(BOOK), log.delete(DEFINITION)]
    assert list_changes(log) == [("helm", own), ("", others)]


def test_a_deletion_of_an_object_that_the_chart_keeps_is_not_helms(log):
    own = [log.release(1, "pending-install", CHART.values()), log.write(PRICES, "helm", **of_release("shop"))]
    deleted = log.delete(PRICES)
    own.append(log.release(1, "deployed", CHART.values()))
    assert list_changes(log) == [("helm", own), ("", [deleted])]


def test_a_removed_field_is_helms_only_if_the_manifest_has_changed(installed):
    log = installed
    changed = [CHART[PRICES] + "\ndata: {}", CHART[RATES]]
    own = [log.release(2, "pending-upgrade", changed), log.write(PRICES)]
    unchanged = log.write(RATES)
    own += [log.release(1, "superseded", CHART.values()), log.release(2, "deployed", changed)]
    assert list_changes(log) == [("helm", own), ("", [unchanged])]


def test_an_uninstall_has_the_objects_of_its_manifest(installed):
    log = installed
    own = [
        log.delete("jobs/shop/migrate"),
        log.release(1, "uninstalling", CHART.values()),
        log.delete(PRICES),
        log.delete(ROLE),
    ]
    revoked = log.delete("rolebindings/shop/contractor")
    own.append(log.delete("secrets/shop/sh.helm.release.v1.shop.v1"))
    assert list_changes(log) == [("helm", own), ("", [revoked])]


def test_only_a_hook_that_the_record_lists_joins_a_release(log):
    own = [log.release(1, "pending-install", CHART.values()), log.write("jobs/shop/migrate", "helm")]
    foreign = log.write("jobs/shop/test", "helm")
    own += [log.delete("jobs/shop/migrate"), log.release(1, "deployed", CHART.values())]
    assert list_changes(log) == [("helm", own), ("helm", [foreign])]


def test_a_pruned_definition_joins_the_sync_with_its_resources(log):
    log.write(DEFINITION, "argocd", **of_argo("shop"))
    log.wait(100)
    own = [log.write(PRICES, "argocd", **of_argo("shop")), log.terminate(DEFINITION), log.delete(BOOK)]
    assert list_changes(log, since=log.now) == [("argocd", own)]


@pytest.mark.parametrize("pipeline", ["search-ci", "kubectl"])
def test_an_apply_set_is_one_change_without_somebodys_scaling(log, pipeline):
    part_of, parent = "applyset.kubernetes.io/part-of", "applyset.kubernetes.io/id"

    def apply(name, manager, label, *others):
        entry = log.manager(manager, {"f:metadata": {"f:labels": {f"f:{label}": {}}}})
        return log.put(name, entry, *others, labels={label: "applyset-1"}, spec=log.revision)

    apply(RATES, pipeline, part_of)
    apply(BOOK, pipeline, part_of)
    log.wait(100)
    own = [apply("secrets/shop/set", "kubectl-applyset", parent), apply("deployments/shop/web", pipeline, part_of)]
    own += [apply("a.io/books/shop/new", pipeline, part_of), log.delete(RATES), log.delete(BOOK)]
    scaler = log.manager("kubectl", {"f:spec": {"f:replicas": {}}}, "scale") | {"time": None}
    scaled = apply("deployments/shop/web", pipeline, part_of, scaler)
    assert list_changes(log, since=log.now) == [(pipeline, own), ("kubectl", [scaled])]


@pytest.mark.parametrize(
    ("subresource", "spec", "has_taken_size", "is_change"),
    [
        pytest.param("status", {"size": 1}, False, False, id="a status update"),
        pytest.param("status", {}, False, True, id="a status update that loses a field"),
        pytest.param("", {"size": 1, "node": "a"}, False, False, id="an operator's own field"),
        pytest.param("", {"size": 2}, True, True, id="a field that is taken from the tool"),
    ],
)
def test_which_writes_of_a_deployed_custom_resource_are_changes(log, subresource, spec, has_taken_size, is_change):
    tool = log.manager("kubectl-create", {"f:spec": {"f:size": {}}})
    log.put(BOOK, tool, spec={"size": 1})
    log.wait(100)
    managers = [log.manager("other", subresource=subresource), *([] if has_taken_size else [tool])]
    written = log.put(BOOK, *managers, spec=spec, status={"phase": "Pending"})
    assert list_changes(log, since=log.now) == ([("other", [written])] if is_change else [])


def test_a_programs_custom_resources_join_its_other_writes(log):
    own = [log.write(BOOK, "search-ci"), log.write(PRICES, "search-ci")]
    log.write("a.io/books/shop/record", "some-operator")
    log.wait(100)
    log.write(BOOK, "search-ci")
    assert list_changes(log) == [("search-ci", own)]
