"""Which writes of a log are one change."""

import contextlib
import random

import pytest

from runbook.revert.changes.grouping import group_changes
from runbook.snapshots.members.recovery.change_log import PERIOD_SECONDS
from tests.support.made_log import CONTROLLERS, OWNED, THEN, MadeLog, encode_json, encode_protobuf, of_argo, of_release

APPLY, ARGO = "kubectl-client-side-apply", "argocd-controller"
WEB, PRICES, BINDING = "deployments/shop/web", "configmaps/shop/prices", "rolebindings/shop/contractor"
HOOK = {"annotations": {"helm.sh/hook": "pre-upgrade"}}


@pytest.fixture(params=[encode_json, encode_protobuf], ids=["JSON", "protobuf"])
def log(request):
    return MadeLog(request.param)


@pytest.fixture(params=[(), ("secrets/",)], ids=["plain", "encrypted"])
def installed(request):
    log = MadeLog(encode_protobuf, request.param)
    log.record("shop", 1, "pending-install")
    log.write(WEB, "helm", **of_release("shop"))
    log.write(PRICES, "helm", **of_release("shop"))
    log.record("shop", 1, "deployed")
    log.write(BINDING, APPLY)
    return settle(log)


def settle(log):
    log.wait(100)
    log.since = log.now
    return log


def list_changes(log):
    changes = log.group(getattr(log, "since", 0)).changes
    return [(change.manager, [write.revision for write in change.writes]) for change in changes]


def test_one_write_is_a_change(log):
    revision = log.write(PRICES, "kubectl-edit")
    assert list_changes(log) == [("kubectl-edit", [revision])]


def test_two_tools_that_write_in_turn_make_two_changes(log):
    pairs = [(log.write(f"configmaps/shop/a{n}", ARGO), log.write(f"configmaps/shop/b{n}", APPLY)) for n in range(3)]
    by_argo, by_kubectl = map(list, zip(*pairs, strict=True))
    assert list_changes(log) == [(ARGO, by_argo), (APPLY, by_kubectl)]


def test_two_teams_with_kubectl_make_two_changes(log):
    shop, bank, again = (log.write(name, APPLY) for name in (PRICES, "configmaps/bank/limits", WEB))
    assert list_changes(log) == [(APPLY, [shop, again]), (APPLY, [bank])]


def test_argo_cd_makes_one_change_for_each_application_across_namespaces(log):
    first = log.write(PRICES, ARGO, **of_argo("shop"))
    other = log.write("configmaps/shop/ads", ARGO, **of_argo("ads"))
    second = log.write("clusterroles/shop", ARGO, **of_argo("shop"))
    assert list_changes(log) == [(ARGO, [first, second]), (ARGO, [other])]


@pytest.mark.parametrize(
    ("seconds", "name", "count"),
    [
        pytest.param(15, WEB, 1, id="another object soon"),
        pytest.param(16, WEB, 2, id="another object after a pause"),
        pytest.param(-300, WEB, 2, id="another object after the clock was set back"),
        pytest.param(2, PRICES, 1, id="the same object at once"),
        pytest.param(6, PRICES, 2, id="the same object some seconds later"),
    ],
)
def test_a_pause_or_a_repetition_begins_another_change(log, seconds, name, count):
    log.write(PRICES, APPLY)
    log.wait(seconds)
    log.write(name, APPLY)
    assert len(list_changes(log)) == count


def test_another_tools_write_of_the_same_object_does_not_split_a_change(log):
    own = [log.write(WEB, "Terraform"), log.write(PRICES, "Terraform")]
    log.wait(1)
    edit = log.write(PRICES, "kubectl-edit")
    log.wait(1)
    own.append(log.write(PRICES, "Terraform"))
    assert list_changes(log) == [("Terraform", own), ("kubectl-edit", [edit])]


def test_the_random_field_managers_of_pulumi_are_one_writer_in_a_namespace(log):
    own = [log.write(WEB, "pulumi-kubernetes-1a2b3c4d"), log.write(PRICES, "pulumi-kubernetes-5e6f7a8b")]
    other = log.write("configmaps/bank/limits", "pulumi-kubernetes-9c0d1e2f")
    assert list_changes(log) == [("pulumi-kubernetes", own), ("pulumi-kubernetes", [other])]


def test_the_bootstrap_of_a_cluster_is_in_no_change(log):
    log.write("prioritylevelconfigurations/system", "api-priority-and-fairness-config-producer-v1")
    log.write("configmaps/kube-system/kube-proxy", "kubeadm")
    log.write("serviceaccounts/kube-system/node-controller")
    log.write("clusterroles/admin", "clusterrole-aggregation-controller")
    log.wait(100)
    upgraded = log.write("configmaps/kube-system/kube-proxy", "kubeadm")
    assert list_changes(log) == [("kubeadm", [upgraded])]


def test_a_writer_that_never_pauses_gets_one_change_for_each_period(log):
    for _ in range(4 * PERIOD_SECONDS // 10 - 1):
        log.write("configmaps/kube-system/cluster-autoscaler-status", "cluster-autoscaler")
        log.wait(10)
    assert len(list_changes(log)) == 3


def test_what_controllers_write_is_in_no_change(log):
    applied = log.write(WEB, APPLY)
    log.write(WEB, CONTROLLERS, "status")
    log.write(WEB, CONTROLLERS, "status")
    log.write("replicasets/shop/web-1", CONTROLLERS, **OWNED)
    log.write("pods/shop/web-1", CONTROLLERS, **OWNED)
    log.write("pods/shop/web-1", "calico")
    log.write("serviceaccounts/shop/default")
    log.write("jobs/shop/nightly-1", CONTROLLERS, **OWNED)
    log.wait(100)
    log.write(WEB, CONTROLLERS, "scale", has_time=False)
    log.write(WEB, CONTROLLERS, "status")
    log.write(WEB, CONTROLLERS, "scale", has_time=False)
    log.terminate("pods/shop/web-1")
    for name in ("pods/shop/web-1", "pods/shop/older-than-the-log", "jobs/shop/nightly-1"):
        log.delete(name)
    assert list_changes(log) == [(APPLY, [applied])]


def test_a_pod_that_somebody_has_applied_is_a_change(log):
    created = log.write("pods/shop/debug", APPLY)
    log.write("pods/shop/debug", "kubelet", "status")
    marked = log.terminate("pods/shop/debug")
    log.wait(30)
    log.delete("pods/shop/debug")
    assert list_changes(log) == [(APPLY, [created]), ("", [marked])]


def test_scaling_by_hand_is_a_change_although_it_has_no_time(log):
    log.write(WEB, APPLY)
    settle(log)
    scaled = log.write(WEB, "kubectl", "scale", has_time=False)
    assert list_changes(log) == [("kubectl", [scaled])]


def test_a_removed_field_is_not_blamed_on_the_last_writer(log):
    applied = log.write(PRICES, ARGO)
    log.wait(6)
    removed = log.write(PRICES)
    assert list_changes(log) == [(ARGO, [applied]), ("", [removed])]


@pytest.mark.parametrize(
    ("manager", "subresource"),
    [
        pytest.param(ARGO, "", id="a tool"),
        pytest.param(CONTROLLERS, "status", id="a status update"),
        pytest.param(CONTROLLERS, "scale", id="an autoscaler"),
    ],
)
def test_a_removed_field_is_not_blamed_on_a_writer_of_the_same_second(log, manager, subresource):
    log.write(WEB, APPLY)
    settle(log)
    log.write(WEB, manager, subresource, has_time=subresource != "scale")
    removed = log.remove_field(WEB, APPLY)
    assert list_changes(log)[-1] == ("", [removed])


@pytest.mark.parametrize("subresource", ["", "scale"], ids=["a recent writer", "an autoscaler"])
def test_a_write_is_not_blamed_on_a_writer_from_before_the_log(log, subresource):
    log.write(WEB, CONTROLLERS, subresource, has_time=not subresource)
    log.purge(seconds=20)
    removed = log.write(WEB)
    assert list_changes(log) == [("", [removed])]


def test_a_removed_field_is_not_blamed_on_an_earlier_scaler(log):
    log.write(WEB, "kubectl", "scale", has_time=False)
    settle(log)
    removed = log.write(WEB)
    assert list_changes(log) == [("", [removed])]


def test_a_field_that_is_removed_from_the_status_is_no_change(log):
    log.write(WEB, CONTROLLERS, "status")
    settle(log)
    log.remove_field(WEB, CONTROLLERS)
    assert list_changes(log) == []


def test_a_write_of_only_the_field_managers_is_no_change(log):
    reverted = log.write(PRICES, "runbook")
    log.write(PRICES, "helm", has_time=False, is_same=True)
    assert list_changes(log) == [("runbook", [reverted])]


def test_a_revert_is_one_change_with_its_helm_revision(log):
    earlier, added = (f"secrets/shop/sh.helm.release.v1.shop.v{version}" for version in (2, 3))
    log.record("shop", 2, "deployed")
    settle(log)
    own = [log.record("shop", 3, "deployed", manager="runbook"), log.write(PRICES, "runbook")]
    own.append(log.record("shop", 2, "superseded", manager="runbook"))
    log.wait(6)
    own.append(log.write(PRICES, "kubectl"))  # `kubectl apply set-last-applied`
    for name in (earlier, added):
        log.write(name, "Helm", has_time=False, is_same=True)
    assert list_changes(log) == [("runbook", own)]


def test_a_revert_under_the_earlier_manager_is_known_by_its_record(log):
    before = log.write("configmaps/shop/first", ARGO, uid="first")
    created = log.write(PRICES, ARGO, uid="prices")
    reverted = log.write("configmaps/shop/first", ARGO)
    after = log.write("configmaps/shop/second", ARGO, uid="second")
    changes = log.group(reverted_writes={("prices", 0), ("first", reverted), ("of another cluster", after)}).changes
    found = [(change.manager, [write.revision for write in change.writes]) for change in changes]
    assert found == [(ARGO, [before, after]), ("runbook", [created, reverted])]


def test_a_revert_that_only_removes_fields_is_known_by_its_mark(log):
    log.write(PRICES, ARGO)
    settle(log)
    reverted = log.write(PRICES, "runbook", has_time=False)
    assert list_changes(log) == [("runbook", [reverted])]


@pytest.mark.parametrize("versions", [(2, 1, 2, 1), (2, 1, 1, 2)], ids=str)
def test_the_encrypted_records_of_a_revert_are_one_change(versions):
    log = MadeLog(encrypted=("secrets/",))
    log.record("shop", 1, "pending-install")
    log.record("shop", 1, "deployed")
    settle(log)
    own = [log.record("shop", version, "deployed", manager="runbook") for version in versions]
    assert [revisions for _, revisions in list_changes(log)] == [own]


def test_an_operators_custom_resources_are_set_apart():
    log = MadeLog()
    handle, volume = "crd.projectcalico.org/ipamhandles/a", "longhorn.io/volumes/shop/data"
    applied = log.write(volume, APPLY)
    log.wait(2)
    by_operators = [log.write(volume, "longhorn-manager"), log.write(handle, "calico"), log.delete(handle)]
    deleted = log.delete(volume)
    assert list_changes(log) == [(APPLY, [applied]), ("", [deleted])]
    assert [write.revision for write in log.group().operator_writes] == by_operators


def test_a_deletion_joins_only_the_sync_of_its_own_application(log):
    for name in (PRICES, "configmaps/shop/old"):
        log.write(name, ARGO, **of_argo("shop"))
    log.write(BINDING, ARGO, **of_argo("access"))
    settle(log)
    pruned, synced, revoked = log.delete("configmaps/shop/old"), log.write(PRICES, ARGO), log.delete(BINDING)
    assert list_changes(log) == [(ARGO, [pruned, synced]), ("", [revoked])]


def test_a_deletion_whose_object_the_log_lacks_is_not_attributed(log):
    log.write(BINDING, ARGO, **of_argo("shop"))
    log.purge()
    synced, deleted = log.write(PRICES, ARGO, **of_argo("shop")), log.delete(BINDING)
    assert list_changes(log) == [(ARGO, [synced]), ("", [deleted])]


def test_deletions_without_evidence_are_one_change_for_each_namespace(log):
    for number in range(200):
        log.write(f"configmaps/shop/c{number}", ARGO, **of_argo(f"app-{number % 3}"))
    settle(log)
    shop = [log.delete(f"configmaps/shop/c{number}") for number in range(100)]
    revoked = log.delete("clusterrolebindings/contractor")
    shop += [log.delete(f"configmaps/shop/c{number}") for number in range(100, 200)]
    assert list_changes(log) == [("", shop), ("", [revoked])]


def test_encrypted_objects_are_one_change_for_each_namespace():
    log = MadeLog(encrypted=("secrets/",))
    applied = log.write(PRICES, APPLY)
    a, other, b = (log.write(f"secrets/{name}", APPLY) for name in ("shop/a", "bank/a", "shop/b"))
    revoked = log.delete(BINDING)
    assert list_changes(log) == [(APPLY, [applied]), ("", [a, b]), ("", [other]), ("", [revoked])]


@pytest.mark.parametrize(
    ("container", "content"),
    [
        pytest.param("namespaces/shop", "pods/shop/web", id="a namespace"),
        pytest.param("apiextensions.k8s.io/customresourcedefinitions/books.a.io", "a.io/books/shop/b", id="a CRD"),
    ],
)
def test_a_deletion_with_its_content_is_one_change_however_long_it_takes(log, container, content):
    marked = log.terminate(container)
    other = log.delete("configmaps/bank/limits")
    log.wait(5000)
    rest = [log.delete(content), log.delete(container)]
    assert list_changes(log) == [("", [marked, *rest]), ("", [other])]


def test_a_deleted_range_is_one_change(log):
    log.write(PRICES, APPLY)
    log.write("configmaps/bank/limits", APPLY)
    settle(log)
    revision = log.delete_range(b"/registry/", b"/registry0")
    assert list_changes(log) == [("", [revision] * 3)]


def test_a_helm_upgrade_is_one_change_with_its_records_and_hooks(installed):
    log = installed
    own = [log.delete("secrets/shop/sh.helm.release.v1.shop.v0"), log.record("shop", 2, "pending-upgrade")]
    own += [log.record("shop", 2, "pending-upgrade"), log.write("jobs/shop/migrate", "helm", **HOOK)]
    log.wait(3000)
    own += [log.delete("jobs/shop/migrate"), log.write(WEB, "helm"), log.delete(PRICES)]
    revoked = log.delete(BINDING)
    log.wait(2)
    edited = log.write(WEB, "kubectl-edit")
    log.wait(3000)
    own += [log.record("shop", 1, "superseded"), log.record("shop", 2, "deployed")]
    assert list_changes(log) == [("helm", own), ("", [revoked]), ("kubectl-edit", [edited])]
    assert log.group(log.since).changes[0].subject == "shop.v2"


def test_two_helm_upgrades_in_a_row_are_two_changes(installed):
    log = installed
    upgrades = [
        [
            log.record("shop", version, "pending-upgrade"),
            log.write(WEB, "helm"),
            log.record("shop", version - 1, "superseded"),
            log.record("shop", version, "deployed"),
        ]
        for version in (2, 3)
    ]
    assert list_changes(log) == [("helm", upgrade) for upgrade in upgrades]


def test_two_releases_in_one_namespace_are_two_changes(installed):
    log = installed
    shop, ads = [log.record("shop", 2, "pending-upgrade")], [log.record("ads", 1, "pending-install")]
    ads.append(log.write("configmaps/shop/ads", "helm", **of_release("ads")))
    shop.append(log.write(WEB, "helm"))
    assert list_changes(log) == [("helm", shop), ("helm", ads)]


@pytest.mark.parametrize("has_ended", [True, False], ids=["just after its end", "while it waits"])
def test_an_object_that_somebody_deletes_is_not_part_of_its_releases_upgrade(installed, has_ended):
    log = installed
    own = [log.record("shop", 2, "pending-upgrade"), log.write(WEB, "helm")]
    if has_ended:
        own += [log.record("shop", 1, "superseded"), log.record("shop", 2, "deployed")]
    log.wait(2 if has_ended else 60)
    deleted = log.delete(PRICES)
    assert list_changes(log) == [("helm", own), ("", [deleted])]


def test_a_helm_uninstall_is_one_change(installed):
    log = installed
    own = [log.record("shop", 1, "uninstalling"), log.delete(WEB), log.delete(PRICES)]
    log.wait(200)
    own.append(log.delete("secrets/shop/sh.helm.release.v1.shop.v1"))
    again = log.record("shop", 1, "pending-install")
    assert list_changes(log) == [("helm", own), ("helm", [again])]


def test_a_hook_joins_the_only_release_that_is_in_question(log):
    shop, ads = [log.record("shop", 1, "pending-install")], [log.record("ads", 1, "pending-install")]
    unclear = log.write("jobs/shop/a", "helm", **HOOK)
    ads.append(log.write("clusterroles/b", "helm", labels={"app.kubernetes.io/instance": "ads"}, **HOOK))
    ads.append(log.record("ads", 1, "deployed"))
    shop.append(log.write("jobs/shop/c", "helm", **HOOK))
    assert list_changes(log) == [("helm", shop), ("helm", ads), ("helm", [unclear])]


def act_at_random(log, chance):
    namespace = chance.choice(("shop", "bank"))
    name = f"{chance.choice(('configmaps', 'secrets'))}/{namespace}/c{chance.randrange(6)}"
    status = chance.choice(("pending-upgrade", "deployed", "deployed"))
    weights = {
        lambda: log.write(name, ARGO, **of_argo(namespace)): 40,
        lambda: log.write(name, APPLY): 10,
        lambda: log.write(name, "helm", **of_release("shop", namespace)): 10,
        lambda: name in log.objects and log.delete(name): 40,
        lambda: log.record("shop", chance.randrange(1, 3), status, namespace): 2,
        lambda: log.terminate(f"namespaces/{namespace}"): 0.5,
        lambda: f"namespaces/{namespace}" in log.objects and log.delete(f"namespaces/{namespace}"): 1,
    }
    chance.choices(list(weights), list(weights.values()))[0]()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
def test_a_change_is_the_same_in_every_window(seed):
    chance = random.Random(seed)  # noqa: S311
    log = MadeLog(encrypted=("secrets/",) * seed)
    while log.now < THEN + 5 * PERIOD_SECONDS:
        log.wait(chance.choice((2, 10, 14)))
        log.write("configmaps/other/steady", "script")
        act_at_random(log, chance)
        act_at_random(log, chance)
    with contextlib.closing(log.open()) as writes:
        whole = group_changes(writes, writes.read_value).changes
        for since in chance.sample(range(THEN + 2 * PERIOD_SECONDS, log.now), 8):
            found = group_changes(writes, writes.read_value, since).changes
            assert list(map(vars, found)) == [vars(change) for change in whole if change.ended_at >= since]


def test_values_from_long_before_the_window_are_not_read():
    log = MadeLog()
    for number in range(1000):
        log.write(f"configmaps/shop/c{number}", "script")
        log.wait(10)
    read = set()
    with contextlib.closing(log.open()) as writes:
        group_changes(writes, lambda entry, key: read.add(key) or writes.read_value(entry, key), log.now - 1000)
    assert 100 <= len(read) < 250
