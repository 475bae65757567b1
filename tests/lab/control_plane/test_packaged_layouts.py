"""Layouts as packages and installers leave them."""

import pytest

from tests.lab.large_databases import enlarged
from tests.lab.repair_runs import members, on
from tests.support.driver.lab import LabDriver
from tests.support.stock_layouts import login, triage

pytestmark = [pytest.mark.lab, pytest.mark.long]
CONFIG = "/configmaps/kube-system/kubeadm-config"
THROUGH_A_SHELL = r"""sed -i 's|^ExecStart=\(.*\)|ExecStart=/bin/sh -c "GOMAXPROCS=$(nproc) \1 2>\&1"|' \
  /etc/systemd/system/etcd.service && systemctl daemon-reload && systemctl restart etcd"""


def forget_setup(responder):
    responder.etcdctl("m1", "del", f"/registry{CONFIG}")
    responder.etcdctl("m1", "del", "--prefix", "/registry/deployments/")


def replace_m3(responder):
    before = members(responder)["m3"]["ID"]
    ways = {way["id"]: way for way in triage(responder)["ways"]}
    assert ways["replace-member"]["plan"], "\n".join(f"{way['id']}: {way['why']}" for way in ways.values())
    responder.runbook("run", ways["replace-member"]["plan"], "--yes")
    assert members(responder)["m3"]["ID"] != before
    responder.runbook("finish", "--yes")


def test_units_with_a_shell_and_without_a_deployment(fresh_lab, tmp_path):
    responder = LabDriver(enlarged(fresh_lab(units="all", wait=180)), tmp_path)
    for host in responder.lab.nodes:
        on(responder, host.name, THROUGH_A_SHELL)
    responder.lab.wait_healthy(90)
    forget_setup(responder)
    responder.put("/registry/namespaces/shop", '{"metadata": {"name": "shop"}}')
    on(responder, "m3", "systemctl stop etcd; rm -r /var/lib/etcd/member")
    replace_m3(responder)
    responder.take_snapshot()
    responder.runbook("init", *login(responder.lab), "--snapshot", responder.snapshot, "-o", responder.plan)
    responder.runbook("run", responder.plan, "--yes")
    assert [responder.get(host.name, "era") for host in responder.lab.nodes] == ["kept"] * 3


def test_a_member_of_an_external_etcd_with_its_own_prefix_is_replaced(fresh_lab, tmp_path):
    """The lab's API server knows no prefix, so only the keys that show the cluster's setup move."""
    responder = LabDriver(enlarged(fresh_lab(api_hosts=1, wait=180)), tmp_path)
    for key in ("/calico/ipam/a", f"/k8s/prod{CONFIG}", "/k8s/prod/namespaces/kube-system"):
        responder.put(key, "{}")
    forget_setup(responder)
    on(
        responder,
        "m3",
        "systemctl stop kubelet; crictl ps -q | xargs crictl stop --timeout 0; rm -r /var/lib/etcd/member",
    )
    replace_m3(responder)
