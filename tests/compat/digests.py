"""Plans with every key that the digest covers. `record.py` stores them with the digests that a release gives them."""

import json
import re

import yaml

from tests.compat.own_steps import with_pause_at
from tests.compat.releases import ROOT

EXAMPLES = ("ha", "fresh-hosts", "new-addresses", "repair")
NODES = [{"name": f"m{n}", "host": f"cp{n}", "peerURLs": [f"https://192.0.2.{n}:2380"]} for n in (1, 2, 3)]
SIGNER = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
IN_A_STORE = {"store": {"endpoint": "http://127.0.0.1:9", "region": "eu"}, "identityFile": "/srv/key"}
NEW_MACHINES = {"endpoint": "api:6443", "oldEndpoint": "api:6443", "files": ["/etc/kubernetes/pki/ca.crt"]}
SNAPSHOTS = (
    {"from": "host://m1/srv/db", "allowMissingTrailer": True},
    {"from": "file:///srv/etcd.db.gz"},
    {"from": "file:///srv/etcd.db", "newerCopies": [{"source": "member://m2", "revision": 7, "otherCluster": True}]},
    {"from": "file:///srv/etcd.db", "olderCopies": [{"source": "member://m2", "revision": 7}]},
    {"from": "file:///srv/etcd.db?until=7"},
    {"from": "file:///srv/data/?salvage=true&unprotected=accept"},
    {"from": "member://m1?until=7&uncertain=drop&force=true"},
    {"from": "member://m1?dir=/srv/old"},
    {"from": "s3://backups/a?latest=verified", **IN_A_STORE, "require": "signed", "signedBy": [SIGNER]},
    {"from": "s3://backups/a?latest", **IN_A_STORE, "require": "signed", "signedBy": [SIGNER]},
)
SETTINGS = (
    {"restore": {"strategy": "new-directory", "owner": "etcd:etcd", "startKubelet": True}},
    {"etcd": {"runsAs": "systemd", "unit": "member"}, "controlPlane": {"runsAs": "systemd"}},
    {"controlPlane": {"hosts": [{"name": "a1", "host": "a1", "apiServer": {"securePort": 443}}]}},
    {"nodes": [NODES[0] | {"ssh": {"transport": "local", "machineID": "ab" * 16}}]},
    {"notify": [{"urlFrom": {"env": "A"}, "headersFrom": {"file": "/srv/headers"}}]},
    {"notify": [{"urlFrom": {"env": "A"}, "as": "pagerduty", "routingKeyFrom": {"env": "B"}}]},
    {"steps": with_pause_at("before-controllers")},
    {"ignoreChecks": [{"check": "disk-space", "reason": "the volume grows by itself"}]},
    {"notify": [{"urlFrom": {"env": "A"}, "on": ["paused"]}]},
    {
        "snapshot": {"from": "s3://backups/a?latest"},
        "restore": {"freshHosts": NEW_MACHINES | {"newManifests": ["etcd", "kube-apiserver"]}},
    },
    {"directory": "/srv/plans"},
)
REPAIRS = (
    {"restart": "m1", "manifestFrom": "/srv/etcd.yaml", "configFile": "/srv/etcd.conf", "keepHistory": "m2"},
    {"renewCertificates": "m1", "filesOnly": True},
    {"reissueCertificates": "m1"},
    {"readdress": "m1", "oldAddress": "192.0.2.9"},
    {"clearAlarm": "NOSPACE", "compactTo": 7},
    {"remove": "m1", "thenStart": ["m2"]},
    {"replace": "m1", "discardWrites": True},
    {"add": "m1"},
    {"add": "m1", "discardWrites": True},
    {"prepareRestore": "m1"},
    {"fence": "m1"},
    {"undelete": "namespace/shop", "from": "/srv/etcd.db", "encryptionConfig": "/srv/keys.yaml", "partial": True},
    {"undelete": "namespace/shop", "from": "/srv/etcd.db.age", "identityFile": "/srv/key"},
    {"revertManifests": "m1", "from": "file:///srv/etcd.yaml", "components": ["etcd"], "sha256": "ab" * 32},
)
ASK = """
import json, pathlib, sys
from runbook.planfile.load import read
try:
    from runbook.model.plan_digest import plan_digest
except ImportError:  # 0.4.0
    plan_digest = lambda plan: plan.digest()
for text in sys.argv[1:]:
    plan, _ = read(text.encode(), pathlib.Path("/srv/plan.yaml"), repairs=True)
    print(json.dumps({"digest": plan_digest(plan), "plan": json.loads(text)}))
"""
"""For a release's Python: prints a line for each plan among its arguments."""


def _specs():
    for name in EXAMPLES:
        text = (ROOT / f"plans/{name}.yaml").read_text().replace("~/", "/srv/")
        yield yaml.safe_load(re.sub(r"(?m)^( +)on:", r'\1"on":', text))["spec"]  # PyYAML would read True
    yield from ({"snapshot": snapshot} for snapshot in SNAPSHOTS)
    yield from ({"snapshot": {"from": "file:///srv/etcd.db"}, **settings} for settings in SETTINGS)
    yield from ({"repair": [entry]} for entry in REPAIRS)
    yield {"repair": [{"reissueCertificates": "m1"}], "endpoint": "api:6443", "workers": ["w1"]}


def plans():
    """Yield their texts. None depends on the home directory."""
    for spec in _specs():
        kind = "EtcdRepair" if "repair" in spec else "EtcdRestore"
        whole = {"nodes": NODES, "ssh": {"knownHostsFile": "/srv/known_hosts"}, **spec}
        yield json.dumps({"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "a"}, "spec": whole})
