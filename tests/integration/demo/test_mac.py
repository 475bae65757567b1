"""The main story from a simulated Mac, against the demo's hosts."""

import json
import os
import subprocess
from pathlib import Path

import pytest

from runbook.lab.demo import shell
from runbook.lab.demo.cluster import running_cluster
from runbook.lab.demo.desk import RUNBOOK
from runbook.lab.demo.story import KILLED_IN, PREFIX
from tests.support.patience import eventually

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), pytest.mark.costly]
MARK = b"members_removed"
"""The name of a bucket in every database of etcd."""


def plain_copies(home):
    assert not list(home.glob("state/.fetched-*"))
    eventually("ssh's directory is removed", lambda: not list(home.glob(".tmp/runbook-ssh-*")))
    files = [path for folder in ("state", ".tmp") for path in (home / folder).rglob("*") if path.is_file()]
    return [path for path in files if MARK in path.read_bytes()]


def test_a_restore_is_killed_resumed_and_rolled_back_and_leaves_no_plain_copy(tmp_path):
    with running_cluster() as cluster:
        home = cluster.desk.home
        env = shell.prepare_shell(cluster)
        env |= {"PYTHONPATH": str(Path(__file__).with_name("mac")), "FULL_SYNCS": str(tmp_path / "synced")}
        assert MARK in (home / "nightly.db").read_bytes()
        on_the_node = (home / "nightly.db").rename(cluster.hosts[0].path("/root/nightly.db"))
        os.chown(on_the_node, on_the_node.parent.stat().st_uid, -1)
        plan = home / "plan.yaml"
        plan.write_text(plan.read_text().replace("nightly.db", f"'host://m1{on_the_node}'"))
        cluster.kubectl("-n", "shop", "delete", "configmap", "prices")

        def runbook(*words):
            done = subprocess.run([*RUNBOOK, *words], cwd=home, env=env, capture_output=True, text=True, input="")
            assert done.returncode == 0, done.stdout + done.stderr
            assert plain_copies(home) == []

        def members_with_prices():
            return sum(bool(cluster.etcdctl(host, "get", f"{PREFIX}prices", "--keys-only")) for host in cluster.hosts)

        runbook("preview", "--check", "plan.yaml")
        argv = [*RUNBOOK, "run", "plan.yaml", "--yes", "--output", "json"]
        with subprocess.Popen(argv, cwd=home, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as run:
            assert any(json.loads(line).get("step") == KILLED_IN for line in run.stdout)
            run.kill()
        eventually("the killed command's copy is gone", lambda: not list(home.glob("state/.fetched-*")))
        runbook("resume")
        assert members_with_prices() == 3
        runbook("rollback", "--discard-writes", "--yes")
        assert members_with_prices() == 0
        runbook("finish", "--yes")
        (journal,) = home.glob("state/runs/*/journal.jsonl")
        assert str(journal) in (tmp_path / "synced").read_text().splitlines()
