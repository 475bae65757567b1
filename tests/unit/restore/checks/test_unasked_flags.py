"""Where etcd is not asked about its flags, a warning names the doubtful ones."""

from dataclasses import replace

from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.control_plane.supervisors.kubeadm import control_plane, fit
from runbook.operate.nodes.changed_manifests import Manifest, find_problems
from runbook.plan.plan import FreshHosts
from runbook.plan.step import Target
from runbook.restore.checks.fresh_hosts import bundle as bundle_check
from tests.support.healthy_cluster import NODES, PLAN, RUN_INPUTS, HealthyHosts, four_manifests
from tests.support.stored_bundles import bundle

GOOD = four_manifests(NODES[0])
BAD = GOOD | {"etcd.yaml": GOOD["etcd.yaml"].replace("- --name=m1", "- --name=m1\n    - --quota-backend-bytes=8Gi")}


def severities_for_the_flag(findings):
    return [finding.severity for finding in findings if "--quota-backend-bytes is '8Gi'" in finding.saw]


def test_a_doubtful_flag_in_an_accepted_manifest_warns():
    manifests = [Manifest("m1", name, BAD[name].encode(), GOOD[name].encode()) for name in GOOD]
    findings = find_problems(PLAN, Target(PLAN, RUN_INPUTS, NODES[0]), manifests, HealthyHosts(PLAN))
    assert severities_for_the_flag(findings) == ["warns"]


def test_a_doubtful_flag_in_the_bundle_for_new_machines_warns():
    files = bundle({"manifests/etcd.yaml": BAD["etcd.yaml"].encode()})
    fresh = FreshHosts("10.0.1.10:6443", "10.0.0.1:6443", control_plane.parse_control_plane(files).files)
    plan = replace(PLAN, snapshot=replace(PLAN.snapshot, bundle=files), fresh_hosts=fresh)
    answers = SurveyAnswers(
        {}, {}, looked=bundle_check.BundleComparison(fit.BundleFit(faults=(), lacks=(), unproven=()), {})
    )
    assert severities_for_the_flag(bundle_check.BundleFits().judge(plan, RUN_INPUTS, answers)) == ["warns"]
