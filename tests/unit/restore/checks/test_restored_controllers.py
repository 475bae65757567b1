"""GitOps controllers and autoscalers in the snapshot are named before the prompt."""

import json

import pytest

from runbook.base.layout import Screen
from runbook.restore.checks.preflight.restored_controllers import RestoredControllers
from runbook.snapshots.etcd_files.format.content import read
from runbook.snapshots.etcd_files.objects.decoding import decode
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, not_ok
from tests.support.questions import render_question
from tests.support.snapshot_content import plan_with_history
from tests.support.snapshot_file import text

PART_OF = "app.kubernetes.io/part-of"


def stored(kind="Deployment", name="main", labels=(), image="app", replicas=1) -> bytes:
    """A workload in protobuf, as an API server stores it."""
    metadata = text(1, name.encode())
    for key, value in dict(labels).items():
        metadata += text(11, text(1, key.encode()) + text(2, value.encode()))
    spec = bytes([8, replicas]) + text(3, text(2, text(2, text(2, image.encode()))))
    return b"k8s\0" + text(1, text(1, b"apps/v1") + text(2, kind.encode())) + text(2, text(1, metadata) + text(2, spec))


def warnings(tmp_path, value: bytes, key="deployments/ops/main"):
    plan = plan_with_history(tmp_path, [(2, f"/registry/{key}".encode(), value)])
    return not_ok(list(RestoredControllers().judge_content(plan, read(plan.snapshot.path), {}, 0)))


@pytest.mark.parametrize(
    ("workload", "tool"),
    [
        ({"labels": {PART_OF: "argocd"}}, "Argo CD"),
        ({"kind": "StatefulSet", "image": "quay.io/argoproj/argocd:v2.9.3"}, "Argo CD"),
        ({"labels": {PART_OF: "flux"}}, "Flux"),
        ({"image": "ghcr.io/fluxcd/helm-controller:v1"}, "Flux"),
        ({"name": "aws-cluster-autoscaler"}, "Cluster Autoscaler"),
        ({"image": "public.ecr.aws/karpenter/controller:1.1.0"}, "Karpenter"),
        ({"labels": {"app": "keda-operator"}}, "KEDA"),
        ({"labels": {PART_OF: "argocd"}, "replicas": 0}, None),
        ({"kind": "StatefulSet", "name": "argocd", "replicas": 0}, None),
        ({"labels": {"argocd.argoproj.io/instance": "argocd", "kustomize.toolkit.fluxcd.io/name": "flux"}}, None),
        ({"name": "influxdb", "image": "influxdb:2"}, None),
    ],
)
def test_a_controller_is_known_in_both_encodings(tmp_path, workload, tool) -> None:
    protobuf = stored(**workload)
    body = decode(protobuf).body  # by the generated table, so the numbers of the fields are checked too
    name = f"ops/{body['metadata']['name']}"
    for value in (protobuf, json.dumps(body).encode()):
        findings = warnings(tmp_path, value, f"{body['kind'].lower()}s/{name}")
        assert [(finding.data["tool"], finding.data["workloads"]) for finding in findings] == (
            [(tool, [name])] if tool else []
        )


def test_the_prompt_has_the_warning(tmp_path) -> None:
    findings = warnings(tmp_path, stored(labels={PART_OF: "argocd"}))
    assert "ops/main" in render_question(PLAN, RUN_INPUTS, findings, screen=Screen(80, 24))


def test_encrypted_workloads_cause_a_warning_that_names_no_controller(tmp_path) -> None:
    (finding,) = warnings(tmp_path, b"k8s:enc:aescbc:v1:key1:" + bytes(32))
    assert (finding.severity, "tool" in finding.data) == ("warns", False)


@pytest.mark.parametrize("value", [b"argocd", b'["argocd"]', b'{"spec": "argocd"}', b"k8s\0\x12\x7fargocd"])
def test_a_damaged_workload_does_not_stop_the_reading(tmp_path, value) -> None:
    assert warnings(tmp_path, value) == []
