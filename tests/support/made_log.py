"""A write-ahead log that a test fills as API servers would, with field managers and a Lease for a clock."""

import copy
import json

from runbook.revert.changes.grouping import group_changes
from runbook.snapshots.etcd_files.wal.entries import Entries
from runbook.snapshots.etcd_files.wal.records import NORMAL, RaftEntry
from runbook.snapshots.members.recovery.change_log import ChangeLog
from runbook.snapshots.members.recovery.history import LoggedWrites
from runbook.snapshots.members.recovery.moment import rfc3339
from tests.support.wal import proto

THEN = 1775743200  # 2026-04-09T14:00:00Z
CONTROLLERS = "kube-controller-manager"
OWNED = {"ownerReferences": [{"kind": "ReplicaSet", "controller": True}]}


def of_release(name, namespace="shop"):
    return {"annotations": {"meta.helm.sh/release-name": name, "meta.helm.sh/release-namespace": namespace}}


def of_argo(application):
    return {"annotations": {"argocd.argoproj.io/tracking-id": f"{application}:/ConfigMap:a/b"}}


def encode_json(metadata, content):
    managers = [{**entry, "time": rfc3339(entry["time"])} for entry in metadata["managedFields"]]
    return json.dumps({"metadata": {**metadata, "managedFields": managers}, "spec": content}).encode()


def encode_protobuf(metadata, content):
    fields = [(5, metadata.get("uid", "").encode()), (7, metadata["generation"])]
    fields += [(9, proto((1, THEN)))] if "deletionTimestamp" in metadata else []
    for number, name in ((11, "labels"), (12, "annotations")):
        fields += [(number, proto((1, k.encode()), (2, v.encode()))) for k, v in metadata.get(name, {}).items()]
    fields += [(13, proto((1, owner["kind"].encode()), (6, 1))) for owner in metadata.get("ownerReferences", ())]
    for entry in metadata["managedFields"]:
        time = [(4, proto((1, entry["time"])))] if entry["time"] else []
        managed = (7, proto((1, json.dumps(entry["fieldsV1"]).encode())))
        fields.append((17, proto((1, entry["manager"].encode()), *time, managed, (8, entry["subresource"].encode()))))
    spec = proto((1, content["replicas"]), (2, content["version"].encode()))
    return b"k8s\0" + proto((2, proto((1, proto(*fields)), (2, spec))))


class MadeLog:
    """Each write returns its revision. Keys with a prefix in ``encrypted`` hide their values."""

    def __init__(self, encode=encode_json, encrypted=(), now=THEN, revision=100):
        self.encode, self.encrypted, self.now = encode, encrypted, now
        self.revision = self.base = revision
        self.requests, self.changed, self.objects = [], {}, {}
        self.wait(0)

    def wait(self, seconds):
        self.now += seconds
        self.put_value("leases/kube-system/a", json.dumps({"spec": {"renewTime": rfc3339(self.now)}}).encode())

    def write(self, name, manager="", subresource="", *, has_time=True, is_same=False, **more):
        """Without a manager, no field manager is renewed, as when a field without a manager is removed."""
        metadata, content = self.objects.get(name, ({"managedFields": [], "generation": 0}, {"replicas": 1}))
        managers = [e for e in metadata["managedFields"] if (e["manager"], e["subresource"]) != (manager, subresource)]
        if manager:
            fields = {"f:status" if subresource == "status" else "f:spec": {"f:a": {}, "f:b": {}}}
            fields = {"f:spec": {"f:replicas": {}}} if subresource == "scale" else fields
            entry = {"manager": manager, "subresource": subresource, "time": self.now * has_time, "fieldsV1": fields}
            managers.append(entry)
        generation = metadata["generation"] + (subresource != "status" and not is_same)
        metadata = {**metadata, **more, "managedFields": managers, "generation": generation}
        written = {"replicas": self.revision} if subresource == "scale" else {"version": str(self.revision)}
        return self._store(name, metadata, content if is_same else {"version": "", **content, **written})

    def remove_field(self, name, manager):
        """Remove a field of this manager. The API server renews no time for that."""
        metadata, content = copy.deepcopy(self.objects[name])
        (fields,) = next(e for e in metadata["managedFields"] if e["manager"] == manager)["fieldsV1"].values()
        fields.popitem()
        return self._store(name, metadata, {**content, "version": str(self.revision)})

    def _store(self, name, metadata, content):
        self.objects[name] = metadata, content
        return self.put_value(
            name, b"k8s:enc:a" if name.startswith(self.encrypted) else self.encode(*self.objects[name])
        )

    def record(self, release, version, status, namespace="shop", manager="Helm"):
        name = f"secrets/{namespace}/sh.helm.release.v1.{release}.v{version}"
        return self.write(name, manager, labels={"owner": "helm", "status": status})

    def terminate(self, name):
        return self.write(name, deletionTimestamp=rfc3339(self.now))

    def put_value(self, name, value):
        self._request(name, proto((2, proto((1, f"/registry/{name}".encode()), (2, value)))))
        self.changed[name] = self.revision
        return self.revision

    def delete(self, name):
        self.changed.setdefault(name, 1)
        self._request(name, proto((3, proto((1, f"/registry/{name}".encode())))))
        del self.changed[name]
        self.objects.pop(name, None)
        return self.revision

    def delete_range(self, start, end):
        self.requests.append(proto((5, proto((1, start), (2, end)))))
        self.revision += 1
        return self.revision

    def purge(self, seconds=60):
        """Drop all entries, as etcd does with its oldest files."""
        self.requests, self.base = [], self.revision
        self.wait(seconds)

    def open(self):
        entries = Entries()
        for index, data in enumerate(self.requests, 1):
            entries.add(RaftEntry(index=index, term=1, kind=NORMAL, data=data))
        return LoggedWrites(entries, entries.last, {0: self.base, entries.last: self.revision})

    def as_change_log(self, **more):
        return ChangeLog("the log", self.open(), THEN, self.base + 1, **more)

    def group(self, since=0, reverted_writes=()):
        writes = self.open()
        try:
            return group_changes(writes, writes.read_value, since, reverted_writes)
        finally:
            writes.close()

    def _request(self, name, operation):
        compare = proto((2, 2), (3, f"/registry/{name}".encode()), (6, self.changed.get(name, 0)))
        self.requests.append(proto((6, proto((1, compare), (2, operation)))))
        self.revision += 1
