"""A node that comes back to a run which went on without it: asked before its first step and after its last."""

from pathlib import Path

import pytest

from runbook.lab import Lab
from tests.lab.restore.rig import sh
from tests.support.driver.lab import LabDriver
from tests.support.driver.witness import BUMP

pytestmark = pytest.mark.lab

CERT = "/etc/kubernetes/pki/etcd/server.crt"


def test_a_node_that_is_back_is_checked_before_its_first_step(lab: Lab, tmp_path: Path) -> None:
    """What is wrong with it alone is told before anything of it is touched; mended, it joins and is verified."""
    responder = LabDriver(lab, tmp_path)
    responder.write_plan()
    revision = responder.take_snapshot()
    lab.crash("m3")
    responder.runbook("run", responder.plan, "--yes", "--without", "m3")
    lab.boot("m3")
    sh(lab, "m3", 'mv "$1" /root', CERT)
    before = responder.tree()
    told = responder.runbook("resume", code=4).stderr
    after = responder.tree()
    sh(lab, "m3", 'mv /root/server.crt "$1"', CERT)
    assert "absent-node-not-caught-up" in told
    assert f"m3: {CERT}" in told
    assert after == before
    assert responder.status()["absent"] == ["m3"]
    responder.runbook("resume")
    responder.assert_restored(revision + BUMP)
    assert responder.status()["absent"] == []
    responder.runbook("finish", "--yes")
