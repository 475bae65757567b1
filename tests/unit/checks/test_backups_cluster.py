"""Whose backup a date has chosen."""

import base64
import json
from dataclasses import replace

import pytest

from runbook.checks.preflight.newest_data import CLUSTER_AT_ANY_PREFIX, BackupsCluster, ca_question
from runbook.cluster.identity import PUBLISHED_CAS_KEY
from runbook.etcd_files.format import content
from runbook.etcd_files.format.content import SnapshotMember
from runbook.model.plan import Paths, RunsAs
from runbook.model.step import Result, RunInputs, Target
from tests.support import cluster_data
from tests.support.check_facts import OWN, survey_answers
from tests.support.cluster_data import CONFIG, NAMESPACE, OTHER_UID, UID
from tests.support.cron_backups import authority
from tests.support.healthy_cluster import PLAN

OURS, THEIRS = authority(), authority()


def holding(keys):
    pairs = [{"key": base64.b64encode(k).decode(), "value": base64.b64encode(v).decode()} for k, v in keys.items()]
    return Result(0, json.dumps({"header": {}, "kvs": pairs}))


@pytest.mark.parametrize(
    ("published", "member", "etcd", "severity"),
    [
        (OURS, "elsewhere", Result(1), "ok"),
        (THEIRS, "m1", Result(1), "blocks"),
        (json.dumps({"data": {"client-ca-file": THEIRS}}), "m1", Result(1), "blocks"),
        ("", "m1", Result(1), "warns"),
        ("", "elsewhere", Result(1), "blocks"),
        (THEIRS, "m1", holding({NAMESPACE: cluster_data.namespace(UID), CONFIG: b""}), "ok"),
        (OURS, "m1", holding({NAMESPACE: cluster_data.namespace(OTHER_UID), CONFIG: b""}), "blocks"),
        (OURS, "m1", holding({NAMESPACE: cluster_data.namespace(OTHER_UID)}), "ok"),
    ],
    ids=["ca", "other ca", "in json", "members", "other members", "new ca", "clone", "started empty"],
)
def test_the_best_evidence_decides(published, member, etcd, severity, tmp_path):
    file = tmp_path / "etcd.db"
    file.write_bytes(
        cluster_data.snapshot_of(
            cluster_data.real_cluster_keys() | {f"/registry{PUBLISHED_CAS_KEY}".encode(): published.encode()}
        )
    )
    read = replace(content.read(file), members=(SnapshotMember("1", member, ()),))
    answers = survey_answers(PLAN, {"m1": [Result(0, OURS), etcd, etcd]}, OWN, *[CLUSTER_AT_ANY_PREFIX] * 2)
    (finding,) = BackupsCluster().judge_content(PLAN, read, answers, 0)
    assert finding.severity.name.lower() == severity


@pytest.mark.parametrize(
    ("etcd_ca", "runs_as"),
    [(Paths.etcd_ca, RunsAs()), ("/etc/ssl/etcd/ssl/ca.pem", RunsAs("systemd", etcd_unit="etcd.service"))],
)
@pytest.mark.parametrize("kubeconfig", [Paths.kubeconfig, "/root/.kube/config"])
def test_the_ca_is_found_wherever_the_kubeconfig_is(kubeconfig, etcd_ca, runs_as):
    node = replace(PLAN.nodes[0], paths=Paths(kubeconfig=kubeconfig, etcd_ca=etcd_ca))
    target = Target(replace(PLAN, nodes=(node,), runs_as=runs_as), RunInputs(), node)
    assert ca_question(target).argv[-1] == "/etc/kubernetes/pki/ca.crt"
