"""etcd has its own user, and its log in /var/lib/etcd/wal."""

import json

import pytest

from tests.lab.repair_runs import members, on
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins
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
    responder = LabDriver(lab, home)
    for host in lab.nodes:
        on(responder, host.name, CONVERT)
    lab.wait_healthy(180)
    lab.fill(objects=5)
    return responder


def triage(responder):
    options = ["--identity-file", responder.lab.identity, "--known-hosts-file", responder.lab.known_hosts]
    for host in responder.lab.nodes:
        options += ["--host", f"root@{host.ip}"]
    return json.loads(responder.runbook("triage", *options, "-o", responder.home / "ways", "--output=json").stdout)


def test_a_copy_of_the_directory_is_restored_with_its_log_after_a_swap_back(fresh_lab, tmp_path):
    responder = converted(fresh_lab(nodes=1, units="etcd", wait=180), tmp_path)
    responder.put("era", "last")
    on(responder, "m1", "systemctl stop etcd; mv /var/lib/etcd /var/lib/etcd.bak; systemctl start etcd")
    report = triage(responder)
    plan = report["ways"][0]["plan"]
    assert plan, report

    responder.kill_at(("run", plan, "--yes"), begins("StartEtcd"))
    responder.runbook("rollback")
    assert responder.lab.exec("m1", ["stat", "-c", "%u", "/var/lib/etcd"]).stdout == "0\n"
    responder.runbook("finish", "--yes", "--accept")

    responder.runbook("run", plan, "--yes")
    assert responder.get("m1", "era") == "last"
    responder.runbook("finish", "--yes")
    assert responder.lab.exec("m1", ["find", "/var/lib/etcd", "-name", ".*", "-o", "!", "-user", "nobody"]).stdout == ""


def test_a_member_is_replaced(fresh_lab, tmp_path):
    responder = converted(fresh_lab(units="etcd", wait=180), tmp_path)
    responder.put("era", "last")
    before = members(responder)["m3"]["ID"]
    on(responder, "m3", "systemctl stop etcd; echo ruined > /var/lib/etcd/member/snap/db; chown root /var/lib/etcd")
    (denied,) = [problem for problem in triage(responder)["problems"] if problem["id"] == "permission-denied"]
    type_remedy(responder.lab, denied["remedy"])
    report = triage(responder)
    assert report["recommended"] == "replace-member", report
    responder.runbook("run", report["ways"][0]["plan"], "--yes")
    assert members(responder)["m3"]["ID"] != before
    assert responder.get("m3", "era") == "last"
