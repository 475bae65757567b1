"""What cannot work on new machines is refused before any change, and the user can ignore the refusal."""

from dataclasses import replace

import pytest
import yaml

from runbook.control_plane.checks.facts.host import bundled_control_plane
from runbook.control_plane.supervisors.kubeadm import control_plane
from runbook.plan.bundle import Bundle
from runbook.plan.plan import FreshHosts, RestorePlan
from runbook.plan.step import Result
from runbook.restore.checks.fresh_hosts.machines import NewMachines
from tests.support.healthy_cluster import PLAN, RUN_INPUTS
from tests.support.stored_bundles import OURS, bundle, mounting

YES = Result(0, "")


def plan_with(files: Bundle, **fields: int) -> RestorePlan:
    fresh = FreshHosts("10.0.1.10:6443", "10.0.0.1:6443", control_plane.parse_control_plane(files).files, **fields)
    return replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)


@pytest.mark.parametrize(
    ("pod", "kind", "severity"),
    [
        ("etcd", "File", "blocks"),
        ("kube-apiserver", "File", "blocks"),
        ("kube-apiserver", "FileOrCreate", "blocks"),
        ("kube-apiserver", "Socket", "warns"),
        ("kube-apiserver", "Directory", "ok"),
        ("haproxy", "File", "warns"),
        ("haproxy", "FileOrCreate", "warns"),
    ],
)
def test_a_missing_host_path_blocks_or_warns_depending_on_the_pod_and_the_volume_type(
    pod: str, kind: str, severity: str
) -> None:
    plan = plan_with(bundle(mounting(pod, "/srv/wanted", kind)))
    (finding,) = NewMachines().judge(plan, RUN_INPUTS, {"m1": (YES, YES, YES, Result(0, "/srv/wanted\n"))})
    assert finding.severity == severity
    assert ("/srv/wanted" in finding.saw) == (severity != "ok")
    assert bool(finding.if_ignored) == (severity == "blocks")


@pytest.mark.parametrize(
    "setting",
    [
        {},
        {"args": ["--quota-backend-bytes", "1000"]},
        {"env": [{"name": "ETCD_QUOTA_BACKEND_BYTES", "value": "1000"}]},
    ],
)
def test_the_plan_raises_the_quota_of_a_bundle(setting: dict) -> None:
    etcd = yaml.safe_load(OURS["manifests/etcd.yaml"])
    etcd["spec"]["containers"][0].update(setting)
    files = bundle({"manifests/etcd.yaml": yaml.safe_dump(etcd).encode()})
    plane = bundled_control_plane(plan_with(files, quota_backend_bytes=8 << 30))
    assert plane.member.quota == 8 << 30
    assert plane.bundle.pods["etcd"].text.lower().count("quota") == 1, "etcd refuses a flag together with its variable"
