"""Stores that mix trusted, foreign, unsigned and damaged files. The judge is what a run builds from each of them."""

import json
import os
import random
import subprocess
from datetime import datetime

import pytest
import yaml

from runbook.backup import restorable
from runbook.backup.pruning import Pruner
from runbook.base.errors import Refused
from runbook.base.sshsig import load_key
from runbook.hosts.programs.identity import Identity
from runbook.plan.file.load import load_backup
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.registry import open_store
from tests.support.backup_plan import NODES
from tests.support.driver.in_process import invoke
from tests.support.shipped_logs import History
from tests.support.snapshot_file import keyspace, snapshot
from tests.support.store import REVISION

pytestmark = pytest.mark.slow
SEEDS = range(int(os.environ.get("RUNBOOK_STORE_SEEDS", "12")))
KINDS = 3 * ["trusted"] + ["unsigned", "wrong key", "another tool's", "damaged", "cut off", "suspect"]
LOGS = ["none", "none", "whole", "whole", "unsigned", "with a gap", "with a damaged end"]
CLUSTER = Identity(kube_system=True, uid="a")
MAX_AGE_HOURS = 7


def revision_at(hours):
    """The cluster gets one revision in each hour."""
    return REVISION + 100 - int(hours)


class GeneratedStore:
    """Up to five backups, each five hours older than the next. Three of four seeds require a signature."""

    def __init__(self, home, seed):
        self.dice = random.Random(seed)  # noqa: S311 - a seeded draw
        self.history = History(home)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", home / "wrong"], check=True)
        self.keys = {"wrong key": load_key(home / "wrong"), "unsigned": None}
        self.required = self.history.signed if seed % 4 else {}
        self.dates = {}
        """Of other tools' files, by name."""
        for number in reversed(range(self.dice.randint(1, 5))):
            self.add(self.dice.choice(KINDS), 5 * number + 3.5)

    def add(self, kind, hours):
        history = self.history
        if kind == "another tool's":
            self.add_other_tools_file(hours)
            return
        trusted_key = history.key
        history.key = self.keys.get(kind, trusted_key)
        marks = {"damaged": {"damaged": "rot"}, "suspect": {"suspect": "empty-cluster"}}.get(kind, {})
        base = history.save(hours, signed=bool(history.key), identity=CLUSTER, revision=revision_at(hours), **marks)
        if kind == "cut off":
            os.truncate(history.shelf.path / base.name, 100)
        if (log := self.dice.choice(LOGS)) != "none":
            segments = history.ship(
                base, [hours - 1, hours - 2, hours - 3], signed=log != "unsigned", start=base.revision
            )
            if log == "with a gap":
                segments[1].unlink()
            if log == "with a damaged end":
                segments[-1].write_text("rot")
        history.key = trusted_key

    def add_other_tools_file(self, hours):
        uid = self.dice.choice(["a", "a", "another cluster"])
        revision = self.dice.choice([9, revision_at(hours), revision_at(hours)])
        objects = [
            (revision - 1, b"/registry/namespaces/kube-system", json.dumps({"metadata": {"uid": uid}}).encode()),
            (revision, b"/registry/configmaps/kube-system/kubeadm-config", b"v"),
        ]
        content = snapshot(keyspace(objects))
        date = self.history.ago(hours)
        file = self.history.shelf.path / f"etcd-{date:%Y%m%d-%H%M%S}.db"
        file.write_bytes(self.dice.choice([content, content, content[:-5000]]))
        os.utime(file, (date.timestamp(),) * 2)
        self.dates[file.name] = date

    def write_backup_plan(self):
        spec = {"store": {"url": self.history.shelf.url}, "nodes": NODES, "signedBy": self.required.get("signedBy", [])}
        spec |= {"keep": {"last": 1, "daily": 0, "weekly": 0, "monthly": 0}, "follow": {"base": "1h", "keep": "1h"}}
        file = self.history.home / "backup.yaml"
        plan = {"apiVersion": "runbook/v1", "kind": "EtcdBackup", "metadata": {"name": "prod"}, "spec": spec}
        file.write_text(yaml.safe_dump(plan))
        return file

    def restore(self):
        """Return the file that the plan's ?latest restores, and the date of that data; None if it is refused."""
        try:
            name, end = self.history.restore(self.history.plan(**self.required))
        except Refused:
            return None
        finally:
            held_copy.release_all()
        return name, self.dates.get(name) or datetime.fromisoformat(end)


@pytest.fixture(params=SEEDS)
def store(request, tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.setattr("runbook.base.process.limit_output_wait", lambda *_: None)
    return GeneratedStore(tmp_path, request.param)


def passes_the_check(plan):
    done = invoke("snapshot", "list", str(plan), f"--max-age={MAX_AGE_HOURS}h")
    assert done.exit_code in (0, 3), done.output
    return done.exit_code == 0


def test_the_check_the_metrics_and_pruning_agree_with_the_restore(store):
    restored = store.restore()
    is_recent = bool(restored) and restored[1] >= store.history.ago(MAX_AGE_HOURS)
    assert passes_the_check(store.history.plan(**store.required)) == is_recent
    assert passes_the_check(store.write_backup_plan()) == is_recent

    backup, _ = load_backup(store.write_backup_plan())
    opened = open_store(backup.store, None)
    assert restorable.find_restore_point(backup, opened).at <= (restored[1].timestamp() if restored else 0)

    assert not Pruner(backup, opened, print).prune_unattended().is_blocked
    if restored:
        assert store.restore() == restored
