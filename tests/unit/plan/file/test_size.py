"""A plan cannot have more control planes than any cluster has."""

import json
from pathlib import Path

import pytest

from runbook.base.errors import RunbookError
from runbook.plan.file.load import read
from runbook.plan.file.rules import MAX_NODES


def plan_with(count):
    nodes = [{"name": f"m{n}", "host": f"cp{n}", "peerURLs": [f"https://cp{n}:2380"]} for n in range(count)]
    spec = {"snapshot": {"from": "s.db"}, "nodes": nodes}
    whole = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "p"}, "spec": spec}
    return read(json.dumps(whole).encode(), Path("plan.yaml"))[0]


def test_too_many_nodes_are_refused():
    assert len(plan_with(9).nodes) == 9
    with pytest.raises(RunbookError, match=r"spec\.nodes: .*100"):
        plan_with(MAX_NODES + 1)
