"""What the checks and the prompt do with a real container runtime, and on a cluster that is in use."""

from __future__ import annotations

import json

import pytest
import yaml

from tests.real.desk import RealDesk
from tests.real.kubespray import sh
from tests.real.writer import Writer

pytestmark = [pytest.mark.real, pytest.mark.nodes(1, workers=1)]
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def test_a_busy_cluster_is_asked_once(desk: RealDesk) -> None:
    """The result lists each acknowledged write that the API server has lost."""
    desk.take_snapshot()
    desk.init()
    with Writer(desk.lab, into="default") as writer:
        writer.wait_for(5)
        desk.on_a_terminal(desk.plan)
    (listing,) = desk.home.glob("state/runs/*/lost.txt")
    text, lost = listing.read_text(), writer.lost()
    assert len(lost) > 5
    assert {name for name in writer.acknowledged if name in text} == lost
    *_, count = (line for line in desk.lines() if line["event"] == "loss")
    assert count["created"] >= len(lost)
    desk.runbook("finish", "--yes")


def test_the_image_judges_etcds_flags(desk: RealDesk) -> None:
    """The kubelet is stopped, so no log has the error. A run that halts on it goes on after a correction."""
    (node,) = desk.lab.nodes

    def severities(code: int) -> set[str]:
        done = desk.runbook("preview", "--check", desk.plan, "--output", "json", code=code)
        return {finding["severity"] for finding in json.loads(done.stdout)["findings"] if "oops" in finding["saw"]}

    desk.take_snapshot()
    desk.init()
    sh(desk.lab, node, f"systemctl stop kubelet; sed -i 's/^    - etcd$/&\\n    - --oops=1/' {MANIFEST}")
    try:
        assert "blocks" in severities(3)
        sh(desk.lab, node, "crictl stop $(crictl ps -q --name '^etcd$')")
        assert "blocks" in severities(3)
        sh(desk.lab, node, "crictl rm $(crictl ps -a -q --name '^etcd$')")
        assert severities(3) == {"warns"}  # only the stopped kubelet blocks
        plan = yaml.safe_load(desk.plan.read_text())
        plan["spec"].setdefault("restore", {})["startKubelet"] = True
        plan["spec"]["timeouts"] = {"quorum": "40s"}
        desk.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
        halt = desk.runbook("run", desk.plan, "--yes", "--ignore-check", "services-start", code=4)
        assert "flag provided but not defined: -oops" in halt.stderr
    finally:
        sh(desk.lab, node, f"sed -i /--oops/d {MANIFEST}; systemctl start kubelet")
    desk.runbook("resume", "--accept-manifest", node.name)
    assert desk.era() == "kept"
    desk.runbook("finish", "--yes")
