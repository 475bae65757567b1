"""An ignored check on real etcd. tests/unit/restore/checks/test_ignoring.py has all checks and commands."""

import json
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.repair_runs import MANIFESTS, on, plan
from tests.support.driver.lab import LabDriver

pytestmark = pytest.mark.lab


@pytest.mark.gate("labs")
def test_it_lasts_through_a_kill_adopt_resume_and_a_rollback(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    revision = responder.take_snapshot()
    # The check is wrong about the lab, whose API server does not read this file.
    responder.lab.exec("m1", ["sh", "-c", "echo damaged > /etc/kubernetes/pki/front-proxy-ca.crt"], check=True)
    refusal = responder.runbook("run", responder.write_plan(), "--yes", "--output", "json", code=3)
    assert responder.blocker("Certificates", "front-proxy-ca")["ignorable"]
    _, *printed = shlex.split(json.loads(refusal.stdout.splitlines()[-1])["next"][-1])

    responder.forget_runs()
    responder.kill_at((*printed, "--yes"), lambda line: line.get("step") == "RestoreAside")
    responder.forget_runs()
    login = (f"--identity-file={responder.lab.identity}", f"--known-hosts-file={responder.lab.known_hosts}")
    responder.runbook("adopt", f"--host={responder.lab.nodes[0].ip}", *login)
    assert "ignored [certificates]" in responder.runbook("resume").stdout
    responder.assert_restored(revision)

    responder.runbook("rollback", "--discard-writes")
    responder.assert_old(revision)
    assert {line["step"] for line in responder.lines() if line.get("ignored")} == {"CheckEverything", "CheckWayBack"}
    assert {row["reference"] for row in responder.status()["open_warnings"] if row.get("ignored")} == {"certificates"}


def test_a_repair_plan_ignores_a_check(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    on(responder, "m1", f"sed -i 's/tier: control-plane/tier: other/' {MANIFESTS}/kube-scheduler.yaml")
    renewal = {"renewCertificates": "m1"}
    assert "--ignore-check pod-names" in responder.runbook("run", plan(responder, renewal), "--yes", code=3).stderr
    entries = [{"check": "pod-names", "reason": "our own label"}]
    result = responder.runbook("run", plan(responder, renewal, ignoreChecks=entries), "--yes")
    assert "our own label" in result.stdout.partition("Warnings:")[2]


def test_triage_writes_a_restore_that_only_a_prediction_blocks(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    responder = LabDriver(fresh_lab(nodes=1), tmp_path)
    revision = responder.take_snapshot()
    on(responder, "m1", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp; rm -r /var/lib/etcd/member")
    on(responder, "m1", f"sed -i 's/^    - etcd$/&\\n    - --oops=1/' {MANIFESTS}/etcd.yaml; systemctl start kubelet")
    on(responder, "m1", "until grep -qs oops /var/log/pods/*_etcd-*/etcd/*.log; do sleep 1; done")
    login = (f"--identity-file={responder.lab.identity}", f"--known-hosts-file={responder.lab.known_hosts}")
    options = (
        f"--host={responder.lab.nodes[0].ip}",
        *login,
        f"--snapshot={responder.snapshot}",
        "-o",
        tmp_path / "plans",
    )
    ways = json.loads(responder.runbook("triage", *options, "--output", "json").stdout)["ways"]
    (written,) = (way["plan"] for way in ways if way["id"] == "snapshot")
    assert "--ignore-check services-start" in responder.runbook("run", written, "--yes", code=3).stderr

    responder.forget_runs()
    on(responder, "m1", f"sed -i /--oops/d {MANIFESTS}/etcd.yaml")
    responder.runbook("run", written, "--yes")
    responder.assert_restored(revision)
