"""`runbook demo --shell` with commands on its standard input. The tutorial's test types into it on a terminal."""

import json
import subprocess
from pathlib import Path

import pytest

from runbook.lab.demo.desk import RUNBOOK

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
TYPED = """
exec 3> {answers}
pwd >&3
setsid sleep 600 & echo $! >&3
kubectl -n shop get configmap prices -o name >&3
etcdctl get --keys-only /registry/configmaps/shop/prices | head -n 1 >&3
sed /paths:/d plan.yaml > defaults.yaml
runbook run defaults.yaml --yes --output json | tail -n 1 >&3
runbook run plan.yaml --yes --pause-at before-outage
runbook rollback
runbook preview --check plan.yaml; echo $? > {answers}.next-dry-run
runbook triage --local --output json | tail -n 1 >&3
"""


def test_the_shell_has_a_cluster_and_guards_and_leaves_nothing(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "real-state"))
    typed = TYPED.format(answers=tmp_path / "answers")
    done = subprocess.run(
        [*RUNBOOK, "demo", "--shell", "--output", "json"], input=typed, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    assert json.loads(done.stdout)["shown"] == "shell"
    directory, sleeper, by_kubectl, by_etcdctl, *refusals = (tmp_path / "answers").read_text().splitlines()
    assert (by_kubectl, by_etcdctl) == ("configmap/prices", "/registry/configmaps/shop/prices")
    assert [json.loads(line)["reference"] for line in refusals] == ["outside-the-demo"] * 2
    assert (tmp_path / "answers.next-dry-run").read_text() == "0\n"
    assert not Path(directory).parent.exists()
    assert not Path("/proc", sleeper).exists()
    assert not (tmp_path / "real-state").exists()
