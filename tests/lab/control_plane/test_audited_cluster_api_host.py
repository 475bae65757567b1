"""What surrounds a cluster: an audited sudo, and Cluster API."""

import json

import pytest
import yaml

from runbook.hosts.programs.cluster_api import ClusterApiCluster
from tests.lab import systems
from tests.lab.console import sh
from tests.support.driver.lab import LabDriver
from tests.support.journal_commands import begins

pytestmark = [pytest.mark.lab, pytest.mark.long, pytest.mark.gate("labs", group="other-clusters")]
PAUSE, RESUME = (ClusterApiCluster("eu", "prod").pause_command(paused=paused) for paused in (True, False))


def test_a_restore_and_a_repair_work_on_an_audited_host_of_cluster_api(fresh_lab, tmp_path):
    lab = fresh_lab(nodes=1, layers=[systems.layer("gnu")])  # sudo-rs records nothing
    responder = LabDriver(lab, tmp_path)
    lab.fill(objects=20)
    node = json.loads(responder.get("m1", "/registry/minions/m1"))
    names = {"cluster.x-k8s.io/cluster-name": "prod", "cluster.x-k8s.io/cluster-namespace": "eu"}
    node["metadata"]["annotations"] = names
    responder.put("/registry/minions/m1", json.dumps(node))
    responder.take_snapshot()
    responder.write_plan(ssh={"user": "ops", "identityFile": str(lab.identity), "knownHostsFile": str(lab.known_hosts)})

    sh(lab, "m1", "echo Defaults log_input, log_output >> /etc/sudoers")
    done = responder.runbook("preview", "--check", responder.plan, "--output=json")
    advice = {one["check"]: one["do"] for one in json.loads(done.stdout)["findings"]}
    assert "sudo records" not in done.stderr
    assert PAUSE in advice["ClusterApiRestore"]

    def list_resume_commands():
        return [one["command"] for one in responder.status()["follow_up"] if one.get("id") == "resume-cluster-api"]

    responder.kill_at(("run", responder.plan, "--yes"), begins("SwapData"))
    assert list_resume_commands() == []
    assert RESUME in responder.runbook("resume").stdout
    done = responder.runbook("rollback", "--discard-writes")
    assert PAUSE in done.stderr
    assert RESUME in done.stdout
    assert list_resume_commands() == [RESUME]

    plan = yaml.safe_load(responder.plan.read_text()) | {"kind": "EtcdRepair"}
    del plan["spec"]["snapshot"]
    plan["spec"]["repair"] = [{"restart": "m1"}]
    responder.plan.write_text(yaml.safe_dump(plan))
    done = responder.runbook("run", responder.plan, "--yes")
    assert PAUSE in done.stderr
    assert RESUME in done.stdout
