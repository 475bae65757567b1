"""CRI-O beside an idle containerd, without /etc/crictl.yaml and without etcd's tools on the host."""

import json
import shlex

import pytest

from tests.lab import systems
from tests.lab.control_plane import crio
from tests.lab.repair_runs import on
from tests.support.driver.lab import LabDriver
from tests.support.stock_layouts import triage

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.gate("labs", group="other-clusters")]
PKI = "/etc/kubernetes/pki/etcd"
ERA = f"/opt/runbook-lab/bin/etcdctl --cacert {PKI}/ca.crt --cert {PKI}/server.crt --key {PKI}/server.key get era"
KUBELET = "/opt/runbook-lab/bin/kubelet"


def test_a_restart_and_a_restore_after_a_reboot(fresh_lab, tmp_path):
    responder = LabDriver(lab := fresh_lab(nodes=1, layers=[systems.layer("skopeo")], wait=180), tmp_path)
    lab.fill()
    responder.take_snapshot()
    responder.write_plan(restore={"startKubelet": True})
    lab.exec("m1", ["sh", "-c", crio.INSTALL], check=True, timeout=180)

    # As long as nothing names CRI-O, the processes contradict containerd.
    problems = {one["id"] for one in triage(responder)["problems"]}
    assert "process-without-container" in problems
    assert "image-missing" not in problems

    on(responder, "m1", crio.NAME_IT)
    assert triage(responder)["recommended"] == "nothing"
    (host,) = json.loads((tmp_path / "ways/facts-2.json").read_text())["facts"]["hosts"]
    assert "/var/lib/containers/storage" in [disk["directory"] for disk in host["disks"]["disks"]]
    (etcd,) = (one for one in host["services"]["services"] if one["name"] == "etcd")
    assert "sent database snapshot" in on(responder, "m1", f"{shlex.join(etcd['show_log'])} 2>&1")

    on(responder, "m1", "; ".join([*etcd["halt"], "systemctl stop crio"]))
    (restart,) = (way for way in triage(responder)["ways"] if way["id"] == "restart")
    responder.runbook("run", restart["plan"], "--yes")
    responder.runbook("finish", "--yes")
    assert "lost" in on(responder, "m1", ERA)

    on(responder, "m1", f"cp -p {KUBELET} /root; printf '#!/bin/sh\\nexec sleep 999' > {KUBELET}")  # it starts no pod
    lab.crash("m1")
    lab.boot("m1")
    on(responder, "m1", f"systemctl stop kubelet; cp /root/kubelet {KUBELET}")
    on(responder, "m1", "until [ -e /run/crio/crio.sock ]; do sleep 1; done")
    assert not on(responder, "m1", f"crictl -r {crio.ENDPOINT} ps -a -q")
    responder.runbook("run", responder.plan, "--yes")
    assert "kept" in on(responder, "m1", ERA)
    on(responder, "m1", "cmp /var/lib/etcd-runbook/*/etcd-server /opt/runbook-lab/bin/etcd")
    responder.runbook("rollback", "--yes", "--discard-writes")
    assert "lost" in on(responder, "m1", ERA)
