"""etcd has its own user, and its log in /var/lib/etcd/wal."""

import json

import pytest

from tests.faults.kit import begins
from tests.lab.kit import Desk
from tests.lab.repairkit import members, on
from tests.support.remedies import type_remedy

pytestmark = [pytest.mark.lab, pytest.mark.long]
CONVERT = """
systemctl stop etcd
mv /var/lib/etcd/member/wal /var/lib/etcd
echo ETCD_WAL_DIR=/var/lib/etcd/wal >> /etc/etcd.env
chown -R nobody: /var/lib/etcd /etc/kubernetes/pki/etcd
sed -i '/^Restart=/a User=nobody' /etc/systemd/system/etcd.service
systemctl daemon-reload
systemctl start etcd
"""


def converted(lab, home):
    desk = Desk(lab, home)
    for host in lab.nodes:
        on(desk, host.name, CONVERT)
    lab.wait_healthy(180)
    lab.fill(objects=5)
    return desk


def triage(desk):
    options = ["--identity-file", desk.lab.identity, "--known-hosts-file", desk.lab.known_hosts]
    for host in desk.lab.nodes:
        options += ["--host", f"root@{host.ip}"]
    return json.loads(desk.runbook("triage", *options, "-o", desk.home / "ways", "--output=json").stdout)


def test_a_copy_of_the_directory_is_restored_with_its_log_after_a_swap_back(fresh_lab, tmp_path):
    desk = converted(fresh_lab(nodes=1, units="etcd", wait=180), tmp_path)
    desk.put("era", "last")
    on(desk, "m1", "systemctl stop etcd; mv /var/lib/etcd /var/lib/etcd.bak; systemctl start etcd")
    report = triage(desk)
    plan = report["ways"][0]["plan"]
    assert plan, report

    desk.kill_at(("run", plan, "--yes"), begins("StartEtcd"))
    desk.runbook("rollback")
    assert desk.lab.exec("m1", ["stat", "-c", "%u", "/var/lib/etcd"]).stdout == "0\n"
    desk.runbook("finish", "--yes", "--accept")

    desk.runbook("run", plan, "--yes")
    assert desk.get("m1", "era") == "last"
    desk.runbook("finish", "--yes")
    assert desk.lab.exec("m1", ["find", "/var/lib/etcd", "-name", ".*", "-o", "!", "-user", "nobody"]).stdout == ""


def test_a_member_is_replaced(fresh_lab, tmp_path):
    desk = converted(fresh_lab(units="etcd", wait=180), tmp_path)
    desk.put("era", "last")
    before = members(desk)["m3"]["ID"]
    on(desk, "m3", "systemctl stop etcd; echo ruined > /var/lib/etcd/member/snap/db; chown root /var/lib/etcd")
    (denied,) = [problem for problem in triage(desk)["problems"] if problem["id"] == "permission-denied"]
    type_remedy(desk.lab, denied["remedy"])
    report = triage(desk)
    assert report["recommended"] == "replace-member", report
    desk.runbook("run", report["ways"][0]["plan"], "--yes")
    assert members(desk)["m3"]["ID"] != before
    assert desk.get("m3", "era") == "last"
