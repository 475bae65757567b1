"""A bad Helm upgrade on the lab. The lab's API server records no field managers, so each write brings its own."""

import base64
import gzip
import json
import time

from runbook.snapshots.members.recovery.change_log import PAUSE_SECONDS
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.lab.stories.cluster import write_note

MARKS = {"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "default"}
RECORD_TYPE = "helm.sh/release.v1"
CHARTS = {1: {"prices": "good"}, 2: {"prices": "bad", "banner": "new"}}
"""The notes of each revision of the release."""


def make_a_bad_upgrade(at):
    """Upgrade the release "shop", while an unknown writer deletes the note "stock". Return the command that reverts."""
    write_note(at, "good", name="stock")
    _write_record(at, 1, "pending-install")
    _write_notes(at, 1)
    _write_record(at, 1, "deployed")
    time.sleep(2 * PAUSE_SECONDS)  # or the installation and the upgrade would be near in time
    _write_record(at, 2, "pending-upgrade")
    _write_notes(at, 2)
    _write_record(at, 1, "superseded")
    _write_record(at, 2, "deployed")
    at.kubectl("delete", "configmap", "stock", "--namespace=default")
    return ("revert", "--change", str(_find_number(at, 2)), *at.logins())


def list_helm_statuses(at):
    """Return the status of each revision of the release, the oldest first."""
    secrets = json.loads(at.kubectl("get", "secrets", "--namespace=default", "--output=json"))["items"]
    return [secret["metadata"]["labels"]["status"] for secret in secrets if secret.get("type") == RECORD_TYPE]


def _find_number(at, revision):
    """A change's number is etcd's revision of its first write, which has created Helm's record."""
    key = f"/registry/secrets/default/sh.helm.release.v1.shop.v{revision}"
    return json.loads(at.etcdctl("m1", "get", key, "--write-out=json"))["kvs"][0]["create_revision"]


def _build_notes(revision):
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": text}}
        for name, text in CHARTS[revision].items()
    ]


def _write_notes(at, revision):
    for note in _build_notes(revision):
        note["metadata"] |= {"annotations": MARKS, "labels": {"app.kubernetes.io/managed-by": "Helm"}}
        _write(at, "configmaps", note, "helm")


def _write_record(at, revision, status):
    manifest = "".join(f"---\n# Source: notes.yaml\n{json.dumps(note)}\n" for note in _build_notes(revision))
    content = {"name": "shop", "namespace": "default", "version": revision, "info": {"status": status}}
    content |= {"chart": {"metadata": {"name": "shop"}}, "config": CHARTS[revision], "manifest": manifest}
    packed = base64.b64encode(gzip.compress(json.dumps(content).encode(), mtime=0))
    labels = {"owner": "helm", "name": "shop", "version": str(revision), "status": status}
    record = {"apiVersion": "v1", "kind": "Secret", "type": RECORD_TYPE}
    record["metadata"] = {"name": f"sh.helm.release.v1.shop.v{revision}", "labels": labels}
    record["data"] = {"release": base64.b64encode(packed).decode()}
    _write(at, "secrets", record, "Helm")


def _write(at, plural, body, manager):
    entry = {"manager": manager, "operation": "Update", "apiVersion": "v1", "time": rfc3339(time.time())}
    entry |= {"fieldsType": "FieldsV1", "fieldsV1": {"f:data": {f"f:{key}": {} for key in body["data"]}}}
    body["metadata"]["managedFields"] = [entry]
    path = f"/api/v1/namespaces/default/{plural}/{body['metadata']['name']}"
    at.kubectl("replace", "--raw", path, "--filename=-", input=json.dumps(body))
