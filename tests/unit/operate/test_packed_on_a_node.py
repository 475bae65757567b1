"""A plan names a file on a node whose ending does not say that it is packed. A directory stands for the node's disk."""

import gzip
import hashlib
import subprocess
from types import SimpleNamespace

import pytest

from runbook.base.errors import Refused
from runbook.engine.runs.run_history import RunHistory
from runbook.operate import approved_plan, run_header
from runbook.operate.saved_settings import apply_settings_file
from runbook.operate.snapshots import run_supply, snapshot_supply, store_selection
from runbook.plan.file.pinned import pinned_differences
from runbook.plan.plan_digest import plan_digest
from runbook.plan.step import Result
from runbook.snapshots.stores.files import LocalStore
from tests.support.foreign_backups import GOOD, SHA256, plan_of


class Node:
    def ask(self, questions):
        completed = subprocess.run(questions["m1"][0].argv, capture_output=True, text=True, check=False)
        return {"m1": [Result(completed.returncode, completed.stdout, completed.stderr)]}

    def close(self):
        pass


@pytest.fixture
def plan(tmp_path, monkeypatch):
    monkeypatch.setenv("RUNBOOK_STATE_DIR", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(snapshot_supply, "host_connector", lambda *_: lambda _: Node())
    monkeypatch.setattr(store_selection, "open_store", lambda *_: LocalStore(tmp_path))
    return plan_of(f"host://m1{tmp_path}/etcd.db")


@pytest.mark.parametrize("content", [GOOD, b"text", None], ids=["plain", "text", "missing"])
def test_a_file_that_is_not_packed_stays_on_its_node(plan, content):
    if content:
        plan.snapshot.path.write_bytes(content)
    with snapshot_supply.local_snapshot(plan, None) as here:
        assert here is plan


def test_a_packed_snapshot_is_unpacked_for_the_run_and_again_for_its_resume(plan, tmp_path):
    plan.snapshot.path.write_bytes(gzip.compress(GOOD))
    with snapshot_supply.local_snapshot(plan, None) as here:
        assert (here.snapshot.node, here.snapshot.path.read_bytes() == GOOD) == (None, True)
        assert (plan_digest(here), list(pinned_differences(here, plan))) == (plan_digest(plan), [])
        header = run_header._snapshot_fields(here)

    (file := tmp_path / "plan.yaml").write_bytes(plan.text)
    header |= {"plan_base": str(tmp_path), "plan_sha256": hashlib.sha256(plan.text).hexdigest()}
    history = RunHistory(effects={}, header=header | {"snapshot_sha256": SHA256})
    resumed, _ = approved_plan.load_plan_and_inputs(SimpleNamespace(id="r", plan_path=file), history)
    for one in (resumed, apply_settings_file(resumed, file, history)):
        with run_supply.SnapshotSupply(history, SHA256) as supply:
            assert supply.fetch(one).snapshot.path.read_bytes() == GOOD


def test_a_directory_is_refused_with_the_url_that_chooses_in_it(plan):
    plan = plan_of(url := f"host://m1{plan.snapshot.path.parent}")
    with pytest.raises(Refused) as caught, snapshot_supply.local_snapshot(plan, None):
        pass
    assert f"write {url}/" in caught.value.message
    (plan.snapshot.path / "etcd.db").write_bytes(GOOD)
    with snapshot_supply.local_snapshot(plan_of(f"{url}/"), None) as here:
        assert here.snapshot.path.read_bytes() == GOOD
