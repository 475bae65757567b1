"""Whose backup runbook has chosen."""

import json
from dataclasses import replace

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from runbook.hosts.programs.identity import PUBLISHED_CAS_KEY
from runbook.plan.finding import OTHER_SOURCES, Severity
from runbook.plan.plan import Paths, RunsAs
from runbook.plan.step import Result, RunInputs, Target
from runbook.restore.checks.preflight import snapshot_content
from runbook.restore.checks.preflight.newest_data import BackupsCluster, ca_question
from runbook.snapshots.etcd_files.format import content
from runbook.snapshots.etcd_files.format.content import SnapshotMember
from tests.support.broken_clusters import no_etcd
from tests.support.cluster_data import OTHER_UID, empty_cluster_keys, real_cluster_keys
from tests.support.cron_backups import authority
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, change_answer, fixed_answer
from tests.support.running_clusters import choose_latest, judge_alone, lose_leader, plan_restoring, serve

OUR_KEY = Ed25519PrivateKey.generate()
OURS, THEIRS = authority(OUR_KEY), authority()


def build_plan_by_date(directory, published_ca):
    keys = real_cluster_keys() | {f"/registry{PUBLISHED_CAS_KEY}".encode(): published_ca.encode()}
    plan = plan_restoring(keys, directory)
    return plan.with_snapshot(replace(plan.snapshot, by_date="etcd.db"))


def build_chosen_plan(directory, published_ca):
    plan = choose_latest(build_plan_by_date(directory, published_ca))
    return plan.with_snapshot(replace(plan.snapshot, by_date=""))


def find(plan, *changes, ignored=()):
    has_our_ca = change_answer("sed", fixed_answer(OURS), on="")
    return judge_alone(BackupsCluster(), plan, has_our_ca, *changes, inputs=RUN_INPUTS.ignoring(ignored))


def judge(plan, *changes, ignored=()):
    return [finding.severity for finding in find(plan, *changes, ignored=ignored)]


@pytest.mark.parametrize(
    ("published_ca", "severity"),
    [
        pytest.param(OURS, Severity.OK, id="our CA"),
        pytest.param(THEIRS, Severity.BLOCKS, id="another CA"),
        pytest.param(json.dumps({"data": {"client-ca-file": THEIRS}}), Severity.BLOCKS, id="another CA in JSON"),
    ],
)
def test_without_etcd_the_ca_decides(published_ca, severity, tmp_path):
    assert judge(build_plan_by_date(tmp_path, published_ca), no_etcd()) == [severity]


@pytest.mark.parametrize(
    ("member", "severity"),
    [pytest.param("m1", Severity.WARNS, id="our member"), pytest.param("elsewhere", Severity.BLOCKS, id="another")],
)
def test_without_a_ca_the_members_decide(member, severity, tmp_path, monkeypatch):
    plan = build_plan_by_date(tmp_path, "")
    read = replace(content.read(plan.snapshot.path), members=(SnapshotMember("1", member, ()),))
    monkeypatch.setattr(snapshot_content, "read_snapshot_content", lambda *_: read)
    assert judge(plan, no_etcd()) == [severity]


@pytest.mark.parametrize(
    ("published_ca", "running", "severity"),
    [
        pytest.param(THEIRS, real_cluster_keys(), Severity.BLOCKS, id="the same UID with another CA"),
        pytest.param(OURS, real_cluster_keys(OTHER_UID), Severity.BLOCKS, id="a clone"),
        pytest.param(OURS, empty_cluster_keys(), Severity.OK, id="started empty"),
    ],
)
def test_the_uid_of_an_etcd_without_quorum_must_fit_too(published_ca, running, severity, tmp_path):
    assert judge(build_plan_by_date(tmp_path, published_ca), serve(running), lose_leader) == [severity]


def test_the_uid_of_a_cluster_that_serves_is_left_to_the_check_of_its_use(tmp_path):
    assert judge(build_plan_by_date(tmp_path, OURS), serve(real_cluster_keys(OTHER_UID))) == [Severity.OK]


@pytest.mark.parametrize(
    "state", [pytest.param(no_etcd(), id="dead"), pytest.param(serve(real_cluster_keys()), id="a serving clone")]
)
def test_a_chosen_backup_with_another_ca_is_refused(state, tmp_path):
    (finding,) = find(build_chosen_plan(tmp_path, THEIRS), state)
    assert finding.is_ignorable


def test_a_chosen_backup_with_the_hosts_ca_passes(tmp_path):
    assert judge(build_chosen_plan(tmp_path, OURS), no_etcd()) == [Severity.OK]


@pytest.mark.parametrize("check", ["backups-cluster", "cluster-in-use"])
def test_either_check_can_say_that_another_ca_is_meant(check, tmp_path):
    (finding,) = find(build_chosen_plan(tmp_path, THEIRS), no_etcd(), ignored=[check])
    assert finding.ignored


def test_ignoring_the_check_does_not_pass_another_uid(tmp_path):
    clone = (serve(real_cluster_keys(OTHER_UID)), lose_leader)
    assert judge(build_plan_by_date(tmp_path, THEIRS), *clone, ignored=["backups-cluster"]) == [Severity.BLOCKS]


def test_the_way_past_another_uid_is_still_compared_with_the_hosts_copies(tmp_path):
    plan = choose_latest(build_plan_by_date(tmp_path, OURS))
    (finding,) = find(plan, serve(real_cluster_keys(OTHER_UID)), lose_leader)
    assert list(finding.data[OTHER_SOURCES]) == ["s3://backups/prod/a.db.zst?check=newer-disk"]


def test_another_uid_is_a_sign_of_another_cluster_in_runbooks_own_store_too(tmp_path):
    clone = (serve(real_cluster_keys(OTHER_UID)), lose_leader)
    assert judge(build_chosen_plan(tmp_path, OURS), *clone) == [Severity.WARNS]


def test_a_ca_that_was_renewed_with_its_key_is_the_same(tmp_path):
    before_renewal = authority(OUR_KEY, serial=2)
    assert before_renewal != OURS
    assert judge(build_chosen_plan(tmp_path, before_renewal), no_etcd()) == [Severity.OK]


def test_a_ca_that_cannot_be_read_only_warns(tmp_path):
    unreadable = change_answer("sed", lambda *_: Result(2, err="Input/output error"), on="")
    assert judge(build_chosen_plan(tmp_path, THEIRS), no_etcd(), unreadable) == [Severity.WARNS]


@pytest.mark.parametrize(
    ("bundled_ca", "severity"),
    [pytest.param(OURS, Severity.OK, id="our CA"), pytest.param(THEIRS, Severity.BLOCKS, id="another CA")],
)
def test_the_bundle_shows_the_ca_if_the_data_does_not(bundled_ca, severity, tmp_path):
    plan = build_chosen_plan(tmp_path, "")
    assert judge(plan.with_snapshot(replace(plan.snapshot, bundled_ca=bundled_ca)), no_etcd()) == [severity]


def test_a_named_file_may_have_another_ca(tmp_path):
    assert not BackupsCluster().applies(plan_restoring(real_cluster_keys(), tmp_path))


@pytest.mark.parametrize(
    ("etcd_ca", "runs_as"),
    [
        pytest.param(Paths.etcd_ca, RunsAs(), id="etcd in a static pod"),
        pytest.param(
            "/etc/ssl/etcd/ssl/ca.pem", RunsAs("systemd", etcd_unit="etcd.service"), id="etcd as a systemd unit"
        ),
    ],
)
@pytest.mark.parametrize(
    "kubeconfig",
    [
        pytest.param(Paths.kubeconfig, id="the default kubeconfig"),
        pytest.param("/root/.kube/config", id="a kubeconfig elsewhere"),
    ],
)
def test_the_ca_is_found_wherever_the_kubeconfig_is(kubeconfig, etcd_ca, runs_as):
    node = replace(PLAN.nodes[0], paths=Paths(kubeconfig=kubeconfig, etcd_ca=etcd_ca))
    target = Target(replace(PLAN, nodes=(node,), runs_as=runs_as), RunInputs(), node)
    assert ca_question(target).argv[-1] == "/etc/kubernetes/pki/ca.crt"
