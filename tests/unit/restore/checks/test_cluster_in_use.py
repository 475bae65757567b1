"""A serving cluster that is in use is not replaced by an empty cluster, or by another one."""

import pytest

from runbook.hosts.programs.key_listing import LIST_SCRIPT
from runbook.plan.finding import Severity
from runbook.plan.step import Result
from runbook.restore.checks.preflight.cluster_in_use import ClusterInUse
from tests.support.broken_clusters import no_etcd
from tests.support.cluster_data import OTHER_UID, empty_cluster_keys, real_cluster_keys
from tests.support.healthy_cluster import change_answer, fixed_answer
from tests.support.running_clusters import INSTALLED, ORDERS, judge_alone, plan_restoring, serve, serve_objects

CHECK = ClusterInUse()
WITHOUT_KUBEADM = [key for key in INSTALLED if "kubeadm" not in key]
STARTED_EMPTY = ["namespaces default", "namespaces kube-system", "configmaps default/kube-root-ca.crt"]


@pytest.fixture
def plan(tmp_path):
    return plan_restoring(real_cluster_keys(), tmp_path)


def judge(plan, *changes):
    (finding,) = judge_alone(CHECK, plan, *changes)
    return finding


def serve_another_cluster(objects):
    return serve(real_cluster_keys(OTHER_UID)), serve_objects(objects)


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([], id="only kubeadm's objects"),
        pytest.param(["configmaps shop/kube-root-ca.crt"], id="an empty namespace"),
        pytest.param(["secrets default/default-token-x7k2p"], id="a token of Kubernetes 1.23"),
        pytest.param(["pods default/haproxy-m1"], id="a static pod without a namespace"),
        pytest.param(["pods kube-flannel/kube-flannel-ds-abcde"], id="Flannel"),
        pytest.param(["pods tigera-operator/operator-abcde", "secrets calico-system/node-certs"], id="Calico"),
    ],
)
def test_a_fresh_installation_takes_an_old_snapshot(plan, objects):
    assert judge(plan, *serve_another_cluster([*INSTALLED, *objects])).severity is Severity.OK


@pytest.mark.parametrize(
    "objects",
    [
        pytest.param([*INSTALLED, ORDERS], id="a ConfigMap"),
        pytest.param([*INSTALLED, "secrets shop/password"], id="a Secret"),
        pytest.param([*INSTALLED, "pods shop/web-m1"], id="a Pod"),
        pytest.param([*INSTALLED, "pods kubernetes-dashboard/web"], id="a namespace that only begins with kube"),
        pytest.param([*WITHOUT_KUBEADM, ORDERS], id="another installer"),
    ],
)
def test_a_cluster_in_use_refuses_another_cluster_unless_the_check_is_ignored(plan, objects):
    assert judge(plan, *serve_another_cluster(objects)).is_ignorable


def test_a_cluster_in_use_refuses_an_empty_cluster(tmp_path):
    plan = plan_restoring(empty_cluster_keys(), tmp_path)
    assert judge(plan, serve(real_cluster_keys()), serve_objects([*INSTALLED, ORDERS])).is_ignorable


def test_a_cluster_in_use_takes_its_own_snapshot_without_listing_its_objects(plan):
    def refuse_listing(*_):
        raise AssertionError("the objects were listed")

    finding = judge(plan, serve(real_cluster_keys()), change_answer(LIST_SCRIPT, refuse_listing, on=""))
    assert finding.severity is Severity.OK


def test_a_cluster_that_has_restarted_without_data_takes_its_snapshot_although_clients_have_written(plan):
    finding = judge(plan, serve(empty_cluster_keys()), serve_objects([*STARTED_EMPTY, ORDERS]))
    assert finding.severity is Severity.OK


def test_a_dead_cluster_takes_any_snapshot(plan):
    assert judge(plan, no_etcd()).severity is Severity.OK


def test_another_cluster_that_cannot_be_listed_may_be_in_use(plan):
    times_out = change_answer(LIST_SCRIPT, fixed_answer(code=124), on="")
    assert judge(plan, serve(real_cluster_keys(OTHER_UID)), times_out).is_ignorable


@pytest.mark.parametrize(
    ("hosts", "is_blocking"),
    [
        pytest.param(("m1", "m2", "m3"), True, id="on every host"),
        pytest.param(("m1",), False, id="on one host"),
    ],
)
def test_a_question_for_the_uid_that_is_killed_blocks_unless_another_host_answers(plan, hosts, is_blocking):
    def kill_question(target, command, result):
        return Result(137) if target.name in hosts and "--rev=0" in command.unmasked_argv() else result

    assert judge(plan, serve(real_cluster_keys()), kill_question).is_blocking == is_blocking
