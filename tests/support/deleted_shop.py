"""The objects of a deleted application, their parcel, and the cluster that they return to."""

import gzip
import json
import tempfile
import uuid

from runbook.revert.apply import cluster_objects
from runbook.revert.deletions.deletion import capture
from runbook.revert.deletions.packing import ParcelBuilder
from runbook.revert.parcel import parcel
from runbook.revert.parcel.item import id_of
from runbook.snapshots.comparison.changes import Changes
from runbook.snapshots.comparison.summary import summarize
from runbook.snapshots.etcd_files.objects.index import Index, WantedKeys
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support import repair_plans
from tests.support.snapshot_file import keyspace

VERSIONS = {"Book": "example.com/v1", "Deployment": "apps/v1", "Job": "batch/v1", "Lease": "coordination.k8s.io/v1"}
VERSIONS |= dict.fromkeys(("ReplicaSet", "StatefulSet", "DaemonSet", "ControllerRevision"), "apps/v1")
WIDE = {
    "Tenant": "example.com/v1",
    "CustomResourceDefinition": "apiextensions.k8s.io/v1",
    "APIService": "apiregistration.k8s.io/v1",
}
VERSIONS |= {"CronJob": "batch/v1", **WIDE}
PLAN = repair_plans.plan("undelete: namespace/shop")


def make_object(kind, name, meta=None, owner=None, **fields):
    meta = {"name": name, "uid": str(uuid.uuid4()), **(meta or {})}
    if kind not in ("Namespace", "PersistentVolume", *WIDE):
        meta.setdefault("namespace", "shop")
    if owner:
        named = {key: owner["metadata"][key] for key in ("name", "uid")}
        meta["ownerReferences"] = [
            {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True, **named}
        ]
    return {"apiVersion": VERSIONS.get(kind, "v1"), "kind": kind, "metadata": meta, **fields}


def key(body):
    place = "services/specs" if body["kind"] == "Service" else f"{body['kind'].lower()}s"
    if body["kind"] in ("Book", *WIDE):
        place = f"{body['apiVersion'].partition('/')[0]}/{place}"
    return "/".join(filter(None, ("/registry", place, *id_of(body)[1:]))).encode()


def pack_revert(*deleted):
    """Return the parcel of a revert that only creates these objects."""
    summary = parcel.compact_json(summarize(Changes(deleted=[key(body) for body in deleted])))
    return pack_parcel(*deleted) + gzip.compress(f"summary\t{summary}\n".encode())


def pack_parcel(root, *others, read=Index.object, partial=False):
    """All of them are deleted in the end, so the index must go back."""
    stored = [(key(one), one.get("stored") or json.dumps(one).encode()) for one in (root, *others)]
    history = [(at, *pair) for at, pair in enumerate([*stored, *((name, None) for name, _ in stored)], 1)]
    with tempfile.TemporaryFile(buffering=0) as file:
        file.write(keyspace(history))
        packing = ParcelBuilder(read, partial=partial)
        index = Index("a.db", open_database(file), WantedKeys(), (), len(stored))
        packing.add(capture(index, [key(root)], read), [key(root)], named=True)
        return packing.build()


def item_names(made):
    return [item.id.name for item in parcel.read_items(made)]


def seen(made, *others, own=()):
    found = cluster_objects.parse_objects("".join(f"whole\t{json.dumps(one)}\n" for one in (*own, *others)))
    found.items, uids = parcel.read_items(made), {id_of(one): one["metadata"]["uid"] for one in own}
    found.created = {item.script_name: uids[item.id] for item in found.items if item.id in uids}
    for one in found.live.values():
        kind, dot, group = one.id.kind.partition(".")
        found.served[one.id.kind] = cluster_objects.Resource(f"{kind.lower()}s{dot}{group}", one.get("apiVersion"))
    return found


def volume(policy="Retain", **claim):
    reserved = {"namespace": "shop", "name": "data", "uid": "old", **claim}
    return make_object("PersistentVolume", "disk", spec={"persistentVolumeReclaimPolicy": policy, "claimRef": reserved})


def terminating(body):
    return {**body, "metadata": body["metadata"] | DYING}


def patches(changes):
    return [json.loads(change.line.split("\t")[1]) for change in changes]


SHOP, WEB, BOOK = make_object("Namespace", "shop"), make_object("Deployment", "web"), make_object("Book", "main")
CLAIM = make_object("PersistentVolumeClaim", "data", spec={"volumeName": "disk"})
DONE = make_object("Job", "done", status={"conditions": [{"type": "Complete", "status": "True"}]})
DYING = {"deletionTimestamp": "2026-04-09T14:00:00Z"}
