"""The port of the endpoint on new machines."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from runbook.checks.fresh_hosts.endpoint import EndpointServed
from runbook.model.plan import FreshHosts
from runbook.model.step import Result
from runbook.supervisors.kubeadm import control_plane
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.stored_bundles import bundle

OPEN, REFUSED, SILENT = "0 x 1", "1 x 1 bash: connect: Connection refused", "124 x 1"


@pytest.mark.parametrize(
    ("endpoint", "pod", "knock", "severity"),
    [
        ("10.0.1.10:6443", "", REFUSED, "ok"),
        ("10.0.1.10:8443", "", REFUSED, "blocks"),
        ("api.internal:443", "", SILENT, "blocks"),
        ("10.0.1.10:8443", "", OPEN, "ok"),
        ("127.0.0.1:8443", "--bind=:8443", REFUSED, "ok"),
        ("10.0.1.100:6443", "--vip=10.0.1.100", SILENT, "ok"),
        ("10.0.1.100:8443", "--vip=10.0.1.100", SILENT, "blocks"),
        ("10.9.9.9:8443", "", REFUSED, "blocks"),
        ("10.9.9.9:443", "", SILENT, "warns"),
    ],
)
def test_the_endpoint_check_blocks_if_nothing_will_serve_the_port(endpoint, pod, knock, severity) -> None:
    spec = {"containers": [{"name": "lb", "image": "lb", "args": [pod]}]}
    manifest = json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lb"}, "spec": spec})
    files = bundle({"manifests/lb.yaml": manifest.encode()} if pod else {})
    fresh = FreshHosts(endpoint, "10.0.0.1:6443", control_plane.parse_control_plane(files).files)
    plan = replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)
    resolved = "api.internal 10.0.1.11" if endpoint.startswith("api") else ""
    reported_findings = EndpointServed().judge(plan, RUN_INPUTS, {"m1": (Result(0, resolved), Result(0, knock))})
    assert [finding.severity for finding in reported_findings] == [severity]
