"""Triage answers where no plan can be written, and repairs beside a dead worker and a dead endpoint."""

import json

from tests.lab.faults.triage.damage import do
from tests.support.patience import eventually
from tests.support.triage_reports import SCHEMA

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def triage(responder, *more, code=0):
    """Return the answer, which the saved facts must give too."""
    words = ("triage", "--output=json", "--exit-code")
    found = json.loads(
        responder.runbook(*words, *responder.logins(), "-o", responder.home / "plans", *more, code=code).stdout
    )
    SCHEMA.validate(found)
    again = json.loads(responder.runbook(*words, "--facts", found["facts"], code=code).stdout)
    assert (again["recommended"], again["problems"]) == (found["recommended"], found["problems"])
    return found


def roots(found):
    return {one["id"] for one in found["problems"] if one["severity"] == "fault" and not one["follows_from"]}


def test_the_only_etcd_yaml_is_broken_and_then_gone(up):
    responder = up(nodes=1)
    for line, cause in ((f"echo '  : [' >> {MANIFEST}", "manifest-refused"), (f"rm {MANIFEST}", "manifest-missing")):
        responder.lab.exec("m1", ["sh", "-c", line], check=True)
        eventually("etcd has ended", lambda: not responder.lab.exec("m1", ["ss", "-Hltn", "sport = :2379"]).stdout)
        found = triage(responder, code=9)
        assert (found["recommended"], found["do_not_restore"], roots(found)) == ("investigate", True, {cause})
        assert MANIFEST in found["problems"][0]["evidence"]


def test_a_member_is_replaced_beside_dead_workers_and_a_dead_endpoint(up):
    responder = up(workers=2)
    workers = [f"--host=root@{responder.lab.host(name).ip}" for name in ("w1", "w2")]
    assert triage(responder, *workers)["problems"] == []
    do(responder, "stop m3", "wipe m3", "crash w2")
    responder.lab.exec("w1", ["systemctl", "stop", "kubelet"], check=True)
    for host in ("m1", "m2", "m3"):
        files = ("/etc/kubernetes/admin.conf", "/etc/kubernetes/kubelet.conf")
        responder.lab.exec(
            host, ["sed", "-i", "-E", "s#https://[0-9.]+:6443#https://10.0.1.10:8443#", *files], check=True
        )
    found = triage(responder, *workers, code=9)
    assert found["recommended"] == "replace-member"
    assert ("service-stopped", responder.lab.host("w1").ip) in [(one["id"], one["host"]) for one in found["problems"]]
    responder.follow(found["ways"][0])
    assert [m["serves"] for m in responder.triage()["members"]] == [True] * 3
