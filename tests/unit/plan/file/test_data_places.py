"""Where etcd keeps its files only matters to a plan that moves them."""

from pathlib import Path

import pytest
import yaml

from runbook.plan.file import load as planfile
from runbook.plan.file.problems import PlanErrors

NODES = [{"name": f"m{n}", "host": f"cp{n}", "peerURLs": [f"https://10.0.1.{n}:2380"]} for n in (1, 2, 3)]
SNAPSHOT = {"snapshot": {"from": "file:///snapshot.db"}}
OPERATIONS = {
    "swap": ("EtcdRestore", SNAPSHOT),
    "new-directory": ("EtcdRestore", {**SNAPSHOT, "restore": {"strategy": "new-directory"}}),
    "replace": ("EtcdRepair", {"repair": [{"replace": "m1"}]}),
    "restart": ("EtcdRepair", {"repair": [{"restart": "m1"}]}),
}


def read(operation, paths):
    kind, spec = OPERATIONS[operation]
    document = {"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "prod"}}
    document["spec"] = {"nodes": NODES, "paths": paths, **spec}
    return planfile.read(yaml.safe_dump(document).encode(), Path("plan.yaml"), repairs=True)[0]


@pytest.mark.parametrize(
    ("paths", "refusing"),
    [
        ({"walDir": "/var/lib/etcd/wal"}, ["new-directory"]),
        ({"etcdCA": "/var/lib/etcd/ssl/ca.pem"}, ["new-directory"]),
        ({"walDir": "/var/lib/etcd"}, ["swap", "new-directory", "replace"]),
        ({"dataDir": "/mnt"}, ["swap", "new-directory", "replace"]),
    ],
)
def test_only_the_affected_operations_refuse_an_unusual_data_path(paths, refusing):
    assert planfile.has_valid_hosts({"nodes": NODES, "paths": paths})
    refused = []
    for operation in OPERATIONS:
        try:
            read(operation, paths)
        except PlanErrors:
            refused.append(operation)
    assert refused == refusing


def test_the_default_place_of_the_log_may_be_named():
    assert read("swap", {"walDir": "/var/lib/etcd/member/wal"}).nodes[0].paths.wal_dir == ""
