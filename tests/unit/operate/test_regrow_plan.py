"""The repair plan that adds the control planes which a restore has left out."""

from pathlib import Path

import pytest
import yaml

from runbook.operate.wrap_up.regrow_plan import render_rejoin_plan
from runbook.plan.file import load as planfile
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Paths
from runbook.restore.checks.preflight.unlisted_members import MAKES_A_COPY
from runbook.restore.checks.verify.workloads import OUTSIDE_PLAN_KEY
from tests.support.driver.fake import FakeDriver

NODE = {"name": "m1", "host": "cp1", "peerURLs": ["https://10.0.1.10:2380"]}
OWN = {"etcdCert": "/root/team/client.crt", "etcdKey": "/root/team/client.key", "kubeconfig": "/root/team/admin.conf"}


def list_paths(**spec: object) -> list[Paths]:
    spec = {"snapshot": {"from": "/x.db"}, "nodes": [NODE], **spec}
    restore = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
    text = render_rejoin_plan(yaml.safe_dump(restore).encode(), Path("/"), {"m2": "10.0.1.11"})
    return [node.paths for node in planfile.read(text.encode(), Path("grow.yaml"), repairs=True)[0].nodes]


@pytest.mark.parametrize("spec", [{"paths": OWN}, {"nodes": [NODE | {"paths": OWN}]}])
def test_a_newcomer_needs_no_file_that_the_team_has_put_on_the_old_hosts(spec):
    survivor, newcomer = list_paths(**spec)
    assert (survivor.etcd_cert, survivor.etcd_key, survivor.kubeconfig) == tuple(OWN.values())
    pair = "/etc/kubernetes/pki/etcd/healthcheck-client"
    assert newcomer == Paths(etcd_cert=f"{pair}.crt", etcd_key=f"{pair}.key")


def test_a_newcomer_has_the_survivors_other_paths():
    assert list_paths(paths={"dataDir": "/data/etcd"}) == 2 * [Paths(data_dir="/data/etcd")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("data", "is_written"),
    [
        pytest.param({}, True, id="a restore on the survivors"),
        pytest.param(MAKES_A_COPY, False, id="a copy"),
        pytest.param(MAKES_A_COPY | {"named_members": {}}, False, id="a copy whose finding has more data"),
    ],
)
def test_a_copy_of_a_cluster_gets_no_plan_for_the_control_planes_of_the_original(
    tmp_path, monkeypatch, data, is_written
):
    responder = FakeDriver(tmp_path, monkeypatch)
    outside = {OUTSIDE_PLAN_KEY: {"m4": "10.0.1.13"}}
    responder.findings["preflight"] = [Finding("Peers", "", Severity.WARNS, "m4 is elsewhere", "look", data=data)]
    responder.findings["verify"] = [Finding("NodesReady", "", Severity.WARNS, "m4 is left out", "look", data=outside)]
    run = responder.restore()
    assert run.grow_plan_path.exists() == is_written

    responder.findings["preflight"] = []  # the checks of a rollback do not warn of a copy
    responder.findings["return"] = responder.findings["verify"]
    responder.runbook("rollback", "--discard-writes", "--yes")
    assert run.grow_plan_path.exists() == is_written
