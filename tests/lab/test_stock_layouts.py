"""Layouts as packages and installers leave them."""

import pytest

from tests.lab.kit import Desk, enlarged
from tests.lab.repairkit import members, on
from tests.support.stock_layouts import login, triage

pytestmark = [pytest.mark.lab, pytest.mark.long]
CONFIG = "/configmaps/kube-system/kubeadm-config"
THROUGH_A_SHELL = r"""sed -i 's|^ExecStart=\(.*\)|ExecStart=/bin/sh -c "GOMAXPROCS=$(nproc) \1 2>\&1"|' \
  /etc/systemd/system/etcd.service && systemctl daemon-reload && systemctl restart etcd"""


def forget_setup(desk):
    desk.etcdctl("m1", "del", f"/registry{CONFIG}")
    desk.etcdctl("m1", "del", "--prefix", "/registry/deployments/")


def replace_m3(desk):
    before = members(desk)["m3"]["ID"]
    ways = {way["id"]: way for way in triage(desk)["ways"]}
    assert ways["replace-member"]["plan"], "\n".join(f"{way['id']}: {way['why']}" for way in ways.values())
    desk.runbook("run", ways["replace-member"]["plan"], "--yes")
    assert members(desk)["m3"]["ID"] != before
    desk.runbook("finish", "--yes")


def test_units_with_a_shell_and_without_a_deployment(fresh_lab, tmp_path):
    desk = Desk(enlarged(fresh_lab(units="all", wait=180)), tmp_path)
    for host in desk.lab.nodes:
        on(desk, host.name, THROUGH_A_SHELL)
    desk.lab.wait_healthy(90)
    forget_setup(desk)
    desk.put("/registry/namespaces/shop", '{"metadata": {"name": "shop"}}')
    on(desk, "m3", "systemctl stop etcd; rm -r /var/lib/etcd/member")
    replace_m3(desk)
    desk.take_snapshot()
    desk.runbook("init", *login(desk.lab), "--snapshot", desk.snapshot, "-o", desk.plan)
    desk.runbook("run", desk.plan, "--yes")
    assert [desk.get(host.name, "era") for host in desk.lab.nodes] == ["kept"] * 3


def test_a_member_of_an_external_etcd_with_its_own_prefix_is_replaced(fresh_lab, tmp_path):
    """The lab's API server knows no prefix, so only the keys that show the cluster's setup move."""
    desk = Desk(enlarged(fresh_lab(api_hosts=1, wait=180)), tmp_path)
    for key in ("/calico/ipam/a", f"/k8s/prod{CONFIG}", "/k8s/prod/namespaces/kube-system"):
        desk.put(key, "{}")
    forget_setup(desk)
    on(desk, "m3", "systemctl stop kubelet; crictl ps -q | xargs crictl stop --timeout 0; rm -r /var/lib/etcd/member")
    replace_m3(desk)
