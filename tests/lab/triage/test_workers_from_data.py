"""The survivor of a dead cluster: its plan has the workers, and its linked manifests stay links."""

import json

import pytest
import yaml

from tests.lab.large_databases import enlarged
from tests.support.driver.lab import LabDriver

pytestmark = [pytest.mark.lab, pytest.mark.long]
MANIFESTS = "/etc/kubernetes/manifests"
LINK = f"mkdir /srv/m; cd {MANIFESTS}; for f in *.yaml; do cp -a $f /srv/m; ln -s /srv/m/$f .l; mv -T .l $f; done"


def test_a_restore_of_the_survivor(fresh_lab, tmp_path):
    lab = enlarged(fresh_lab(nodes=3, workers=1))
    responder, worker = LabDriver(lab, tmp_path), next(host for host in lab.hosts if host.name == "w1")
    lab.exec("m1", ["sh", "-ec", LINK], check=True)
    responder.put(
        "/registry/daemonsets/kube-system/kube-proxy",
        json.dumps({"metadata": {"name": "kube-proxy", "namespace": "kube-system"}}),
    )
    lab.crash("m2")
    lab.crash("m3")
    login = ("--host", "root@10.0.1.10", "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)

    responder.runbook("init", *login, "--snapshot", "member://freshest", "-o", responder.plan)
    found = json.loads(responder.runbook("triage", *login, "-o", tmp_path / "ways", "--output=json").stdout)
    plans = [way["plan"] for way in found["ways"] if way.get("plan")]
    assert plans
    for plan in (responder.plan, *plans):
        assert yaml.safe_load((tmp_path / plan).read_text())["spec"]["workers"] == [worker.ip]

    responder.runbook("run", responder.plan, "--yes")
    status = responder.status()
    assert status["steps"]["RestartWorkerKubelets"] == "DONE"
    commands = [todo["command"] for todo in status["follow_up"] if todo["command"] and not todo["when"]]
    assert [command.split()[-1] for command in commands] == ["kube-proxy"]
    links = lab.exec("m1", ["find", MANIFESTS, "-mindepth", "1", "-printf", "%y"], check=True).stdout
    assert links == "llll"
