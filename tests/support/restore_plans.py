"""A minimal plan that restores a given snapshot."""

import json
from pathlib import Path

from runbook.plan.file.load import read
from runbook.plan.plan import Plan
from tests.support.backup_plan import NODES


def restore(**snapshot: object) -> Plan:
    head = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}}
    spec = {"snapshot": snapshot, "nodes": NODES, "restore": {"strategy": "swap"}}
    return read(json.dumps({**head, "spec": spec}).encode(), Path("plan.yaml"))[0]
