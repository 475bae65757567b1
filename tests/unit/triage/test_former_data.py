"""Which data directories of former manifests triage looks at beside a cluster that serves."""

import subprocess
from dataclasses import replace
from types import SimpleNamespace

import pytest

from runbook.plan.step import Result, RunInputs, Target
from runbook.snapshots.etcd_files.format.position import Position
from runbook.triage.former_data import find_former_directories
from tests.support.healthy_cluster import PLAN
from tests.support.members import cluster

pytestmark = pytest.mark.slow

MANIFEST = """apiVersion: v1
kind: Pod
metadata: {{name: etcd, namespace: kube-system}}
spec:
  containers:
  - name: etcd
    image: registry.k8s.io/etcd:3.5.16-0
    command: [etcd, --data-dir=/var/lib/etcd]
    volumeMounts: [{{name: etcd-data, mountPath: /var/lib/etcd}}]
  volumes: [{{name: etcd-data, hostPath: {{path: {directory}}}}}]
"""


class ThisMachine:
    """Runs each question here. The search for manifests is kept below the directory of the test."""

    def ask(self, questions):
        return {host: tuple(map(self.run, commands)) for host, commands in questions.items()}

    def run(self, command):
        usual_places = " /root '/home/*' /tmp /var/tmp '/opt/backup*' /var/backups /backup /srv/backup"
        words = [word.replace(usual_places, "") for word in command.unmasked_argv()]
        assert not any("/var/backups" in word for word in words), "the script now names its places differently"
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        return Result(done.returncode, done.stdout, done.stderr)


@pytest.mark.parametrize(
    ("served_revision", "is_found"),
    [pytest.param(2, True, id="the cluster has gone back"), pytest.param(500, False, id="the data was moved")],
)
def test_a_former_directory_is_looked_at_only_if_it_may_be_newer(tmp_path, served_revision, is_found):
    with cluster() as (member,):
        for number in range(5):
            member.put(f"/registry/configmaps/shop/late-{number}")
        member.call("maintenance/hash")  # etcd commits its pending writes for this
        member.kill()
        saved = tmp_path / "kubernetes/tmp/kubeadm-backup-manifests-2026-04-09-02-00-00/etcd.yaml"
        saved.parent.mkdir(parents=True)
        saved.touch(0o600)
        saved.write_text(MANIFEST.format(directory=member.data))
        node = PLAN.nodes[0]
        node = replace(node, paths=replace(node.paths, manifests=str(tmp_path / "kubernetes/manifests")))
        served = SimpleNamespace(name=node.name, position=replace(Position(), revision=served_revision, applied=900))
        found = find_former_directories(ThisMachine(), [Target(PLAN, RunInputs(), node)], [served])
        assert found == ({node.name: [f"{member.data}/member"]} if is_found else {})
