"""The steps that announce a new endpoint, in a real shell."""

import json
import os
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.plan import FreshHosts, Paths
from runbook.plan.step import Target
from runbook.restore.fresh_hosts import steps
from tests.support.acting import act
from tests.support.fake.sessions import RUN_INPUTS, plan

CONFIG = 'clusters:\n- cluster: {server: "https://old:1"}  # ours\n'
KUBECTL = """for last; do :; done
echo "E0101 memcache.go:287] couldn't get resource list for metrics.k8s.io/v1beta1" >&2
case "$*" in *"configmap cluster-info"*) cat stored ;; *" replace "*) cp "$last" stored ;; esac"""


@pytest.fixture
def host(tmp_path, monkeypatch):
    for name, text in (("kubectl", KUBECTL), ("systemctl", "echo >> restarts")):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(steps, "KUBELET_CONF", str(tmp_path / "kubelet.conf"))
    monkeypatch.chdir(tmp_path)
    whole = replace(plan(1), fresh_hosts=FreshHosts(endpoint="new:2", old_endpoint="old:1", files=()))
    (tmp_path / RUN_INPUTS.run).mkdir()
    return Target(whole, RUN_INPUTS, replace(whole.nodes[0], paths=Paths(workspace=str(tmp_path))))


def test_existing_config_maps_get_the_new_endpoint_although_kubectl_warns(host):
    Path("stored").write_text(json.dumps({"data": {"kubeconfig": CONFIG}}))
    assert act(steps.MoveEndpoint().commands(host)).ok
    assert json.loads(Path("stored").read_text())["data"]["kubeconfig"] == CONFIG.replace("old:1", "new:2")
    assert not list(Path(host.run_dir).iterdir())


@pytest.mark.parametrize("before", [CONFIG, CONFIG.replace("old:1", "new:2")])
def test_a_kubelet_gets_the_new_endpoint_and_the_undo_restores_the_old_one(host, before):
    conf = Path("kubelet.conf")
    conf.write_text(before)
    assert act(steps.MoveWorkers().do(host)).ok
    assert conf.read_text() == CONFIG.replace("old:1", "new:2")
    assert act(steps.MoveWorkers().undo(host)).ok
    assert conf.read_text() == before
