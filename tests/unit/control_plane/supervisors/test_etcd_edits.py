"""A repair edits etcd's manifest or its configuration file, however it is written. The scripts run in a real shell."""

from dataclasses import replace
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.registry import editor
from runbook.control_plane.supervisors.static_pods import manifest_edits, pod_manifest
from runbook.plan.step import RunInputs, Target
from runbook.repair.steps import host
from tests.support.acting import act, run
from tests.support.kubeadm_host import pod
from tests.support.repair_plans import plan

MEMBERS = r"a=https://[fd00::1]:2380,b&|\1=https://b:2380"
BLOCK = """kind: Pod
metadata: {name: etcd}
spec:
  containers:
  - name: etcd
    command:
    - etcd
    - --name=a
"""
VARIABLES = [{"name": "ETCD_FORCE_NEW_CLUSTER", "value": "1"}, {"name": "ETCD_INITIAL_CLUSTER_STATE", "value": "new"}]


def target(tmp_path, entry="restart: m1", text=BLOCK):
    """The manifest in place is also the run's saved one."""
    whole, saved = plan(entry), tmp_path / "run/manifests"
    saved.mkdir(parents=True)
    (saved / "etcd.yaml").write_text(text)
    paths = replace(whole.nodes[0].paths, workspace=str(tmp_path), manifests=str(saved), wal_dir=str(tmp_path))
    return Target(whole, RunInputs("run"), replace(whole.nodes[0], paths=paths))


def is_mended(n, members=""):
    return not any(one.judge(run(one.command)) for one in editor(n).etcd_mended(members).questions)


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        f"{BLOCK}    - --force-new-cluster # false\n",
        f'{BLOCK}    - "-force-new-cluster=1"\n    - --initial-cluster\n    - a=b\n',
        pod("etcd", command=["etcd", "--force-new-cluster", "--name"], args=["a", "--initial-cluster-state", "new"]),
        pod("etcd", command=["etcd", "--name=a"], env=VARIABLES),
    ],
)
def test_the_edit_changes_only_how_etcd_joins(text, tmp_path):
    n = target(tmp_path, text=text)
    assert not is_mended(n, MEMBERS)
    assert act(editor(n).edit_etcd(MEMBERS) * 2).ok
    assert is_mended(n, MEMBERS)
    settings = pod_manifest.parse_manifest(Path(n.node.paths.manifests, "etcd.yaml").read_text()).main.settings
    wanted = {"name": "a", "initial-cluster": MEMBERS, "initial-cluster-state": "existing"}
    assert ({name: it.value for name, it in settings.by_name.items()}, settings.faults) == (wanted, ())
    assert Path(n.node.paths.manifests, "etcd.yaml.before").read_text() == text


def test_a_configuration_file_is_edited_in_place(tmp_path):
    kept = "initial-cluster-token: t # ours\npeer-transport-security:\n  initial-cluster: nested\n"
    (file := tmp_path / "etcd.conf").write_text(f'"Force-New-Cluster": yes\ninitial-cluster:\n  a=b\n{kept}')
    (tmp_path / "0.wal").touch()
    n = target(tmp_path, f"restart: m1, configFile: {file}")
    assert (is_mended(n), act(editor(n).edit_etcd("c=d")).ok, is_mended(n)) == (False, True, True)
    assert file.read_text() == f"initial-cluster:\n  c=d\n{kept}initial-cluster-state: existing\n"


@pytest.mark.parametrize("has_log", [True, False])
def test_before_a_restore_an_etcd_without_a_log_may_only_join(has_log, tmp_path):
    n = target(tmp_path)
    if has_log:
        (tmp_path / "0.wal").touch()
    assert is_mended(n, MEMBERS) == has_log
    assert act(host.only_without_data(n, one) for one in editor(n).edit_etcd(MEMBERS)).ok
    assert is_mended(n, MEMBERS)
    assert (Path(n.node.paths.manifests, "etcd.yaml").read_text() == BLOCK) == has_log


def test_a_broken_manifest_without_the_flag_does_not_stop_an_undo():
    assert manifest_edits.mend_etcd("spec: [") == "spec: ["
