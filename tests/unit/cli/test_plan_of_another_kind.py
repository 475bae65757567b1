"""A valid plan that is given to a command for another kind."""

import json
import re
import shlex
from pathlib import Path

import pytest
import yaml

from tests.support.driver.in_process import invoke
from tests.support.golden import golden

NODES = [{"name": "m1", "host": "cp1.invalid", "peerURLs": ["https://127.0.0.1:2380"]}]
PLANS = {
    "restore.yaml": ("EtcdRestore", {"nodes": NODES, "snapshot": {"from": "etcd.db"}}),
    "repair.yaml": ("EtcdRepair", {"nodes": NODES, "repair": [{"restart": "m1"}]}),
    "backup.yaml": ("EtcdBackup", {"nodes": NODES, "store": {"url": "file:///srv/backups"}}),
    "drill.yaml": ("EtcdDrill", {"store": {"url": "file:///srv/backups"}}),
}


@pytest.fixture(autouse=True)
def plans(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for file, (kind, spec) in PLANS.items():
        plan = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}, "spec": spec}
        Path(file).write_text(yaml.safe_dump(plan))
    assert invoke("validate", *PLANS).exit_code == 0


@pytest.mark.parametrize(
    ("typed", "kinds"),
    [
        ("triage backup.yaml", ["EtcdRestore"]),
        ("run backup.yaml", ["EtcdRestore", "EtcdRepair"]),
        ("preview drill.yaml", ["EtcdRestore", "EtcdRepair"]),
        ("preview repair.yaml --snapshot etcd.db", ["EtcdRestore"]),
        ("status backup.yaml", ["EtcdRestore", "EtcdRepair"]),
        ("snapshot save restore.yaml", ["EtcdBackup"]),
        ("snapshot list drill.yaml", ["EtcdBackup", "EtcdRestore"]),
        ("drill repair.yaml", ["EtcdDrill", "EtcdBackup"]),
        ("snapshot extract member://m1 --plan drill.yaml -n shop -o shop.yaml", ["EtcdRestore", "EtcdBackup"]),
    ],
)
def test_the_advice_names_what_the_command_takes(typed, kinds):
    result = invoke(*shlex.split(typed), "--output", "json")
    error = json.loads(result.stdout.splitlines()[-1])
    assert (result.exit_code, error["reference"]) == (2, "plan-invalid")
    assert "runbook validate" not in result.output
    assert set(re.findall(r"\(kind:\s+(\w+)\)", result.output)) == set(kinds)


def test_a_backup_plan_leads_to_the_restore_plan_for_its_store():
    golden(invoke("triage", "backup.yaml").output)
