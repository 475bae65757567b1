"""CRI-O beside an idle containerd, without /etc/crictl.yaml and without etcd's tools on the host."""

import json
import shlex

import pytest

from tests.lab import crio, systems
from tests.lab.kit import Desk
from tests.lab.repairkit import on
from tests.support.stock_layouts import triage

pytestmark = [pytest.mark.lab, pytest.mark.long]
PKI = "/etc/kubernetes/pki/etcd"
ERA = f"/opt/runbook-lab/bin/etcdctl --cacert {PKI}/ca.crt --cert {PKI}/server.crt --key {PKI}/server.key get era"
KUBELET = "/opt/runbook-lab/bin/kubelet"


def test_a_restart_and_a_restore_after_a_reboot(fresh_lab, tmp_path):
    desk = Desk(lab := fresh_lab(nodes=1, layers=[systems.layer("skopeo")], wait=180), tmp_path)
    lab.fill()
    desk.take_snapshot()
    desk.write_plan(restore={"startKubelet": True})
    lab.exec("m1", ["sh", "-c", crio.INSTALL], check=True, timeout=180)

    # As long as nothing names CRI-O, the processes contradict containerd.
    problems = {one["id"] for one in triage(desk)["problems"]}
    assert "process-without-container" in problems
    assert "image-missing" not in problems

    on(desk, "m1", crio.NAME_IT)
    assert triage(desk)["recommended"] == "nothing"
    (host,) = json.loads((tmp_path / "ways/facts-2.json").read_text())["facts"]["hosts"]
    assert "/var/lib/containers/storage" in [disk["directory"] for disk in host["disks"]["disks"]]
    (etcd,) = (one for one in host["services"]["services"] if one["name"] == "etcd")
    assert "sent database snapshot" in on(desk, "m1", f"{shlex.join(etcd['show_log'])} 2>&1")

    on(desk, "m1", "; ".join([*etcd["halt"], "systemctl stop crio"]))
    (restart,) = (way for way in triage(desk)["ways"] if way["id"] == "restart")
    desk.runbook("run", restart["plan"], "--yes")
    desk.runbook("finish", "--yes")
    assert "lost" in on(desk, "m1", ERA)

    on(desk, "m1", f"cp -p {KUBELET} /root; printf '#!/bin/sh\\nexec sleep 999' > {KUBELET}")  # it starts no pod
    lab.crash("m1")
    lab.boot("m1")
    on(desk, "m1", f"systemctl stop kubelet; cp /root/kubelet {KUBELET}")
    on(desk, "m1", "until [ -e /run/crio/crio.sock ]; do sleep 1; done")
    assert not on(desk, "m1", f"crictl -r {crio.ENDPOINT} ps -a -q")
    desk.runbook("run", desk.plan, "--yes")
    assert "kept" in on(desk, "m1", ERA)
    on(desk, "m1", "cmp /var/lib/etcd-runbook/*/etcd-server /opt/runbook-lab/bin/etcd")
    desk.runbook("rollback", "--yes", "--discard-writes")
    assert "lost" in on(desk, "m1", ERA)
