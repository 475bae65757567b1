"""Another tool's backup, and a plan that restores it."""

import hashlib
import json
from pathlib import Path

from runbook.plan.file import load as planfile
from tests.support.cron_backups import at_revision

GOOD = at_revision(1000)
SHA256 = hashlib.sha256(GOOD).hexdigest()


def plan_of(source, **more):
    Path("hosts").touch()
    nodes = [{"name": "m1", "host": "m1", "peerURLs": ["https://10.0.1.10:2380"]}]
    spec = {"snapshot": {"from": source, **more}, "nodes": nodes, "ssh": {"knownHostsFile": "hosts"}}
    document = {"apiVersion": "runbook/v1", "kind": "EtcdRestore", "metadata": {"name": "prod"}, "spec": spec}
    return planfile.read(json.dumps(document).encode(), Path("plan.yaml"))[0]
