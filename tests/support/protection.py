"""Volumes, Jobs and CronJobs as etcd stores them, and the edits that a restore chooses for them."""

import json
import tempfile
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from runbook.plan.edits import ChosenEdits
from runbook.snapshots.comparison.protection.choice import choose_edits, list_candidates, list_idle_cron_jobs
from runbook.snapshots.comparison.protection.stored_objects import RestoredObjects
from runbook.snapshots.comparison.protection.transactions import PackedEdits, pack_edits
from runbook.snapshots.members.recovery.rebuild import open_database
from tests.support.snapshot_file import keyspace

DELETED = {"deletionTimestamp": "2026-04-09T14:00:00Z"}
RUNNING = {"active": 1}
COMPLETE = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
FAILED = {"failed": 7, "conditions": [{"type": "Failed", "status": "True"}]}
PASSWORD = "sesame-in-the-environment"
VOLUME = "persistentvolumes/disk"
CLAIM = "persistentvolumeclaims/shop/data"
JOB = "jobs/shop/pay"
POD = "pods/shop/pay-1"
CRON_JOB = "cronjobs/shop/report"
NOW = datetime(2026, 4, 9, 16, tzinfo=UTC)
"""A Thursday."""


def build_object(kind, name, uid, spec=None, status=None, **metadata):
    version = "batch/v1" if "Job" in kind else "v1"
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "uid": uid, **metadata}}
    return {**body, "spec": spec or {}, "status": status or {}}


def volume(policy="Delete", claim_uid="claim-1", uid="volume-1"):
    reference = {"namespace": "shop", "name": "data", "uid": claim_uid}
    return build_object(
        "PersistentVolume", "disk", uid, {"persistentVolumeReclaimPolicy": policy, "claimRef": reference}
    )


def claim(uid="claim-1", **metadata):
    return build_object("PersistentVolumeClaim", "data", uid, {"volumeName": "disk"}, **metadata)


def namespace(name="shop", uid="namespace-1", **metadata):
    return build_object("Namespace", name, uid, **metadata)


def job(status, uid="job-1"):
    return build_object("Job", "pay", uid, status=status)


def pod(phase="Running", job_uid="job-1"):
    spec = {"containers": [{"name": "pay", "env": [{"name": "PASSWORD", "value": PASSWORD}]}]}
    owners = [{"kind": "Job", "name": "pay", "uid": job_uid, "controller": True}]
    return build_object("Pod", "pay-1", "pod-1", spec, {"phase": phase}, ownerReferences=owners)


def cron_job(last_schedule_time, uid="cron-job-1"):
    return build_object(
        "CronJob", "report", uid, status=last_schedule_time and {"lastScheduleTime": last_schedule_time}
    )


def store_objects(objects, prefix="/registry"):
    """Return etcd's keys and values. An object that is bytes already stays as it is."""
    return {
        f"{prefix}/{path}".encode(): body if isinstance(body, bytes) else json.dumps(body).encode()
        for path, body in objects.items()
    }


def build_database(objects, prefix="/registry"):
    stored = store_objects(objects, prefix)
    return keyspace([(revision, key, value) for revision, (key, value) in enumerate(stored.items(), 2)], 64)


@dataclass
class Choice:
    packed: PackedEdits
    values: dict[str, bytes]
    """The new values, by the path below the prefix."""

    @property
    def reasons(self):
        return {edit.object_name: edit.reason for edit in self.packed.chosen.edits}

    @property
    def doubts(self):
        return {f"{doubt.kind}/{name}": doubt.reason for doubt in self.packed.chosen.doubts for name in doubt.names}

    def read_json(self, path):
        return json.loads(self.values[path])


def choose(restored, replaced, keys=(), prefix="/registry", earlier=None, changed_at=1000):
    """Choose the edits for a snapshot with the objects ``restored``. ``replaced`` is None if that data is unknown.

    ``earlier`` has the objects in the old data of an earlier run, all with the revision ``changed_at``.
    """
    old_data = {key: (changed_at, value) for key, value in store_objects(earlier or {}, prefix).items()}
    with tempfile.TemporaryFile() as file:
        file.write(build_database(restored, prefix))
        file.flush()
        objects = RestoredObjects(open_database(file), lambda: keys)
        later = None if replaced is None else store_objects(replaced, prefix)
        idle = list_idle_cron_jobs(objects, NOW)
        planned, doubts = choose_edits(objects, list_candidates(objects), later, [old_data], idle)
    chosen = replace(ChosenEdits(), doubts=tuple(doubts), compared_with="" if replaced is None else "m1", idle=idle)
    writes = [write for entry in planned for write in entry.writes]
    values = {write.key.decode().removeprefix(f"{prefix}/"): write.value for write in writes}
    return Choice(pack_edits(planned, chosen), values)


BEFORE = {VOLUME: volume(), CLAIM: claim(), JOB: job(RUNNING), POD: pod()}
SINCE = {VOLUME: volume("Retain"), JOB: job(COMPLETE)}
"""A snapshot, and the data that it replaces: the volume was rescued, and the Job has finished."""
