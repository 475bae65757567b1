"""What the checks and the prompt do with a real container runtime, and on a cluster that is in use."""

import json

import pytest
import yaml

from tests.cluster.real.kubespray import sh
from tests.cluster.real.members import KILL_WITH_API
from tests.cluster.real.writer import Writer
from tests.support.driver.real import RealDriver

pytestmark = [pytest.mark.real, pytest.mark.nodes(1, workers=1)]
MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
# A kubelet that starts before the runtime answers ends at once, and the checks rightly refuse that.
START_RUNTIME_THEN_KUBELET = (
    "systemctl start containerd\ntimeout 60 sh -c 'until crictl version; do sleep 1; done'\nsystemctl start kubelet"
)


@pytest.mark.gate("real")
def test_a_busy_cluster_is_asked_once(responder: RealDriver) -> None:
    """The result lists each acknowledged write that the API server has lost."""
    responder.take_snapshot()
    responder.init()
    with Writer(responder.lab, into="default") as writer:
        writer.wait_for(5)
        responder.on_a_terminal(responder.plan)
    (listing,) = responder.home.glob("state/runs/*/lost.txt")
    text, lost = listing.read_text(), writer.lost()
    assert len(lost) > 5
    assert {name for name in writer.acknowledged if name in text} == lost
    *_, count = (line for line in responder.lines() if line["event"] == "loss")
    assert count["created"] >= len(lost)
    responder.runbook("finish", "--yes")


@pytest.mark.gate("real")
def test_the_image_judges_etcds_flags(responder: RealDriver) -> None:
    """The kubelet is stopped, so no log has the error. A run that halts on it goes on after a correction."""
    (node,) = responder.lab.nodes

    def collect_severities(code: int) -> set[str]:
        done = responder.runbook("preview", "--check", responder.plan, "--output", "json", code=code)
        return {finding["severity"] for finding in json.loads(done.stdout)["findings"] if "oops" in finding["saw"]}

    responder.take_snapshot()
    responder.init()
    sh(responder.lab, node, f"systemctl stop kubelet; sed -i 's/^    - etcd$/&\\n    - --oops=1/' {MANIFEST}")
    try:
        assert "blocks" in collect_severities(3)
        sh(responder.lab, node, "crictl stop $(crictl ps -q --name '^etcd$')")
        assert "blocks" in collect_severities(3)
        sh(responder.lab, node, "crictl rm $(crictl ps -a -q --name '^etcd$')")
        assert collect_severities(3) == {"warns"}  # only the stopped kubelet blocks
        plan = yaml.safe_load(responder.plan.read_text())
        plan["spec"].setdefault("restore", {})["startKubelet"] = True
        plan["spec"]["timeouts"] = {"quorum": "40s"}
        responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
        halt = responder.runbook("run", responder.plan, "--yes", "--ignore-check", "services-start", code=4)
        assert "flag provided but not defined: -oops" in halt.stderr
    finally:
        sh(responder.lab, node, f"sed -i /--oops/d {MANIFEST}; systemctl start kubelet")
    responder.runbook("resume", "--accept-manifest", node.name)
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")


@pytest.mark.gate("real")
def test_a_dead_runtime_is_an_answer(responder: RealDriver) -> None:
    """The only control plane has no container runtime. No guard refuses, and the restore works once it is started."""
    (node,) = responder.lab.nodes
    responder.take_snapshot()
    responder.init()
    sh(responder.lab, node, f"systemctl stop kubelet; {KILL_WITH_API}\nsystemctl stop containerd")
    try:
        done = responder.runbook("preview", "--check", responder.plan, "--output", "json", code=3)
    finally:
        sh(responder.lab, node, START_RUNTIME_THEN_KUBELET)
    blocking = [finding for finding in json.loads(done.stdout)["findings"] if finding["severity"] == "blocks"]
    assert "runtime" in {finding.get("reference") for finding in blocking}
    assert not [finding for finding in blocking if not finding["ignorable"]]
    assert not [finding for finding in blocking if "it is unknown whether" in finding["saw"]]
    responder.runbook("run", responder.plan, "--yes")
    assert responder.era() == "kept"
    responder.runbook("finish", "--yes")
