"""Choose the edits, from the restored objects and from what the replaced data has under the same keys.

An earlier restore may have taken that knowledge out of the cluster, so the old data of earlier runs counts too.

What Kubernetes does with each field, below its directory ``pkg``:

- ``controller/volume/persistentvolume``, ``syncVolume``: a volume is released if its ``claimRef`` has a UID that no
  claim has. Then that controller erases it unless the policy is Retain. So does an external provisioner, in
  ``shouldDelete`` of sig-storage-lib-external-provisioner. With Retain, both remove their finalizers by themselves.
- ``controller/job``, ``syncJob``: a Job with the condition Complete or Failed is left alone. Its pods may keep their
  tracking finalizer, because ``deletePod`` removes that from the pods of a finished Job.
- ``kubelet``, ``UpdatePod`` and ``SyncPod``: a kubelet starts every pod that is not Succeeded or Failed, and never
  looks at its Job.
- ``controller/cronjob``, ``syncCronJob``: the newest schedule after ``lastScheduleTime`` counts as missed, and starts.
  Finished and missing Jobs are taken off ``status.active``, so they do not block ``concurrencyPolicy: Forbid``.
"""

import contextlib
import functools
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import NamedTuple

from runbook.base.errors import Refused
from runbook.plan.edits import CRON_JOBS, JOBS, VOLUMES, Doubt, DoubtReason, Edit, EditReason
from runbook.snapshots.comparison.protection.cron_schedule import is_idle
from runbook.snapshots.comparison.protection.one_time_work import WORK_KINDS, has_made_progress, is_unfinished_work
from runbook.snapshots.comparison.protection.owners import Owners, list_references
from runbook.snapshots.comparison.protection.stored_objects import (
    CLAIMS,
    NAMESPACES,
    EarlierData,
    RestoredObjects,
    StoredObject,
)
from runbook.snapshots.etcd_files.format.content import kind_of_place
from runbook.snapshots.etcd_files.format.protobuf import has_job_ended, is_terminating, parse_uid_and_creation
from runbook.snapshots.etcd_files.objects import editing
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.controlled import has_ended
from runbook.snapshots.etcd_files.objects.decoding import Json, decode

FORMER_STATUS = "runbook/job-status"
FORMER_PHASE = "runbook/pod-phase"
FORMER_SCHEDULE_TIME = "runbook/last-schedule-time"
"""The annotations that say what an edited object was. A volume has ``editing.FORMER_POLICY``."""
NEVER = "never"
MAX_DOUBTFUL_NAMES = 20
_POLICY = ("spec", "persistentVolumeReclaimPolicy")
_ERASING_POLICIES = ("Delete", "Recycle")
_LAST_SCHEDULE_TIME = ("status", "lastScheduleTime")
_POD_PHASE_BY_ENDING = {"Complete": "Succeeded", "Failed": "Failed"}


@dataclass(frozen=True)
class Write:
    """A new value for a key, which must still be at ``revision``."""

    key: bytes
    revision: int
    value: bytes = field(repr=False)


class PlannedEdit(NamedTuple):
    """An edit with its writes: that of the object, and those of a Job's pods."""

    edit: Edit
    writes: Sequence[Write]


class _Opened(NamedTuple):
    plain: bytes
    body: Json

    @property
    def uid(self) -> object:
        return self.body["metadata"].get("uid")


class _Unknown(Exception):
    """It cannot be known whether an object needs an edit."""

    def __init__(self, reason: DoubtReason) -> None:
        super().__init__(reason)
        self.reason = reason


def list_candidates(restored: RestoredObjects) -> list[StoredObject]:
    """Return the objects that may need an edit or a task. Only their keys have to be read from the replaced data."""
    candidates = []
    for kind in (VOLUMES, JOBS, CRON_JOBS):
        for stored in restored.list_kind(kind):
            with contextlib.suppress(Refused):
                if _is_harmless(kind, restored.decrypt(stored.key, stored.value)):
                    continue
            candidates.append(stored)
    for kind in WORK_KINDS:
        for stored in restored.list_kind(kind):
            with contextlib.suppress(Refused):  # a task for every encrypted pod would help nobody
                if is_unfinished_work(kind, restored.decrypt(stored.key, stored.value)):
                    candidates.append(stored)
    return candidates


def _is_harmless(kind: str, plain: bytes) -> bool:
    if kind == VOLUMES:
        return field_at(decode(plain).body, _POLICY) not in _ERASING_POLICIES
    return kind == JOBS and has_job_ended(plain)


def list_idle_cron_jobs(restored: RestoredObjects, now: datetime) -> tuple[str, ...]:
    """Return the CronJobs that cannot have run since the snapshot, each as KIND/NAMESPACE/NAME."""
    idle = []
    for stored in restored.list_kind(CRON_JOBS):
        with contextlib.suppress(Refused):
            if is_idle(decode(restored.decrypt(stored.key, stored.value)).body, now):
                idle.append(_full_name(stored))
    return tuple(idle)


def choose_edits(
    restored: RestoredObjects,
    candidates: Sequence[StoredObject],
    replaced: Mapping[bytes, bytes] | None,
    earlier: Sequence[EarlierData] = (),
    idle: Collection[str] = (),
) -> tuple[list[PlannedEdit], list[Doubt]]:
    """Return the edits, and the candidates whose fate is unknown.

    ``replaced`` has the candidates' stored values in the data that is replaced; it is None if that data is unknown.
    The ``idle`` CronJobs are in no doubt.
    """
    chooser = _Chooser(restored, replaced, earlier)
    edit_by_kind = {VOLUMES: chooser.edit_volume, JOBS: chooser.edit_job, CRON_JOBS: chooser.edit_cron_job}
    planned: list[PlannedEdit] = []
    doubtful: dict[tuple[str, DoubtReason], list[str]] = defaultdict(list)
    for stored in candidates:
        try:
            if stored.kind in WORK_KINDS:
                chooser.require_no_progress(stored)
                continue
            for edit in edit_by_kind[stored.kind](stored):
                planned.append(edit)
        except (_Unknown, Refused) as error:
            if _full_name(stored) in idle:
                continue
            reason = error.reason if isinstance(error, _Unknown) else DoubtReason.UNREADABLE
            doubtful[kind_of_place(stored.kind), reason].append(_short_name(stored))

    pod_writes, unreadable_pods = chooser.end_pods()
    for stored in unreadable_pods:
        doubtful[stored.kind, DoubtReason.UNREADABLE].append(_short_name(stored))
    doubts = [Doubt(*group, len(names), tuple(names[:MAX_DOUBTFUL_NAMES])) for group, names in doubtful.items()]
    return [_add_pods(entry, pod_writes.get(entry.writes[0].key, ())) for entry in planned], doubts


def _short_name(stored: StoredObject) -> str:
    return "/".join(filter(None, (stored.namespace, stored.name)))


def _full_name(stored: StoredObject) -> str:
    return f"{stored.kind}/{_short_name(stored)}"


def _add_pods(planned: PlannedEdit, pod_writes: Sequence[Write]) -> PlannedEdit:
    return PlannedEdit(replace(planned.edit, pods=len(pod_writes)), (*planned.writes, *pod_writes))


class _FinishedJob(NamedTuple):
    key: bytes
    pod_phase: str


class _Chooser:
    """The rule for each kind. Each yields an object's edit if it needs one, and raises _Unknown or Refused."""

    def __init__(
        self, restored: RestoredObjects, replaced: Mapping[bytes, bytes] | None, earlier: Sequence[EarlierData]
    ) -> None:
        self._restored = restored
        self._replaced = replaced
        self._earlier = earlier
        self._finished_jobs: dict[tuple[str, str], _FinishedJob] = {}
        """By namespace and UID."""

    def edit_volume(self, stored: StoredObject) -> Iterator[PlannedEdit]:
        volume = self._open(stored.key, stored.value)
        if self._was_retained_since(stored):
            reason: EditReason | None = EditReason.RETAINED_SINCE
        else:
            reason = self._find_lost_claim(volume.body)
        if reason:
            policy = field_at(volume.body, _POLICY)
            yield self._plan(stored, editing.with_retain_policy(volume.plain, policy), reason, policy, "Retain")
        elif self._replaced is None:
            raise _Unknown(DoubtReason.NOT_COMPARED)
        elif stored.key in self._replaced:
            self._open(stored.key, self._replaced[stored.key])  # if that fails, the present policy is unknown

    def _was_retained_since(self, stored: StoredObject) -> bool:
        """The UID does not matter, because one way to rescue a disk is to create its volume again.

        An earlier run's old data may also be from before the snapshot, so only a later change counts there.
        """
        versions = self._open_other_versions(stored, changed_after=stored.revision)
        return any(field_at(version.body, _POLICY) == "Retain" for version in versions)

    def _find_lost_claim(self, volume: Json) -> EditReason | None:
        """Return why Kubernetes would release the volume. A reference without a UID only reserves it."""
        uid, namespace, name = (field_at(volume, ("spec", "claimRef", part)) for part in ("uid", "namespace", "name"))
        if not uid:
            return None
        claim = self._restored.find(CLAIMS, str(namespace), str(name))
        if claim is None:
            return EditReason.CLAIM_MISSING
        plain_claim = self._restored.decrypt(claim.key, claim.value)
        if parse_uid_and_creation(plain_claim)[0] != uid:
            return EditReason.CLAIM_REPLACED
        if is_terminating(plain_claim):
            return EditReason.CLAIM_TERMINATING
        home = self._restored.find(NAMESPACES, str(namespace))
        if home and is_terminating(self._restored.decrypt(home.key, home.value)):
            return EditReason.NAMESPACE_TERMINATING
        return EditReason.OWNERS_GONE if self._owners.are_all_going(decode(plain_claim).body) else None

    @functools.cached_property
    def _owners(self) -> Owners:
        """The owners of all claims, which are read together."""
        references = []
        for claim in self._restored.list_kind(CLAIMS):
            with contextlib.suppress(Refused):
                references += list_references(self._open(claim.key, claim.value).body)
        return Owners(self._restored, references)

    def edit_job(self, stored: StoredObject) -> Iterator[PlannedEdit]:
        job = self._open(stored.key, stored.value)
        later = next((version for version in self._open_same_object(stored, job) if has_job_ended(version.plain)), None)
        if later is None:
            if self._open_later_version(stored, job).body.get("status") != job.body.get("status"):
                raise _Unknown(DoubtReason.UNFINISHED)
            return
        ending = _name_ending(later.body)
        former_status = editing.as_json(job.body.get("status") or {}).decode()
        plain = editing.with_annotation(editing.with_status_of(job.plain, later.plain), FORMER_STATUS, former_status)
        self._finished_jobs[stored.namespace, str(job.uid)] = _FinishedJob(stored.key, _POD_PHASE_BY_ENDING[ending])
        yield self._plan(stored, plain, EditReason.JOB_FINISHED, "unfinished", ending)

    def edit_cron_job(self, stored: StoredObject) -> Iterator[PlannedEdit]:
        cron_job = self._open(stored.key, stored.value)
        later = max((cron_job, *self._open_same_object(stored, cron_job)), key=_find_last_schedule_time)
        if later is not cron_job:
            former_time = _find_last_schedule_time(cron_job) or NEVER
            plain = editing.with_last_schedule_time_of(cron_job.plain, later.plain)
            plain = editing.with_annotation(plain, FORMER_SCHEDULE_TIME, former_time)
            later_time = _find_last_schedule_time(later)
            edit, writes = self._plan(stored, plain, EditReason.SCHEDULED_SINCE, former_time, later_time)
            yield PlannedEdit(replace(edit, cuts_off_run=self._lacks_active_job(stored, later.body)), writes)
        if later is cron_job or self._replaced is None:  # it may have run later than any version shows
            self._open_later_version(stored, cron_job)

    def require_no_progress(self, stored: StoredObject) -> None:
        """Raise _Unknown or Refused unless a workflow or a single pod is known to repeat nothing."""
        work = self._open(stored.key, stored.value)
        versions = self._open_same_object(stored, work, changed_after=stored.revision)
        if any(has_made_progress(stored.kind, work.body, version.body) for version in versions):
            raise _Unknown(DoubtReason.PROGRESSED)
        self._open_later_version(stored, work)

    def _lacks_active_job(self, stored: StoredObject, later: Json) -> bool:
        """Return True if the later version of a CronJob runs a Job that the snapshot does not have."""
        names = (str(field_at(reference, ("name",))) for reference in field_at(later, ("status", "active")) or ())
        return any(self._restored.find(JOBS, stored.namespace, name) is None for name in names)

    def end_pods(self) -> tuple[dict[bytes, list[Write]], list[StoredObject]]:
        """Return the writes that end the pods of the edited Jobs, by the Job's key; and the unreadable pods."""
        writes: dict[bytes, list[Write]] = defaultdict(list)
        unreadable = []
        namespaces = {namespace for namespace, _ in self._finished_jobs}
        for stored in self._restored.list_pods(namespaces) if namespaces else ():
            try:
                for job, write in self._end_pod(stored):
                    writes[job.key].append(write)
            except Refused:
                unreadable.append(stored)
        return writes, unreadable

    def _end_pod(self, stored: StoredObject) -> Iterator[tuple[_FinishedJob, Write]]:
        plain = self._restored.decrypt(stored.key, stored.value)
        if b"Job" not in plain:  # the owner's kind; most pods need not be decoded
            return
        pod = decode(plain).body
        for owner in pod["metadata"].get("ownerReferences") or ():
            job = self._finished_jobs.get((stored.namespace, str(field_at(owner, ("uid",)))))
            if job and field_at(owner, ("controller",)) and not has_ended(stored.kind, pod):
                former_phase = str(field_at(pod, ("status", "phase")) or "Pending")
                ended = editing.with_annotation(
                    editing.with_pod_phase(plain, job.pod_phase), FORMER_PHASE, former_phase
                )
                yield job, self._write(stored, ended)

    def _open(self, key: bytes, value: bytes) -> _Opened:
        plain = self._restored.decrypt(key, value)
        return _Opened(plain, decode(plain).body)

    def _open_other_versions(self, stored: StoredObject, changed_after: int = 0) -> Iterator[_Opened]:
        """Yield what is readable under the object's key: in the replaced data, and in the old data of earlier runs."""
        values = [(self._replaced or {}).get(stored.key, stored.value)]
        for data in self._earlier:
            revision, value = data.get(stored.key, (0, b""))
            if revision > changed_after:
                values.append(value)
        for value in values:
            with contextlib.suppress(Refused):
                if value != stored.value:
                    yield self._open(stored.key, value)

    def _open_same_object(self, stored: StoredObject, own: _Opened, changed_after: int = 0) -> Iterator[_Opened]:
        return (version for version in self._open_other_versions(stored, changed_after) if version.uid == own.uid)

    def _open_later_version(self, stored: StoredObject, earlier: _Opened) -> _Opened:
        """Return the same object as the replaced data has it. One with another UID only has the same name."""
        if self._replaced is None:
            raise _Unknown(DoubtReason.NOT_COMPARED)
        later = self._open(stored.key, self._replaced[stored.key]) if stored.key in self._replaced else None
        if later is None or later.uid != earlier.uid:
            raise _Unknown(DoubtReason.GONE)
        return later

    def _plan(self, stored: StoredObject, plain: bytes, reason: EditReason, was: str, becomes: str) -> PlannedEdit:
        edit = Edit(stored.kind, stored.namespace, stored.name, reason, was, becomes)
        return PlannedEdit(edit, [self._write(stored, plain)])

    def _write(self, stored: StoredObject, plain: bytes) -> Write:
        return Write(stored.key, stored.revision, self._restored.encrypt_like(stored, plain))


def _find_last_schedule_time(cron_job: _Opened) -> str:
    """Kubernetes writes every time in UTC and in one format, so the texts can be compared."""
    return str(field_at(cron_job.body, _LAST_SCHEDULE_TIME) or "")


def _name_ending(job: Json) -> str:
    """Return the condition with which a Job has ended."""
    conditions = job["status"]["conditions"]
    is_complete = any(entry.get("type") == "Complete" and entry.get("status") == "True" for entry in conditions)
    return "Complete" if is_complete else "Failed"
