"""A webhook without a pod is named before the outage, and again if it halts a restore on new machines."""

import json
import shlex
import subprocess
from dataclasses import replace

import pytest

from runbook.base.layout import Screen
from runbook.operate.view.progress.sentences import describe_findings
from runbook.plan.plan import FreshHosts
from runbook.restore.checks.preflight.admission_webhooks import AdmissionWebhooks
from runbook.restore.fresh_hosts.steps import REMOVE_NODES
from runbook.snapshots.etcd_files.format.content import read
from tests.support.admission_webhooks import FAILURE, SUSPEND, webhook
from tests.support.healthy_cluster import PLAN, RUN_INPUTS, not_ok
from tests.support.questions import render_question
from tests.support.snapshot_content import plan_with_history

FRESH = FreshHosts("api:6443", "api:6443", (), ("lost",))


def endpoints(state="addresses", node="w1"):
    body = {"metadata": {"namespace": "guard", "name": "hook"}, "subsets": [{state: [{"nodeName": node}]}]}
    return {"services/endpoints/guard/hook": {"apiVersion": "v1", "kind": "Endpoints", **body}}


def endpoint_slice(ready):
    meta = {"namespace": "guard", "name": "hook-x1", "labels": {"kubernetes.io/service-name": "hook"}}
    body = {"metadata": meta, "endpoints": [{"conditions": {"ready": ready}}]}
    return {"endpointslices/guard/hook-x1": {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", **body}}


def warnings(tmp_path, objects, fresh=None):
    history = [(n, f"/registry/{key}".encode(), json.dumps(objects[key]).encode()) for n, key in enumerate(objects, 2)]
    plan = replace(plan_with_history(tmp_path, history), fresh_hosts=fresh)
    return not_ok(list(AdmissionWebhooks().judge_content(plan, read(plan.snapshot.path), {}, 0)))


@pytest.mark.parametrize(
    ("objects", "on_old_hosts", "on_new_machines"),
    [
        (webhook(), True, True),
        (webhook() | endpoints("notReadyAddresses"), True, True),
        (webhook() | endpoint_slice(ready=False), True, True),
        (webhook() | endpoints(), False, False),
        (webhook() | endpoint_slice(ready=True), False, False),
        (webhook() | endpoints(node="lost"), False, True),
        (webhook("*") | endpoints(), False, True),
        (webhook("nodes", clientConfig={"url": "https://policy.example.com"}), False, True),
        (webhook("nodes", failurePolicy="Ignore"), False, False),
    ],
)
def test_a_webhook_that_may_refuse_writes_gets_a_warning(tmp_path, objects, on_old_hosts, on_new_machines) -> None:
    for fresh, is_named in ((None, on_old_hosts), (FRESH, on_new_machines)):
        assert [SUSPEND in finding.do for finding in warnings(tmp_path, objects, fresh)] == ([True] if is_named else [])


def test_the_command_is_whole_in_the_question_and_without_one(tmp_path) -> None:
    found, small = warnings(tmp_path, webhook()), Screen(60, 10)
    progress = "\n".join(row for line in describe_findings(found, brief=True) for row in small.wrap(line))
    for shown in (render_question(PLAN, RUN_INPUTS, found, screen=small), progress):
        command = shown.replace("\\\n", "").partition("kubectl")[2].splitlines()[0].removesuffix(";")
        assert ["kubectl", *shlex.split(command)] == shlex.split(SUSPEND)


@pytest.mark.slow
def test_a_step_does_not_wait_for_a_webhook(tmp_path) -> None:
    kubectl = ("sh", "-c", 'echo >> calls; echo "$0" >&2; exit 1', FAILURE)
    argv = ("sh", "-c", REMOVE_NODES, "runbook", "180", "lost", *kubectl)
    completed = subprocess.run(argv, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (completed.returncode, completed.stderr.strip(), (tmp_path / "calls").read_text()) == (1, FAILURE, "\n\n")
