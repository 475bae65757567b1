"""A dead cluster's snapshot names the Cluster.

`tests/lab/control_plane/test_audited_cluster_api_host.py` follows it through a run.
"""

import json

from runbook.base.layout import Screen
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES
from runbook.control_plane.checks.surveyed import SurveyAnswers
from runbook.restore.checks.preflight.cluster_api import ClusterApiRestore
from runbook.snapshots.etcd_files.format.content import read
from tests.support.healthy_cluster import RUN_INPUTS
from tests.support.questions import render_question
from tests.support.snapshot_content import plan_with_history

PAUSE = """kubectl patch clusters.cluster.x-k8s.io/prod --namespace=eu --type=merge -p '{"spec":{"paused":true}}'"""


def test_the_snapshots_cluster_is_named_before_the_prompt(tmp_path):
    names = {"cluster.x-k8s.io/cluster-name": "prod", "cluster.x-k8s.io/cluster-namespace": "eu"}
    meta = {"name": "m1", "labels": {"node-role.kubernetes.io/control-plane": ""}, "annotations": names}
    node = json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": meta})
    plan = plan_with_history(tmp_path, [(2, b"/registry/minions/m1", node.encode())])
    answers = SurveyAnswers({}, {CONTROL_PLANE_NODES.field: {}}, read(plan.snapshot.path))
    reported_findings = list(ClusterApiRestore().judge(plan, RUN_INPUTS, answers))
    assert PAUSE in render_question(plan, RUN_INPUTS, reported_findings, screen=Screen(120, 24))
