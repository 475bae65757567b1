"""The repair plan that adds the control planes which a restore has left out."""

from pathlib import Path

import pytest
import yaml

from runbook.operate.wrap_up.regrow_plan import render_rejoin_plan
from runbook.plan.file import load as planfile
from runbook.plan.plan import Paths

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
