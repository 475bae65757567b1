"""An ignored check on real etcd. tests/unit/checks/test_ignoring.py has all checks and commands."""

from __future__ import annotations

import json
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.faults.triage.kit import Responder
from tests.lab.kit import Desk
from tests.lab.repairkit import MANIFESTS, on, plan

pytestmark = pytest.mark.lab


def test_it_lasts_through_a_kill_adopt_resume_and_a_rollback(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Desk(fresh_lab(nodes=1), tmp_path)
    revision = desk.take_snapshot()
    # The check is wrong about the lab, whose API server does not read this file.
    desk.lab.exec("m1", ["sh", "-c", "echo damaged > /etc/kubernetes/pki/front-proxy-ca.crt"], check=True)
    refusal = desk.runbook("run", desk.write_plan(), "--yes", "--output", "json", code=3)
    assert desk.blocker("Certificates", "front-proxy-ca")["ignorable"]
    _, *printed = shlex.split(json.loads(refusal.stdout.splitlines()[-1])["next"][-1])

    desk.forget_runs()
    desk.kill_at(tuple(printed), lambda line: line.get("step") == "RestoreAside")
    desk.forget_runs()
    login = (f"--identity-file={desk.lab.identity}", f"--known-hosts-file={desk.lab.known_hosts}")
    desk.runbook("adopt", f"--host={desk.lab.nodes[0].ip}", *login)
    assert "ignored [certificates]" in desk.runbook("resume").stdout
    desk.assert_restored(revision)

    desk.runbook("rollback", "--discard-writes")
    desk.assert_old(revision)
    assert {line["step"] for line in desk.lines() if line.get("ignored")} == {"CheckEverything", "CheckWayBack"}
    assert {row["reference"] for row in desk.status()["open_warnings"] if row.get("ignored")} == {"certificates"}


def test_a_repair_plan_ignores_a_check(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Responder(fresh_lab(nodes=1), tmp_path)
    on(desk, "m1", f"sed -i 's/tier: control-plane/tier: other/' {MANIFESTS}/kube-scheduler.yaml")
    renewal = {"renewCertificates": "m1"}
    assert "--ignore-check pod-names" in desk.runbook("run", plan(desk, renewal), "--yes", code=3).stderr
    entries = [{"check": "pod-names", "reason": "our own label"}]
    result = desk.runbook("run", plan(desk, renewal, ignoreChecks=entries), "--yes")
    assert "our own label" in result.stdout.partition("Warnings:")[2]


def test_triage_writes_a_restore_that_only_a_prediction_blocks(fresh_lab: Callable[..., Lab], tmp_path: Path) -> None:
    desk = Responder(fresh_lab(nodes=1), tmp_path)
    revision = desk.take_snapshot()
    on(desk, "m1", "systemctl stop kubelet; crictl pods -q | xargs -r crictl stopp; rm -r /var/lib/etcd/member")
    on(desk, "m1", f"sed -i 's/^    - etcd$/&\\n    - --oops=1/' {MANIFESTS}/etcd.yaml; systemctl start kubelet")
    on(desk, "m1", "until grep -qs oops /var/log/pods/*_etcd-*/etcd/*.log; do sleep 1; done")
    login = (f"--identity-file={desk.lab.identity}", f"--known-hosts-file={desk.lab.known_hosts}")
    options = (f"--host={desk.lab.nodes[0].ip}", *login, f"--snapshot={desk.snapshot}", "-o", tmp_path / "plans")
    ways = json.loads(desk.runbook("triage", *options, "--output", "json").stdout)["ways"]
    (written,) = (way["plan"] for way in ways if way["id"] == "snapshot")
    assert "--ignore-check services-start" in desk.runbook("run", written, "--yes", code=3).stderr

    desk.forget_runs()
    on(desk, "m1", f"sed -i /--oops/d {MANIFESTS}/etcd.yaml")
    desk.runbook("run", written, "--yes")
    desk.assert_restored(revision)
